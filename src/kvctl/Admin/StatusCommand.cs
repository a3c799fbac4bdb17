using RaftStore.Cluster.Diagnostics;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Admin;

/// <summary>
/// <c>kvctl status</c>: prints a table of all members. Each row combines the member's own status with the leader's view
/// of that member.
/// </summary>
internal static class StatusCommand
{
    private const int ShownHashDigits = 8;

    /// <summary>The columns that only <c>--wide</c> shows.</summary>
    private static readonly string[] WideColumns =
    [
        "term",
        "leader",
        "commit",
        "applied",
        "revision",
        "keys",
        "state hash",
    ];

    public static Command Create()
    {
        var wide = new FlagOption(
            "--wide",
            "Also show terms, log positions, keys, state hashes and the use of memory."
        );
        var log = new FlagOption(
            "--log",
            "Also show each member's term and the end of its Raft log. This needs the permission metrics."
        );
        var command = new Command(
            "status",
            "Shows the members and their health. That includes their role, zone, lag and version, and which failures the "
                + "cluster survives. -o json has everything. Exits with 4 if there is no leader."
        )
        {
            wide,
            log,
        };
        command.SetAction(isWrite: false, (session, cancellationToken) =>
            RunAsync(session, wide.GetValue(session), log.GetValue(session), cancellationToken)
        );
        return command;
    }

    private static async Task<int> RunAsync(
        Session session,
        bool isWide,
        bool showsLogs,
        CancellationToken cancellationToken
    )
    {
        ClusterSurvey view = await SessionSurveyor.TakeAsync(session, cancellationToken);
        if (!view.HasReachableNode && !session.IsJson)
        {
            return SessionSurveyor.ReportUnreachable(session, view, "status");
        }

        (string Name, LogTail Tail)[] logs = showsLogs
            ? await SessionSurveyor.GatherAsync(session, view, "/v1/log", ApiJson.Default.LogTail, cancellationToken)
            : [];
        if (session.IsJson)
        {
            session.Print(Json.Line(ToOutput(view, [.. logs.Select(log => log.Tail)]), AdminJson.Default.StatusOutput));
        }
        else
        {
            session.Print(view.Headline + "\n");
            PrintTable(session, view, isWide);
            session.PrintWrapped(TerminalEscaper.Line(Resilience.Of(view).Summary));
            PlacementFormatter.PrintSummary(session, view.Cluster);
            if (isWide)
            {
                PrintMemory(session, view);
            }

            PrintDataKeys(session, view);
            PrintLogs(session, view, [.. logs.Select(log => log.Tail)]);
            LearnerNotes.Print(session, view.Cluster);
        }

        return Diagnose(session, view);
    }

    private static void PrintTable(Session session, ClusterSurvey view, bool isWide)
    {
        string[] headings = Headings(view);
        string[] Shown(string[] cells) =>
            [.. cells.Where((_, column) => isWide || !WideColumns.Contains(headings[column]))];

        string[] omittedIfNarrow = isWide ? [] : ["address", "priority", "version", "lag"];
        TablePrinter.Print(
            session.Io,
            Shown(headings),
            view.Rows.Select(row => Shown(Cells(row, view))),
            omittedIfNarrow
        );
    }

    private static void PrintLogs(Session session, ClusterSurvey view, LogTail[] logs)
    {
        if (logs.Length == 0)
        {
            return;
        }

        session.Print("\n");
        TablePrinter.Print(
            session.Io,
            ["member", "role", "term", "end of the log"],
            logs.Select(log =>
                new[] { log.Name, RoleOf(log), $"{log.Term}", string.Join(' ', log.Entries.Select(Describe)) }
            )
        );
        session.PrintWrapped("An entry is INDEX:TERM. With ?, the member does not know it to be committed.");

        // The survey tells spares and read replicas from other learners.
        string RoleOf(LogTail log) =>
            (log.Role == "learner" ? view.Rows.LastOrDefault(row => row.Name == log.Name)?.Role : null) ?? log.Role;

        static string Describe(LogEntryInfo entry) => $"{entry.Index}:{entry.Term}{(entry.Committed ? "" : "?")}";
    }

    /// <summary>
    /// Prints the memory use of the member that is closest to its budget. Showing one member is enough, because all
    /// members hold the same keys.
    /// </summary>
    private static void PrintMemory(Session session, ClusterSurvey view)
    {
        MemberRow? fullest = view
            .Rows.Where(row => row.Status?.Memory is { LimitBytes: > 0, Parts: not null })
            .MaxBy(row => (double)row.Status!.Memory!.UsedBytes / row.Status.Memory.LimitBytes);
        if (fullest is not { Status: { Memory: { } memory } status })
        {
            return;
        }

        string parts = string.Join(", ", memory.Parts!.Select(part => $"{part.Key} {Size(part.Value)}"));
        string line =
            $"memory of {fullest.Name}: {Size(memory.UsedBytes)} of {Size(memory.LimitBytes)} ({parts}); "
            + $"quota: {Size(status.Quota?.UsedBytes)} of {Size(status.Quota?.LimitBytes)}";
        session.PrintWrapped(line);
    }

    private static string Size(long? bytes) => bytes is { } known ? TextFormat.Size(known) : "";

    /// <summary>
    /// Prints which data keys each member still needs. A member that does not respond may still need any key.
    /// </summary>
    private static void PrintDataKeys(Session session, ClusterSurvey view)
    {
        if (view.Rows.All(row => row.Status?.DataKeys is null))
        {
            return;
        }

        foreach (
            IGrouping<string, string> names in view.Rows.GroupBy(
                row => DescribeDataKeys(row.Status),
                row => row.Name ?? "a member without a name"
            )
        )
        {
            session.PrintWrapped($"data key of {string.Join(", ", names)}: {names.Key}");
        }
    }

    private static string DescribeDataKeys(NodeStatus? status) =>
        status switch
        {
            null or { Role: null } => "unknown, so keep the old keys",
            { DataKeys: null } => "none, so the disk is not encrypted",
            { DataKeys: { } keys } => $"{keys.Current}; {DescribeNeeds(keys)}",
        };

    private static string DescribeNeeds(DataKeyStatus keys) =>
        keys switch
        {
            { Missing: { } missing } => $"the key file lacks {string.Join(", ", missing)}, so do not stop the node",
            { Next: { } next } => $"the file's first key, {next}, is not in use yet, so keep the old keys and restart",
            { Old: null } => "the disk does not respond, so keep the old keys",
            { Old: [_, ..] old } => $"still on disk: {string.Join(", ", old.Select(DescribeOldKey))}",
            { BackupsNeedOld: true } => "backups may still need an old key of this file",
            _ => "no other key is needed",
        };

    private static string DescribeOldKey(string id) =>
        id switch
        {
            "none" => "plaintext",
            "unknown" => "a snapshot with a damaged header",
            _ => $"key {id}",
        };

    /// <summary>
    /// Prints the problems, and returns the exit code. It is 0 if the cluster serves, even if some members do not.
    /// </summary>
    private static int Diagnose(Session session, ClusterSurvey view)
    {
        foreach (Finding finding in Diagnosis.Faults(view))
        {
            string source = finding.Reporters is null ? "" : $"{finding.Check} on {finding.Reporters}: ";
            session.Note($"{source}{finding.Message} {finding.Advice}");
        }

        if (view.Divergence is not null || view.Rows.Any(row => row.Status is { Phase: "quarantined" }))
        {
            return ExitCode.CheckFailed;
        }

        // A node's gravest problem comes first.
        bool isAnyInService = view.Rows.Any(row =>
            row.Status is not (null or { Problems: [{ Impact: HealthImpacts.OutOfService }, ..] })
        );
        if (view.Leader is not { Length: > 0 } || !view.HasReachableLeader || !isAnyInService)
        {
            return ExitCode.Unavailable;
        }

        // Endpoints of several clusters are a usage error, unless the user has said which cluster is meant.
        return view.ForeignNodes.Count > 0 && session.ClusterId is null ? ExitCode.Usage : ExitCode.Ok;
    }

    private static string[] Headings(ClusterSurvey view) =>
        [
            "member",
            "address",
            "role",
            .. PlacementFormatter.Headings(view.Cluster),
            "term",
            "leader",
            "commit",
            "applied",
            "lag",
            "revision",
            "keys",
            "state hash",
            "version",
            "health",
        ];

    private static string[] Cells(MemberRow row, ClusterSurvey view)
    {
        NodeStatus? status = row.RunningStatus;

        // During a replacement, the old and the new member have the same name until the new member becomes a voter.
        bool sharesName = row.Member is not null && view.Rows.Count(other => other.Name == row.Name) > 1;
        return
        [
            sharesName ? $"{row.Name} (id {row.Member!.Id})" : row.Name ?? "?",
            row.Address ?? "",
            row.Role ?? "",
            .. PlacementFormatter.Cells(view.Cluster, row.Member),
            $"{status?.Term}",
            status is null ? "" : status.Leader ?? "none",
            $"{status?.CommitIndex}",
            $"{status?.AppliedIndex}",
            $"{row.LagBehind(view.CommitIndex)}",
            // A node that loads a snapshot omits all figures of its store, so its revision would read as 0.
            status is null or { Keys: null, Quota: null }
                ? ""
                : $"{status.Revision}",
            $"{status?.Keys}",
            status?.StateHash is { Index: > 0, Hash: { Length: > 0 } hash } at
                ? $"{hash[..Math.Min(ShownHashDigits, hash.Length)]} @{at.Index}"
                : "",
            row.Version ?? "",
            row.Health,
        ];
    }

    private static StatusOutput ToOutput(ClusterSurvey view, LogTail[] logs) =>
        new(
            view.ClusterId,
            view.Leader is { Length: > 0 } leader ? leader : null,
            view.Term,
            view.CommitIndex,
            Resilience.Of(view),
            view.Cluster?.Zones,
            view.Cluster?.Zones is null ? null : view.Cluster.ZoneSummary,
            view.Rows.Select(row => ToOutput(row, view.CommitIndex, Array.Find(logs, log => log.Name == row.Name))),
            OtherClusters: view.ForeignNodes.Count == 0
                ? null
                : Json.Element(json =>
                {
                    foreach (ForeignNode node in view.ForeignNodes)
                    {
                        json.WriteString(node.Address, node.ClusterId);
                    }
                })
        );

    private static MemberStatusOutput ToOutput(MemberRow row, long commitIndex, LogTail? log) =>
        new(
            row.Status?.Id ?? row.Member?.Id,
            row.Name,
            row.Address,
            Reachable: row.Status is not null,
            row.Health,
            row.Status?.Role ?? row.Member?.Role,
            row.Member?.Zone,
            row.Member?.LeaderPriority,
            ReadReplica: row.Member?.ReadReplica == true ? true : null,
            row.Status?.Term,
            row.Status?.Leader,
            row.Status?.CommitIndex,
            row.Status?.AppliedIndex ?? row.Member?.AppliedIndex,
            row.Member?.MatchIndex,
            row.LagBehind(commitIndex),
            row.Status?.Revision,
            row.Status?.Keys,
            row.Status?.Bytes,
            AlarmOf(row.Status?.Quota),
            row.Status?.Problems,
            Memory: row.Status?.Memory is { } memory
                ? memory with
                {
                    Parts = memory.Parts ?? new Dictionary<string, long>(),
                }
                : null,
            row.Version,
            row.Status?.RulesVersion,
            row.MaxRulesVersion,
            StateHash: row.Status?.StateHash is { Index: > 0, Hash: not null } hash ? hash : null,
            row.Status?.DataKeys,
            log?.Entries
        );

    private static string? AlarmOf(NodeQuota? quota)
    {
        if (quota is not { Alarm: true })
        {
            return null;
        }

        return quota.ReadOnly ? "read-only" : "nearly-full";
    }
}
