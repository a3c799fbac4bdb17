namespace RaftStore.Storage.Wal;

/// <summary>
/// Delivers committed entries incrementally while the log is read. Only entries that may still be truncated stay in
/// memory.
/// </summary>
/// <remarks>
/// Every record's header contains the commit index at the time of its persist request. A header's commit index covers
/// only entries from that header's persist request or from earlier requests. A committed entry is never truncated, and
/// a snapshot replaces the log only if the snapshot has a higher index. During replay, every entry up to the highest
/// commit index seen so far is known to be committed. If a crash interrupted a request, the log may end before the
/// recorded commit index. If a crash prevented committed entries from being written, the leader sends them again.
/// </remarks>
/// <param name="snapshot">The last entry of the snapshot that the log continues from.</param>
/// <param name="sink">Receives the entries.</param>
/// <param name="pieceBytes">
/// How many bytes of records to read between deliveries of entries to the sink. Delivering entries often would be slow,
/// because each delivery removes batches from the front of a list.
/// </param>
internal sealed class ReplayBuffer(EntryId snapshot, ReplaySink sink, long pieceBytes)
{
    private long _waitingBytes;

    /// <summary>Starts the next segment.</summary>
    internal void BeginSegment(int number, int count) => sink.SegmentStarted(number, count);

    /// <summary>
    /// Adds a record's size to the bytes that were buffered since batches were last passed to the sink.
    /// </summary>
    internal void Add(ScannedLog log, long recordBytes)
    {
        _waitingBytes += recordBytes;
        if (_waitingBytes >= pieceBytes)
        {
            Push(log);
        }
    }

    /// <summary>Passes all entries that are known to be committed to the sink.</summary>
    internal void Push(ScannedLog log)
    {
        _waitingBytes = 0;
        log.Replay.Deliver(log.CommitIndex, snapshot, sink.Committed);
    }
}
