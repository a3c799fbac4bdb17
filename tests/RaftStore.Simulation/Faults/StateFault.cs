using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Corrupts the state of one machine. While the machine is down, one value in its newest snapshot is changed, and all
/// checksums are kept valid. Only a comparison of states between machines can detect this corruption.
/// </summary>
internal sealed class StateFault(SimulatedWorld world)
{
    /// <summary>
    /// A machine whose state differs from the leader's at the same index must be quarantined within this time after the
    /// last write.
    /// </summary>
    private const long FoundWithinUs = 10_000_000;

    private readonly InjectedCorruption _corruption = world.Invariants.Corruption;
    private readonly RandomStream _random = new(world.Seed, "state forger");
    private readonly SortedDictionary<int, long> _differsSinceUs = [];

    public void Start()
    {
        _corruption.Victim = world.Machines[_random.Below(world.Profile.Machines)];
        new QuarantineOperator(world).Start();
        Corrupt();
        Again();
    }

    private void Again() => world.Events.After(_random.Between(100_000, 1_000_000), () =>
        {
            foreach (SimulatedMachine machine in world.Machines)
            {
                CheckFound(machine);
            }

            Again();
        });

    private void Corrupt() => world.Later(_random.Between(500_000, 4_000_000), () =>
        {
            if (_corruption.Victim!.IsUp)
            {
                _corruption.Victim.Kill("somebody turns it off");
            }

            _corruption.Victim.Disk.ProcessKilled();
            _corruption.Version = SnapshotCorruptor.Rewrite(_corruption.Victim.Disk, SimulatedMachine.DataPath);
            if (_corruption.Version is null)
            {
                Corrupt();
            }
            else
            {
                world.Coverage.Hit("state corrupted on disk");
                (string key, long revision) = _corruption.Version;
                world.Trace.Print(
                    $"{_corruption.Victim.Id}'s state is corrupted: the value of '{key}' at revision {revision}"
                );
            }

            _corruption.Victim.Start();
        });

    private void CheckFound(SimulatedMachine machine)
    {
        if (_corruption.Version is null || machine.Replica is not { } replica)
        {
            return;
        }

        if (replica.Status.Divergence is QuarantineInfo report)
        {
            bool isWrong = _corruption.IsIn(replica.View);
            world.Coverage.Hit("corrupt state detected", isWrong ? 1 : 0);
            SimAssert.That(
                isWrong || _corruption.HasSpread || !report.HasMajority || machine == _corruption.Victim,
                $"{machine.Id} has the correct state, but is quarantined because of a majority's report: {report}"
            );
            _differsSinceUs.Remove(machine.Number);
            return;
        }

        SimulatedMachine? leader = world.Machines.FirstOrDefault(one =>
            one.Replica is { Core.Role: Raft.RaftRole.Leader } leading && leading.Core.Term == replica.Core.Term
        );
        bool differs =
            world.Workload!.IsFinished
            && replica.View is { } own
            && leader?.Replica!.View is { } leaders
            && leaders.AppliedIndex == own.AppliedIndex
            && leaders.Hash != own.Hash;
        if (!differs)
        {
            _differsSinceUs.Remove(machine.Number);
        }
        else if (!_differsSinceUs.TryAdd(machine.Number, world.Events.NowUs))
        {
            long sinceUs = _differsSinceUs[machine.Number];
            SimAssert.That(
                world.Events.NowUs - sinceUs < FoundWithinUs,
                $"{machine.Id} has differed from its leader for {sinceUs / 1000} ms, and nobody has noticed"
            );
        }
    }
}
