using RaftStore.Simulation.Deployment;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Scenarios;

/// <summary>
/// A cluster with <c>--discover</c> whose machines are deleted and created, and whose members nobody changes by hand.
/// </summary>
internal sealed class HealingScenario(SimulatedWorld world)
{
    private const long FaultyMs = 40_000;

    /// <summary>
    /// The grace period is as long as the longest crashes and partitions, so that some nodes are replaced and then come
    /// back.
    /// </summary>
    private const long GraceMs = 4_000;

    private readonly RandomStream _random = new(world.Seed, "healing");
    private readonly DeployedCluster _cluster = new(world) { UsesDiscovery = true, DeadMemberTimeoutMs = GraceMs };

    public static FaultProfile Draw(ulong seed)
    {
        RandomStream random = new(seed, "profile of the healing");
        FaultProfile profile = new()
        {
            Machines = random.OneIn(3) ? 5 : 3,
            Zones = random.OneIn(2) ? 3 : 0,
            Network = NetworkFaults.None with { MaxDelayUs = random.Between(300, 20_000), IsOrdered = true },
            LinkFaults = LinkFaultKinds.Split | LinkFaultKinds.Isolate | LinkFaultKinds.OneWay,
            SnapshotLogBytes = random.Between(4 << 10, 64 << 10),
        };
        return profile
            .With(Fault.Crash, random.OneIn(2) ? 10_000 : 0)
            .With(Fault.Pause, random.OneIn(3) ? 10_000 : 0)
            .With(Fault.Links, random.OneIn(3) ? 8_000 : 0);
    }

    public void Run()
    {
        HealingInvariants rules = new(_cluster);
        Autoscaler autoscaler = new(_cluster);
        _cluster.Deploy();
        world.Settle(rules.FindUnsettled);
        _cluster.Received += rules.Received;
        world.AfterChecks += rules.AfterIteration;
        world.Ended += autoscaler.OnEnded;

        // With surplus machines, the new node is there before the old one dies.
        for (int surplus = _random.Below(3); surplus > 0; surplus--)
        {
            _cluster.Add(world.AddMachine());
        }

        world.Every("writes", 200, new DeploymentWriter(_cluster).Write);
        world.Every("deletions", 4_000, autoscaler.DeleteOne);
        world.Every("cuts from the leader", 12_000, CutOffFromLeader);
        world.StartFaults();
        world.RunFor(FaultyMs);
        world.Heal();
        world.Settle(() => autoscaler.IsIdle ? rules.FindUnsettled() : "a machine is about to be created");
        _cluster.Rules.CheckWrites(_cluster.Nodes[0], _cluster.Rules.AcknowledgedCount);
    }

    private void CutOffFromLeader()
    {
        SimulatedMachine victim = world.DrawPresent(_random);
        if (world.Leader is { } leader && leader != victim)
        {
            world.Trace.Print($"{victim.Id} is cut off from the leader alone");
            world.Coverage.Hit("member cut off from the leader for longer than the grace period");
            Partition partition = Partition.Between([victim.LinkId], [leader.LinkId]);
            world.Network.Raise(partition);
            world.Events.After(2000 * GraceMs, () => world.Network.Clear(partition));
        }
    }
}
