using RaftStore.Node.Messages;

namespace RaftStore.Node.Bootstrap;

/// <summary>
/// Discovers the initial members or an existing cluster through DNS, for a node with an empty data directory. All
/// initial members end up with the same list. This class does no I/O and reads no clock: the caller sends the probes.
/// Thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// In each round, a node probes the nodes listed in DNS, the nodes it has met before, and the nodes that have probed
/// it. Each probed node responds with the list of initial members that it proposes, called its <em>choice</em>. If any
/// known node has committed to a choice, this node adopts the same choice. If no node has committed yet, this node
/// sorts the known nodes by name and chooses the first <see cref="Expect"/> nodes. A node commits to its choice
/// (becomes <em>firm</em>) once all known nodes agree with that choice. A node counts only the responses to probe
/// rounds that began after it made its choice. A node must commit to its choice before it runs
/// <see cref="BootstrapProtocol"/>.
/// </para>
/// <para>
/// A firm node <em>releases</em> its choice and starts again if the chosen members stop agreeing, or if a formed
/// cluster with other members responds. Once the choice is on disk, it is <em>pinned</em> and never released. A node
/// that is not firm and finds a formed cluster <em>joins</em> it, and makes no more choices.
/// </para>
/// <para>
/// <b>Two nodes cannot bootstrap with different member lists once either has probed the other.</b> Suppose that node A
/// probes node B, and commits to a member list in that same round. Node A commits only if B reported the same list, so
/// B could choose a different list only after the probe. Node B also learned about node A from the probe. Before
/// committing to a different list, node B must probe all known nodes, including node A. Node A keeps reporting its
/// committed list, so node B can never get all nodes to agree on a different one. ADR 10 has the full argument and its
/// limits.
/// </para>
/// </remarks>
/// <param name="peerAddress">This node's peer address, host:port.</param>
/// <param name="incarnation">A random number for this start of the process.</param>
/// <param name="expect">The number of initial members; 0 for a node that only joins.</param>
public sealed class PeerDiscovery(string name, string peerAddress, ulong incarnation, int expect)
{
    /// <summary>The maximum number of nodes to probe in a round: far more than a cluster can have.</summary>
    public const int MaxProbed = 64;

    /// <summary>
    /// A node is forgotten if DNS no longer lists it and it has been silent for this many milliseconds.
    /// </summary>
    public const long ForgottenAfterMs = 60_000;

    /// <summary>
    /// If an initial member disagrees or is silent for this many rounds, this node withdraws its committed member list
    /// and restarts discovery.
    /// </summary>
    private const int MaxDissentingRounds = 3;

    private readonly Lock _gate = new();
    private readonly SortedDictionary<string, DiscoveredPeer> _known = new(StringComparer.Ordinal);
    private Configuration? _choice;
    private bool _isFirm;

    // True once the choice is on disk, so that it can no longer be withdrawn.
    private bool _isPinned;

    // True once this node has decided to join a formed cluster.
    private bool _joins;
    private int _dissentingRounds;

    /// <summary>The number of initial members; 0 for a node that only joins.</summary>
    public int Expect => expect;

    /// <summary>
    /// Returns why this node must not form a new cluster now, or null if it may. It does not hold up a join. Must not
    /// block.
    /// </summary>
    public Func<string?>? FindObstacle { get; init; }

    /// <summary>
    /// Returns this node's proposed list of initial members, and whether this node has committed to the list. Records
    /// the sender as a candidate.
    /// </summary>
    /// <param name="senderAddress">The sender's advertised peer address; may be empty.</param>
    public (Configuration? Choice, bool IsFirm) RespondToProbe(string sender, string senderAddress, long nowMs)
    {
        lock (_gate)
        {
            if (sender != name && senderAddress.Length > 0 && !_known.ContainsKey(sender) && _known.Count < MaxProbed)
            {
                _known.Add(sender, new DiscoveredPeer(senderAddress, nowMs));
            }

            return (_choice, _isFirm);
        }
    }

    /// <summary>
    /// Makes this node's choice of initial members permanent. Call this method after the list of initial members has
    /// been written to the data directory.
    /// </summary>
    public void Pin(Configuration initialMembers)
    {
        lock (_gate)
        {
            _choice = initialMembers;
            _isFirm = true;
            _isPinned = true;
        }
    }

    /// <summary>The addresses to probe in the next round.</summary>
    /// <param name="listed">The addresses that DNS lists, host:port.</param>
    public ImmutableArray<string> AddressesToProbe(IEnumerable<string> listed)
    {
        lock (_gate)
        {
            foreach (DiscoveredPeer candidate in _known.Values)
            {
                candidate.WasProbed = true;
            }

            return
            [
                .. listed
                    .Concat(_known.Values.Select(candidate => candidate.Address))
                    .Where(address => address != peerAddress)
                    .Distinct()
                    .Take(MaxProbed),
            ];
        }
    }

    /// <summary>Decides what to do after a round.</summary>
    /// <param name="results">The result for each address from <see cref="AddressesToProbe"/>.</param>
    /// <param name="listed">The addresses that DNS lists, host:port.</param>
    /// <param name="error">Why the DNS lookup failed; empty if it succeeded.</param>
    public DiscoveryStep CompleteRound(
        IReadOnlyList<ProbeResult> results,
        IReadOnlyCollection<string> listed,
        string error,
        long nowMs
    )
    {
        lock (_gate)
        {
            // DNS lists this node too. Its incarnation tells it apart from another node with the same name.
            PeerInfo[] others =
            [
                .. results
                    .Where(result => result.Node is { } node && node.Incarnation != incarnation)
                    .Select(result => result.Node!)
                    .DistinctBy(node => (node.Name, node.Incarnation)),
            ];
            UpdateKnown(results, listed, nowMs);
            return DecideOnFormedCluster(others, nowMs) ?? DecideChoice(others, results, error);
        }
    }

    private void UpdateKnown(IReadOnlyList<ProbeResult> results, IReadOnlyCollection<string> listed, long nowMs)
    {
        foreach (ProbeResult result in results)
        {
            if (result.Node is not { } node || node.Name == name)
            {
                continue;
            }

            if (!IsCandidate(node))
            {
                _known.Remove(node.Name);
            }
            else if (_known.Count < MaxProbed || _known.ContainsKey(node.Name))
            {
                _known[node.Name] = new DiscoveredPeer(
                    node.PeerAddress.Length > 0 ? node.PeerAddress : result.Address,
                    nowMs
                )
                {
                    Node = node,
                    WasProbed = true,
                };
            }
        }

        string[] forgotten =
        [
            .. _known
                .Where(pair => nowMs - pair.Value.HeardMs > ForgottenAfterMs && !listed.Contains(pair.Value.Address))
                .Select(pair => pair.Key),
        ];
        foreach (string peer in forgotten)
        {
            _known.Remove(peer);
        }
    }

    /// <summary>
    /// The step to take if a formed cluster responds; null if none does, or if this node keeps its own list.
    /// </summary>
    private DiscoveryStep? DecideOnFormedCluster(PeerInfo[] others, long nowMs)
    {
        PeerInfo[] formed = [.. others.Where(node => node.Stage == NodeStage.Formed)];

        // If all formed nodes are on this node's committed list, they have only finished the same bootstrap earlier.
        bool isOurs = _isFirm && Array.TrueForAll(formed, node => _choice!.FindByName(node.Name) is not null);
        if (formed.Length == 0 || _isPinned || isOurs)
        {
            return null;
        }

        // A node that is superseded or has never served must not keep this one from joining the cluster that serves.
        PeerInfo[] serving = [.. formed.Where(node => node.Lineage.Standing == Standing.Serving)];
        if (serving.Length > 0)
        {
            formed = serving;
        }

        if (formed.Select(node => node.Cluster).Distinct().Count() > 1)
        {
            return Wait(
                $"nodes of different clusters respond: "
                    + $"{string.Join(", ", formed.Select(node => $"{node.Name} ({node.PeerAddress}) of {node.Cluster}"))}. Remove those from DNS "
                    + $"that do not belong there"
            );
        }

        if (_isFirm)
        {
            // This node must abort its own bootstrap before it can join the existing cluster. Remember the existing
            // cluster's members, because they may disappear from DNS while this node aborts its bootstrap.
            foreach (PeerInfo member in formed.Where(member => member.PeerAddress.Length > 0))
            {
                _known[member.Name] = new DiscoveredPeer(member.PeerAddress, nowMs) { Node = member };
            }

            return Release();
        }

        // The decision to join is permanent, because the cluster may add this node at any moment from now on.
        _joins = true;
        _choice = null;
        return new DiscoveryStep(
            DiscoveryAction.Join,
            $"cluster {formed[0].Cluster} is formed; asking it to add this node",
            null,
            [.. formed.Select(node => node.ClientAddress).Where(url => url.Length > 0).Order(StringComparer.Ordinal)]
        );
    }

    private DiscoveryStep DecideChoice(PeerInfo[] others, IReadOnlyList<ProbeResult> results, string error)
    {
        if (_isFirm)
        {
            return KeepOrReleaseChoice(others);
        }

        if (_joins)
        {
            return Wait("this node asked a formed cluster to add it, but none of its members responds now");
        }

        if (expect == 0)
        {
            return Wait(
                $"no node of a formed cluster responds{(error.Length > 0 ? $" ({error})" : "")}; without --bootstrap-expect this node only joins"
            );
        }

        if (DescribeConflict(others) is { } conflict)
        {
            return Wait(conflict);
        }

        Configuration? choice = Choose(others);
        bool isNew = choice is null || _choice is null || !InitialCluster.AreEqual(choice, _choice);
        _choice = choice;
        if (choice is null)
        {
            return Wait(DescribeFound(error));
        }

        if (FindObstacle?.Invoke() is { } obstacle)
        {
            return Wait(obstacle);
        }

        ProbeResult? silent = results.FirstOrDefault(result => result.Node is null or { Stage: NodeStage.Unknown });
        if (silent is not null)
        {
            return Wait(
                $"{DescribeFound("")}; {silent.Address} does not respond ({silent.Error.TrimEnd('.')}). Every node that DNS lists must respond "
                    + $"before a cluster is bootstrapped"
            );
        }

        PeerInfo? dissenter = others.FirstOrDefault(node =>
            IsCandidate(node) && (node.InitialMembers is null || !InitialCluster.AreEqual(node.InitialMembers, choice))
        );

        // A new choice needs one more round, because only later responses count. So does a node that has probed this
        // one during the round, and has not been asked yet.
        if (isNew || dissenter is not null || _known.Values.Any(candidate => !candidate.WasProbed))
        {
            return Wait($"{DescribeFound("")}; waiting for {dissenter?.Name ?? "all"} to agree");
        }

        if (choice.FindByName(name) is null)
        {
            return Wait(
                $"waiting for {string.Join(", ", choice.Voters.Select(member => member.Name))} to bootstrap the cluster; this node will then join it"
            );
        }

        _isFirm = true;
        _dissentingRounds = 0;
        return new DiscoveryStep(DiscoveryAction.Bootstrap, DescribeFound(""), choice);
    }

    private DiscoveryStep KeepOrReleaseChoice(PeerInfo[] others)
    {
        Configuration own = _choice!;
        bool Agrees(PeerInfo node) =>
            node.Stage == NodeStage.Formed
            || (node.InitialMembers is { } theirs && InitialCluster.AreEqual(theirs, own));

        bool allAgree = own.Voters.All(member =>
            member.Name == name || others.Any(node => node.Name == member.Name && Agrees(node))
        );
        _dissentingRounds = allAgree ? 0 : _dissentingRounds + 1;
        return _isPinned || _dissentingRounds < MaxDissentingRounds
            ? new DiscoveryStep(DiscoveryAction.Bootstrap, DescribeFound(""), _choice)
            : Release();
    }

    /// <summary>
    /// Withdraws this node's commitment to its list of initial members. The withdrawn list remains this node's choice
    /// until the bootstrap is aborted.
    /// </summary>
    private DiscoveryStep Release()
    {
        _isFirm = false;
        _dissentingRounds = 0;
        return new DiscoveryStep(
            DiscoveryAction.Release,
            "an initial member has a different list, or no longer responds; starting again",
            null
        );
    }

    /// <summary>Describes a duplicate name or a different <see cref="Expect"/>; null if there is neither.</summary>
    private string? DescribeConflict(PeerInfo[] others)
    {
        foreach (PeerInfo node in others)
        {
            if (
                node.Name == name
                || others.Any(other => other.Name == node.Name && other.Incarnation != node.Incarnation)
            )
            {
                string where = string.Join(
                    " and ",
                    others
                        .Where(other => other.Name == node.Name)
                        .Select(other => other.PeerAddress)
                        .Concat(node.Name == name ? [peerAddress] : [])
                );
                return $"two nodes call themselves {node.Name}, at {where}: give every node its own --name";
            }

            if (node.Stage == NodeStage.Discovering && node.Expect > 0 && node.Expect != expect)
            {
                return $"{node.Name} ({node.PeerAddress}) expects {node.Expect} initial members, but this node expects {expect}: "
                    + $"give all nodes the same --bootstrap-expect";
            }
        }

        return null;
    }

    /// <summary>
    /// A list that another node has committed to, or else the first nodes by name; null if too few are known.
    /// </summary>
    private Configuration? Choose(PeerInfo[] others)
    {
        // If the committed lists differ, take the one whose text sorts first.
        Configuration? firm = others
            .Where(node => node.InitialMembers is not null && (node.IsFirm || node.Stage == NodeStage.Forming))
            .Select(node => node.InitialMembers!)
            .MinBy(
                initialMembers =>
                    string.Join(',', initialMembers.Voters.Select(member => $"{member.Name}={member.PeerAddress}")),
                StringComparer.Ordinal
            );
        if (firm is not null)
        {
            return firm;
        }

        (string Name, string PeerAddress)[] all =
        [
            .. _known
                .Where(pair => pair.Value.IsEligible)
                .Select(pair => (pair.Key, pair.Value.Address))
                .Append((name, peerAddress))
                .OrderBy(member => member.Item1, StringComparer.Ordinal),
        ];
        return all.Length < expect ? null : InitialCluster.Create(all.Take(expect));
    }

    private string DescribeFound(string error)
    {
        string[] names =
        [
            .. _known
                .Where(pair => pair.Value.IsEligible)
                .Select(pair => $"{pair.Key} ({pair.Value.Address})")
                .Append($"{name} ({peerAddress})")
                .Order(StringComparer.Ordinal),
        ];
        return $"found {names.Length} of {expect}: {string.Join(", ", names)}{(error.Length > 0 ? $"; {error}" : "")}";
    }

    /// <summary>True if the node could be an initial member.</summary>
    private static bool IsCandidate(PeerInfo node) =>
        node.Stage == NodeStage.Forming || (node.Stage == NodeStage.Discovering && node.Expect > 0);

    private static DiscoveryStep Wait(string detail) => new(DiscoveryAction.Wait, detail, null);

    /// <summary>A node that responded to a probe, or that sent one.</summary>
    private sealed class DiscoveredPeer(string address, long heardMs)
    {
        public string Address { get; } = address;

        public long HeardMs { get; } = heardMs;

        /// <summary>The node's last response; null if it was never probed.</summary>
        public PeerInfo? Node { get; init; }

        /// <summary>True if the node's last probe response shows that it could be an initial member.</summary>
        public bool IsEligible => Node is { } node && IsCandidate(node);

        /// <summary>Whether the node was probed in the last round.</summary>
        public bool WasProbed { get; set; }
    }
}

/// <summary>The result of probing one peer address (host:port).</summary>
/// <param name="Node">The node that responded, or null.</param>
/// <param name="Error">Why the probe failed; empty if it succeeded.</param>
public sealed record ProbeResult(string Address, PeerInfo? Node, string Error)
{
    /// <summary>True if nothing listens at the address. Any other failure may hide a running node.</summary>
    public bool IsRefused { get; init; }
}

/// <summary>What to do after a round of discovery.</summary>
public enum DiscoveryAction
{
    /// <summary>Start the next round.</summary>
    Wait,

    /// <summary>Bootstrap a cluster of <see cref="DiscoveryStep.InitialMembers"/>, or continue doing so.</summary>
    Bootstrap,

    /// <summary>
    /// Abort the bootstrap. If the list of initial members is already durable, call <see cref="PeerDiscovery.Pin"/>.
    /// </summary>
    Release,

    /// <summary>Ask the cluster at <see cref="DiscoveryStep.Clients"/> to add this node.</summary>
    Join,
}

/// <summary>The result of one round of discovery.</summary>
/// <param name="Detail">The state of discovery in one sentence.</param>
/// <param name="InitialMembers">Set for <see cref="DiscoveryAction.Bootstrap"/>.</param>
/// <param name="Clients">Set for <see cref="DiscoveryAction.Join"/>: URLs of members.</param>
public sealed record DiscoveryStep(
    DiscoveryAction Action,
    string Detail,
    Configuration? InitialMembers,
    ImmutableArray<string> Clients = default
);
