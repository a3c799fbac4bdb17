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
        // A preferred member would cause elections of its own.
        bool hasPreferred = cluster.Voters.Any(voter => voter.LeaderPriority is not null);
        if (!_random.OneIn(4) || cluster.HasDamage || cluster.MayLoseVoter || !cluster.HasSpareVoter || hasPreferred)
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

        long firstTerm = AwaitCalm(cluster).Replica!.Core.Term;
        for (int i = 0; i < 4; i++)
        {
            SimulatedMachine leader = world.Leader!;
            leader.Pause();
            world.RunFor(_random.Between(400, 600));
            leader.Resume();
            long elections = AwaitCalm(cluster).Replica!.Core.Term - firstTerm;
            SimAssert.That(elections <= 1, $"short pauses of the leader have caused {elections} elections");
        }

        world.Coverage.Hit("silent leader replaced early, and pausing leader kept");
    }

    private SimulatedMachine AwaitCalm(ConvergedCluster cluster)
    {
        cluster.AwaitLeader();
        world.RunFor(SettleMs);
        return cluster.AwaitLeader();
    }
}
