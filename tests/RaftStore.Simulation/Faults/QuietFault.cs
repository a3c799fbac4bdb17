using RaftStore.Kv.Commands;
using RaftStore.Kv.History;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Cuts leaders off while the log is quiet for seconds, which it never is with other clients. Right clocks must never
/// be in doubt.
/// </summary>
internal sealed class QuietFault(SimulatedWorld world)
{
    private const int Rounds = 3;
    private const long MaxQuietMs = 5_000;
    private const long MaxStepMs = 20_000;

    private readonly RandomStream _random = new(world.Seed, "quiet periods");

    public void Check(ConvergedCluster cluster)
    {
        for (int i = 0; i < Rounds; i++)
        {
            SimulatedMachine first = cluster.AwaitLeader();
            long beforeMs = _random.Between(MaxQuietMs / 2, MaxQuietMs);
            long afterMs = _random.Between(0, MaxQuietMs);
            world.CutOff([first], 1000 * (beforeMs + afterMs + 1));
            Put(cluster, first, 2 + _random.Below(3));
            world.RunFor(beforeMs);
            Put(cluster, world.Leader ?? first, 1 + _random.Below(2));
            world.RunFor(afterMs);
            EntryId own = first.Replica!.Core.LastEntry;
            SimulatedMachine leader = cluster.AwaitLeader();
            EntryId replaced = first.Replica.Core.LastEntry;
            world.Coverage.Hit(
                "quiet log replaced by one of equal length",
                replaced.Index == own.Index && replaced != own ? 1 : 0
            );

            // A leader hands over only to a member that it has heard from.
            world.RunFor(_random.Between(500, 1_500));
            _ = leader.Replica!.TransferLeadershipAsync(first.Id, leader.NowMs + MaxQuietMs).AsTask();
            leader.ScheduleLoop(0);
            world.Within(MaxQuietMs, () => world.Leader == first);
            SimAssert.That(cluster.PutsWithin(MaxStepMs, first, 1), "a healthy cluster refuses a put");
            CheckTimes(world.Invariants.Model.Reference!.View);
        }
    }

    private static void Put(ConvergedCluster cluster, SimulatedMachine machine, int count)
    {
        for (int i = 0; i < count; i++)
        {
            cluster.Send(machine, PutCommand.Encode("quiet"u8, []));
        }
    }

    private void CheckTimes(KvView view)
    {
        bool areClocksRight = world.ClockErrorsMs.TrueForAll(errorMs => errorMs == 0);
        for (long revision = 2; areClocksRight && revision <= view.Revision; revision++)
        {
            SimAssert.That(
                !view.IsTimeInDoubt(revision),
                $"all clocks are right, but the time of revision {revision} is in doubt"
            );
        }
    }
}
