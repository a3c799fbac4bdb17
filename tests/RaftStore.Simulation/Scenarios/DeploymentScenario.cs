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

    private string FindPending() => Rules.Exclusion is null ? Rules.FindUnsettled() : "";
}
