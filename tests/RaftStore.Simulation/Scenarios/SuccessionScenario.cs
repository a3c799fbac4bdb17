using RaftStore.Services.Status;
using RaftStore.Simulation.Deployment;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Scenarios;

/// <summary>
/// A cluster whose operator recovers or restores one node while the others are frozen, cut off or down. They come back,
/// and must leave the clients to their successor. In some runs, the first node has formed a cluster alone before.
/// </summary>
internal sealed class SuccessionScenario
{
    private const long FaultyMs = 8_000;

    /// <summary>Longer than the time between two rounds of probes.</summary>
    private const long RoundMs = 13_000;

    /// <summary>A node need not notice a shorter freeze or cut; see <c>docs/guarantees.md</c>.</summary>
    private const long MinOutageMs = 9_000;

    private readonly SimulatedWorld _world;
    private readonly RandomStream _random;
    private readonly DeployedCluster _cluster;
    private readonly AvailabilityInvariants _rules;

    public SuccessionScenario(SimulatedWorld world)
    {
        _world = world;
        _random = new RandomStream(world.Seed, "succession");
        _cluster = new DeployedCluster(world);
        _rules = new AvailabilityInvariants(_cluster);
    }

    private IReadOnlyList<DeployedNode> Nodes => _cluster.Nodes;

    public static FaultProfile Draw(ulong seed)
    {
        RandomStream random = new(seed, "profile of the succession");
        FaultProfile profile = new()
        {
            Machines =
                random.OneIn(3) ? 1
                : random.OneIn(4) ? 5
                : 3,
            Services = new(HasMachineFaults: true, HasAccounts: false, HostileTenants: 0, Logins: 0, CompactEveryMs: 0),
            Network = NetworkFaults.None with { MaxDelayUs = random.Between(300, 20_000), IsOrdered = true },
            LinkFaults = LinkFaultKinds.Split | LinkFaultKinds.Isolate,
            SnapshotLogBytes = random.Between(4 << 10, 64 << 10),
        };
        return profile
            .With(Fault.Crash, 3_000)
            .WithIf(random.OneIn(2), Fault.Pause)
            .WithIf(random.OneIn(2), Fault.Links);
    }

    public void Run()
    {
        _rules.Start();
        Deploy();
        StayHealthy();
        _world.StartFaults();
        _world.RunFor(FaultyMs);
        _world.Heal();
        _world.RunFor(FaultyMs);
        AwaitServing(Nodes);

        // A sole voter's successor comes from one of its read replicas. The others do not probe that one.
        bool isSole = _world.Profile.Machines == 1;
        DeployedNode survivor = Nodes[isSole ? 1 : _random.Below(Nodes.Count)];
        DeployedNode[] others = [.. Nodes.Where(node => node != survivor)];
        ClusterId old = survivor.Process!.Node.Cluster;
        Action[] returns = _random.OneIn(5) ? RecoverTooEarly(survivor, others) : RecoverAfterOutage(survivor, others);

        SimAssert.That(
            _world.Within(3 * RoundMs, () => _rules.Served.Contains(survivor.Process?.Node.Cluster ?? ClusterId.None)),
            $"the successor on {survivor} does not serve"
        );
        _rules.Forbids = process => ClusterOf(process) == old ? "its cluster's successor has served" : null;
        _world.RunFor(MinOutageMs);
        long spreadUs = _random.OneIn(2) ? 1 : 5_000_000;
        Array.ForEach(returns, comeBack => _world.Events.After(_random.Between(0, spreadUs), comeBack));
        _world.Settle(() =>
            others.FirstOrDefault(node => node.Process?.Node.State.Standing != Standing.Superseded) is { } serving
                ? $"{serving} is not superseded"
                : ""
        );
        _world.RunFor(2_000);
        _world.Coverage.Hit("old cluster superseded");
        if (!isSole)
        {
            Array.ForEach(others, node => node.Wipe());
            AwaitServing(Nodes);
        }
    }

    private static ClusterId? ClusterOf(SimulatedProcess process) => process.Node.DataDirectory?.Identity?.Cluster;

    private void Deploy()
    {
        if (_world.Profile.Machines > 1 && _random.OneIn(4))
        {
            DeployBesideStray(Nodes[0]);
        }
        else
        {
            _cluster.Deploy();
        }

        for (
            int replicas = _world.Profile.Machines == 1 ? 2 + _random.Below(2) : _random.Below(2);
            replicas > 0;
            replicas--
        )
        {
            AwaitServing(Nodes);
            _cluster.AddReadReplica();
        }

        AwaitServing(Nodes);
    }

    private void DeployBesideStray(DeployedNode stray)
    {
        _world.Coverage.Hit("stray node started");
        stray.IsAlone = true;
        stray.Launch();
        AwaitServing([stray]);
        if (_random.OneIn(2))
        {
            _cluster.AddReadReplica();
            AwaitServing([stray, Nodes[^1]]);
        }

        stray.IsAlone = false;
        stray.Group = _cluster.Originals;
        long term = stray.Process!.Node.Status.Term;
        stray.Restart("it gets the flags of a cluster");

        // A read replica learns of the restart with the next term.
        _rules.Forbids = process =>
            (process.Machine == stray.Machine || process.Node.StatusOrNull?.Term > term)
            && !Nodes.Any(node => node.Machine.Replica?.Status.Configuration.Voters.Length > 1)
                ? "its voter has formed a cluster alone"
                : null;
        _world.RunFor(_random.Between(3_000, RoundMs));
        foreach (DeployedNode node in _cluster.Originals.Skip(1))
        {
            node.Group = _cluster.Originals;
            node.StartAfter(_random.Between(1, 1_000_000));
        }

        AwaitServing(Nodes);
        _rules.Forbids = _ => null;
    }

    private void StayHealthy()
    {
        // The new members may still be promoted, and their first requests may still wait.
        _world.RunFor(FaultyMs);
        _rules.IsHealthy = true;
        if (_random.OneIn(2))
        {
            _rules.AddUser(Nodes[0].Process!);
        }

        _world.RunFor(RoundMs);
        _rules.IsHealthy = false;
    }

    /// <returns>What brings each of the others back.</returns>
    private Action[] RecoverAfterOutage(DeployedNode survivor, DeployedNode[] others)
    {
        // A node that hangs keeps the others' probes waiting, so that a freeze can meet them.
        survivor.Machine.Pause();
        _world.RunFor(_random.Below((int)RoundMs));
        if (_random.OneIn(3))
        {
            Array.ForEach(others, node => node.Restart("an upgrade"));
            _world.RunFor(_random.Below(4_000));
        }
        else if (_random.OneIn(2))
        {
            _world.Within(RoundMs, () => others.Any(node => node.IsProbing));
            _world.RunFor(_random.Below(100));
        }

        bool areAllFrozen = _random.OneIn(3);
        Action[] returns = [.. others.Select(node => Strike(node, areAllFrozen ? 0 : _random.Below(3)))];
        survivor.Stop("its operator gives the cluster up");
        Replace(survivor);
        return returns;
    }

    private Action[] RecoverTooEarly(DeployedNode survivor, DeployedNode[] others)
    {
        _world.Coverage.Hit("node recovered beside a healthy cluster");
        survivor.Stop("its operator is mistaken");
        Replace(survivor);
        _rules.Forbids = process => process.Machine == survivor.Machine ? "its ancestor has a quorum" : null;
        _world.RunFor(RoundMs);
        _rules.Forbids = _ => null;
        Array.ForEach(others, node => node.Stop("its operator gives the cluster up"));
        return [.. others.Select(node => (Action)node.Launch)];
    }

    /// <returns>What brings the node back.</returns>
    private Action Strike(DeployedNode node, int fate)
    {
        if (node.Process is not { } process || fate == 1)
        {
            node.Stop("a power cut", cutsPower: true);
            return node.Launch;
        }

        // A sole voter keeps its quorum when it is cut off.
        if (fate == 0 || _world.Profile.Machines == 1)
        {
            _world.Coverage.Hit("node frozen during its start", node.Machine.IsUp ? 0 : 1);
            _world.Coverage.Hit("node frozen during a probe", node.IsProbing ? 1 : 0);
            process.Machine.Pause();
            return process.Machine.Resume;
        }

        _world.Coverage.Hit("node cut off during a recovery");
        Partition cut = Partition.Between(
            [node.Key],
            [.. Nodes.Where(other => other != node).Select(other => other.Key)]
        );
        _world.Network.Raise(cut);
        return () => _world.Network.Clear(cut);
    }

    private void Replace(DeployedNode survivor)
    {
        bool restores = _random.OneIn(3);
        _world.Coverage.Hit(restores ? "successor restored from a backup" : "successor recovered from a disk");
        survivor.Recover(generation: 1, restores);
        survivor.Launch();
    }

    private void AwaitServing(IReadOnlyList<DeployedNode> nodes) =>
        _world.Settle(() =>
            nodes.FirstOrDefault(node =>
                node.Process?.Node is not { StatusOrNull.Leader.IsNone: false, HasCaughtUp: true } running
                || running.Check(RequestKind.Linearizable) is not null
            )
                is { } waiting
                ? $"{waiting} does not serve"
                : ""
        );
}
