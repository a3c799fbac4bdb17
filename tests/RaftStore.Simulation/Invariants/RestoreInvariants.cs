using RaftStore.Kv.Store;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// Restores a backup into an empty directory, with a power cut at a random operation. A node that starts after the
/// power cut must use either all of the restored data or none of it.
/// </summary>
internal static class RestoreInvariants
{
    private const long RaiseBy = 1_000_000;
    private const string Place = "/restored";
    private const int MaxOperations = 50;

    public static void Check(
        SimulatedWorld world,
        RandomStream random,
        SimulatedDisk disk,
        Func<KvStore> load,
        long term
    )
    {
        KvView backup = load().Current;
        long revision = backup.Revision + RaiseBy;
        RestoredCluster plan = new(
            new ClusterId(world.Cluster.Value ^ 4),
            "restored",
            "restored:1",
            backup.AppliedIndex + RaiseBy,
            revision
        );
        disk.CutPowerAfter(random.Between(1, MaxOperations));
        try
        {
            plan.Write(disk, Place, load(), term);
            disk.CutPowerAfter(-1);
            SimAssert.That(
                RevisionIn(disk) == revision,
                $"a backup was restored to revision {RevisionIn(disk)}, not to {revision}"
            );
            world.Coverage.Hit("backup restored");
        }
        catch (SimulatedPowerCutException)
        {
            disk.PowerCut();
            CheckUnfinished(disk, revision);
            world.Coverage.Hit("power cut during a restore");
        }
    }

    /// <summary>Checks the data directory after a power cut interrupted a restore to the given revision.</summary>
    public static void CheckUnfinished(SimulatedDisk disk, long revision)
    {
        try
        {
            SimAssert.That(
                RevisionIn(disk) is var left && (left is null || left == revision),
                $"a restore to revision {revision} met a power cut, but what it left has revision {RevisionIn(disk)}"
            );
        }
        catch (DataDirectoryException)
        {
            // A node is expected to refuse a partly restored directory.
        }
    }

    // The revision with which a node would start; null if it would find an empty directory.
    private static long? RevisionIn(SimulatedDisk disk)
    {
        using DataDirectory directory = DataDirectory.Open(disk, Place);
        if (directory.Identity is not { } identity)
        {
            return null;
        }

        if (identity.State == BootstrapPhase.Forming)
        {
            // A restored node is the only initial member, so a real server marks its bootstrap as complete at startup.
            // Do the same here.
            directory.WriteIdentity(identity with { State = BootstrapPhase.Formed });
        }

        RecoveredNode recovered = NodeRecovery.Recover(disk, directory, identity, SimulatedMachine.Wal, nowMs: 0, () =>
            0
        );
        using WriteAheadLog log = recovered.Log;
        return recovered.Start.Store.Current.Revision;
    }
}
