using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Admin;

/// <summary><c>kvctl status</c>: prints a table of all members. Each row combines the member's own status with the leader's view of that member.</summary>
internal static class StatusCommand
{
    /// <summary>The columns to omit on a narrow terminal, least useful first.</summary>
    private static readonly string[] OptionalColumns =
        ["state hash", "applied", "leader", "term", "commit", "version", "revision", "keys", "address", "lag", "priority"];

    public static Command Create()
    {
        var command = new Command("status", "Shows the role, zone, lag, version and health of every member, the memory use, and which zone's loss the "
            + "cluster survives. A narrow terminal gets fewer columns; -o json has everything. Exits with 4 if there is no leader.");
        command.SetAction(isWrite: false, RunAsync);
        return command;
    }

    private static async Task<int> RunAsync(Session session, CancellationToken cancellationToken)
    {
        ClusterView view = await ClusterView.TakeAsync(session, cancellationToken);
        if (!view.HasReachableNode && !session.IsJson)
        {
            session.Note("status: " + view.DescribeUnreachable(session));
            return ExitCode.Unavailable;
        }

        if (session.IsJson)
        {
            session.Print(Json.Write(json => Write(json, view)) + "\n");
        }
        else
        {
            session.Print(view.Headline + "\n");
            TablePrinter.Print(session.Io, Headings(view), view.Rows.Select(row => Cells(row, view)), OptionalColumns);
            PlacementFormatter.PrintSummary(session, view.Cluster);
            PrintMemory(session, view);
        }

        if (view.Rows.FirstOrDefault(row => row.Status?.Quota is { Alarm: true }) is { } full)
        {
            session.Note(full.Status!.Quota!.ReadOnly
                ? "the cluster is read-only. If the store is full, delete keys; then run kvctl settings set readOnly=0"
                : $"the store is full or nearly full on {full.Name}: delete keys, or raise --max-memory of the smallest voter (and quotaBytes, if you set it)");
        }

        if (view.Rows.Where(row => row.Status?.BackupsFailing == true).Select(row => row.Name).ToArray() is [_, ..] failing)
        {
            session.Note($"backups are failing on {string.Join(", ", failing)}: kvctl doctor shows why");
        }

        if (view.PendingUpgrade is var (state, advice))
        {
            session.Note($"{state} {advice}");
        }

        int code = Diagnose(session, view);
        if (view.ForeignNodes.Count == 0)
        {
            return code;
        }

        session.Note($"{ClusterView.Describe(view.ForeignNodes)}. Correct the endpoints"
            + (session.ClusterId is null ? ", or say which cluster you mean with --cluster-id" : ""));
        return code == ExitCode.Ok && session.ClusterId is null ? ExitCode.Usage : code;
    }

    /// <summary>Prints the memory use of the member that is closest to its budget. Showing one member is enough, because all members hold the same
    /// keys.</summary>
    private static void PrintMemory(Session session, ClusterView view)
    {
        if (view.Rows.Where(row => row.Status?.Memory is { LimitBytes: > 0, Parts: not null })
            .MaxBy(row => (double)row.Status!.Memory!.UsedBytes / row.Status.Memory.LimitBytes) is not { Status: { Memory: { } memory } status } fullest)
        {
            return;
        }

        string parts = string.Join(", ", memory.Parts!.Select(part => $"{part.Key} {Size(part.Value)}"));
        string line = $"memory of {fullest.Name}: {Size(memory.UsedBytes)} of {Size(memory.LimitBytes)} ({parts}); "
            + $"quota: {Size(status.Quota?.UsedBytes)} of {Size(status.Quota?.LimitBytes)}";
        session.Print(TextFormat.Wrap(line, session.Io.IsOutputTerminal ? session.Io.TerminalWidth() : int.MaxValue) + "\n");

        static string Size(long? bytes) => TopCommand.Size(bytes).Trim();
    }

    private static int Diagnose(Session session, ClusterView view)
    {
        if (view.Rows.FirstOrDefault(row => row.Status is { Phase: "quarantined" }) is { } quarantined)
        {
            session.Note(
                $"{quarantined.Name} is quarantined, because its state differs from the others': keep a copy of its data directory, report this, and run "
                + $"kvctl member repair {quarantined.Name}");
            return ExitCode.CheckFailed;
        }

        if (view.Divergence is { } divergence)
        {
            session.Note($"the states of {divergence.One.Name} and {divergence.Other.Name} differ at applied index "
                + string.Create(CultureInfo.InvariantCulture,
                    $"{divergence.One.Status!.StateHash!.Index}: stop one of them, keep its data directory, and report this"));
            return ExitCode.CheckFailed;
        }

        if (view.Leader is not { Length: > 0 })
        {
            session.Note("there is no leader: the cluster serves only stale reads (--consistency stale)");
            return ExitCode.Unavailable;
        }

        if (!view.HasReachableLeader)
        {
            session.Note($"the leader {view.Leader} does not respond; if a majority of the voters is up, they elect another one within seconds");
            return ExitCode.Unavailable;
        }

        return ExitCode.Ok;
    }

    private static string[] Headings(ClusterView view) =>
    [
        "member", "address", "role", .. PlacementFormatter.Headings(view.Cluster),
        "term", "leader", "commit", "applied", "lag", "revision", "keys", "state hash", "version", "health",
    ];

    private static string[] Cells(MemberRow row, ClusterView view)
    {
        // A node that is still starting reports only its name.
        NodeStatus? status = row.Status is { Role: not null } running ? running : null;

        // During a replacement, the old and the new member have the same name until the new member becomes a voter.
        bool sharesName = row.Member is not null && view.Rows.Count(other => other.Name == row.Name) > 1;
        return
        [
            sharesName ? $"{row.Name} (id {row.Member!.Id})" : row.Name ?? "?",
            row.Address ?? "",
            row.Role ?? "",
            .. PlacementFormatter.Cells(view.Cluster, row.Member),
            Text(status?.Term),
            status is null ? "" : status.Leader ?? "none",
            Text(status?.CommitIndex),
            Text(status?.AppliedIndex),
            Text(row.LagBehind(view.CommitIndex)),
            Text(status is null or { Keys: null, Quota: null } ? null : status.Revision),
            Text(status?.Keys),
            status?.StateHash is { Index: > 0, Hash: { Length: > 0 } hash } at ? $"{hash[..Math.Min(8, hash.Length)]} @{Text(at.Index)}" : "",
            row.Version ?? "",
            row.Health,
        ];
    }

    private static void Write(Utf8JsonWriter json, ClusterView view)
    {
        Json.WriteOptional(json, "clusterId", view.ClusterId);
        json.WriteString("leader", view.Leader is { Length: > 0 } leader ? leader : null);
        json.WriteNumber("term", view.Term);
        json.WriteNumber("commitIndex", view.CommitIndex);
        PlacementFormatter.WriteZones(json, view.Cluster);
        json.WriteStartArray("members");
        foreach (MemberRow row in view.Rows)
        {
            json.WriteStartObject();
            Json.WriteOptional(json, "id", row.Status?.Id ?? row.Member?.Id);
            Json.WriteOptional(json, "name", row.Name);
            Json.WriteOptional(json, "address", row.Address);
            json.WriteBoolean("reachable", row.Status is not null);
            json.WriteString("health", row.Health);
            Json.WriteOptional(json, "role", row.Status?.Role ?? row.Member?.Role);
            PlacementFormatter.Write(json, row.Member);
            Json.WriteOptional(json, "term", row.Status?.Term);
            Json.WriteOptional(json, "leader", row.Status?.Leader);
            Json.WriteOptional(json, "commitIndex", row.Status?.CommitIndex);
            Json.WriteOptional(json, "appliedIndex", row.Status?.AppliedIndex ?? row.Member?.AppliedIndex);
            Json.WriteOptional(json, "matchIndex", row.Member?.MatchIndex);
            Json.WriteOptional(json, "lag", row.LagBehind(view.CommitIndex));
            Json.WriteOptional(json, "revision", row.Status?.Revision);
            Json.WriteOptional(json, "keys", row.Status?.Keys);
            Json.WriteOptional(json, "bytes", row.Status?.Bytes);
            if (row.Status?.Quota is { Alarm: true } quota)
            {
                json.WriteString("alarm", quota.ReadOnly ? "read-only" : "nearly-full");
            }

            if (row.Status?.BackupsFailing == true)
            {
                json.WriteBoolean("backupsFailing", true);
            }

            WriteMemory(json, row.Status?.Memory);
            Json.WriteOptional(json, "version", row.Version);
            Json.WriteOptional(json, "rulesVersion", row.Status?.RulesVersion);
            Json.WriteOptional(json, "maxRulesVersion", row.MaxRulesVersion);
            if (row.Status?.StateHash is { Index: > 0, Hash: not null } hash)
            {
                json.WriteStartObject("stateHash");
                json.WriteNumber("index", hash.Index);
                json.WriteString("hash", hash.Hash);
                json.WriteEndObject();
            }

            json.WriteEndObject();
        }

        json.WriteEndArray();
        if (view.ForeignNodes.Count > 0)
        {
            json.WriteStartObject("otherClusters");
            foreach (ForeignNode node in view.ForeignNodes)
            {
                json.WriteString(node.Address, node.ClusterId);
            }

            json.WriteEndObject();
        }
    }

    private static void WriteMemory(Utf8JsonWriter json, MemoryUse? memory)
    {
        if (memory is null)
        {
            return;
        }

        json.WriteStartObject("memory");
        json.WriteNumber("usedBytes", memory.UsedBytes);
        json.WriteNumber("limitBytes", memory.LimitBytes);
        json.WriteStartObject("parts");
        foreach ((string name, long bytes) in memory.Parts ?? new Dictionary<string, long>())
        {
            json.WriteNumber(name, bytes);
        }

        json.WriteEndObject();
        json.WriteEndObject();
    }

    private static string Text(long? number) => number?.ToString(CultureInfo.InvariantCulture) ?? "";
}
