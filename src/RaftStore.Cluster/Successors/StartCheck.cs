using RaftStore.Cluster.Bootstrap;
using RaftStore.Storage;

namespace RaftStore.Cluster.Successors;

/// <summary>
/// Keeps a node that has data from running while it must leave the clients to an ancestor or a successor of its cluster
/// (ADR 63). The node must already respond to probes.
/// </summary>
/// <param name="onWaiting">Called whenever the node may not go on.</param>
internal sealed class StartCheck(PeerProber prober, StoredLineage lineage, Action onWaiting, ILogger log)
{
    /// <summary>Until then, a node that has never served waits to see whether old voters get a quorum.</summary>
    private readonly long _beginsByMs = prober.NowMs + Succession.ReleaseMs;

    /// <summary>The responses of the members in the current round.</summary>
    private readonly List<ProbeResult> _probes = [];

    private long _ancestorSeenMs = prober.NowMs;

    private ClusterId Cluster => prober.Self.Cluster;

    /// <summary>Waits until the node may open its log, which changes files.</summary>
    /// <param name="readLog">Reads the members as of the last entry, without changing any file.</param>
    /// <returns>False if the node is superseded.</returns>
    public Task<bool> WaitToRecoverAsync(Func<Configuration> readLog)
    {
        Lazy<Configuration> logged = new(readLog);
        return WaitAsync(lineage.Value.HasServed ? MayRecoverAsync : MayBeginAsync);

        async Task<bool> MayRecoverAsync()
        {
            // The snapshot is quick to read, but only the members in the log may stop the node.
            if (!MayRun(await AskMembersAsync()) && !prober.HasPeerWithQuorum(_probes))
            {
                Configuration members = logged.Value;
                prober.Members = () => members;
            }

            return await MayResumeAsync();
        }
    }

    /// <summary>
    /// Waits until a node that has recovered may run. A peer with a quorum has settled that already, so a restart in a
    /// working cluster does not wait for a machine that is off. Otherwise the members in the log are asked.
    /// </summary>
    /// <param name="members">The members as of the last entry.</param>
    /// <returns>False if the node is superseded.</returns>
    public async Task<bool> WaitToRunAsync(Configuration members)
    {
        if (!lineage.Value.HasServed || prober.HasPeerWithQuorum(_probes))
        {
            return true;
        }

        // A successor may have begun during the recovery. Ask again, except where that would cost a second timeout.
        prober.Members = () => members;
        _probes.RemoveAll(probe => probe.Node is not null || probe.IsRefused);
        return await WaitAsync(MayResumeAsync);
    }

    private async Task<bool> WaitAsync(Func<Task<bool>> mayGoOn)
    {
        string? logged = null;
        while (lineage.Standing == Standing.Superseded || !await mayGoOn())
        {
            if (lineage.Obstacle is { } obstacle && obstacle != logged)
            {
                logged = obstacle;
                BootstrapLog.DoesNotServe(log, obstacle);
            }

            onWaiting();
            if (lineage.Standing == Standing.Superseded)
            {
                return false;
            }

            await prober.PauseAsync();
            _probes.Clear();
        }

        return true;
    }

    /// <summary>Asks the members for a successor, and records what they say.</summary>
    private async Task<bool> MayResumeAsync()
    {
        Lineage next = await AskMembersAsync();
        lineage.Change(next);
        return MayRun(next);
    }

    private bool MayRun(Lineage next) =>
        next.Standing == Standing.Serving && !Succession.AwaitsSuccessor(Cluster, prober.Believe(_probes));

    /// <summary>Probes the members that have not been asked in this round, until one of them has a quorum.</summary>
    /// <returns>The lineage that follows from all responses.</returns>
    private async Task<Lineage> AskMembersAsync()
    {
        IEnumerable<string> addresses = PeerProber
            .AddressesOf(prober.HasPeerWithQuorum(_probes) ? [] : prober.OtherMembers)
            .Except(_probes.Select(probe => probe.Address));
        List<Task<ProbeResult>> pending = [.. addresses.Select(prober.ProbeAsync)];
        while (pending.Count > 0 && !prober.HasPeerWithQuorum(_probes))
        {
            Task<ProbeResult> done = await Task.WhenAny(pending);
            pending.Remove(done);
            _probes.Add(await done);
        }

        return Succession.OfMember(Cluster, lineage.Value, QuorumState.Missing, prober.Believe(_probes));
    }

    /// <summary>Asks whether an ancestor still runs.</summary>
    private async Task<bool> MayBeginAsync()
    {
        string[] configured = await prober.ListConfiguredAsync() ?? [];
        Lineage own = lineage.Value;
        ProbeResult[] probes = await Task.WhenAll(
            configured.Union(prober.FormerAddresses(own)).Select(prober.ProbeAsync)
        );
        PeerInfo[] ancestors = Succession.FindAncestors(own, probes.Select(probe => probe.Node).OfType<PeerInfo>());

        // A node that is frozen, cut off or not understood may still be part of a quorum.
        if (ancestors.Length > 0 || probes.Any(probe => probe is { Node: null, IsRefused: false }))
        {
            _ancestorSeenMs = prober.NowMs;
        }

        long silentMs = prober.NowMs - _ancestorSeenMs;
        lineage.Change(own with { Standing = Succession.OfSuccessor(own.Standing, ancestors, silentMs) });

        // An old voter may lack its quorum only because another one restarts.
        bool mayRegainQuorum = ancestors.Any(node => node.Voters > 0) && prober.NowMs < _beginsByMs;
        return lineage.Standing == Standing.New && !mayRegainQuorum;
    }
}
