using RaftStore.Raft.Log;

namespace RaftStore.Raft.Replication;

/// <summary>
/// Entries prefetched from the log on disk for one lagging follower. At most twice
/// <see cref="RaftOptions.LogFetchBytes"/> bytes are buffered, unless a single batch is larger.
/// </summary>
internal sealed class LogFetchWindow(RaftOptions options)
{
    // A RaftLog serves as the buffer. In it, "applied" only means that an entry has been released.
    private RaftLog? _entries;
    private LogFetchRequest? _pending;

    /// <summary>Bytes to read at a time.</summary>
    public int FetchBytes { get; set; } = options.LogFetchBytes;

    /// <summary>Bytes held.</summary>
    public long Bytes => _entries?.UnappliedBytes ?? 0;

    /// <summary>True if the buffer is running low, so more entries should be prefetched.</summary>
    public bool IsLow => Bytes < FetchBytes;

    /// <summary>
    /// The fetched entries, starting with the batch at <paramref name="index"/>; null if that batch is not buffered.
    /// Earlier entries are released.
    /// </summary>
    public RaftLog? From(long index)
    {
        if (_entries is not { } entries || index <= entries.Base.Index || index > entries.Last.Index)
        {
            return null;
        }

        if (index - 1 > entries.AppliedIndex)
        {
            entries.ApplyTo(index - 1);
            entries.Evict(index - 1);
        }

        return entries;
    }

    /// <summary>
    /// Builds a <see cref="LogFetchRequest"/>, or returns null if the same request is already in progress.
    /// </summary>
    public LogFetchRequest? Request(NodeId follower, long term, EntryId notAfter, long upTo)
    {
        if (_pending?.NotAfter.Index == notAfter.Index)
        {
            return null;
        }

        _pending = new LogFetchRequest(follower, term, notAfter, upTo, FetchBytes);
        return _pending;
    }

    /// <summary>Stores the entries that were read.</summary>
    /// <returns>False if the response does not belong to the last request.</returns>
    public bool TryTake(LogFetchResponse fetched)
    {
        if (_pending != fetched.Request)
        {
            return false;
        }

        _pending = null;
        if (fetched.Before is EntryId before)
        {
            if (_entries is null || _entries.Last != before)
            {
                _entries = new RaftLog(before, clusterTimeMs: 0, catchUpBytes: 0);
            }

            foreach (EntryBatch batch in fetched.Batches)
            {
                _entries.Append(batch);
            }
        }

        return true;
    }

    /// <summary>Discards the buffered entries and the outstanding request.</summary>
    public void Clear()
    {
        _entries = null;
        _pending = null;
    }
}
