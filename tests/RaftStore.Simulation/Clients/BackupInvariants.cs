using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Clients;

/// <summary>
/// Checks that a complete backup restores exactly its revision, and that a backup is rejected if it is truncated or any
/// byte has changed.
/// </summary>
internal sealed class BackupInvariants(SimulatedWorld world, Workload workload, RandomStream random)
{
    private const string Path = "/backup/file.snap";
    private const int RestoreOneIn = 4;

    /// <summary>Called when a backup stream was completed.</summary>
    /// <param name="named">The state that the node captured for this backup.</param>
    /// <param name="begun">
    /// The highest revision that was known before the backup was requested. The backup must include this revision. The
    /// value is 0 if a stale backup is allowed.
    /// </param>
    public void Check(byte[] stream, KvView named, long begun)
    {
        SimulatedDisk disk = DiskWith(stream);
        BackupFile kept = BackupFile.Check(disk, Path);
        SimAssert.That(
            kept.Cluster == world.Cluster
                && kept.Facts.Revision == named.Revision
                && kept.Facts.StateHash == named.Hash,
            $"a backup of revision {named.Revision} with hash {named.Hash} says that it is {kept.Facts}"
        );
        KvView loaded = BackupFile.Load(disk, Path).Current;
        SimAssert.That(
            loaded.Revision == named.Revision && loaded.Hash == named.Hash,
            $"a backup of revision {named.Revision} with hash {named.Hash} loads to {loaded.Revision} with {loaded.Hash}"
        );
        Compare(loaded, begun);
        world.Coverage.Hit("backup taken from a running machine");
        CheckCut(stream[..random.Below(stream.Length)]);
        stream[random.Below(stream.Length)] ^= (byte)(1 << random.Below(8));
        CheckRefused(stream, "one bit changed");
        if (random.OneIn(RestoreOneIn))
        {
            RestoreInvariants.Check(
                world,
                random,
                disk,
                () => BackupFile.Load(disk, Path),
                kept.Metadata.LastIncluded.Term
            );
        }
    }

    /// <summary>Called when a backup stream was cut off.</summary>
    public void CheckCut(byte[] stream)
    {
        CheckRefused(stream, "its end missing");
        world.Coverage.Hit("cut backup refused");
    }

    private static void CheckRefused(byte[] stream, string what)
    {
        try
        {
            BackupFile.Check(DiskWith(stream), Path);
        }
        catch (DataDirectoryException)
        {
            return;
        }

        throw new SimulationFailureException($"a backup of {stream.Length} bytes with {what} is accepted as complete");
    }

    private void Compare(KvView loaded, long begun)
    {
        using KvReader reader = loaded.OpenReader();
        foreach (string key in Workload.AllKeys)
        {
            bool found = reader.TryGet(Encoding.ASCII.GetBytes(key), loaded.Revision, out StoredItem item);
            workload.History.ReadCompleted(
                key,
                found ? Encoding.ASCII.GetString(item.Value.Span) : null,
                found ? item.ModRevision : 0,
                loaded.Revision,
                begun
            );
            workload.Read(loaded, key, loaded.Revision);
        }
    }

    private static SimulatedDisk DiskWith(byte[] stream)
    {
        SimulatedDisk disk = new(new RandomStream(0, "backup"));
        disk.CreateDirectory("/backup");
        using IFile file = disk.Open(Path, FileOpenMode.CreateNew);
        file.Write(0, stream);
        return disk;
    }
}
