namespace RaftStore.Node.Loop;

/// <summary>
/// The event loop's view of the log on disk: pending requests, free space, duration of syncs. Event loop only.
/// </summary>
internal sealed class LogState
{
    /// <summary>The overhead of one log record: the record header, the batch header and padding.</summary>
    private const int RecordOverheadBytes = 128;

    /// <summary>
    /// The cap on the write size that <see cref="RecordShortfall"/> records, in bytes. Without the cap, one huge write
    /// that did not fit could make the disk count as full for a long time, even for small writes.
    /// </summary>
    private const long MaxShortfallBytes = 1 << 20;

    /// <summary>
    /// The disk counts as nearly full once the log can grow by only this many segments. The log needs these last
    /// segments for the entries that arrive while a snapshot is being written.
    /// </summary>
    private const int SegmentsAhead = 4;

    private readonly LogWriter _writer;

    // The emergency reserve: the part of the preallocated space that ordinary writes must leave free.
    private readonly long _reserveBytes;

    private readonly Queue<(PersistToken Token, long Bytes)> _pending = new();

    // The space that the log has preallocated and not filled yet, including the reserve.
    private long _preallocatedBytes;

    // The cost of the batches that a follower has accepted in this iteration, and has not passed to Write yet.
    private long _acceptedBytes;

    // See RecordShortfall; 0 while the log has space.
    private long _shortfallBytes;

    // The newest write request, and the one that was the newest at the last purge.
    private PersistToken _newest = new(long.MinValue);
    private PersistToken _purgedAfter = new(long.MinValue);

    public LogState(LogWriter writer, long reserveBytes)
    {
        _writer = writer;
        _reserveBytes = reserveBytes;
        LengthBytes = writer.LogBytes;
        RefreshSpace();
    }

    /// <summary>The log's length since the last purge, in bytes.</summary>
    public long LengthBytes { get; private set; }

    /// <summary>
    /// False while the disk is full. The disk counts as full if a snapshot would not fit. The disk also counts as full
    /// if the log has only its emergency reserve left (<see cref="NodeOptions.LogReserveBytes"/>), unless more space is
    /// being preallocated.
    /// </summary>
    public bool HasSpace =>
        Shortage is null && (IsPreallocating || _preallocatedBytes >= _reserveBytes + _shortfallBytes);

    /// <summary>How much disk space is missing for a snapshot of the state; null if there is enough.</summary>
    public DiskShortage? Shortage { get; private set; }

    /// <summary>
    /// True if the disk is nearly full: soon the log must stop growing, because the next snapshot needs the space.
    /// </summary>
    public bool IsDiskFilling { get; private set; }

    /// <summary>True if the disk is nearly full and a snapshot would free part of the log.</summary>
    public bool IsDueForTightDisk => IsDiskFilling && LengthBytes > _writer.SegmentBytes;

    /// <summary>True if no request is pending.</summary>
    public bool IsIdle => _pending.Count == 0;

    /// <summary>Maximum log space that the pending requests may take, in bytes.</summary>
    public long PendingBytes { get; private set; }

    /// <summary>The durations of the last writes.</summary>
    public SyncLatencyWindow SyncLatencyWindow { get; } = new();

    /// <summary>
    /// True while the log's thread is preallocating space. Entries that do not fit in the log yet can wait until the
    /// preallocation finishes.
    /// </summary>
    public bool IsPreallocating { get; private set; }

    /// <summary>
    /// True if the log has space for the pending writes plus this many bytes, without using the reserve. More space may
    /// be available once the pending writes complete.
    /// </summary>
    /// <param name="bytes">An upper bound of the log space needed.</param>
    /// <param name="freesSpace">
    /// True for commands that shrink the store. Commands that free space may use half of the log's reserve.
    /// </param>
    public bool HasSpaceFor(long bytes, bool freesSpace = false) =>
        FitsAbove(freesSpace ? _reserveBytes / 2 : _reserveBytes, bytes);

    /// <summary>
    /// Returns how many leading batches fit in the log. A follower may use three quarters of the log's reserve, whereas
    /// a leader uses at most half. A follower needs more reserved space than a leader, because entries keep arriving
    /// until the leader learns that the follower's disk is full.
    /// </summary>
    public int CountThatFits(ImmutableArray<EntryBatch> batches)
    {
        int count = 0;
        for (; count < batches.Length; count++)
        {
            long cost = _acceptedBytes + CostOf(batches[count].LengthBytes);

            // CostOf is a pessimistic estimate. If it also applied to a write that is alone, a large batch could be
            // refused although the log has space for it.
            bool isOnlyWrite = _acceptedBytes == 0 && IsIdle;
            long neededBytes = isOnlyWrite ? batches[0].LengthBytes : cost;
            if (!FitsAbove(_reserveBytes / 4, neededBytes))
            {
                break;
            }

            _acceptedBytes = cost;
        }

        if (_acceptedBytes == 0 && IsIdle)
        {
            RecordShortfall(CostOf(batches[0].LengthBytes));
        }

        return count;
    }

    /// <summary>
    /// Records the size of a write that did not fit in the log, although no other writes were pending. The disk counts
    /// as full until the log has space for the recorded size.
    /// </summary>
    public void RecordShortfall(long bytes) =>
        _shortfallBytes = Math.Max(_shortfallBytes, Math.Min(bytes, MaxShortfallBytes));

    /// <summary>Maximum log space that a batch or command of the given length may take.</summary>
    /// <remarks>
    /// Each log record has a header. If a record does not fit in the current segment, the rest of the segment is
    /// wasted. To allow for waste at the end of a segment, a large record counts as twice its length. The log's reserve
    /// covers what small records waste, so a record is small only in proportion to the reserve.
    /// </remarks>
    public long CostOf(long bytes) =>
        RecordOverheadBytes + (bytes > Math.Min(EntryBatch.SealBytes, _reserveBytes / 16) ? 2 * bytes : bytes);

    /// <summary>Passes a request to the log's thread and returns at once.</summary>
    public void Write(PersistRequest request)
    {
        long bytes = RecordOverheadBytes;
        foreach (EntryBatch batch in request.Batches)
        {
            bytes += CostOf(batch.LengthBytes);
        }

        _pending.Enqueue((request.Token, bytes));
        PendingBytes += bytes;
        _acceptedBytes = 0;
        _newest = request.Token;
        _writer.Enqueue(request);
    }

    /// <summary>
    /// Handles the completion of a write request and of all earlier requests, and reports them to the core in order.
    /// </summary>
    public void Finished(in LogCompletion completion, RaftNode core)
    {
        if (completion.SyncMicroseconds > 0)
        {
            // A completion with a sync time of 0 wrote nothing; it only reports a change in free space.
            SyncLatencyWindow.Add(completion.SyncMicroseconds);
        }

        UpdateSpace(completion.ReservedBytes, completion.IsPreallocating);
        if (completion.Token.Value > _purgedAfter.Value)
        {
            LengthBytes = completion.LogBytes;
        }

        while (
            _pending.TryPeek(out (PersistToken Token, long Bytes) first) && first.Token.Value <= completion.Token.Value
        )
        {
            _pending.Dequeue();
            PendingBytes -= first.Bytes;
            core.Persisted(first.Token);
        }
    }

    /// <summary>
    /// Polls the free space. Each completed log write reports the free space, but no such reports arrive while the node
    /// refuses all writes.
    /// </summary>
    public void RefreshSpace()
    {
        // The core may have rejected the accepted batches.
        _acceptedBytes = 0;
        UpdateSpace(_writer.ReservedBytes, _writer.IsPreallocating);
    }

    /// <summary>
    /// The minimum number of log bytes that could be deleted after a new snapshot. One segment is subtracted from the
    /// log's length, because only whole segments can be deleted.
    /// </summary>
    public long PurgeableBytes => Math.Max(0, LengthBytes - _writer.SegmentBytes);

    /// <summary>
    /// The disk space that is free, or that the log holds and can give back, in bytes. The log always keeps a segment.
    /// </summary>
    public long UsableBytes => _writer.FreeBytes + LengthBytes + _preallocatedBytes - _writer.SegmentBytes;

    /// <summary>
    /// Keeps this many bytes free for snapshots. If the disk is nearly full, the log also returns its unused space to
    /// the file system.
    /// </summary>
    public void LeaveFree(long neededBytes)
    {
        long freeBytes = _writer.FreeBytes;
        Shortage = freeBytes < neededBytes ? new DiskShortage(freeBytes, neededBytes) : null;
        IsDiskFilling = freeBytes < neededBytes + (SegmentsAhead * (long)_writer.SegmentBytes);
        _writer.MinFreeBytes = neededBytes;
        _writer.ReleasesSpace = IsDiskFilling;
    }

    /// <summary>Entries after this index can be read from disk.</summary>
    public long BaseIndex => _writer.Reader.Base.Index;

    /// <summary>
    /// Deletes log segments that were kept for followers, if the snapshot at <paramref name="index"/> covers them.
    /// Keeps all entries after the index <paramref name="neededAfter"/>.
    /// </summary>
    public void Release(long index, long neededAfter) => _writer.RequestPurge(index, neededAfter);

    /// <summary>
    /// Purges the log up to the durable snapshot at <paramref name="index"/>. Entries after
    /// <paramref name="neededAfter"/> are kept for lagging followers.
    /// </summary>
    public void Purge(long index, long neededAfter)
    {
        // Pending requests may report the log's length from before the purge. Ignore such reports, because the old log
        // length would trigger another snapshot.
        _purgedAfter = _newest;
        LengthBytes = 0;
        _writer.RequestPurge(index, neededAfter);
    }

    /// <summary>True if the given reserve is still free after the pending writes and this many more bytes.</summary>
    private bool FitsAbove(long reserveBytes, long bytes) => _preallocatedBytes - PendingBytes - bytes >= reserveBytes;

    private void UpdateSpace(long bytes, bool isPreallocating)
    {
        _preallocatedBytes = bytes;
        IsPreallocating = isPreallocating;
        if (HasSpace)
        {
            _shortfallBytes = 0;
        }
    }
}
