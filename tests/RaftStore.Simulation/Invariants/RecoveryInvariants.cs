using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// Tests recovery from quorum loss on one member's disk. At the end of a run, the product's own recovery runs in place
/// on a copy of the durable image, while the power is cut at random operations.
/// </summary>
internal sealed class RecoveryInvariants(SimulatedWorld world)
{
    private const long RaiseBy = 1_000_000;

    /// <summary>
    /// The approximate number of disk operations of a recovery. The number is slightly too high, so some recoveries
    /// finish before the scheduled power cut strikes.
    /// </summary>
    private const int MaxOperations = 80;

    private const int MaxCuts = 3;

    private readonly RandomStream _random = new(world.Seed, "recovery");

    /// <summary>
    /// Runs a recovery on a machine that has applied and synced its whole log. A machine that has applied its whole log
    /// has every acknowledged write on disk, and no uncommitted entries.
    /// </summary>
    public void AtEnd()
    {
        // Use only machines that have applied their whole log. If a log had unapplied entries, recovery could change
        // the state by applying entries that were never committed.
        SimulatedMachine[] up =
        [
            .. world.Machines.Where(machine =>
                machine.Replica is { View: { } view } replica
                && !machine.IsDamaged
                && replica.Core.LastEntry.Index == view.AppliedIndex
                && replica.Core.DurableIndex == view.AppliedIndex
            ),
        ];
        if (up.Length == 0)
        {
            return;
        }

        SimulatedMachine lost = up[_random.Below(up.Length)];
        SimulatedDisk disk = lost.Disk.CopyDurable();
        RestoredCluster plan = new(
            new ClusterId(world.Cluster.Value ^ 2),
            lost.Name,
            lost.Address,
            lost.Replica!.View!.AppliedIndex + RaiseBy,
            lost.Replica.View.Revision + RaiseBy
        );
        for (int cuts = 0; !TryRecover(lost, disk, plan, isCut: cuts < MaxCuts); cuts++)
        {
            disk.PowerCut();
            world.Coverage.Hit("power cut during a recovery");
            CheckOldOrNew(lost, disk.CopyDurable(), plan);
        }

        CheckNew(lost, disk, plan);
        CheckAside(lost, disk, plan);
        world.Coverage.Hit("new cluster recovered");
    }

    // Runs the steps of "raftstore recover"; the caller retries after each power cut. Returns false if the power was
    // cut.
    private bool TryRecover(SimulatedMachine lost, SimulatedDisk disk, RestoredCluster plan, bool isCut)
    {
        disk.CutPowerAfter(isCut ? _random.Between(1, MaxOperations) : -1);
        try
        {
            using DataDirectory directory = disk.OpenDataDirectory(SimulatedMachine.DataPath);
            if (directory.Identity!.Cluster == plan.Cluster)
            {
                world.Coverage.Hit("directory exchange finished after a power cut");
            }
            else
            {
                QuorumLossRecovery state = QuorumLossRecovery.Read(disk, directory);
                CheckOld(lost, state);
                state.Replace(disk, directory, plan);
            }

            disk.CutPowerAfter(-1);
            return true;
        }
        catch (SimulatedPowerCutException)
        {
            return false;
        }
    }

    private static void CheckOldOrNew(SimulatedMachine lost, SimulatedDisk disk, RestoredCluster plan)
    {
        bool isNew;
        using (DataDirectory directory = disk.OpenDataDirectory(SimulatedMachine.DataPath))
        {
            isNew = directory.Identity!.Cluster == plan.Cluster;
            if (!isNew)
            {
                CheckOld(lost, QuorumLossRecovery.Read(disk, directory));
            }
        }

        if (isNew)
        {
            CheckNew(lost, disk, plan);
        }
    }

    private static void CheckOld(SimulatedMachine lost, QuorumLossRecovery state)
    {
        (long revision, string hash) = (state.Store.Current.Revision, state.Store.Current.Hash);
        SimAssert.That(
            revision == lost.Replica!.View!.Revision && hash == lost.Replica.View.Hash,
            $"the disk of {lost.Id} holds revision {revision} with hash {hash}, but its node showed {lost.Replica.View.Revision} with "
                + $"{lost.Replica.View.Hash}"
        );
    }

    private static void CheckNew(SimulatedMachine lost, SimulatedDisk disk, RestoredCluster plan)
    {
        using DataDirectory directory = disk.OpenDataDirectory(SimulatedMachine.DataPath);
        SimAssert.That(
            directory.Identity is { State: BootstrapPhase.Formed } identity && identity.Cluster == plan.Cluster,
            $"{lost.Id} was recovered, but its directory belongs to {directory.Identity}"
        );
        RecoveredNode recovered = NodeRecovery.Recover(
            disk,
            directory,
            directory.Identity!,
            SimulatedMachine.Wal,
            nowMs: 0,
            () => 0
        );
        using WriteAheadLog log = recovered.Log;
        long revision = lost.Replica!.View!.Revision + RaiseBy;
        long found = recovered.Start.Store.Current.Revision;
        SimAssert.That(found == revision, $"{lost.Id} was recovered at revision {found}, not at {revision}");
    }

    // Checks that the recovery archived the old data as a valid data directory.
    private static void CheckAside(SimulatedMachine lost, SimulatedDisk disk, RestoredCluster plan)
    {
        string aside;
        using (DataDirectory directory = disk.OpenDataDirectory(SimulatedMachine.DataPath))
        {
            aside = directory.ArchivePath(plan.Cluster);
        }

        using DataDirectory kept = disk.OpenDataDirectory(aside);
        CheckOld(lost, QuorumLossRecovery.Read(disk, kept));
    }
}
