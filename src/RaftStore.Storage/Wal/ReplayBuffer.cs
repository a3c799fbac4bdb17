namespace RaftStore.Storage.Wal;

/// <summary>Delivers committed entries incrementally while the log is read. Only entries that may still be truncated stay in memory.</summary>
/// <remarks> Every record's header contains the commit index at the time of its persist request. All entries up to the commit index in a header were written by
/// the same persist request or an earlier one. A committed entry is never truncated, and a snapshot replaces the log only if the snapshot has a higher index.
/// During replay, every entry up to the highest commit index seen so far is known to be committed. If a crash interrupted a request, the log may end before the
/// recorded commit index. Committed entries that a crash kept from being written do no harm, because the leader sends them again. </remarks>
/// <param name="snapshot">The last entry of the snapshot that the log continues from.</param>
/// <param name="sink">Receives the entries.</param>
/// <param name="pieceBytes">How many bytes of records to read between deliveries of entries to the sink. Frequent deliveries would be slow, because each one
/// removes batches from the front of a list.</param>
internal sealed class ReplayBuffer(EntryId snapshot, ReplaySink sink, long pieceBytes)
{
    private long _waitingBytes;

    /// <summary>Starts the next segment.</summary>
    internal void BeginSegment(int number, int count) => sink.SegmentStarted(number, count);

    /// <summary>Called when a record was replayed.</summary>
    internal void Add(ScannedLog log, long recordBytes)
    {
        _waitingBytes += recordBytes;
        if (_waitingBytes >= pieceBytes)
        {
            Push(log);
        }
    }

    /// <summary>Delivers everything known to be committed.</summary>
    internal void Push(ScannedLog log)
    {
        _waitingBytes = 0;
        log.Replay.Deliver(log.CommitIndex, snapshot, sink.Committed);
    }
}
