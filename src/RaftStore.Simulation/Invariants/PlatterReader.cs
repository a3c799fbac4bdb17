using RaftStore.Raft;
using RaftStore.Simulation.Disk;
using RaftStore.Simulation.Machines;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;
using RaftStore.Storage.Wal;

namespace RaftStore.Simulation.Invariants;

/// <summary>Repeatedly reads a machine's platter with the product's own recovery. It skips the parts that an earlier read has checked, as long as the platter
/// holds the same bytes there. Each read compares them with the previous one, so changes that the product did not make are noticed anywhere.</summary>
internal sealed class PlatterReader
{
    private const string WalPath = $"{SimulatedMachine.DataPath}/wal";
    private const string SnapshotPath = $"{SimulatedMachine.DataPath}/snapshots";

    private readonly ClusterId _cluster;
    private readonly LogEndReader _log;
    private Dictionary<string, PlatterImage> _images = new(StringComparer.Ordinal);
    private IReadOnlyList<string> _snapshots = [];
    private SnapshotFile? _latest;
    private bool _hasLooked;

    public PlatterReader(ClusterId cluster)
    {
        _cluster = cluster;
        _log = new LogEndReader(WalPath, cluster);
    }

    /// <summary>The log at the last read.</summary>
    public LogEndReader Log => _log;

    /// <summary>Reads the platter.</summary>
    /// <exception cref="DataDirectoryException">A node would not start from it. The next read starts from scratch.</exception>
    public void Look(SimulatedDisk disk)
    {
        PlatterView platter = disk.Platter;
        bool hadLooked = _hasLooked;
        _hasLooked = false;
        IReadOnlyList<string> snapshots = platter.ListFiles(SnapshotPath);
        if (!hadLooked || !snapshots.SequenceEqual(_snapshots) || !snapshots.All(name => IsUnchanged(platter, $"{SnapshotPath}/{name}", long.MaxValue)))
        {
            _latest = SnapshotStore.OpenReadOnly(platter, SnapshotPath, _cluster).Latest;
            _snapshots = snapshots;
        }

        _log.Read(platter, _latest?.Metadata.LastIncluded ?? EntryId.Zero, (path, bytes) => hadLooked && IsUnchanged(platter, path, bytes));
        Remember(platter);
        _hasLooked = true;
    }

    private bool IsUnchanged(PlatterView platter, string path, long bytes) => _images.TryGetValue(path, out PlatterImage image)
        && platter.HoldsStill(path, image, bytes);

    private void Remember(PlatterView platter)
    {
        Dictionary<string, PlatterImage> images = new(StringComparer.Ordinal);
        foreach (string path in platter.ListFiles(WalPath).Select(name => $"{WalPath}/{name}").Concat(_snapshots.Select(name => $"{SnapshotPath}/{name}")))
        {
            images.Add(path, _images.TryGetValue(path, out PlatterImage image) && platter.HoldsStill(path, image, long.MaxValue)
                ? image : platter.ImageOf(path)!.Value);
        }

        _images = images;
    }
}
