using System.Diagnostics;
using RaftStore.Client;
using RaftStore.Cluster.Diagnostics;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Admin;

/// <summary><c>kvctl top</c>: shows the load of every member in a table that refreshes periodically.</summary>
internal static class TopCommand
{
    /// <summary>How many keys and clients to name, so that a terminal of 24 lines shows the busiest.</summary>
    private const int MaxRanked = 5;

    /// <summary>Moves the terminal's cursor to the top left, and clears what is below.</summary>
    private static ReadOnlySpan<byte> ClearScreen => "\e[H\e[J"u8;

    private static readonly string[] Headings =
    [
        "member",
        "role",
        "writes/s",
        "lag",
        "sync p50",
        "sync p99",
        "memory",
        "keys",
        "data",
        "health",
    ];

    /// <summary>The columns to omit on a narrow terminal, least useful first.</summary>
    private static readonly string[] OptionalColumns = ["sync p50", "data", "keys", "memory", "lag"];

    /// <summary>How long to count writes before the first table.</summary>
    private static readonly TimeSpan FirstInterval = TimeSpan.FromSeconds(1);

    public static Command Create()
    {
        var interval = new DurationOption("--interval", "How often to poll the members, such as 500ms or 5s.", "1s");
        var count = new NumberOption<int>(
            "--count",
            "Stop after this many tables. Default: run until you press Ctrl-C."
        )
        {
            Min = 1,
        };
        var command = new Command(
            "top",
            "Shows every member's load, live. It updates these figures until you press Ctrl-C: writes per second, how far it is "
                + "behind the leader, how long its disk takes to sync the log, its resident memory, keys, and the size of their data. With the "
                + "permission metrics, it also names the hottest keys and prefixes, the busiest clients, and those "
                + "whose requests wait in an overloaded member's fair queues."
        )
        {
            interval,
            count,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            int tables = count.GetValue(session) ?? int.MaxValue;
            TimeSpan pause = interval.GetRequiredValue(session);
            try
            {
                return await ShowAsync(session, pause, tables, cancellationToken);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                // Ctrl-C is the normal way to end this command.
                return ExitCode.Ok;
            }
        });
        return command;
    }

    private static async Task<int> ShowAsync(
        Session session,
        TimeSpan pause,
        int tables,
        CancellationToken cancellationToken
    )
    {
        ClusterSurvey view = await SessionSurveyor.TakeAsync(session, cancellationToken);
        if (!view.HasReachableNode)
        {
            return SessionSurveyor.ReportUnreachable(session, view, "top");
        }

        // The members begin to sample with this request.
        await GetTrafficAsync(session, view, cancellationToken);
        for (int i = 1; ; i++)
        {
            long start = Stopwatch.GetTimestamp();
            Dictionary<string, long> before = RevisionsIn(view);
            await Task.Delay(i == 1 && pause > FirstInterval ? FirstInterval : pause, cancellationToken);
            view = await SessionSurveyor.TakeAsync(session, cancellationToken);
            TimeSpan elapsed = Stopwatch.GetElapsedTime(start);
            if (session.Io.IsOutputTerminal)
            {
                session.Io.Output.Write(ClearScreen);
            }

            session.Print($"{view.Headline}, {DateTime.Now:HH:mm:ss}\n");
            TablePrinter.Print(
                session.Io,
                Headings,
                view.Rows.Select(row => Cells(row, view, before, elapsed)),
                OptionalColumns
            );
            PrintTraffic(session, await GetTrafficAsync(session, view, cancellationToken));
            foreach (MemberRow row in view.Rows.Where(row => row.Status?.Queued is { Count: > 0 }))
            {
                IEnumerable<string> clients = row.Status!.Queued!.Select(one =>
                    $"{one.Waiting} {one.Level} of {one.Client}"
                );
                session.Print(
                    TerminalEscaper.Line($"queued on {row.Name ?? row.Address}: {string.Join(", ", clients)}") + "\n"
                );
            }

            if (i == tables)
            {
                return view.HasReachableLeader ? ExitCode.Ok : ExitCode.Unavailable;
            }
        }
    }

    /// <returns>Null without the permission.</returns>
    private static async Task<TrafficReport?> GetTrafficAsync(
        Session session,
        ClusterSurvey view,
        CancellationToken cancellationToken
    )
    {
        try
        {
            (string, TrafficReport Report)[] reports = await SessionSurveyor.GatherAsync(
                session,
                view,
                "/v1/traffic",
                ApiJson.Default.TrafficReport,
                cancellationToken
            );
            return ClusterActivity.MergeTraffic(reports.Select(one => one.Report));
        }
        catch (RaftStoreException failure) when (failure.IsDenied)
        {
            return null;
        }
    }

    private static void PrintTraffic(Session session, TrafficReport? traffic)
    {
        if (traffic is not { Clients.Count: > 0 })
        {
            session.Print(
                traffic is null ? "Keys and clients need the permission metrics.\n" : "No requests were sampled.\n"
            );
            return;
        }

        Print("hottest keys", traffic.Keys.Select(key => Cells(NameOf(key), key)));
        if (traffic.Hidden > 0)
        {
            session.Print($"  and {Rate(traffic.Hidden)}/s for keys that you may not read\n");
        }

        Print(
            "busiest clients",
            traffic.Clients.Select(client => Cells($"{client.Name} {client.Address}".Trim(), client))
        );

        void Print(string heading, IEnumerable<string[]> rows)
        {
            session.Print("\n");
            TablePrinter.Print(session.Io, [heading, "reads/s", "writes/s"], rows.Take(MaxRanked));
        }

        string Rate(long count) => $"{1000.0 * count / traffic.DurationMs:0.#}";
        string[] Cells(string name, Accesses accesses) => [name, Rate(accesses.Reads), Rate(accesses.Writes)];
        static string NameOf(HotKey key) =>
            key switch
            {
                { Key.Length: 0 } => "other keys",
                { IsPrefix: true } => TerminalEscaper.Line(key.Key) + "…",
                _ => TerminalEscaper.Line(key.Key),
            };
    }

    /// <summary>
    /// The store's revision on each node. A status without the number of keys is skipped, because a node that loads a
    /// snapshot omits its revision too.
    /// </summary>
    private static Dictionary<string, long> RevisionsIn(ClusterSurvey view) =>
        view
            .Rows.Where(row => row.Status?.Keys is not null)
            .DistinctBy(row => row.Address)
            .ToDictionary(row => row.Address!, row => row.Status!.Revision);

    private static string[] Cells(MemberRow row, ClusterSurvey view, Dictionary<string, long> before, TimeSpan elapsed)
    {
        NodeStatus? status = row.RunningStatus;
        string writes = "";
        if (status?.Keys is not null && before.TryGetValue(row.Address ?? "", out long lastRevision))
        {
            long newRevisions = Math.Max(0, status.Revision - lastRevision);
            writes = Math.Round(newRevisions / elapsed.TotalSeconds).ToString();
        }

        return
        [
            row.Name ?? row.Address ?? "?",
            row.Role ?? "",
            writes,
            $"{row.LagBehind(view.CommitIndex)}",
            Milliseconds(status?.SyncLatency?.P50Us),
            Milliseconds(status?.SyncLatency?.P99Us),
            Size(status?.Memory?.UsedBytes),
            $"{status?.Keys}",
            Size(status?.Bytes),
            row.Health,
        ];
    }

    private static string Milliseconds(long? microseconds) => microseconds is { } some ? $"{some / 1000.0:0.0} ms" : "";

    /// <summary>A size of fixed width, so that the columns do not move between refreshes.</summary>
    private static string Size(long? bytes) =>
        bytes is { } known ? TextFormat.Size(known).PadRight("1023 MiB".Length) : "";
}
