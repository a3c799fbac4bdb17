using RaftStore.Kv.Tables;
using RaftStore.Node.Loop;
using RaftStore.Node.Writes;

namespace RaftStore.Node.StateMachine;

/// <summary>
/// Applies committed entries to the state machine, in order, and passes the results to the waiting writes. Applying
/// pauses after a few milliseconds, even in the middle of a batch or an entry, and continues in the next iteration.
/// Event loop only, except for <see cref="Store"/>.
/// </summary>
/// <remarks>
/// Readers see the state only between two batches, because a snapshot can only end at a batch boundary. Entries are
/// reported to the Raft core as applied only once they are visible to readers.
/// A batch is first current (partly applied), then finished, and then published, which makes it visible. Several
/// finished batches may be published together. Between batches, this class also reclaims the memory of dropped key
/// versions. To install a snapshot, <see cref="DropState"/> comes first, and <see cref="Install"/> follows the load.
/// </remarks>
#pragma warning disable CA1001 // The source of the token has no timer, and nobody waits on its handle: there is nothing to dispose of.
internal sealed class Applier
#pragma warning restore CA1001
{
    /// <summary>
    /// How long one iteration may apply entries, in microseconds. Heartbeats, votes and responses are delayed while
    /// entries are being applied. The limit leaves time for the rest of the iteration, which should finish within 10 ms
    /// in total.
    /// </summary>
    public const int SliceUs = 5000;

    /// <summary>
    /// How many versions to write or drop before checking the clock again. Writing or dropping one version takes 1 to 4
    /// µs.
    /// </summary>
    public const int VersionsAtOnce = 64;

    /// <summary>
    /// The minimum time budget for reclaiming memory in one iteration, in microseconds. To keep up under load,
    /// reclaiming may take up to twice as long as applying the entries took.
    /// </summary>
    private const int MinReclaimUs = 100;

    /// <summary>
    /// An entry that takes this long to apply is reported, in microseconds. Clients notice such a pause.
    /// </summary>
    private const int SlowEntryUs = 1_000_000;

    /// <summary>How many versions to free or move before checking the clock again.</summary>
    private const int ReclaimedAtOnce = VersionsAtOnce / 4;

    private readonly LoopContext _context;
    private readonly RaftNode _core;
    private readonly WritePath _writes;
    private readonly NodeCounters _counters;
    private readonly Func<long> _microseconds;
    private CancellationTokenSource _dropped = new();
    private volatile KvStore? _store;

    // The next three fields record how far the current batch is applied, so that the next iteration can resume there.
    private EntryBatch? _batch;
    private EntryBatch.Enumerator _entries;
    private bool _isInEntry;

    // The store's count of lease grants and renewals before the current entry, to tell whether the entry is one.
    private long _leaseStarts;

    // When the current entry began, in microseconds. Set only if there is an observer.
    private long _entryStartUs;

    // Time spent applying since memory was last reclaimed, in microseconds.
    private long _appliedUs;
    private long _nextReaderCheckMs;

    // True if a snapshot was installed and Apply has not reported the installation yet.
    private bool _isReplaced;

    // The last entry and the cluster time of the last finished batch. A finished batch is not visible to readers until
    // it is published.
    private EntryId _done;
    private long _doneClusterTimeMs;

    public Applier(NodeInitialState start, LoopContext context, WritePath writes)
    {
        _context = context;
        _core = context.Core;
        _writes = writes;
        _counters = context.Counters;
        LeaseResponses = new LeaseResponseTimes(context);
        Use(start.Store);
        _microseconds = start.Microseconds;
        _done = Last = start.Initial.Applied;
        _doneClusterTimeMs = ClusterTimeMs = start.Store.Current.ClusterTimeMs;
        Invariant.Check(
            start.Store.Current.AppliedIndex == Last.Index,
            $"the store is at index {start.Store.Current.AppliedIndex}, but entry {Last} counts as applied"
        );
    }

    /// <summary>The state machine; null while a snapshot is being loaded.</summary>
    public KvStore? Store => _store;

    public LeaseResponseTimes LeaseResponses { get; }

    /// <summary>A token that is cancelled when <see cref="Store"/> is discarded to make room for a snapshot.</summary>
    public CancellationToken Dropped => _dropped.Token;

    /// <summary>The last entry that readers can see; always the last one of its batch.</summary>
    public EntryId Last { get; private set; }

    /// <summary>The cluster time of the last visible batch, in milliseconds.</summary>
    public long ClusterTimeMs { get; private set; }

    /// <summary>True if there is something to apply, or memory to reclaim.</summary>
    /// <remarks>With a limit of 0 versions, <c>Reclaim</c> only tells whether it has work.</remarks>
    public bool HasWork => CanApply || (_batch is null && _store?.Reclaim(maxVersions: 0, IsMemoryShort) == true);

    /// <summary>True if the store uses more than 15/16 of its memory limit.</summary>
    public bool IsMemoryShort => _store?.MemoryBytes > _context.Options.MaxStoreBytes / 16 * 15;

    private bool CanApply =>
        _store is not null && (_batch is not null || (_core.NextToApply(_done.Index) is not null && !MustReclaim));

    /// <summary>
    /// True if no entries can be applied until the memory of dropped key versions is reclaimed. Reclaiming the memory
    /// is quick, unless a snapshot that is being written still uses the dropped key versions.
    /// </summary>
    private bool MustReclaim =>
        _store!.MemoryBytes > _context.Options.MaxStoreBytes
        && (_store.HasGarbage || _store.Reclaim(maxVersions: 0, isMemoryShort: true));

    /// <summary>
    /// Applies the next entries for at most <see cref="SliceUs"/>. Each batch becomes visible atomically, before its
    /// writes are acknowledged.
    /// </summary>
    /// <returns>True if new entries or a new snapshot have become visible since the last call.</returns>
    public bool Apply()
    {
        bool isReplaced = _isReplaced;
        _isReplaced = false;
        CheckReaders();
        if (!CanApply)
        {
            Reclaim();
            return isReplaced;
        }

        EntryId before = Last;
        long sliceStartUs = _microseconds();
        long startUs = sliceStartUs;
        long endUs = sliceStartUs + SliceUs;

        // If a batch spans several iterations, make it visible as soon as it is applied. Readers should not also have
        // to wait for the next batch, which may be just as slow to apply.
        bool isResumedBatch = _batch is not null;
        bool isTimeOver = false;
        while (!isTimeOver && CurrentOrNextBatch() is { } batch && TryFinish(batch, endUs))
        {
            _batch = null;
            _done = batch.Last;
            _doneClusterTimeMs = batch.ClusterTimeMs;
            _counters.AppliedBatches++;
            _counters.AppliedEntries += batch.Count;
            isTimeOver = _microseconds() >= endUs;

            // Usually, consecutive batches are published together after the last one. If memory is short, each is
            // published at once, because only then can its dropped versions be reclaimed.
            if (isResumedBatch || isTimeOver || !CanApply || IsMemoryShort)
            {
                isResumedBatch = false;
                Publish();
                _appliedUs += _microseconds() - startUs;
                _context.Options.Observer?.Applied(TimeSpan.FromMicroseconds(_appliedUs));
                Reclaim();
                startUs = _microseconds();
            }
        }

        long nowUs = _microseconds();
        _appliedUs += nowUs - startUs;
        _counters.ApplyTimeUs += nowUs - sliceStartUs;
        return isReplaced || Last != before;
    }

    /// <summary>
    /// Drops the state, to free memory for the snapshot that replaces it. Until the snapshot is loaded, nothing is
    /// applied.
    /// </summary>
    /// <param name="snapshotIndex">The last index of the snapshot that replaces the state.</param>
    /// <returns>The dropped state, for another thread to dispose of; null if there was none.</returns>
    public KvStore? DropState(long snapshotIndex)
    {
        KvStore? dropped = _store;
        _batch = null;
        _isInEntry = false;
        _store = null;

        // Apply must not report a newly installed snapshot whose state has already been dropped.
        _isReplaced = false;

        // Cancel all reads that still use the dropped state. Readers run on other threads than the event loop.
#pragma warning disable RS0030 // Only the snapshot endpoints register callbacks, and those must not run on the event loop.
        _ = _dropped.CancelAsync();
#pragma warning restore RS0030
        _dropped = new CancellationTokenSource();
        _writes.SnapshotInstalled(snapshotIndex);
        return dropped;
    }

    /// <summary>Installs the state of a snapshot. The snapshot must be newer than the dropped state.</summary>
    public void Install(KvStore store, SnapshotMetadata metadata)
    {
        Invariant.Check(
            _store is null,
            $"a snapshot of {metadata.LastIncluded} cannot be installed before the state at {Last} is dropped"
        );
        Invariant.Check(
            metadata.LastIncluded.Index > _done.Index,
            $"a snapshot of {metadata.LastIncluded} cannot replace the state at {_done}"
        );
        Invariant.Check(
            store.Current.AppliedIndex == metadata.LastIncluded.Index,
            $"the snapshot of {metadata.LastIncluded} holds the state at {store.Current.AppliedIndex}"
        );
        Use(store);
        _isReplaced = true;
        _done = Last = metadata.LastIncluded;
        _doneClusterTimeMs = ClusterTimeMs = metadata.ClusterTimeMs;
    }

    private void Use(KvStore store)
    {
        _context.Rules = store.Current.Rules;
        _store = store;
    }

    private void CheckReaders()
    {
        if (_context.NowMs >= _nextReaderCheckMs && _store is { } store)
        {
            _nextReaderCheckMs = _context.NowMs + KvStore.ReaderCheckIntervalMs;

            // Readers can pin compacted versions. Expire such readers at 31/32 of the memory limit, shortly before
            // applying would have to wait for that memory.
            store.CheckReaders(isMemoryShort: store.MemoryBytes > _context.Options.MaxStoreBytes / 32 * 31);
        }
    }

    /// <summary>Frees the memory of dropped versions. Call this only between two batches.</summary>
    private void Reclaim()
    {
        if (_store?.Reclaim(ReclaimedAtOnce, IsMemoryShort) == true)
        {
            long endUs = _microseconds() + (MustReclaim ? SliceUs : Math.Clamp(2 * _appliedUs, MinReclaimUs, SliceUs));
            while (_store.Reclaim(ReclaimedAtOnce, IsMemoryShort) && _microseconds() < endUs) { }
        }

        _appliedUs = 0;
    }

    private EntryBatch? CurrentOrNextBatch()
    {
        if (_batch is null && CanApply && _core.NextToApply(_done.Index) is { } next)
        {
            _batch = next;
            _entries = next.GetEnumerator();
        }

        return _batch;
    }

    /// <summary>Continues applying a batch until the batch is finished or the deadline passes.</summary>
    /// <returns>True if the batch is finished.</returns>
    private bool TryFinish(EntryBatch batch, long endUs)
    {
        do
        {
            if (TryFinishEntry(batch, out KvResult result))
            {
                _isInEntry = false;
                Entry ended = _entries.Current;
                ReportIfSlow(ended);
                if (_store!.LeaseStarts != _leaseStarts)
                {
                    LeaseResponses.Add(batch, ended.Origin.Node);
                }

                _writes.EntryApplied(ended, result);
                if (ended.Id.Index == batch.LastIndex)
                {
                    return true;
                }
            }
        } while (_microseconds() < endUs);
        return false;
    }

    /// <summary>Starts or continues applying an entry.</summary>
    /// <returns>True if the entry is now completely applied.</returns>
    private bool TryFinishEntry(EntryBatch batch, out KvResult result)
    {
        try
        {
            if (!_isInEntry)
            {
                _entries.MoveNext();
                Entry entry = _entries.Current;
                _entryStartUs = _context.Options.Observer is null ? 0 : _microseconds();
                _leaseStarts = _store!.LeaseStarts;

                // An entry that is not a command only advances the applied index and the cluster time.
                _store.Begin(
                    entry.Id.Index,
                    batch.ClusterTimeMs,
                    entry.Kind == EntryKind.Command ? entry.Payload : default
                );
                _isInEntry = true;
            }

            return _store!.Continue(VersionsAtOnce, out result);
        }
        catch (Exception cause)
        {
            throw new ApplyException(_entries.Current.Id, cause);
        }
    }

    private void ReportIfSlow(Entry entry)
    {
        if (_context.Options.Observer is not { } observer)
        {
            return;
        }

        long tookUs = _microseconds() - _entryStartUs;
        if (tookUs >= SlowEntryUs && entry.Kind == EntryKind.Command)
        {
            string? account = _store!.Current.Table<AuthView>().Find(KvCommand.AccountOf(entry.Payload))?.Name;
            observer.SlowEntryApplied(entry.Id.Index, account, TimeSpan.FromMicroseconds(tookUs));
        }
    }

    private void Publish()
    {
        _store!.Publish();
        _context.Rules = _store.Current.Rules;
        _core.Applied(_done.Index);
        Last = _done;
        ClusterTimeMs = _doneClusterTimeMs;
        _writes.StatePublished();
    }
}
