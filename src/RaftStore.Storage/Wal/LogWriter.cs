using RaftStore.Raft.State;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Wal;

/// <summary>The log writer's report to the event loop.</summary>
/// <param name="Token">
/// Identifies the newest persist request that is durable; all earlier requests are durable too.
/// </param>
/// <param name="ReservedBytes">Bytes that can be written without asking the file system for more space.</param>
/// <param name="IsPreallocating">
/// True while a spare segment is being created, so more space will soon be available.
/// </param>
/// <param name="LogBytes">Bytes of records that no snapshot covers; 0 while a purge is pending.</param>
/// <param name="SyncMicroseconds">
/// How long the write and the sync took; 0 if this report only announces a change in disk space.
/// </param>
public readonly record struct LogCompletion(
    PersistToken Token,
    long ReservedBytes,
    bool IsPreallocating,
    long LogBytes,
    long SyncMicroseconds
);

/// <summary>
/// Group commit: takes everything in the queue, writes it, syncs once and reports once. Any thread may use this class,
/// but only one thread at a time may call <see cref="RunOnce"/>.
/// </summary>
/// <remarks>
/// <para>
/// Other threads only leave work here: persist requests, a checkpoint, a purge, or the wish to release disk space.
/// <see cref="RunOnce"/> takes that work under the lock, and does it outside. It purges and releases first, then
/// extends the spare (the preallocated file that will be the next segment), and then writes and syncs the requests.
/// Finally it publishes the log's size and remaining space, which any thread may read.
/// </para>
/// <para>
/// If the disk has no room for the spare, the log gives up the entries that it keeps for lagging followers. If that
/// does not yield a spare, the disk counts as full, and the writer tries again once a second.
/// </para>
/// </remarks>
public sealed class LogWriter
{
    /// <summary>
    /// Maximum queued bytes. A leader refuses writes once 128 MiB are waiting to be written, and a follower's
    /// unacknowledged entries are bounded by the leader's in-flight window. The queue can approach its size limit only
    /// if there is a bug.
    /// </summary>
    private const long MaxQueuedBytes = 1L << 30;

    /// <summary>
    /// The delay before retrying to create a spare segment on a full disk, in microseconds. Each attempt to create a
    /// spare briefly uses up the remaining free space, so attempts must be infrequent.
    /// </summary>
    private const long SpareRetryMicroseconds = 1_000_000;

    /// <summary>
    /// Maximum bytes per sync. Limiting the bytes per sync keeps each sync short, so that a slow disk is not mistaken
    /// for a hung disk.
    /// </summary>
    private const long MaxSyncBytes = 4 << 20;

    /// <summary>
    /// How often a busy log checks that the node's files are at their paths, in microseconds. A check before every sync
    /// would slow down each write.
    /// </summary>
    private const long FileCheckMicroseconds = 100_000;

    private readonly WriteAheadLog _log;
    private readonly Func<long> _microseconds;
    private readonly object _gate = new();
    private List<PersistRequest> _queue = [];

    /// <summary>The requests that <see cref="RunOnce"/> has taken from the queue, and is writing.</summary>
    private List<PersistRequest> _taken = [];

    private long _queuedBytes;
    private Checkpoint? _checkpoint;

    /// <summary>The index up to which a purge was requested; 0 for none.</summary>
    private long _purgeIndex;

    /// <summary>The purge waits until this request is durable.</summary>
    private PersistToken _purgeAfter;

    /// <summary>The purge keeps the entries after this index for lagging followers.</summary>
    private long _neededAfter = long.MaxValue;

    private bool _stopped;
    private int _waitingThreads;

    /// <summary>On a full disk, the time of the next attempt to create a spare segment.</summary>
    private long _spareNotBefore = long.MinValue;

    private long _nextFileCheck = long.MinValue;

    /// <summary>A copy of <see cref="WriteAheadLog.WantsSpare"/> that other threads may read under the lock.</summary>
    private bool _wantsSpare;

    private bool _isDiskFull;

    /// <summary>True if a spare is wanted and the disk is not full.</summary>
    private bool _isPreallocating;

    private bool _releasesSpace;

    /// <summary>Set when <see cref="ReleasesSpace"/> becomes true, until the next run releases the space.</summary>
    private bool _mustRelease;

    private long _minFreeBytes;
    private PersistToken _lastQueuedToken;
    private PersistToken _lastDurableToken;
    private long _reservedBytes;
    private long _logBytes;

    /// <summary>
    /// Creates a writer for a log. The <paramref name="microseconds"/> callback must return the time of a monotonic
    /// clock.
    /// </summary>
    public LogWriter(WriteAheadLog log, Func<long> microseconds)
    {
        _log = log;
        _microseconds = microseconds;
        _reservedBytes = log.ReservedBytes;
        _logBytes = log.LengthBytes;
        _isPreallocating = _wantsSpare = log.WantsSpare;
    }

    /// <summary>Reads the log while it is being written.</summary>
    public LogReader Reader => _log.Reader;

    /// <summary>
    /// The guard of the node's files; null for none. <see cref="RunOnce"/> lets it check them, so call that method
    /// regularly even without work. Nothing is written or reported while files are lost.
    /// </summary>
    public GuardedFileSystem? Files { get; init; }

    /// <summary>True if <see cref="RunOnce"/> has something to do.</summary>
    public bool HasWork
    {
        get
        {
            lock (_gate)
            {
                return HasWorkLocked;
            }
        }
    }

    /// <summary>The size of a segment. The log grows by this many bytes at a time.</summary>
    public int SegmentBytes => _log.SegmentBytes;

    /// <summary>
    /// Bytes that can be written without asking the file system for more space. The value is set when the log is
    /// opened, and then follows <see cref="LogCompletion.ReservedBytes"/>.
    /// </summary>
    public long ReservedBytes => Volatile.Read(ref _reservedBytes);

    /// <summary>
    /// True while a spare segment is being created. The value is set when the log is opened, and then follows
    /// <see cref="LogCompletion.IsPreallocating"/>.
    /// </summary>
    public bool IsPreallocating => Volatile.Read(ref _isPreallocating);

    /// <summary>
    /// Bytes of records that no snapshot covers. The value is set when the log is opened, and then follows
    /// <see cref="LogCompletion.LogBytes"/>.
    /// </summary>
    public long LogBytes => Volatile.Read(ref _logBytes);

    /// <summary>Free bytes on the log's disk. The call does no disk I/O.</summary>
    public long FreeBytes => _log.FreeBytes;

    /// <summary>
    /// While true, the log releases as much disk space as it can, because a snapshot needs the space.
    /// </summary>
    public bool ReleasesSpace
    {
        set
        {
            lock (_gate)
            {
                _mustRelease |= value && !_releasesSpace;
                _releasesSpace = value;
            }
        }
    }

    /// <summary>The disk space that the log must leave free for the next snapshot.</summary>
    public long MinFreeBytes
    {
        set => Volatile.Write(ref _minFreeBytes, value);
    }

    /// <summary>While files are lost, the only work is to check them again.</summary>
    private bool HasWorkLocked =>
        Files?.Loss is null ? _queue.Count > 0 || _checkpoint is not null || HasHousekeepingLocked : IsFileCheckDue;

    private bool IsFileCheckDue => _microseconds() >= Volatile.Read(ref _nextFileCheck);

    private bool HasHousekeepingLocked =>
        _purgeIndex > 0 || _mustRelease || (_wantsSpare && _microseconds() >= _spareNotBefore);

    /// <summary>Queues a request and wakes the thread in <see cref="WaitForWork"/>.</summary>
    public void Enqueue(PersistRequest request)
    {
        long bytes = BytesOf(request);
        lock (_gate)
        {
            _queuedBytes += bytes;
            Invariant.Check(
                _queuedBytes <= MaxQueuedBytes,
                $"{_queuedBytes} bytes wait for the log writer, but the limit is {MaxQueuedBytes}"
            );
            _queue.Add(request);
            _lastQueuedToken = request.Token;
            WakeLocked();
        }
    }

    /// <summary>
    /// Queues a state hash checkpoint for writing, and drops any checkpoint that is still queued. The checkpoint is
    /// written after all earlier requests, so it never refers to an entry that is not yet in the log.
    /// </summary>
    public void Enqueue(Checkpoint checkpoint)
    {
        lock (_gate)
        {
            _checkpoint = checkpoint;
            WakeLocked();
        }
    }

    /// <summary>
    /// Asks for a purge of the entries up to <paramref name="index"/>, which a snapshot covers. The purge waits until
    /// all queued requests are written, because they may append or replace entries that are to be purged.
    /// </summary>
    /// <param name="index">The snapshot's last entry.</param>
    /// <param name="neededAfter">
    /// Entries after this index are kept for lagging followers, up to a size limit; see
    /// <see cref="WriteAheadLog.Purge"/>.
    /// </param>
    public void RequestPurge(long index, long neededAfter = long.MaxValue)
    {
        lock (_gate)
        {
            _neededAfter = neededAfter;
            _purgeIndex = Math.Max(_purgeIndex, index);
            _purgeAfter = _lastQueuedToken;
            WakeLocked();
        }
    }

    /// <summary>Blocks until there is work, the writer is stopped, or the time is up.</summary>
    /// <returns>True if there is work.</returns>
    public bool WaitForWork(int timeoutMs)
    {
        lock (_gate)
        {
            if (!HasWorkLocked && !_stopped)
            {
                _waitingThreads++;
                Monitor.Wait(_gate, timeoutMs);
                _waitingThreads--;
            }

            return HasWorkLocked;
        }
    }

    /// <summary>Makes current and future waits return at once.</summary>
    public void Stop()
    {
        lock (_gate)
        {
            _stopped = true;
            Monitor.PulseAll(_gate);
        }
    }

    /// <summary>
    /// Writes and syncs the oldest queued requests, up to a size limit. If the queue is empty, runs the next
    /// housekeeping step.
    /// </summary>
    /// <returns>
    /// Null if there was nothing to write or report. If housekeeping changed the available disk space, a completion is
    /// returned to notify callers that are waiting for space. A completion that only reports disk space repeats the
    /// previous persist token.
    /// </returns>
    /// <exception cref="StorageIoException">A write or a sync failed: the node must stop (exit code 4).</exception>
    public LogCompletion? RunOnce()
    {
        _log.CheckUsable();
        if (!AreFilesInPlace())
        {
            return null;
        }

        long purgeIndex;
        long neededAfter;
        bool mustRelease;
        Checkpoint? checkpoint = null;
        lock (_gate)
        {
            TakeLocked();

            // A checkpoint must follow all earlier requests, so it waits until none is left in the queue.
            if (_queue.Count == 0)
            {
                checkpoint = _checkpoint;
                _checkpoint = null;
            }

            // A purge waits until the requests that were queued before it are durable.
            purgeIndex = _lastDurableToken.Value >= _purgeAfter.Value ? _purgeIndex : 0;
            if (purgeIndex > 0)
            {
                _purgeIndex = 0;
            }

            neededAfter = _neededAfter;

            // A purge makes new spares, so while space is short, each purge is followed by another release.
            mustRelease = _mustRelease || (_releasesSpace && purgeIndex > 0);
            _mustRelease = false;
        }

        if (purgeIndex > 0)
        {
            _log.Purge(purgeIndex, neededAfter);
        }

        if (mustRelease)
        {
            _log.ReleaseSpace();
        }

        // An idle log works on the spare whenever it lacks one, and a busy log only if the spare is behind schedule.
        // This comes before the write, because afterwards it would delay reporting that the entries are durable.
        if (_taken.Count == 0 ? _log.WantsSpare : _log.IsSpareLate)
        {
            PrepareSpare();
        }

        long start = _microseconds();
        bool wrote = _taken.Count > 0;
        if (wrote)
        {
            WriteTaken();
        }

        if (checkpoint is not null)
        {
            _log.Write(checkpoint.Value);
        }

        bool changed = Publish();
        return wrote || changed
            ? new LogCompletion(
                _lastDurableToken,
                ReservedBytes,
                IsPreallocating,
                LogBytes,
                wrote ? _microseconds() - start : 0
            )
            : null;
    }

    private static long BytesOf(PersistRequest request)
    {
        long bytes = 0;
        foreach (EntryBatch batch in request.Batches)
        {
            bytes += batch.LengthBytes;
        }

        return bytes;
    }

    private bool AreFilesInPlace()
    {
        if (Files is not null && IsFileCheckDue)
        {
            Files.Check();
            Volatile.Write(ref _nextFileCheck, _microseconds() + FileCheckMicroseconds);
        }

        return Files?.Loss is null;
    }

    /// <summary>Takes queued requests up to <see cref="MaxSyncBytes"/>. A single larger request is taken too.</summary>
    private void TakeLocked()
    {
        if (_queuedBytes <= MaxSyncBytes)
        {
            // Everything fits, so swap the lists.
            List<PersistRequest> empty = _taken;
            _taken = _queue;
            _queue = empty;
            _queuedBytes = 0;
            return;
        }

        // Take requests up to the first that has entries, whatever its size, and then as many as fit.
        long bytes = 0;
        while (bytes == 0 || (_taken.Count < _queue.Count && bytes + BytesOf(_queue[_taken.Count]) <= MaxSyncBytes))
        {
            bytes += BytesOf(_queue[_taken.Count]);
            _taken.Add(_queue[_taken.Count]);
        }

        _queue.RemoveRange(0, _taken.Count);
        _queuedBytes -= bytes;
    }

    private void WriteTaken()
    {
        foreach (PersistRequest request in _taken)
        {
            _log.Append(request);
        }

        _log.Sync();
        _lastDurableToken = _taken[^1].Token;
        _taken.Clear();
    }

    private void PrepareSpare()
    {
        long now = _microseconds();
        if (now < _spareNotBefore)
        {
            return;
        }

        if (!_log.PrepareSpare(Volatile.Read(ref _minFreeBytes)))
        {
            // The disk is full: release the entries retained for followers. Followers that need the released entries
            // will get a snapshot.
            _log.ReleaseSpace();
            _isDiskFull = _log.WantsSpare;
            _spareNotBefore = now + (_isDiskFull ? SpareRetryMicroseconds : 0);
        }
    }

    /// <returns>True if <c>LogBytes</c>, <c>ReservedBytes</c> or <c>IsPreallocating</c> has changed.</returns>
    private bool Publish()
    {
        long reservedBytes = _log.ReservedBytes;
        long purgeIndex;
        lock (_gate)
        {
            purgeIndex = _purgeIndex;
        }

        // Entries that are about to be purged are already in a snapshot, so their size must not trigger another
        // snapshot.
        long logBytes = purgeIndex > _log.CoveredIndex ? 0 : _log.LengthBytes;
        bool wantsSpare = _log.WantsSpare;

        // After the disk has filled up, it counts as full until a whole spare segment has been written. Freeing some
        // space is not enough, because a segment may still not fit.
        _isDiskFull &= wantsSpare;
        bool isPreallocating = wantsSpare && !_isDiskFull;
        bool changed = reservedBytes != _reservedBytes || logBytes != _logBytes || isPreallocating != _isPreallocating;
        Volatile.Write(ref _reservedBytes, reservedBytes);
        Volatile.Write(ref _logBytes, logBytes);
        Volatile.Write(ref _isPreallocating, isPreallocating);
        lock (_gate)
        {
            _wantsSpare = wantsSpare;
        }

        return changed;
    }

    private void WakeLocked()
    {
        if (_waitingThreads > 0)
        {
            Monitor.Pulse(_gate);
        }
    }
}
