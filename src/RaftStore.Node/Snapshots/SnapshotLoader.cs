using RaftStore.Kv.Snapshots;
using RaftStore.Node.Loop;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Snapshots;

/// <summary>
/// Loads the state from a received snapshot. The event loop drops the old state first, because two states may not fit
/// in memory. Snapshot thread only.
/// </summary>
internal sealed class SnapshotLoader(SnapshotStore store, int pieceBytes, InputQueue inputs)
{
    /// <summary>Bytes between two progress reports.</summary>
    private const long ReportBytes = 16 << 20;

    private LoadSnapshotJob? _job;
    private IncrementalSnapshotReader? _reader;
    private long _reportedBytes;

    /// <summary>True while a state is being loaded.</summary>
    public bool IsInProgress => _job is not null;

    /// <summary>An optional callback that frees the old state's memory at once.</summary>
    public Action? Reclaim { get; set; }

    /// <summary>Frees the old state, and opens the snapshot.</summary>
    /// <param name="loaded">The snapshot's state, if it was loaded during its check; otherwise null.</param>
    public void Begin(LoadSnapshotJob job, KvStore? loaded)
    {
        job.Dropped?.Dispose();
        if (loaded is not null)
        {
            inputs.AddEvent(new SnapshotLoadedEvent(job.Metadata, loaded));
            return;
        }

        job = job with { Dropped = null };
        Reclaim?.Invoke();
        SnapshotFile? latest = store.Latest;
        Invariant.Check(
            latest?.Metadata.LastIncluded == job.Metadata.LastIncluded,
            $"the snapshot of {job.Metadata.LastIncluded} is to be loaded, but the newest is that of {latest?.Metadata.LastIncluded}"
        );
        _reader = new IncrementalSnapshotReader(store.OpenContent(latest!), SnapshotLoadMode.Load, pieceBytes);
        _job = job;
        _reportedBytes = 0;
    }

    /// <summary>
    /// Loads the next piece of the snapshot. Once the whole snapshot is loaded, the new state is passed to the event
    /// loop.
    /// </summary>
    /// <exception cref="DataDirectoryException">
    /// The file was damaged on disk after it had been checked. The node must stop, because it has already dropped its
    /// old state and cannot load the new one.
    /// </exception>
    public void LoadNext()
    {
        LoadSnapshotJob job = _job!;
        try
        {
            if (_reader!.ReadNext())
            {
                KvStore loaded = KvStore.FromSnapshot(_reader.Loader);
                _reader.Close();
                _reader = null;
                _job = null;
                inputs.AddEvent(new SnapshotLoadedEvent(job.Metadata, loaded));
                return;
            }
        }
        catch (FormatException exception)
        {
            throw new DataDirectoryException(store.PathOf(store.Latest!), offsetBytes: -1, exception.Message);
        }

        if (_reader.DoneBytes - _reportedBytes >= ReportBytes)
        {
            _reportedBytes = _reader.DoneBytes;
            inputs.AddEvent(new LoadProgressEvent(_reportedBytes));
        }
    }
}
