namespace RaftStore.Storage.Wal;

/// <summary>Receives the log while it is read at startup, so that the whole log never has to be in memory.</summary>
/// <param name="Committed">
/// Called in order, once for each committed batch after the snapshot. The callback must not expose the results of
/// applying a batch until the log has been opened. A delivered batch may not be durable on this node yet, and startup
/// may still fail on a later record.
/// </param>
/// <param name="SegmentStarted">
/// Called before each segment is read, with the segment's number (from 1) and the number of segments.
/// </param>
public sealed record ReplaySink(Action<EntryBatch> Committed, Action<int, int> SegmentStarted)
{
    /// <summary>
    /// Called with the batches that were not delivered, after the whole log was read and before anything is written. If
    /// the callback throws, the log is not opened and stays unchanged.
    /// </summary>
    public Action<IReadOnlyList<EntryBatch>>? BeforeOpening { get; init; }
}
