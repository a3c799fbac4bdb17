using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Runtime;
using RaftStore.Storage;

namespace RaftStore.Cluster.Successors;

/// <summary>
/// Looks for nodes of other clusters while a node runs. Raft cannot notice these, because each of the clusters may have
/// a quorum of its own (ADR 63). Between a cluster and its successor, <see cref="Succession"/> decides. For unrelated
/// clusters, <see cref="ForeignNodes"/> does. Any thread may read the properties, and call <see cref="Describe"/>.
/// </summary>
internal sealed class ForeignNodeFinder : IDisposable
{
    /// <summary>
    /// The time between two rounds, in milliseconds. In a healthy cluster, a round opens no connection.
    /// </summary>
    private const int IntervalMs = 10_000;

    private readonly ServerSettings _settings;
    private readonly ILogger _log;
    private readonly ITimer _timer;

    /// <summary>
    /// The addresses at which a node of this cluster has responded. They are probed again only without a quorum.
    /// </summary>
    private readonly HashSet<string> _confirmed = [];

    private volatile ForeignNodes _found = ForeignNodes.None;
    private volatile IReplicaDriver? _running;
    private volatile bool _hasHadLeader;
    private long _askedTerm;

    /// <summary>Until then, a node that has just begun to run is connecting to its peers, and is not cut off.</summary>
    private long _connectedByMs = long.MaxValue;

    /// <summary>Starts the deadline. Create this before the node asks, so that it notices any freeze.</summary>
    public ForeignNodeFinder(
        ServerSettings settings,
        PeerProber prober,
        StoredLineage lineage,
        BootstrapEnvironment environment,
        ILogger log
    )
    {
        _settings = settings;
        _log = log;
        Prober = prober;
        Lineage = lineage;

        // Peers give up on a node after their silence timeout, and so may an operator.
        Deadline = new(environment.Supervisor, PeerProber.RetryMs + environment.Peers.Limits.SilenceTimeoutMs, () =>
            prober.NowMs >= Volatile.Read(ref _connectedByMs) && !HasLeader && !ReachesMajority()
        );
        TimeSpan period = TimeSpan.FromMilliseconds(PeerProber.RetryMs);
        _timer = environment.Supervisor.StartTimer(Job.Startup, () => Deadline.Extend(), period, period);
    }

    public PeerProber Prober { get; }

    public StoredLineage Lineage { get; }

    public AcknowledgementDeadline Deadline { get; }

    /// <summary>The result of the last round.</summary>
    public ForeignNodes Found => _found;

    /// <summary>The learners of a sole voter also ask in each term, as it may have restarted as a stray.</summary>
    public bool MustAsk =>
        Deadline.HasPassed
        || (Members.Voters is [var sole] && sole.Id != Self.Id && Term != Volatile.Read(ref _askedTerm));

    private long Term => _running?.Replica.Status.Term ?? 0;

    private PeerIdentity Self => Prober.Self;

    private Configuration Members => Prober.Members();

    private bool HasLeader => _running is { Replica.Status.Leader.IsNone: false };

    private QuorumState Quorum
    {
        get
        {
            if (MustAsk || !(HasLeader || _hasHadLeader))
            {
                return QuorumState.Missing;
            }

            return HasLeader && ReachesMajority() ? QuorumState.Present : QuorumState.Electing;
        }
    }

    /// <summary>Adds what <see cref="Succession"/> needs to this node's response to a probe.</summary>
    public PeerInfo Describe(PeerInfo self, bool isStray) =>
        self with
        {
            Lineage = Lineage.Value,
            HasQuorum = Quorum == QuorumState.Present && !isStray,
            Voters = Members.IsVoter(Self.Id) ? Members.Voters.Length : 0,
            Evicted = Members.Evicted,
        };

    /// <summary>Follows a replica from now on. Call this before any client can reach it.</summary>
    public void Enter(IReplicaDriver running)
    {
        _running = running;
        Prober.Members = () => running.Replica.Status.AppliedConfiguration;
        Volatile.Write(ref _connectedByMs, Prober.NowMs + PeerProber.RetryMs);

        // A node that is its own quorum cannot know that it is in the right cluster before its first round. A read
        // replica has not asked the other replicas.
        bool expectsPeers =
            _settings.InitialMembers.Length > 1 || _settings.Discover is not null || !_settings.Join.IsEmpty;
        Deadline.Extend(interrupts: Self.IsReadReplica || (expectsPeers && Members.IsSoleVoter(Self.Id)));
    }

    /// <summary>Probes in rounds, until the node is superseded. Call <see cref="Enter"/> first.</summary>
    /// <param name="onRound">Called after each round, which may have restored the deadline.</param>
    /// <param name="onEvicted">
    /// Called if this node's cluster has evicted it. A node learns that from a refused connection too, unless all
    /// members that it knows have been replaced.
    /// </param>
    /// <exception cref="OperationCanceledException">The node is stopping.</exception>
    public async Task RunAsync(Action onRound, Action<Removal> onEvicted, CancellationToken stopping)
    {
        Replica replica = _running!.Replica;
        long dueMs = Prober.NowMs;
        while (Lineage.Standing != Standing.Superseded)
        {
            // A round that begins without a leader may still be cut off, so it cannot restore the deadline.
            long round = Deadline.Extend();
            long term = Term;
            bool hadLeader = HasLeader || Members.IsSoleVoter(Self.Id);
            if (!hadLeader || MustAsk || Prober.NowMs >= dueMs)
            {
                if (await FindAsync(onEvicted) is not { } probes)
                {
                    continue;
                }

                // A learner needs the word of a node that serves. A read replica does not even probe the others.
                if (hadLeader && (Members.IsVoter(Self.Id) || Prober.HasPeerWithQuorum(probes)))
                {
                    Deadline.Renew(round);
                    Volatile.Write(ref _askedTerm, term);
                }

                dueMs = Prober.NowMs + IntervalMs;
                onRound();
            }

            _hasHadLeader |= hadLeader;
            Task pause = Prober.PauseAsync();
            if (
                hadLeader
                || !await replica.WaitUntilAsync(() => HasLeader, PeerProber.RetryMs, cancellationToken: stopping)
            )
            {
                await pause;
            }
        }

        BootstrapLog.DoesNotServe(_log, Lineage.Obstacle!);
    }

    /// <inheritdoc/>
    public void Dispose() => _timer.Dispose();

    /// <summary>One round.</summary>
    /// <returns>Null if the node is superseded, or if it was frozen meanwhile, so that the responses are old.</returns>
    private async Task<ProbeResult[]?> FindAsync(Action<Removal> onEvicted)
    {
        int freezes = Deadline.Freezes;

        // After a failed lookup, go on with the addresses of the last round, so that it does not end an alarm.
        string[] listed = await Prober.ListConfiguredAsync()
            ?? [.. _confirmed, .. _found.Nodes.Select(other => other.Address)];
        string[] configured = [.. listed, .. _settings.Join];
        Member[] others = Prober.OtherMembers;
        Member[] voters = [.. others.Where(member => Members.IsVoter(member.Id))];
        string[] known = [.. configured, .. PeerProber.AddressesOf(voters), .. Prober.FormerAddresses(Lineage.Value)];
        _confirmed.IntersectWith(known);

        // A connected peer may know of a successor too, which matters only to a node without a quorum.
        bool hasQuorum = Quorum == QuorumState.Present;
        IEnumerable<Member> missing = others.Where(member => !hasQuorum || !IsConnected(member));
        string[] disconnected = [.. PeerProber.AddressesOf(voters.Where(voter => !IsConnected(voter)))];
        string[] addresses = [.. known.Except(hasQuorum ? _confirmed : []).Union(PeerProber.AddressesOf(missing))];

        // --join holds client URLs. All other addresses are peer addresses.
        Task<ProbedNode?[]> identifying = Task.WhenAll(
            addresses.Intersect(_settings.Join).Select(Prober.IdentifyAsync)
        );
        ProbeResult[] probes = await Task.WhenAll(addresses.Except(_settings.Join).Select(Prober.ProbeAsync));
        ProbedNode?[] responses = [.. probes.Select(ProbedNode.Of), .. await identifying];
        Deadline.Extend();
        if (Deadline.Freezes != freezes)
        {
            return null;
        }

        PeerInfo[] believed = Prober.Believe(probes);
        Lineage.Change(Succession.OfMember(Self.Cluster, Lineage.Value, Quorum, believed));
        if (Lineage.Standing == Standing.Superseded)
        {
            return null;
        }

        if (probes.Select(probe => probe.Node).FirstOrDefault(HasEvictedThisNode) is { } witness)
        {
            onEvicted(new Removal($"says {witness.Name}", IsEviction: true));
        }

        List<ProbedNode> foreign = [];
        foreach (ProbedNode node in responses.OfType<ProbedNode>())
        {
            if (node.Cluster == Self.Cluster)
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

        ForeignNodes found = ForeignNodes.Of(foreign, Members.Voters.Length, disconnected);
        foreach (ProbedNode node in found.Nodes.Except(_found.Nodes))
        {
            BootstrapLog.ForeignNode(_log, node.Name, node.Cluster, node.Address, node.Note);
        }

        _found = found;
        return probes;
    }

    private bool HasEvictedThisNode(PeerInfo? node) =>
        node is { HasQuorum: true } && node.Cluster == Self.Cluster && node.Evicted.Contains(Self.Id);

    private bool IsRelative(ClusterId cluster, PeerInfo[] believed) =>
        Lineage.Value.Ancestors.Contains(cluster)
        || Lineage.Value.Successors.Contains(cluster)
        || believed.Any(node => node.Cluster == cluster && node.Lineage.Ancestors.Contains(Self.Cluster));

    private bool IsConnected(Member member) => member.Id == Self.Id || _running!.Transport.HasConnectionFrom(member.Id);

    private bool ReachesMajority() => Members.Voters.Count(IsConnected) > Members.Voters.Length / 2;
}
