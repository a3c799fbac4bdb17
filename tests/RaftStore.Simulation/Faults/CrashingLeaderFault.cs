using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Kills the member with the highest priority whenever it leads. Its wait for leadership must double, although it
/// forgets its own backoff.
/// </summary>
internal sealed class CrashingLeaderFault(SimulatedWorld world)
{
    /// <summary>The longest backoff, plus a margin for slow clocks.</summary>
    private const long MaxReturnMs = 450_000;

    /// <summary>Long enough for every voter to hear from a new leader.</summary>
    private const long SettleMs = 2_000;

    private const long MaxElectionMs = 20_000;

    private readonly RandomStream _random = new(world.Seed, "crashing leader");

    /// <summary>Crashes the preferred member twice, and checks both bounds of its wait.</summary>
    public void Check(ConvergedCluster cluster)
    {
        // Only some runs have this check, because it takes most of a virtual minute.
        if (world.Seed % 28 is not (17 or 22) || cluster.HasDamage || cluster.MayLoseVoter || !cluster.HasSpareVoter)
        {
            return;
        }

        SimulatedMachine[] voters = cluster.Voters;
        SimulatedMachine preferred = Array.Find(voters, voter => voter.LeaderPriority is not null)
            ?? voters[_random.Below(voters.Length)];
        preferred.LeaderPriority = int.MaxValue;
        preferred.Kill("it gets the highest priority");
        preferred.Start();
        WaitUntilItLeads();
        for (long delayMs = 10_000; delayMs <= 20_000; delayMs *= 2)
        {
            world.RunFor(SettleMs);
            preferred.Kill("it crashes whenever it leads");
            SimAssert.That(
                world.Within(MaxElectionMs, () => world.Leader is not null),
                $"nobody leads after {preferred.Id} has crashed"
            );
            preferred.Start();
            long startMs = world.Events.NowMs;
            WaitUntilItLeads();

            // The leader's clock may run fast.
            long waitedMs = world.Events.NowMs - startMs;
            SimAssert.That(
                waitedMs >= delayMs * 100 / (100 + world.Profile.MaxDriftPercent),
                $"{preferred.Id} keeps crashing, but leads again after {waitedMs} ms instead of {delayMs}"
            );
        }

        world.Coverage.Hit("preferred member waited longer after its second crash");

        void WaitUntilItLeads() =>
            SimAssert.That(
                world.Within(MaxReturnMs, () => preferred.Replica?.Core.IsEstablishedLeader == true),
                $"{preferred.Id} is preferred and healthy, but does not get leadership"
            );
    }
}
