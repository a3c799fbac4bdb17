using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Freezes leaders, which must be replaced before any election timeout. Brief pauses may then cost only one election
/// (ADR 59).
/// </summary>
internal sealed class SilentLeaderFault(SimulatedWorld world)
{
    /// <summary>No election timeout has passed by then, even if the last heartbeat came before the freeze.</summary>
    private const long MaxNoticeMs = 600;

    /// <summary>Longer than an election timeout, and long enough to measure round trips.</summary>
    private const long SettleMs = 3_000;

    private readonly RandomStream _random = new(world.Seed, "silent leader");

    public void Check(ConvergedCluster cluster)
    {
        if (!_random.OneIn(4) || cluster.HasDamage || cluster.MayLoseVoter || !cluster.HasSpareVoter)
        {
            return;
        }

        SimulatedMachine[] voters = cluster.Voters;
        Array.ForEach(voters, voter => voter.Kill("it must forget the pauses that it has seen"));
        Array.ForEach(voters, voter => voter.Start());
        for (int i = 0; i < 2; i++)
        {
            SimulatedMachine leader = AwaitCalm(cluster);
            long term = leader.Replica!.Core.Term;
            leader.Pause();
            SimAssert.That(
                world.Within(MaxNoticeMs, () => voters.Any(voter => voter.Replica?.Core.Term > term)),
                $"nobody replaces the frozen {leader.Id}"
            );
            world.RunFor(SettleMs);
            leader.Resume();
        }

        long electionsBefore = CountUnplannedElections(AwaitCalm(cluster), voters);
        for (int i = 0; i < 4; i++)
        {
            SimulatedMachine leader = world.Leader!;
            leader.Pause();
            world.RunFor(_random.Between(400, 600));
            leader.Resume();
            long elections = CountUnplannedElections(AwaitCalm(cluster), voters) - electionsBefore;
            SimAssert.That(elections <= 1, $"short pauses of the leader have caused {elections} elections");
        }

        world.Coverage.Hit("silent leader replaced early, and pausing leader kept");
    }

    /// <summary>
    /// Counts the terms, except for those that began with a transfer to a preferred member. Such a member takes
    /// leadership back whether or not the leader pauses (ADR 33).
    /// </summary>
    private static long CountUnplannedElections(SimulatedMachine leader, SimulatedMachine[] voters)
    {
        long transfers = voters.Sum(voter =>
            voter.Replica?.Status.Transfers.GetValueOrDefault(StepDownReason.Priority) ?? 0
        );
        return leader.Replica!.Core.Term - transfers;
    }

    private SimulatedMachine AwaitCalm(ConvergedCluster cluster)
    {
        cluster.AwaitLeader();
        world.RunFor(SettleMs);
        return cluster.AwaitLeader();
    }
}
