using RaftStore.Simulation.Deployment;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Scenarios;

/// <summary>
/// A cluster whose operator clones machines, rolls disks back and swaps addresses. It has only invariants of its own,
/// because the others assume that a member id has one disk, which never forgets.
/// </summary>
internal sealed class DeploymentScenario(SimulatedWorld world)
{
    private const long FaultyMs = 30_000;

    /// <summary>How long the operator lets the cluster settle by itself, in microseconds.</summary>
    private const long OperatorDelayUs = 30_000_000;

    private readonly DeployedCluster _cluster = new(world);

    private DeploymentInvariants Rules => _cluster.Rules;

    public static FaultProfile Draw(ulong seed)
    {
        RandomStream random = new(seed, "profile of the deployment");
        FaultProfile profile = new()
        {
            Machines = random.OneIn(4) ? 5 : 3,
            Network = NetworkFaults.None with { MaxDelayUs = random.Between(300, 20_000), IsOrdered = true },
            LinkFaults = LinkFaultKinds.Split,
            SnapshotLogBytes = random.Between(4 << 10, 64 << 10),
            HasPriorities = new RandomStream(seed, "priorities").OneIn(3),
        };
        RandomStream faults = new(seed, "mistakes");
        long mistakes = faults.Between(1, 7);
        return profile
            .WithIf((mistakes & 1) != 0, Fault.Clone)
            .WithIf((mistakes & 2) != 0, Fault.Rollback)
            .WithIf((mistakes & 4) != 0, Fault.AddressSwap)
            .With(Fault.Crash, faults.OneIn(2) ? 8_000 : 0)
            .With(Fault.Pause, faults.OneIn(3) ? 8_000 : 0)
            .WithIf(faults.OneIn(3), Fault.Links);
    }

    public void Run(long faultyMs = FaultyMs)
    {
        _cluster.Deploy();
        world.Settle(FindPending);
        world.Every("writes", 100, new DeploymentWriter(_cluster).Write);
        world.StartFaults();
        world.Within(faultyMs, () => Rules.Exclusion is not null);
        if (Rules.Exclusion is null)
        {
            _cluster.Nodes.Where(node => node.IsCopy).ToList().ForEach(copy => _cluster.Remove(copy));
            world.Heal();
            world.Events.After(OperatorDelayUs, AnnounceUnheardMoves);
            world.Settle(FindPending);
        }

        if (Rules.Exclusion is { } exclusion)
        {
            world.Trace.Print($"nothing more is promised: {exclusion}");
            return;
        }

        Rules.CheckWrites(_cluster.Originals[0], Rules.AcknowledgedCount);
        world.Coverage.Hit("deployment settled after its operator's mistakes");
    }

    /// <summary>
    /// A node that has moved tells the leader. But if the leader joined while the node was away, neither can dial the
    /// other. That is a known issue, and the operator must give the leader the address.
    /// </summary>
    private void AnnounceUnheardMoves()
    {
        if (world.Leader is not { } leader)
        {
            return;
        }

        foreach (DeployedNode node in _cluster.Originals)
        {
            if (node.Machine.Replica?.Status.Configuration.IsMember(leader.Id) == false)
            {
                world.Trace.Print($"an operator tells {leader.Id} the address of {node}");
                leader.Deployed!.MoveMember(node.Machine.Id, node.Address, node.ClientAddress);
            }
        }
    }

    private string FindPending() => Rules.Exclusion is null ? Rules.FindUnsettled() : "";
}
