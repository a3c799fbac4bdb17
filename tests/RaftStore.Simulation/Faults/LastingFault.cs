using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Faults;

/// <summary>Injects random faults that nobody repairs, one at a time, while a client overwrites a few keys. Other faults end so soon that a cluster
/// can wait them out. Whatever the fault, puts must succeed if a majority is healthy, and a node that reports ready must be able to commit.</summary>
internal sealed class LastingFault(SimulatedWorld world, LargeFrameFault largeFrames)
{
    private const int Faults = 3;
    private const int Keys = 4;
    private const long WriteMs = 20_000;

    /// <summary>The longest value, and also the lowest quota that the store accepts.</summary>
    private const int MaxValueBytes = 16 << 10;

    /// <summary>The time limit for a commit: an attempt on each voter, the stall timeout, an election, and a margin for slow clocks.</summary>
    private const long MaxRecoveryMs = 25_000;

    /// <summary>Every node must know of a fault after this time.</summary>
    private const long MaxNoticeMs = 10_000;

    private readonly RandomStream _random = new(world.Seed, "lasting faults");

    public void Check(ConvergedCluster cluster)
    {
        if (!world.Profile.HasLastingFaults || cluster.HasDamage)
        {
            return;
        }

        for (int i = 0; i < Faults; i++)
        {
            SimulatedMachine[] voters = cluster.Voters;
            SimAssert.That(cluster.PutsWithin(MaxRecoveryMs, voters[0], MaxValueBytes), "a healthy cluster refuses a put");
            SimulatedMachine victim = (_random.OneIn(2) ? world.Leader : null) ?? voters[_random.Below(voters.Length)];
            (string what, bool isSurvivable, Action end) = Inject(cluster, victim);
            world.Trace.Print($"a lasting fault begins: {what}");
            SimAssert.That(Write(cluster, voters) || !isSurvivable, $"puts keep failing while {what}: {string.Join("; ", voters.Select(Describe))}");
            world.RunFor(MaxNoticeMs);
            foreach (SimulatedMachine machine in world.Present)
            {
                SimAssert.That(!cluster.IsReady(machine) || cluster.PutsWithin(MaxRecoveryMs, machine, 1),
                    $"{machine.Id} reports ready, but cannot commit while {what}");
            }

            bool hasGivenWay = victim.Replica?.Core.StepDownReason == StepDownReason.Stalled;
            world.Coverage.Hit("leader whose entries reached no majority gave way", hasGivenWay ? 1 : 0);
            world.Coverage.Hit("history gave way to small disks", voters.Count(voter => voter.Replica?.Status.DiskCompactedRevision > 0));
            end();
            world.RunFor(MaxNoticeMs);
        }
    }

    private static string Describe(SimulatedMachine machine) => machine.Replica is not { View: { } view } replica ? $"{machine.Id} has no state"
        : $"{machine.Id} {replica.Core.Role}, log up to {replica.Core.LastEntry}, commit {replica.Core.CommitIndex}, history of {view.HistoryBytes} bytes "
            + $"from revision {view.CompactedRevision}{(replica.Status.HasLogSpace ? "" : $", log full {replica.Status.DiskShortage}")}";

    private (string What, bool IsSurvivable, Action End) Inject(ConvergedCluster cluster, SimulatedMachine victim)
    {
        // Without a spare voter, a node that lacks space refuses puts by design, and still reports ready.
        switch (_random.Below(5))
        {
            case 0:
                victim.Pause();
                return ($"{victim.Id} is paused", cluster.HasSpareVoter, victim.Resume);
            case 1 when cluster.HasSpareVoter:
                victim.Disk.CapacityBytes = victim.Disk.UsedBytes;
                return ($"the disk of {victim.Id} is full", true, FreeDisks);
            case 2 when cluster.HasSpareVoter && MemoryQuotas.AreUnequal(world.Seed):
                long quotaBytes = victim.MemoryQuotaBytes;
                SmallMemoryFault.Restart(victim, MaxValueBytes);
                return ($"{victim.Id} has too little memory", true, () => SmallMemoryFault.Restart(victim, quotaBytes));
            case 3:
                foreach (SimulatedMachine machine in world.Present)
                {
                    machine.Disk.CapacityBytes = machine.Disk.UsedBytes + _random.Between(1 << 20, 2 << 20);
                }

                return ("the disks are small, but have room for the keys", true, FreeDisks);
            default:
                largeFrames.Limit(victim);
                return ($"the links of {victim.Id} drop large frames", cluster.HasSpareVoter, world.Network.Heal);
        }
    }

    private void FreeDisks()
    {
        foreach (SimulatedMachine machine in world.Present)
        {
            machine.Disk.CapacityBytes = long.MaxValue;
        }
    }

    /// <summary>Writes through one machine, and moves to the next after each failure, as the client library does.</summary>
    /// <returns>False if a put has failed for too long.</returns>
    private bool Write(ConvergedCluster cluster, SimulatedMachine[] machines)
    {
        (int mostBytes, int place) = (MaxValueBytes >> (3 * _random.Below(2)), _random.Below(machines.Length));
        for (long endMs = world.Events.NowMs + WriteMs; world.Events.NowMs < endMs; world.RunFor(_random.Between(0, 200)))
        {
            // Random characters hardly compress.
            byte[] value = [.. Enumerable.Range(0, (int)_random.Between(1, mostBytes)).Select(_ => (byte)_random.Between('!', '~'))];
            string key = $"lasting{_random.Below(Keys)}";
            int attempts = 0;
            if (!cluster.Retry(MaxRecoveryMs, () => cluster.TryPut(machines[(place + attempts++) % machines.Length], key, value)))
            {
                return false;
            }

            place += attempts - 1;
        }

        return true;
    }
}
