using RaftStore.Raft.Log;

namespace RaftStore.Raft.Replication;

/// <summary>The entries read ahead from the log on disk for a follower that needs ones no longer in memory. It holds at most twice
/// <see cref="RaftOptions.LogFetchBytes"/>, except for a single larger batch.</summary>
internal sealed class LogFetchWindow(RaftOptions options)
{
    private RaftLog? _piece;
    private LogFetchRequest? _asked;

    /// <summary>Bytes held.</summary>
    public long Bytes => _piece?.UnappliedBytes ?? 0;

    /// <summary>True if it is time to read more, so that the next entries are ready when these have been sent.</summary>
    public bool IsLow => Bytes < options.LogFetchBytes;

    /// <summary>The piece that continues with that entry, which begins a batch; null if it is not held. Earlier entries are released.</summary>
    public RaftLog? From(long index)
    {
        if (_piece is not { } piece || index <= piece.Base.Index || index > piece.Last.Index)
        {
            return null;
        }

        if (index - 1 > piece.AppliedIndex)
        {
            piece.ApplyTo(index - 1);
            piece.Evict(index - 1);
        }

        return piece;
    }

    /// <summary>The request for the entries after this one; null if it is already in progress.</summary>
    public LogFetchRequest? Ask(NodeId follower, long term, EntryId notAfter, long upTo)
    {
        if (_asked?.NotAfter.Index == notAfter.Index)
        {
            return null;
        }

        _asked = new LogFetchRequest(follower, term, notAfter, upTo, options.LogFetchBytes);
        return _asked;
    }

    /// <summary>Stores the entries that were read.</summary>
    /// <returns>False if they do not answer the last request.</returns>
    public bool TryTake(LogFetchResponse fetched)
    {
        if (_asked != fetched.Request)
        {
            return false;
        }

        _asked = null;
        if (fetched.Before is EntryId before)
        {
            _piece = _piece?.Last == before ? _piece : new RaftLog(before, clusterTimeMs: 0, catchUpBytes: 0);
            foreach (EntryBatch batch in fetched.Batches)
            {
                _piece.Append(batch);
            }
        }

        return true;
    }

    /// <summary>Forgets the held entries and the outstanding request.</summary>
    public void Clear()
    {
        _piece = null;
        _asked = null;
    }
}
