using System.Collections.Immutable;
using System.Net.Sockets;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Runtime;
using RaftStore.Storage;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>Where a starting node reads its members from.</summary>
internal enum MemberSource
{
    /// <summary>The header of the snapshot. That is quick, but the log may have changed the members since.</summary>
    Snapshot,

    /// <summary>The whole log, without loading the store or changing any file.</summary>
    Log,

    /// <summary>
    /// The node's recovery, which reads the whole log anyway. The node keeps the result for its start.
    /// </summary>
    Recovery,
}

/// <summary>
/// Looks for nodes of other clusters where this node expects its peers: at the addresses of its members, in
/// <c>--cluster</c> and <c>--join</c>, and behind <c>--discover</c>. Raft cannot notice these, because each of the
/// clusters may have a quorum of its own (ADR 55). Between a cluster and its successor, <see cref="Succession"/>
/// decides. Unrelated clusters count by their numbers.
/// </summary>
/// <remarks>
/// A node that has data runs only once <see cref="MayStartAsync"/> agrees. Every running node then calls
/// <see cref="RunAsync"/>. Any thread may read the properties, and call <see cref="Describe"/>.
/// </remarks>
/// <param name="readMembers">Reads the members on the disk.</param>
/// <param name="save">Makes a new lineage durable.</param>
internal sealed class ForeignNodeFinder(
    ServerSettings settings,
    NodeIdentity identity,
    Func<MemberSource, Configuration> readMembers,
    Action<Lineage> save,
    BootstrapEnvironment environment,
    ILogger log
)
{
    /// <summary>
    /// The time between two rounds, in milliseconds. In a healthy cluster, a round opens no connection.
    /// </summary>
    private const int IntervalMs = 10_000;

    /// <summary>
    /// The same for a node that waits or has no leader. It is about an election timeout, so that such a node usually
    /// meets a successor before it is part of a quorum again.
    /// </summary>
    private const int RetryMs = 1000;

    /// <summary>How long a lookup or a probe may take, in milliseconds.</summary>
    private const int TimeoutMs = 2000;

    private readonly PeerIdentity _self = new(
        identity.Cluster,
        identity.Node,
        identity.Name,
        settings.Advertise,
        settings.PeerAdvertise,
        identity.IsReadReplica
    );

    /// <summary>
    /// The addresses at which a node of this cluster has responded. They are probed again only without a quorum.
    /// </summary>
    private readonly HashSet<string> _confirmed = [];

    /// <summary>Until then, a node that has never served waits to see whether old voters get a quorum.</summary>
    private readonly long _beginsByMs = environment.NowMs + Succession.ReleaseMs;

    /// <summary>The members on the disk, which count until the node runs.</summary>
    private volatile Configuration _stored = readMembers(MemberSource.Snapshot);

    private bool _hasReadLog;
    private volatile Lineage _lineage = identity.Lineage;
    private volatile ForeignNodes? _found;
    private volatile Replica? _replica;
    private Func<NodeId, bool> _isConnected = _ => false;

    /// <summary>Set when the node loses its majority, until it has a leader again and has completed a round.</summary>
    private volatile bool _isCutOff;

    private volatile bool _hasHadLeader;

    /// <summary>If a pause between two rounds has not ended by this time, the process was frozen.</summary>
    private long _frozenMs = long.MaxValue;

    private long _ancestorSeenMs = environment.NowMs;

    public Standing Standing => _lineage.Standing;

    /// <summary>True if the node lost its majority or was frozen, and must still ask for a successor.</summary>
    public bool IsCutOff => _isCutOff || environment.NowMs > Volatile.Read(ref _frozenMs);

    /// <summary>
    /// Called if this node's cluster has evicted it. A node learns that from a refused connection too, unless all
    /// members that it knows have been replaced.
    /// </summary>
    public Action<Removal>? Evicted { get; set; }

    /// <summary>The result of the last round.</summary>
    /// <remarks>
    /// Before the first round, a node that is its own quorum cannot know that it is in the right cluster. Any other
    /// node need not wait for that round, because it is not ready until it has peers of its own cluster. A node that
    /// was cut off cannot know whether its cluster has been recovered meanwhile, but one that was outnumbered stays so.
    /// </remarks>
    public ForeignNodes Found
    {
        get
        {
            if (IsCutOff && HasLeader && _found is not { IsOutnumbering: true })
            {
                return ForeignNodes.Unknown;
            }

            return _found ?? (Members.IsSoleVoter(_self.Id) && ExpectsPeers ? ForeignNodes.Unknown : ForeignNodes.None);
        }
    }

    /// <summary>Why the node does not run, and what to do; null unless it is held or superseded.</summary>
    public string? Obstacle =>
        _lineage switch
        {
            { Standing: Standing.Superseded, Successors: [var successor, ..] } =>
                $"its cluster {_self.Cluster} is superseded by cluster {successor}, which was recovered or restored from it and has served. "
                    + "This node's data is untouched. To join the new cluster, stop this node, move its data directory away, and start it again. "
                    + "To undo this, stop the new cluster's nodes and this one, and run raftstore recover --data DIR --serve-anyway",
            { Standing: Standing.Held, Ancestors: [var ancestor, ..] } =>
                $"it was recovered or restored from cluster {ancestor}, which still had a quorum. It begins once all old machines refuse connections. "
                    + "To return to the old cluster instead, stop this node, run kvctl member replace for it, and start it with an empty directory. "
                    + "If they are switched off, or to serve beside the old cluster, stop this node, and run raftstore recover --data DIR --serve-anyway",
            _ => null,
        };

    private Configuration Members => _replica?.Status.AppliedConfiguration ?? _stored;

    private bool HasLeader => _replica is { Status.Leader.IsNone: false };

    private QuorumState Quorum
    {
        get
        {
            if (IsCutOff || !(HasLeader || _hasHadLeader))
            {
                return QuorumState.Missing;
            }

            return HasLeader && ReachesMajority() ? QuorumState.Present : QuorumState.Electing;
        }
    }

    private bool ExpectsPeers =>
        settings.InitialMembers.Length > 1 || settings.Discover is not null || !settings.Join.IsEmpty;

    /// <summary>Adds what <see cref="Succession"/> needs to this node's response to a probe.</summary>
    public PeerInfo Describe(PeerInfo self) =>
        self with
        {
            Lineage = _lineage,
            HasQuorum = Quorum == QuorumState.Present,
            Voters = Members.IsVoter(_self.Id) ? Members.Voters.Length : 0,
            Evicted = Members.Evicted,
        };

    /// <summary>Asks once whether the node may run. It must already respond to probes.</summary>
    /// <exception cref="Storage.Files.StorageIoException">The node's new standing could not be saved.</exception>
    public async Task<bool> MayStartAsync()
    {
        if (Standing == Standing.Superseded)
        {
            return false;
        }

        return _lineage.HasServed ? await MayResumeAsync() : await MayBeginAsync();
    }

    /// <summary>Repeats <see cref="MayStartAsync"/> until it agrees.</summary>
    /// <returns>False if the node is superseded, or stops first.</returns>
    public async Task<bool> WaitToStartAsync(CancellationToken stopping)
    {
        string? logged = null;
        while (!stopping.IsCancellationRequested)
        {
            if (Obstacle is { } obstacle && obstacle != logged)
            {
                logged = obstacle;
                BootstrapLog.DoesNotServe(log, obstacle);
            }

            if (Standing == Standing.Superseded)
            {
                return false;
            }

            await Task.Delay(TimeSpan.FromMilliseconds(RetryMs), environment.Time, CancellationToken.None);
            if (!stopping.IsCancellationRequested && await MayStartAsync())
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Records that the node serves. Call this before any client can reach the replica.</summary>
    /// <param name="isConnected">Tells whether a member has a connection to this node.</param>
    /// <inheritdoc cref="MayStartAsync" path="/exception"/>
    public void Enter(Replica replica, Func<NodeId, bool> isConnected)
    {
        Change(_lineage with { Standing = Standing.Serving });
        _isConnected = isConnected;
        _replica = replica;
    }

    /// <summary>Probes in rounds, until the node stops or is superseded. Call <see cref="Enter"/> first.</summary>
    /// <param name="onSuperseded">Must stop the node.</param>
    public async Task RunAsync(Action onSuperseded, CancellationToken stopping)
    {
        long dueMs = environment.NowMs;
        try
        {
            while (true)
            {
                bool hadLeader = HasLeader;
                if (!hadLeader || _isCutOff || environment.NowMs >= dueMs)
                {
                    await FindAsync();
                    dueMs = environment.NowMs + IntervalMs;
                }

                if (Standing == Standing.Superseded)
                {
                    BootstrapLog.DoesNotServe(log, Obstacle!);
                    onSuperseded();
                    return;
                }

                if (hadLeader)
                {
                    _isCutOff = false;
                    _hasHadLeader = true;
                }

                await PauseAsync(endsWithLeader: !hadLeader, stopping);
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The node is stopping.
        }
    }

    /// <summary>Waits for the next round, and notes whether the node was cut off meanwhile.</summary>
    private async Task PauseAsync(bool endsWithLeader, CancellationToken stopping)
    {
        Volatile.Write(ref _frozenMs, environment.NowMs + RetryMs + environment.Peers.Limits.SilenceTimeoutMs);
        Task pause = Task.Delay(TimeSpan.FromMilliseconds(RetryMs), environment.Time, stopping);
        bool hasEnded =
            endsWithLeader && await _replica!.WaitUntilAsync(() => HasLeader, RetryMs, cancellationToken: stopping);
        if (!hasEnded)
        {
            await pause;
        }

        _isCutOff = IsCutOff || (!HasLeader && !ReachesMajority());
        Volatile.Write(ref _frozenMs, long.MaxValue);
    }

    /// <summary>
    /// Asks the members for a successor. A peer that has a quorum settles the question, so a restart in a working
    /// cluster does not wait for a machine that is off. Without such a peer, the members in the log must be asked.
    /// </summary>
    private async Task<bool> MayResumeAsync()
    {
        List<ProbeResult> probes = [];
        await AskMembersAsync(probes);
        if (!_hasReadLog && !HasPeerWithQuorum(probes))
        {
            _hasReadLog = true;
            ReadLog(probes);
            await AskMembersAsync(probes);
        }

        PeerInfo[] believed = Believe(probes);
        Change(Succession.OfMember(_self.Cluster, _lineage, QuorumState.Missing, believed));
        return Standing == Standing.Serving && !Succession.AwaitsSuccessor(_self.Cluster, believed);
    }

    /// <summary>Learns the members as of the last entry, and removes the probes that are then out of date.</summary>
    private void ReadLog(List<ProbeResult> probes)
    {
        PeerInfo[] believed = Believe(probes);
        Lineage next = Succession.OfMember(_self.Cluster, _lineage, QuorumState.Missing, believed);
        if (next.Standing == Standing.Superseded || Succession.AwaitsSuccessor(_self.Cluster, believed))
        {
            // The node will probably not run, so leave its files as they are.
            _stored = readMembers(MemberSource.Log);
            return;
        }

        _stored = readMembers(MemberSource.Recovery);

        // A successor may have begun during the recovery. Ask again, except where that would cost a second timeout.
        probes.RemoveAll(probe => probe.Node is not null || probe.IsRefused);
    }

    /// <summary>Adds the probes of the members that have none yet, until one of them has a quorum.</summary>
    private async Task AskMembersAsync(List<ProbeResult> probes)
    {
        IEnumerable<string> addresses = AddressesOf(OtherMembers()).Except(probes.Select(probe => probe.Address));
        List<Task<ProbeResult>> pending = [.. addresses.Select(ProbeAsync)];
        while (pending.Count > 0 && !HasPeerWithQuorum(probes))
        {
            Task<ProbeResult> done = await Task.WhenAny(pending);
            pending.Remove(done);
            probes.Add(await done);
        }
    }

    private bool HasPeerWithQuorum(List<ProbeResult> probes) =>
        Believe(probes).Any(node => node.Cluster == _self.Cluster && node.HasQuorum);

    /// <summary>Asks whether an ancestor still runs.</summary>
    private async Task<bool> MayBeginAsync()
    {
        string[] configured = await ListConfiguredAsync();
        ProbeResult[] probes = await Task.WhenAll(configured.Union(FormerAddresses()).Select(ProbeAsync));
        PeerInfo[] ancestors = Succession.FindAncestors(
            _lineage,
            probes.Select(probe => probe.Node).OfType<PeerInfo>()
        );

        // A node that is frozen, cut off or not understood may still be part of a quorum.
        if (ancestors.Length > 0 || probes.Any(probe => probe is { Node: null, IsRefused: false }))
        {
            _ancestorSeenMs = environment.NowMs;
        }

        long silentMs = environment.NowMs - _ancestorSeenMs;
        Change(_lineage with { Standing = Succession.OfSuccessor(Standing, ancestors, silentMs) });

        // An old voter may lack its quorum only because another one restarts.
        bool mayRegainQuorum = ancestors.Any(node => node.Voters > 0) && environment.NowMs < _beginsByMs;
        return Standing == Standing.New && !mayRegainQuorum;
    }

    /// <summary>One round of a running node.</summary>
    private async Task FindAsync()
    {
        string[] configured = [.. await ListConfiguredAsync(), .. settings.Join];
        Member[] others = OtherMembers();
        Member[] voters = [.. others.Where(member => Members.IsVoter(member.Id))];
        string[] known = [.. configured, .. AddressesOf(voters), .. FormerAddresses()];
        _confirmed.IntersectWith(known);

        // A connected peer may know of a successor too, which matters only to a node without a quorum.
        bool hasQuorum = Quorum == QuorumState.Present;
        IEnumerable<Member> missing = others.Where(member => !hasQuorum || !_isConnected(member.Id));
        string[] disconnected = [.. AddressesOf(voters.Where(voter => !_isConnected(voter.Id)))];
        string[] addresses = [.. known.Except(hasQuorum ? _confirmed : []).Union(AddressesOf(missing))];

        // --join holds client URLs. All other addresses are peer addresses.
        Task<ProbedNode?[]> identifying = Task.WhenAll(
            addresses.Intersect(settings.Join).Select(url => environment.Network.IdentifyAsync(url, TimeoutMs))
        );
        ProbeResult[] probes = await Task.WhenAll(addresses.Except(settings.Join).Select(ProbeAsync));
        PeerInfo[] believed = Believe(probes);
        Change(Succession.OfMember(_self.Cluster, _lineage, Quorum, believed));
        if (Standing == Standing.Superseded)
        {
            return;
        }

        if (probes.Select(probe => probe.Node).FirstOrDefault(HasEvictedThisNode) is { } witness)
        {
            Evicted?.Invoke(new Removal($"says {witness.Name}", IsEviction: true));
        }

        ProbedNode?[] responses = [.. probes.Select(ProbedNode.Of), .. await identifying];
        List<ProbedNode> foreign = [];
        foreach (ProbedNode node in responses.OfType<ProbedNode>())
        {
            if (node.Cluster == _self.Cluster)
            {
                _confirmed.Add(node.Address);
            }
            else if (IsRelative(node.Cluster, believed))
            {
                foreign.Add(node with { IsRelative = true });
            }
            else if (node.Cluster != ClusterId.None && configured.Concat(disconnected).Contains(node.Address))
            {
                foreign.Add(node);
            }
        }

        Publish(foreign, disconnected);
    }

    private void Publish(List<ProbedNode> foreign, string[] disconnected)
    {
        ImmutableArray<ProbedNode> nodes = [.. foreign.DistinctBy(other => (other.Cluster, other.Name))];
        foreach (ProbedNode node in nodes.Except(_found?.Nodes ?? []))
        {
            BootstrapLog.ForeignNode(log, node.Name, node.Cluster, node.Address, node.Note);
        }

        // A voter is displaced if a stranger responds at its address.
        int displacedVoters = disconnected.Count(address =>
            foreign.Exists(other => other.IsStranger && other.Address == address)
        );
        int remainingVoters = Members.Voters.Length - displacedVoters;
        _found = new ForeignNodes(nodes, IsOutnumbering: nodes.Count(node => node.IsStranger) >= remainingVoters);
    }

    private void Change(Lineage next)
    {
        if (next != _lineage)
        {
            save(next);
            _lineage = next;
        }
    }

    private bool HasEvictedThisNode(PeerInfo? node) =>
        node is { HasQuorum: true } && node.Cluster == _self.Cluster && node.Evicted.Contains(_self.Id);

    private bool IsRelative(ClusterId cluster, PeerInfo[] believed) =>
        _lineage.Ancestors.Contains(cluster)
        || _lineage.Successors.Contains(cluster)
        || believed.Any(node => node.Cluster == cluster && node.Lineage.Ancestors.Contains(_self.Cluster));

    private PeerInfo[] Believe(IEnumerable<ProbeResult> probes) =>
        Succession.Believe(probes, Members.Members, usesTls: settings.PeerTls is not null);

    private bool ReachesMajority()
    {
        ImmutableArray<Member> voters = Members.Voters;
        return voters.Count(voter => voter.Id == _self.Id || _isConnected(voter.Id)) > voters.Length / 2;
    }

    /// <summary>The members that this node connects to, the voters first.</summary>
    private Member[] OtherMembers() =>
        [.. Members.Members.Where(_self.ConnectsTo).OrderBy(member => !Members.IsVoter(member.Id))];

    private static IEnumerable<string> AddressesOf(IEnumerable<Member> members) =>
        members.Select(member => member.PeerAddress).Distinct().Take(PeerDiscovery.MaxProbed);

    /// <summary>
    /// The addresses of the ancestors' other members, if this node has taken the place of one. A copy that runs
    /// elsewhere, as in a restore drill, has nothing to do with them.
    /// </summary>
    private IEnumerable<string> FormerAddresses()
    {
        if (!_lineage.FormerAddresses.Contains(settings.PeerAdvertise))
        {
            return [];
        }

        return _lineage.FormerAddresses.Remove(settings.PeerAdvertise).Take(PeerDiscovery.MaxProbed);
    }

    private Task<ProbeResult> ProbeAsync(string address) =>
        environment.ProbeAsync(_self, address, TimeoutMs, limitMs: TimeoutMs);

    /// <summary>The peer addresses in <c>--cluster</c> and behind <c>--discover</c>.</summary>
    private async Task<string[]> ListConfiguredAsync()
    {
        if (settings.Discover is not { } target)
        {
            IEnumerable<InitialMember> others = settings.InitialMembers.Where(member => member.Name != _self.Name);
            return [.. others.Select(member => member.PeerAddress)];
        }

        try
        {
            string[] listed = await environment
                .Network.ResolveAsync(target)
                .WaitAsync(TimeSpan.FromMilliseconds(TimeoutMs), environment.Time);
            return [.. listed.Order(StringComparer.Ordinal).Take(PeerDiscovery.MaxProbed)];
        }
        catch (Exception e) when (e is SocketException or TimeoutException)
        {
            // Go on with the addresses of the last round, so that a failed lookup does not end an alarm.
            return [.. _confirmed, .. (_found?.Nodes ?? []).Select(other => other.Address)];
        }
    }
}

/// <summary>The nodes of other clusters at the addresses of this node's peers.</summary>
/// <param name="IsOutnumbering">
/// True if the strangers among them are at least as many as this cluster's remaining voters. One stray node must not
/// take a majority out of service.
/// </param>
internal sealed record ForeignNodes(ImmutableArray<ProbedNode> Nodes, bool IsOutnumbering)
{
    /// <summary>No other cluster was found.</summary>
    public static ForeignNodes None { get; } = new([], IsOutnumbering: false);

    /// <summary>The addresses have not been probed yet.</summary>
    public static ForeignNodes Unknown { get; } = new([], IsOutnumbering: false) { IsKnown = false };

    /// <summary>False only for <see cref="Unknown"/>.</summary>
    public bool IsKnown { get; private init; } = true;
}

/// <summary>The node that responded at an address.</summary>
/// <param name="Address">A peer address as host:port, or a client URL.</param>
internal sealed record ProbedNode(string Address, string Name, ClusterId Cluster)
{
    public Standing Standing { get; init; }

    /// <summary>False also if that is unknown, as at a client URL.</summary>
    public bool HasQuorum { get; init; }

    /// <summary>True if its cluster is an ancestor or a successor of this node's.</summary>
    public bool IsRelative { get; init; }

    /// <summary>True if it belongs to an unrelated cluster, and may serve.</summary>
    public bool IsStranger => !IsRelative && Standing == Standing.Serving;

    /// <summary>True if it serves another branch of this cluster's history.</summary>
    public bool IsRival => IsRelative && HasQuorum;

    /// <summary>What to add to a sentence about this node; empty if there is nothing to say.</summary>
    public string Note =>
        Standing switch
        {
            Standing.Superseded => " (superseded)",
            Standing.New or Standing.Held => " (recovered or restored, and waiting)",
            _ when IsRival => " (serving too, although one of the two clusters descends from the other)",
            _ => "",
        };

    /// <summary>Null if no node responded.</summary>
    public static ProbedNode? Of(ProbeResult probe)
    {
        if (probe.Node is not { } node)
        {
            return null;
        }

        return new(probe.Address, node.Name, node.Cluster)
        {
            Standing = node.Lineage.Standing,
            HasQuorum = node.HasQuorum,
        };
    }
}
