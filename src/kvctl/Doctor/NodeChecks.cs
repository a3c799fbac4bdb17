using RaftStore.Contracts;
using static RaftStore.Kvctl.Doctor.UnitFormatter;

namespace RaftStore.Kvctl.Doctor;

/// <summary>Checks each member's machine and resources. Each check returns one finding per problem, and then a summary. A check returns no findings if the data
/// that it needs is unavailable.</summary>
internal static class NodeChecks
{
    /// <summary>An SSD syncs within a few milliseconds, and a cloud volume within about ten.</summary>
    private const long SlowSyncUs = 25_000;

    /// <summary>The default of <c>--election-timeout-min</c>, assumed if a node does not report the setting.</summary>
    private const int DefaultElectionTimeoutMs = 1000;

    /// <summary>Warn at this fraction of a limit, so that the operator has time to react.</summary>
    private const double HighUse = 0.8;

    /// <summary>Memory has a higher warning threshold than other resources, because a busy node with a full store is expected to use most of its
    /// budget.</summary>
    private const double HighMemoryUse = 0.95;

    /// <summary>Warn if one client has this many requests queued. A few queued requests are normal during a burst.</summary>
    private const int ManyQueued = 10;

    /// <summary>NTP keeps clocks within milliseconds, so a clock that is off by this much is not synchronized.</summary>
    private static readonly TimeSpan MaxClockOffset = TimeSpan.FromSeconds(1);

    /// <summary>The health checks that fail on the members, under their own names. The voters do not need a read replica, so its problems only warn.</summary>
    public static IEnumerable<Finding> Health(ClusterDiagnostics cluster)
    {
        var reports = cluster.Nodes.SelectMany(node => node.Status.Problems ?? [], (node, problem) => (Node: node, Problem: problem));
        foreach (IGrouping<HealthProblem, NodeDiagnostics> nodes in reports.GroupBy(report => report.Problem, report => report.Node))
        {
            HealthProblem problem = nodes.Key;
            bool isWarning = problem.Impact == HealthImpacts.Warning || nodes.All(node => node.IsReadReplica);
            Severity severity = isWarning ? Severity.Warning : Severity.Error;
            string? member = nodes.Count() == 1 ? nodes.First().Name : null;
            yield return new Finding(severity, $"{Names(nodes)}: {problem.Message}", problem.Remedy, member) { Check = problem.Check };
        }
    }

    public static IEnumerable<Finding> Sync(ClusterDiagnostics cluster)
    {
        const string Advice = "Put the data directory on an SSD, and keep other heavy writers off that disk. iostat -x 1 shows its load.";
        NodeDiagnostics[] nodes = [.. cluster.Nodes.Where(node => node.Status.SyncLatency is { MaxUs: > 0 })];
        foreach (NodeDiagnostics node in nodes.Where(node => node.Status.SyncLatency!.P99Us > SlowSyncUs))
        {
            string found = $"{node.Name} needs {P99(node)} to sync its log (99th percentile).";
            yield return node.Status.SyncLatency!.P99Us / 1000 >= (node.Status.Timeouts?.ElectionTimeoutMinMs ?? DefaultElectionTimeoutMs) / 2
                ? Finding.Error($"{found} That is over half the election timeout.", Advice, node.Name)
                : Finding.Warning($"{found} Writes wait for the syncs of a majority.", Advice, node.Name);
        }

        if (nodes.MaxBy(node => node.Status.SyncLatency!.P99Us) is { } slowest)
        {
            yield return Finding.Ok($"The slowest disk, on {slowest.Name}, syncs in {P99(slowest)} (99th percentile).");
        }

        static string P99(NodeDiagnostics node) => Time(TimeSpan.FromMicroseconds(Math.Min(node.Status.SyncLatency!.P99Us, int.MaxValue)));
    }

    public static IEnumerable<Finding> Clock(ClusterDiagnostics cluster)
    {
        const string Advice = "Synchronize the clock with NTP. Consensus does not need it, but certificates, logins, backups and restores do.";
        NodeDiagnostics[] nodes = [.. cluster.Nodes.Where(node => node.Clock is not null).OrderBy(node => node.Clock!.Ahead)];
        if (nodes.Length == 0)
        {
            yield break;
        }

        // The median is the reference, so that one wrong clock does not make the others look wrong. With an even number of nodes, use whichever of the two
        // middle clocks is closer to this machine's clock.
        NodeDiagnostics reference = nodes[((nodes.Length - 1) / 2)..((nodes.Length / 2) + 1)].MinBy(node => node.Clock!.Ahead.Duration())!;
        foreach ((string? name, ClockOffset clock) in nodes.Select(node => ((string?)node.Name, node.Clock!)).Append((null, new(default, default))))
        {
            TimeSpan ahead = clock.Ahead - reference.Clock!.Ahead;
            if (ahead.Duration() > MaxClockOffset + clock.Uncertainty + reference.Clock.Uncertainty)
            {
                string direction = ahead > TimeSpan.Zero ? "ahead of" : "behind";
                yield return Finding.Warning($"The clock of {name ?? "this machine"} is {Time(ahead)} {direction} that of {reference.Name}.", Advice, name);
            }
        }

        yield return Finding.Ok(nodes.Length == 1
            ? $"The clock of {reference.Name} differs from this machine's by {Time(reference.Clock!.Ahead)}."
            : $"The clocks of {Names(nodes.OrderBy(node => node.Name))} differ by {Time(nodes[^1].Clock!.Ahead - nodes[0].Clock!.Ahead)}.");
    }

    public static IEnumerable<Finding> Limits(ClusterDiagnostics cluster)
    {
        const string MakeSpace = "Delete keys, or raise --max-memory of the smallest voter (and quotaBytes or --quota, if you set them).";
        foreach (Finding finding in cluster.Nodes.SelectMany(NodeLimits))
        {
            yield return finding;
        }

        // All members hold the same keys, so one finding is enough. Old revisions are not counted as used space, because they are compacted when puts need the
        // space.
        if (cluster.Nodes.Select(node => node.Status.Quota).Where(quota => quota is { LimitBytes: > 0 })
            .MaxBy(quota => Share(quota!)) is not { } fullest)
        {
            yield break;
        }

        string found = $"The store uses {Share(fullest) * 100:0} % of its quota of {Size(fullest.LimitBytes)}, without history.";
        yield return fullest switch
        {
            { UsedBytes: null } => Finding.Skipped("The size of the store is hidden from you.", "Use an account with the permission metrics."),
            _ => Share(fullest) >= HighUse ? Finding.Warning(found, MakeSpace) : Finding.Ok(found),
        };

        static double Share(NodeQuota quota) => ((double)(quota.UsedBytes ?? 0) - (quota.HistoryBytes ?? 0)) / quota.LimitBytes;
    }

    public static IEnumerable<Finding> Memory(ClusterDiagnostics cluster)
    {
        const string Advice = "Raise its --max-memory, or delete keys. kvctl status --wide shows what uses the memory.";
        const string MatchVoters = "Restart it with as much --max-memory as the voters have.";
        foreach (ClusterMember small in cluster.View.Rows.Select(row => row.Member).OfType<ClusterMember>().Where(member => member.TooSmall == true))
        {
            string effect = small.Role == "voter" ? "The quota ignores this voter, so it may run out of memory." : "It is not promoted.";
            yield return Finding.Error($"{small.Name} has too little memory for the store. {effect}", MatchVoters, small.Name);
        }

        NodeDiagnostics[] nodes = [.. cluster.Nodes.Where(node => node.Status.Memory is { LimitBytes: > 0 }).OrderBy(node => node.Status.Memory!.LimitBytes)];
        foreach (NodeDiagnostics node in nodes.Where(node => node.Status.HasMemory != false && Share(node) >= HighMemoryUse))
        {
            yield return Finding.Warning(Use(node), Advice, node.Name);
        }

        if (nodes.Where(SetsQuota).ToArray() is [var least, .., var most] && Budget(least) <= Budget(most) / 2)
        {
            yield return Finding.Warning(
                $"{least.Name} has a memory budget of {Size(Budget(least))}, but {most.Name} has {Size(Budget(most))}. The smallest voter sets the quota.",
                "Give all voters the same --max-memory.", least.Name);
        }

        foreach (NodeDiagnostics node in nodes.Where(node => node.IsReadReplica && node.Status.HasMemory != false))
        {
            if (node.Status is { Memory.MaxQuotaBytes: { } fits, Quota.LimitBytes: var quota } && fits < quota * HighUse)
            {
                yield return Finding.Warning(
                    $"The read replica {node.Name} has memory for {Size(fits)} of keys and history, but the quota is {Size(quota)}. "
                    + "It stops serving if the store outgrows it.", MatchVoters, node.Name);
            }
        }

        if (nodes.MaxBy(Share) is { } fullest)
        {
            yield return Finding.Ok($"{Use(fullest)} No member is closer to its limit.");
        }

        bool IsTooSmall(NodeDiagnostics node) => cluster.View.Rows.Any(row => row.Status == node.Status && row.Member?.TooSmall == true);
        bool SetsQuota(NodeDiagnostics node) => node.Status.Role != "learner" && !IsTooSmall(node);
        static long Budget(NodeDiagnostics node) => node.Status.Memory!.LimitBytes;
        static double Share(NodeDiagnostics node) => (double)node.Status.Memory!.UsedBytes / Budget(node);
        static string Use(NodeDiagnostics node) => $"{node.Name} uses {Size(node.Status.Memory!.UsedBytes)} of its memory budget of {Size(Budget(node))}.";
    }

    public static IEnumerable<Finding> Certificates(ClusterDiagnostics cluster)
    {
        NodeDiagnostics[] nodes = [.. cluster.Nodes.Where(node => node.Status.Certificates is not null)];
        foreach (NodeDiagnostics node in nodes)
        {
            ClusterMember? member = cluster.View.Rows.FirstOrDefault(row => row.Status == node.Status)?.Member;
            foreach ((string purpose, string? url) in new[] { ("clients", member?.Client), ("nodes", $"tcp://{member?.Peer}") })
            {
                if (Uri.TryCreate(url, UriKind.Absolute, out Uri? address) && address is { Host.Length: > 0, IsLoopback: false }
                    && node.Status.Certificates!.All(one => one.For != purpose))
                {
                    yield return Finding.Warning($"{node.Name} serves {purpose} at {address.Authority} without TLS.",
                        "Unless the network or a proxy encrypts this traffic, set up TLS: see docs/tls.md.", node.Name);
                }
            }
        }

        if (nodes.Length > 0)
        {
            DateTime? first = nodes.SelectMany(node => node.Status.Certificates!).SelectMany(one => new[] { one.NotAfter, one.CaNotAfter }).Min();
            yield return Finding.Ok(
                first is null ? "No member uses TLS." : $"The first certificate expires in {Time(first.Value.ToUniversalTime() - cluster.Now)}.");
        }
    }

    private static IEnumerable<Finding> NodeLimits(NodeDiagnostics node)
    {
        if (node.Status.Queued is [{ Waiting: >= ManyQueued } greediest, ..])
        {
            yield return Finding.Warning(
                $"{node.Name} is overloaded: {greediest.Waiting} requests of {greediest.Client} wait in its queue for {greediest.Level}.",
                "Other clients still get their share. Make that client send fewer requests at once, or see docs/overload.md.", node.Name);
        }

        if (node.Status.Connections is not { Limit: > 0 } connections)
        {
            yield break;
        }

        string raise = connections.LimitedBy == "open-files" ? "its limit on open files (LimitNOFILE or ulimit -n)" : $"its --{connections.LimitedBy}";
        if (connections.Open >= connections.Limit * HighUse)
        {
            yield return Finding.Warning($"{node.Name} has {connections.Open} client connections, and allows {connections.Limit}.",
                $"Look for a client that leaks connections, or raise {raise}.", node.Name);
        }
        else if (connections.LimitedBy == "open-files")
        {
            yield return Finding.Warning($"{node.Name} may open too few files, so it allows only {connections.Limit} client connections.",
                $"Raise {raise} to 65536, and restart it.", node.Name);
        }
    }
}
