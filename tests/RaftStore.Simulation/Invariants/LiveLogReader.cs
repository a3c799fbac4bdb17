using RaftStore.Storage.Encryption;

namespace RaftStore.Simulation.Invariants;

/// <summary>
/// Repeatedly reads a log that another process writes. The reader syncs nothing, so the result may not be durable. A
/// node must not vote or acknowledge entries based on what this reader returns. Each read makes the same checks as
/// <see cref="WriteAheadLog.Read"/>, but keeps no batches. The reader skips data that is unchanged since an earlier
/// read. Not thread-safe.
/// </summary>
/// <param name="directory">The directory of the log.</param>
/// <param name="cluster">The cluster that the log must belong to.</param>
internal sealed class LiveLogReader(string directory, ClusterId cluster)
{
    private ScannedLog? _scanned;
    private EntryId _snapshot;
    private bool _continuesFromSnapshot;

    /// <summary>
    /// The last entry that startup would recover, as of the last read. If the log has no entries after the snapshot,
    /// this property returns the snapshot's last entry.
    /// </summary>
    public EntryId Last =>
        _continuesFromSnapshot && _scanned!.Replay.Extent.Last is var last && last.Index > _snapshot.Index
            ? last
            : _snapshot;

    /// <summary>Term and vote at the last read.</summary>
    public HardState HardState { get; private set; }

    /// <summary>
    /// The term of the entry at an index, as startup would find it; -1 if there is no such entry. For an index that the
    /// snapshot covers, this method returns the term of the snapshot's last entry.
    /// </summary>
    public long TermAt(long index) =>
        index <= _snapshot.Index ? _snapshot.Term
        : index <= Last.Index ? _scanned!.Replay.Extent.IdAt(index).Term
        : -1;

    /// <summary>Reads the log.</summary>
    /// <param name="files">The disk.</param>
    /// <param name="snapshot">As for <see cref="WriteAheadLog.Open"/>.</param>
    /// <param name="isUnchanged">
    /// Given a path and a length n, returns true if the file's first n bytes have not changed since the last successful
    /// read. An append that writes to any of the first n bytes counts as a change. The callback may always return
    /// false, which only makes the read slower.
    /// </param>
    /// <exception cref="DataDirectoryException">
    /// No log exists, or <see cref="WriteAheadLog.Open"/> would reject it. After a failed read, the next call reads the
    /// whole log again.
    /// </exception>
    public void Read(IFileSystem files, DataKeys keys, EntryId snapshot, Func<string, long, bool> isUnchanged)
    {
        // A scan modifies the previous scan's result, so that result must be discarded if the scan fails.
        CachedLogScan? earlier = _scanned is null ? null : new CachedLogScan(_scanned, isUnchanged);
        _scanned = null;
        _continuesFromSnapshot = false;
        using HardStateFile hardState = HardStateFile.Open(files, directory, cluster);
        using DurableLogEndFile durable = DurableLogEndFile.Open(files, directory, cluster);
        ScannedLog scanned = LogScanner.Scan(
            files,
            directory,
            cluster,
            durable.Value,
            wantedAfter: long.MaxValue,
            hardState.Value.Term,
            markStepBytes: long.MaxValue,
            earlier,
            keys: keys
        );
        _continuesFromSnapshot = WriteAheadLog.ContinuesFrom(snapshot, scanned, directory);
        _snapshot = snapshot;
        HardState = hardState.Value;
        _scanned = scanned;
    }
}
