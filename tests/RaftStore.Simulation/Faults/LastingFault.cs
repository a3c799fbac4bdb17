using RaftStore.Kv.Commands;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Combines random faults that nobody repairs, while a client overwrites a few keys and then the voters restart. Other
/// faults end so soon that a cluster can wait them out. Puts must succeed if a majority is healthy, history must stay
/// if a majority has space, and a ready node must commit.
/// </summary>
internal sealed class LastingFault(SimulatedWorld world, LargeFrameFault largeFrames)
{
    private const int Rounds = 3;
    private const int Keys = 4;
    private const long WriteMs = 20_000;

    /// <summary>The longest value, and also the lowest quota that the store accepts.</summary>
    private const int MaxValueBytes = 16 << 10;

    /// <summary>
    /// The time limit for a commit: an attempt on each voter, the stall timeout, an election, and a margin for slow
    /// clocks.
    /// </summary>
    private const long MaxRecoveryMs = 25_000;

    /// <summary>
    /// The leader waits for this long before it compacts history for the lack of a silent voter. It includes a margin
    /// for slow clocks.
    /// </summary>
    private const long MaxGiveUpMs = 40_000;

    private const long MaxRestartMs = 3_000;

    /// <summary>Every node must know of a fault after this time.</summary>
    private const long MaxNoticeMs = 10_000;

    private readonly RandomStream _random = new(world.Seed, "lasting faults");

    public void Check(ConvergedCluster cluster)
    {
        if (!world.Profile.HasLastingFaults || cluster.HasDamage)
        {
            return;
        }

        // From now on, only a lack of space can compact history.
        byte[] keepHistory = SettingsCommand.Encode([
            new KvSettingChange(KvSetting.Find("historyAge")!, KvLimits.None),
        ]);
        SimAssert.That(
            cluster.Retry(MaxRecoveryMs, () => cluster.TryWrite(cluster.Voters[0], keepHistory)),
            "a healthy cluster refuses a setting"
        );
        for (int i = 0; i < Rounds; i++)
        {
            RunRound(cluster);
        }
    }

    private static string Describe(SimulatedMachine machine) =>
        machine.Replica is not { View: { } view } replica
            ? $"{machine.Id} has no state"
            : $"{machine.Id} {replica.Core.Role}, log up to {replica.Core.LastEntry}, commit {replica.Core.CommitIndex}, history of {view.HistoryBytes} bytes "
                + $"from revision {view.CompactedRevision}{(replica.Status.HasLogSpace ? "" : $", log full {replica.Status.DiskShortage}")}";

    /// <summary>A file system frees a deleted snapshot within seconds, even if nobody syncs its directory.</summary>
    private static void CommitJournals(SimulatedMachine[] machines)
    {
        foreach (SimulatedMachine machine in machines.Where(one => one.Replica?.Status.DiskShortage is not null))
        {
            machine.Disk.SyncDirectory(machine.SnapshotPath);
        }
    }

    /// <summary>True if the machine's key file begins with a key that its running process does not use yet.</summary>
    private static bool HasNewDataKey(SimulatedMachine machine) =>
        machine.IsUp && machine.Disk.Keys.Current != machine.Directory.Keys.Current;

    private void RunRound(ConvergedCluster cluster)
    {
        SimulatedMachine[] voters = cluster.Voters;
        SimAssert.That(cluster.PutsWithin(MaxRecoveryMs, voters[0], MaxValueBytes), "a healthy cluster refuses a put");
        long compacted = CompactedRevision();
        SimulatedMachine victim = (_random.OneIn(2) ? world.Leader : null) ?? voters[_random.Below(voters.Length)];
        SimulatedMachine[] small = ShrinkDisks(victim);
        bool doOthersHaveSpace = cluster.IsMajority(voters.Except([.. small, victim]));
        (string fault, bool isSurvivable, Action? end) = Inject(cluster, victim, doOthersHaveSpace);
        string what = $"{fault}, and the disks of [{string.Join(", ", small.Select(machine => machine.Id))}] are small";
        world.Trace.Print($"lasting faults begin: {what}");
        world.Coverage.Hit("lasting faults were combined", small.Length > 0 && end is not null ? 1 : 0);

        bool hasSpace = end is null ? cluster.IsMajority(voters.Except(small)) : doOthersHaveSpace;
        long limitMs = hasSpace ? MaxRecoveryMs : MaxRecoveryMs + MaxGiveUpMs;
        SimAssert.That(
            Write(cluster, voters, limitMs) || !isSurvivable,
            $"puts keep failing while {what}: {string.Join("; ", voters.Select(Describe))}"
        );
        world.Coverage.Hit(
            "leader whose entries reached no majority gave way",
            victim.Replica?.Core.StepDownReason == StepDownReason.Stalled ? 1 : 0
        );
        world.Coverage.Hit(
            "history gave way to small disks",
            voters.Count(voter => voter.Replica?.Status.DiskCompactedRevision > 0)
        );
        world.RunFor(MaxNoticeMs);

        // Nodes that refuse puts for lack of space still report ready, by design.
        bool mayLackSpace = !isSurvivable && small.Length > 0;
        foreach (SimulatedMachine machine in mayLackSpace ? [] : world.Present)
        {
            if (!cluster.IsReady(machine) || cluster.PutsWithin(limitMs, machine, 1))
            {
                continue;
            }

            // The put itself may have been the first entry that did not fit on a full disk. The node could not know
            // that before, but it must not go on reporting ready.
            SimAssert.That(
                !cluster.IsReady(machine),
                $"{machine.Id} reports ready, but cannot commit while {what}: {string.Join("; ", voters.Select(Describe))}"
            );
        }

        SimulatedMachine[] withNewKey = [.. voters.Where(HasNewDataKey)];
        Array.ForEach(voters, Restart);
        SimAssert.That(
            !hasSpace || CompactedRevision() <= compacted,
            $"history is lost although a majority has space, while {what}"
        );
        end?.Invoke();
        FreeDisks();

        // A new data key needs a new segment, so a node with such a key may have refused to start on its full disk. The
        // operator starts it again now that it has space. Every other node must have started in spite of its disk.
        foreach (SimulatedMachine machine in withNewKey)
        {
            machine.Start();
        }

        world.RunFor(MaxNoticeMs);
    }

    private long CompactedRevision() => world.Present.Max(machine => machine.Replica?.View?.CompactedRevision ?? 0);

    private void Restart(SimulatedMachine machine)
    {
        if (!machine.IsPaused)
        {
            machine.Kill("it restarts");
            machine.StartAfter(1000 * _random.Between(1, MaxRestartMs));
            world.Within(MaxRestartMs, () => machine.IsUp);
            world.RunFor(_random.Between(0, MaxRestartMs));
        }
    }

    /// <summary>Leaves none, some or all of the disks room for the keys, but not for much history.</summary>
    private SimulatedMachine[] ShrinkDisks(SimulatedMachine victim)
    {
        SimulatedMachine[] machines = _random.Below(4) switch
        {
            0 => [],
            1 => [victim],
            2 => [.. world.Present.Where(_ => _random.OneIn(3))],
            _ => [.. world.Present],
        };
        foreach (SimulatedMachine machine in machines)
        {
            machine.Disk.CapacityBytes = machine.Disk.UsedBytes + _random.Between(1 << 20, 2 << 20);
        }

        return machines;
    }

    private (string What, bool IsSurvivable, Action? End) Inject(
        ConvergedCluster cluster,
        SimulatedMachine victim,
        bool doOthersHaveSpace
    )
    {
        // Without a spare voter, a node that lacks space refuses puts by design, and still reports ready.
        switch (_random.Below(6))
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
                return ("no machine has failed", true, null);
            default:
                // The victim still reports its space, so history does not give way to the small disks of the others.
                largeFrames.Limit(victim);
                return ($"the links of {victim.Id} drop large frames", doOthersHaveSpace, world.Network.Heal);
        }
    }

    private void FreeDisks()
    {
        foreach (SimulatedMachine machine in world.Present)
        {
            machine.Disk.CapacityBytes = long.MaxValue;
        }
    }

    /// <summary>
    /// Writes through one machine, and moves to the next after each failure, as the client library does.
    /// </summary>
    /// <returns>False if a put has failed for too long.</returns>
    private bool Write(ConvergedCluster cluster, SimulatedMachine[] machines, long limitMs)
    {
        (int mostBytes, int place) = (MaxValueBytes >> (3 * _random.Below(2)), _random.Below(machines.Length));
        for (
            long endMs = world.Events.NowMs + WriteMs;
            world.Events.NowMs < endMs;
            world.RunFor(_random.Between(0, 200))
        )
        {
            // Random characters hardly compress.
            byte[] value =
            [
                .. Enumerable.Range(0, (int)_random.Between(1, mostBytes)).Select(_ => (byte)_random.Between('!', '~')),
            ];
            string key = $"lasting{_random.Below(Keys)}";
            int attempts = 0;
            if (!cluster.Retry(limitMs, () =>
                {
                    CommitJournals(machines);
                    return cluster.TryPut(machines[(place + attempts++) % machines.Length], key, value);
                }))
            {
                return false;
            }

            place += attempts - 1;
        }

        return true;
    }
}
