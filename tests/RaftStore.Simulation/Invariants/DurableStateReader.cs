using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Machines;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// Repeatedly reads a machine's durable image with the product's own recovery code. Data that has not changed since the
/// previous read is not parsed again. Every read compares the bytes with those of the previous read, so corruption is
/// detected even in parts that were parsed earlier.
/// </summary>
internal sealed class DurableStateReader(ClusterId cluster)
{
    private const string WalPath = $"{SimulatedMachine.DataPath}/wal";
    private const string SnapshotPath = $"{SimulatedMachine.DataPath}/snapshots";

    private readonly LiveLogReader _log = new LiveLogReader(WalPath, cluster);
    private Dictionary<string, DurableFileImage> _images = [];
    private IReadOnlyList<string> _snapshots = [];
    private SnapshotFile? _latest;
    private bool _hasLooked;

    /// <summary>The log, as found by the most recent read of the disk.</summary>
    public LiveLogReader Log => _log;

    /// <summary>Reads the durable image.</summary>
    /// <exception cref="DataDirectoryException">
    /// A node would refuse to start from the data on this disk. After an error, the next read parses the whole image
    /// again.
    /// </exception>
    public void Look(SimulatedDisk disk)
    {
        DurableFileSystemView durable = disk.Durable;
        bool hadLooked = _hasLooked;
        _hasLooked = false;
        IReadOnlyList<string> snapshots = durable.ListFiles(SnapshotPath);
        if (
            !hadLooked
            || !snapshots.SequenceEqual(_snapshots)
            || !snapshots.All(name => IsUnchanged(durable, $"{SnapshotPath}/{name}", long.MaxValue))
        )
        {
            _latest = SnapshotStore.OpenReadOnly(durable, SnapshotPath, cluster, disk.Keys).Latest;
            _snapshots = snapshots;
        }

        _log.Read(durable, disk.Keys, _latest?.Metadata.LastIncluded ?? EntryId.Zero, (path, bytes) =>
            hadLooked && IsUnchanged(durable, path, bytes)
        );
        Remember(durable);
        _hasLooked = true;
    }

    private bool IsUnchanged(DurableFileSystemView durable, string path, long bytes) =>
        _images.TryGetValue(path, out DurableFileImage image) && durable.IsUnchanged(path, image, bytes);

    private void Remember(DurableFileSystemView durable)
    {
        Dictionary<string, DurableFileImage> images = [];
        foreach (
            string path in durable
                .ListFiles(WalPath)
                .Select(name => $"{WalPath}/{name}")
                .Concat(_snapshots.Select(name => $"{SnapshotPath}/{name}"))
        )
        {
            images.Add(
                path,
                _images.TryGetValue(path, out DurableFileImage image) && durable.IsUnchanged(path, image, long.MaxValue)
                    ? image
                    : durable.ImageOf(path)!.Value
            );
        }

        _images = images;
    }
}
