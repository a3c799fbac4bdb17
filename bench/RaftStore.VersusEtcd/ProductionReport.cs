namespace RaftStore.VersusEtcd;

/// <summary>The pages of the parts that use mutual TLS.</summary>
internal static class ProductionReport
{
    private static readonly (string Name, Metric Metric)[] FleetPlots =
    [
        ("cpu", Metric.CpuMsPerSecond),
        ("memory", Metric.TotalMemoryMiB),
        ("leader", Metric.LeaderCpuMsPerSecond),
        ("broadcast", Metric.BroadcastMs),
        ("renewal", Metric.RenewalP50Ms),
    ];

    /// <summary>Returns the page, and writes its plots to <paramref name="directory"/>.</summary>
    public static string Page(Results results, string directory)
    {
        Settings settings = results.Settings;
        string agents = $"--agents {string.Join(',', settings.Agents)}";
        (string title, string options, string body) = results.Part switch
        {
            Part.Fleet => (
                "A quiet fleet",
                agents,
                $"{Agents(results)}\n\n{string.Join('\n', FleetPlots.Select(plot
                => Report.Plot(results, directory, $"fleet-{plot.Name}", Scenario.Agents, "agents", Report.Label(plot.Metric), plot.Metric)))}"
            ),
            Part.Replicas => (
                "A fleet on read replicas",
                agents,
                $"""
                Three voters have three read replicas, and all agents connect to the replicas. So the figures are those of the three replicas,
                except for the leader's CPU and memory, and for the disk.

                {Agents(results)}
                """
            ),
            Part.Watches => ("Watches", $"--watches {settings.Watches}", Watches(results)),
            Part.Bulk => ("Bulk data", $"--objects {settings.Objects}", Bulk(results)),
            Part.Cloud => (
                "As in a cloud",
                $"{agents} --clients {string.Join(',', settings.Clients)} --seconds {settings.Seconds}",
                InCloud(results)
            ),
            Part.Failover => ("Failover", "", Failovers(results)),
            _ => throw new ArgumentOutOfRangeException(nameof(results)),
        };
        IEnumerable<string> failures = results
            .Samples.Where(sample => sample.Failure is not null)
            .Select(sample =>
                $"\n- **{sample.Store} failed** at {sample.Workload} {sample.Size:N0}: {sample.Failure!.Split('\n')[0]}"
            );
        string rounds =
            settings.Rounds == 1
                ? "was measured once, so small differences are noise"
                : $"is the median of {settings.Rounds} rounds";
        return $"""
            # {title}

            Written by `scripts/bench.sh` on {results.Date:yyyy-MM-dd}.{(
                results.IsComplete ? "" : " **The run failed, so results are missing.**"
            )}
            The raw figures are in [{Report.JsonOf(results.Part)}]({Report.JsonOf(results.Part)}). To repeat it:

                scripts/bench.sh --only {Report.NameOf(
                results.Part
            )} --rounds {settings.Rounds} --quiet {$"{settings.QuietSeconds} {options}".TrimEnd()}

            - Machine: {results.Machine}.
            - A store has three nodes on loopback, which sync to disk and share the machine with the client. One store runs at a time.
            - One gRPC client drives etcd's API. Clients and peers use mutual TLS, and all share one P-256 certificate.
              The client offers OpenSSL's default key exchange.
            - Every figure {rounds}.
            - CPU, resident memory and open files are the sums of three nodes. 1,000 CPU ms/s are one core.
            - A ratio is RaftStore's figure divided by etcd's. For a cost or a time, lower is better.{string.Concat(
                failures
            )}

            {Report.Flags(results)}

            {body}

            """;
    }

    private static string Tables(Results results, Scenario scenario, string sizeLabel) =>
        string.Join(
            "\n\n",
            Report
                .MetricsOf(scenario)
                .Chunk(scenario == Scenario.Watches ? 2 : 3)
                .Select(metrics => Report.Table(results, scenario, sizeLabel, metrics))
        );

    private static string Agents(Results results) =>
        $"""
            ## Cost against agents

            An agent has its own connection, a key on a lease of {Fleet.TtlSeconds} s that it renews three times in that time, and a watch that asks for progress.
            One fleet grows from size to size, {Fleet.Arrivals} agents at a time. The row with 0 agents shows idle nodes.
            A failed request or a lost lease ends the run. This is a fleet's cheapest state: no other keys change, and no node restarts.

            - CPU, disk and renewals are measured for {results.Settings.QuietSeconds} s in which no key changes. Disk is what the whole machine wrote.
            - Memory per agent is the growth since the idle row, and includes garbage.
            - A connect is a full TLS handshake and one get. Its CPU includes the renewals of the agents of the row above.
            - A broadcast lasts from a lone put of 1 kB until every agent has the event; the median of {Fleet.Broadcasts} counts. It includes the client's own work.

            {Tables(results, Scenario.Agents, "agents")}
            """;

    private static string Watches(Results results) =>
        $"""
            ## A watch for each key

            The watches share {Production.Streams} streams, are opened in a burst, and do not ask for progress.
            CPU ms/s is measured while they are quiet. An op is a put and its one event.

            {Tables(results, Scenario.Watches, "watches")}

            ## Fan-out

            All watchers watch one prefix, and share {Production.Streams} streams. {Workloads.Writers} clients send {Workloads.WatchedPuts} puts.
            Delivery lasts until every watcher has every event. CPU is per put.

            {Tables(results, Scenario.Watchers, "watchers")}
            """;

    private static string Bulk(Results results) =>
        $"""
            ## Large values

            {Production.Streams} clients put and get compressible JSON text. ms/op is the time of the run divided by the number of requests.

            {Tables(results, Scenario.Large, "bytes")}

            ## Backup, cold start and a new member

            The store holds objects of {Production.ObjectBytes:N0} bytes of repetitive JSON text. RaftStore compresses them, and etcd does not.
            The backup is etcd's `Snapshot` call.
            A cold start follows a SIGKILL of all nodes, with their files still in the page cache.
            A cold start and a join last until each started node has served a linearizable read.

            {Tables(results, Scenario.Objects, "objects")}
            """;

    private static string Failovers(Results results) =>
        $"""
            ## From the leader's failure to the next write

            A killed leader's kernel closes its connections. A frozen one (SIGSTOP) only falls silent, like a machine that has lost its power.
            The client puts through the followers in turn, and gives each attempt {Failover.AttemptMs} ms. The time includes starting the shell that signals.

            {Tables(results, Scenario.Failover, "faults")}
            """;

    private static string InCloud(Results results) =>
        $"""
            ## The delays

            strace adds {Cloud.SyncDelay.TotalMilliseconds} ms to every `fsync` and `fdatasync`.
            A relay in the client's process adds {Cloud.LinkDelay.TotalMilliseconds} ms in each direction between nodes.
            Clients have no delay. {results.Delays}
            strace and the relay need CPU too. It is not counted, but the nodes cannot use it.

            ## Puts and gets

            Closed loop over {Comparison.EmptyKeys:N0} keys. `get` is linearizable. A lone client talks to the leader. For ops/s, a higher ratio is better.

            {Tables(results, Scenario.Empty, "clients")}

            {Agents(results)}
            """;
}
