using RaftStore.Node.Bootstrap;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Bootstrap;

/// <summary>
/// Invariants of bootstrap by discovery. The machines know only a DNS name and the number of initial members.
/// </summary>
internal sealed class BootstrapInvariants(SimulatedWorld world)
{
    /// <summary>
    /// The minimum time for which a node remembers an unresponsive peer, in microseconds. The simulator assumes only
    /// half of the product's timeout for forgetting a peer, because a simulated machine's clock may run fast.
    /// </summary>
    private const long RememberedUs = PeerDiscovery.ForgottenAfterMs * 1000 / 2;

    private readonly SortedDictionary<string, NodeIdentity> _durable = new(StringComparer.Ordinal);
    private readonly SortedDictionary<ulong, BootstrappedCluster> _formed = [];
    private readonly SortedDictionary<string, IncarnationTimestamp> _firm = new(StringComparer.Ordinal);
    private readonly List<(
        string Caller,
        int CallerIncarnation,
        string Asked,
        int CalleeIncarnation,
        long AtUs
    )> _asks = [];

    /// <summary>Called when a machine has chosen the initial members.</summary>
    public void OnMembersChosen(DirectNode node) =>
        _firm[node.Name] = new IncarnationTimestamp(node.Incarnation, world.Events.NowUs);

    /// <summary>
    /// Called when a machine receives a probe during peer discovery. A machine that receives a probe learns that the
    /// sender exists.
    /// </summary>
    public void Asked(string caller, int callerIncarnation, DirectNode asked) =>
        _asks.Add((caller, callerIncarnation, asked.Name, asked.Incarnation, world.Events.NowUs));

    /// <summary>Called when the disk of a machine is empty again.</summary>
    public void Wiped(DirectNode node) => _durable.Remove(node.Name);

    /// <summary>
    /// Called when an operator abandons a stuck or duplicate cluster and wipes the disks of its members.
    /// </summary>
    public void GivenUp(ClusterId cluster) => _formed.Remove(cluster.Value);

    /// <summary>A machine that joins must never have bootstrapped a cluster.</summary>
    public void Joins(DirectNode node) =>
        SimAssert.That(
            !_durable.ContainsKey(node.Name),
            $"{node.Name} asks to join, although its disk says that it is bootstrapping a cluster"
        );

    /// <summary>Checks a machine's durable identity against its previous durable identity.</summary>
    public void Found(DirectNode node, NodeIdentity? identity)
    {
        NodeIdentity? before = _durable.GetValueOrDefault(node.Name);
        if (identity is null)
        {
            SimAssert.That(before is null, $"the disk of {node.Name} was durably {before}, but is empty now");
            return;
        }

        CheckList(node, identity);
        SimAssert.That(
            before is null || InitialCluster.AreEqual(before.InitialMembers, identity.InitialMembers),
            $"{node.Name} had stored the initial members {Describe(before?.InitialMembers)}, but replaces them with {Describe(identity.InitialMembers)}"
        );
        SimAssert.That(
            before is not { State: BootstrapPhase.Formed }
                || (identity.State == BootstrapPhase.Formed && identity.Cluster == before.Cluster),
            $"{node.Name} was formed in cluster {before?.Cluster}, but is now {identity.State} in {identity.Cluster}"
        );
        _durable[node.Name] = identity;
        if (identity.State == BootstrapPhase.Formed)
        {
            NoteBootstrapped(node.Name, identity);
        }
    }

    /// <summary>
    /// True if a majority of the initial members has, at some point, durably recorded that the bootstrap is complete.
    /// </summary>
    public bool HasMajority(ClusterId cluster) =>
        _formed.TryGetValue(cluster.Value, out BootstrappedCluster? bootstrapped) && bootstrapped.HasMajority;

    private void CheckList(DirectNode node, NodeIdentity identity)
    {
        Configuration list = identity.InitialMembers;
        int expected = world.Profile.Machines;
        SimAssert.That(
            list.Voters.Length == expected && list.Members.Length == expected,
            $"{node.Name} bootstraps a cluster of {Describe(list)}, but {expected} were expected"
        );
        SimAssert.That(
            list.Voters.Select(member => member.Id).Distinct().Count() == expected
                && list.Voters.Select(member => member.PeerAddress).Distinct().Count() == expected,
            $"two initial members of {Describe(list)} share an id or an address"
        );
        SimAssert.That(
            list.FindByName(node.Name) is { } self
                && self.Id == identity.Node
                && self.PeerAddress == node.Machine.Address
                && identity.Name == node.Name,
            $"the disk of {node.Name} says name {identity.Name} and id {identity.Node}, which do not match {Describe(list)}"
        );
    }

    private void NoteBootstrapped(string name, NodeIdentity identity)
    {
        if (!_formed.TryGetValue(identity.Cluster.Value, out BootstrappedCluster? bootstrapped))
        {
            _formed.Add(
                identity.Cluster.Value,
                bootstrapped = new BootstrappedCluster(identity.Cluster, identity.InitialMembers)
            );
        }

        SimAssert.That(
            InitialCluster.AreEqual(bootstrapped.List, identity.InitialMembers),
            $"cluster {identity.Cluster} has the initial members {Describe(bootstrapped.List)}, but {name} has {Describe(identity.InitialMembers)}"
        );
        bootstrapped.Formed.Add(name);
        if (bootstrapped.HasMajority)
        {
            foreach (
                BootstrappedCluster other in _formed.Values.Where(other => other != bootstrapped && other.HasMajority)
            )
            {
                CheckApart(bootstrapped, other);
            }
        }
    }

    // Two separate clusters are allowed only if their initial members had no way to discover each other.
    private void CheckApart(BootstrappedCluster one, BootstrappedCluster other)
    {
        SimAssert.That(
            !one.List.Voters.Any(member => other.List.FindByName(member.Name) is not null),
            $"two clusters are bootstrapped: {one.Cluster} by {Describe(one.List)}, and {other.Cluster} by {Describe(other.List)}"
        );
        CheckNeverAsked(one, other);
        CheckNeverAsked(other, one);
        world.Coverage.Hit("two clusters bootstrapped by machines that never met");
    }

    private void CheckNeverAsked(BootstrappedCluster one, BootstrappedCluster other)
    {
        foreach ((string caller, int callerIncarnation, string asked, int calleeIncarnation, long atUs) in _asks)
        {
            bool isBetween = one.List.FindByName(caller) is not null && other.List.FindByName(asked) is not null;
            bool knew =
                isBetween
                && _firm.TryGetValue(caller, out IncarnationTimestamp mine)
                && _firm.TryGetValue(asked, out IncarnationTimestamp theirs)
                && mine.Incarnation == callerIncarnation
                && theirs.Incarnation == calleeIncarnation
                && atUs < mine.AtUs
                && mine.AtUs - atUs < RememberedUs;
            SimAssert.That(
                !knew,
                $"two clusters are bootstrapped, {one.Cluster} by {Describe(one.List)} and {other.Cluster} by {Describe(other.List)}, although {caller} had "
                    + $"probed {asked} before choosing its initial members"
            );
        }
    }

    private static string Describe(Configuration? list) =>
        list is null ? "nobody" : string.Join(',', list.Voters.Select(member => $"{member.Id}={member.Name}"));

    private readonly record struct IncarnationTimestamp(int Incarnation, long AtUs);

    private sealed record BootstrappedCluster(ClusterId Cluster, Configuration List)
    {
        public SortedSet<string> Formed { get; } = new(StringComparer.Ordinal);

        public bool HasMajority => Formed.Count > List.Voters.Length / 2;
    }
}
