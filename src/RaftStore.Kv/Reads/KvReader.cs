using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Snapshots;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Reads;

/// <summary>Inspects a change in the store's memory, like an <see cref="ItemVisitor"/>.</summary>
/// <returns>False to stop before this change.</returns>
public delegate bool ChangeVisitor(in KvChangeSpan change);

/// <summary>
/// One change of a key. This struct points into the store's memory, and is valid only until the
/// <see cref="ChangeVisitor"/> returns.
/// </summary>
public readonly ref struct KvChangeSpan
{
    /// <summary>Reading this many bytes counts as much as reading one more change.</summary>
    internal const int BytesPerCost = 1 << 10;

    private readonly VersionStore _store;

    /// <summary>
    /// The work done under the read lock so far. Previous items count too, because a short delete can have a long
    /// previous value.
    /// </summary>
    private readonly ref int _batchCost;

    internal KvChangeSpan(VersionStore store, KvItemSpan item, ref int batchCost)
    {
        _store = store;
        _batchCost = ref batchCost;
        Item = item;
    }

    /// <summary>The new version.</summary>
    public KvItemSpan Item { get; }

    /// <summary>
    /// Looks up the key's item as it was before this change's revision, like etcd's <c>prev_kv</c>. O(log n).
    /// </summary>
    /// <returns>
    /// False if there is no previous item: this change created the key, or the key did not exist one revision earlier.
    /// </returns>
    public bool TryGetPrevious(out KvItemSpan previous)
    {
        KeyVersion? found = Item.Version == 1 ? null : _store.Find(Item.Key, ChangeId.EndOf(Item.ModRevision - 1));
        previous = found is { IsTombstone: false } version ? version.AsSpan() : default;
        _batchCost += previous.Length / BytesPerCost;
        return previous.Version > 0;
    }
}

/// <summary>
/// A read scope: the keys and history of one <see cref="KvView"/>. The reader pins its versions in memory until it is
/// disposed. The reader returns copies. Not thread-safe.
/// </summary>
/// <remarks>
/// A reader that pins compacted versions expires when their memory is needed (<see cref="ReaderKind"/>). An expired
/// reader throws <see cref="RevisionCompactedException"/>, and never returns wrong data. The methods throw
/// <see cref="Auth.AccessDeniedException"/> for keys that the view's account may not read, and
/// <see cref="ArgumentOutOfRangeException"/> for a revision that the view cannot read.
/// </remarks>
public sealed class KvReader : IDisposable
{
    /// <summary>How many batches of keys <see cref="HasNoDroppedChange"/> examines before it gives up.</summary>
    private const int MaxProofBatches = 256;

    private readonly LinkedListNode<KvReader> _registration;
    private CostMeter? _meter;
    private bool _isDisposed;

    internal KvReader(
        KvView view,
        ReaderKind kind,
        long firstChange,
        ReaderRegistry.Stripe stripe,
        bool listsOnlyChanges = false
    )
    {
        PinnedIndex = listsOnlyChanges ? long.MaxValue : view.AppliedIndex;
        View = view;
        Kind = kind;
        FirstChange = firstChange;
        Stripe = stripe;
        lock (stripe.Gate)
        {
            _registration = stripe.Open.AddLast(this);
        }
    }

    /// <summary>The state that this reader reads.</summary>
    public KvView View { get; private set; }

    /// <summary>
    /// The oldest revision whose changes this reader can list. This revision does not change while the reader is open.
    /// </summary>
    public long FirstChange { get; }

    /// <summary>Decides how long this reader may pin compacted versions.</summary>
    public ReaderKind Kind { get; }

    /// <summary>
    /// True if this reader pinned memory that was needed at the last check. It has until the next check to finish.
    /// </summary>
    internal bool IsMarkedForExpiry { get; set; }

    /// <summary>The reader pins what retentions had kept at this log index.</summary>
    internal long PinnedIndex { get; }

    internal ReaderRegistry.Stripe Stripe { get; }

    internal VersionStore Store => _isDisposed ? throw new ObjectDisposedException(nameof(KvReader)) : View.Versions;

    /// <summary>Restricts all later reads to the permissions of the given view; see <see cref="KvView.For"/>.</summary>
    public void Restrict(KvView restricted) => View = View.For(restricted.Permissions);

    /// <summary>Finds the version of a key that was newest at a revision.</summary>
    /// <returns>False if the key did not exist at the given revision.</returns>
    public bool TryGet(ReadOnlySpan<byte> key, long revision, out StoredItem item) =>
        TryGet(key, revision, int.MaxValue, out item, out _, out _);

    /// <inheritdoc cref="TryGet(ReadOnlySpan{byte}, long, out StoredItem)"/>
    /// <param name="maxValueBytes">
    /// If the key's value is longer than this, the item is returned without its value.
    /// </param>
    /// <param name="valueBytes">The value's length, even if the value is left out.</param>
    /// <param name="attribution">When the version was written, and by whom.</param>
    public bool TryGet(
        ReadOnlySpan<byte> key,
        long revision,
        int maxValueBytes,
        out StoredItem item,
        out int valueBytes,
        out Attribution attribution
    )
    {
        using StoreLock.LockScope scope = Enter(key, revision);
        KvItemSpan found = Store.Find(key, ChangeId.EndOf(revision)) is { IsTombstone: false } version
            ? version.AsSpan()
            : default;
        valueBytes = found.ValueLength;
        attribution = found.Stamp.Attribution;

        // Version 0 means that the key does not exist.
        if (found.Version == 0)
        {
            item = default;
            return false;
        }

        item = (valueBytes > maxValueBytes ? found.WithoutValue() : found).ToItem();
        return true;
    }

    /// <summary>
    /// Returns the revision that deleted a key, if the key no longer exists at <paramref name="revision"/>. To get a
    /// deleted key's last value, read the key at the returned revision minus 1.
    /// </summary>
    /// <returns>
    /// 0 if the key exists at that revision, never existed, or was deleted at or before its oldest readable revision.
    /// </returns>
    public long DeletedRevision(ReadOnlySpan<byte> key, long revision)
    {
        using StoreLock.LockScope scope = Enter(key, revision);
        return
            Store.Find(key, ChangeId.EndOf(revision)) is { IsTombstone: true } end
            && end.ModRevision > View.Past.Oldest(KvRange.Only(key.ToArray()))
            ? end.ModRevision
            : 0;
    }

    /// <summary>Begins to read a range. The cursor must not be used once this reader is disposed.</summary>
    /// <param name="query">
    /// The query to run. A query from <see cref="KvResult.Deferred"/> can read even a compacted revision, if the
    /// versions are still in memory.
    /// </param>
    public RangeCursor Read(RangeQuery query)
    {
        View.Demand(query.Range);

        // Only a deferred query has a last ordinal, and it may read a compacted revision. Revision 0 is the latest.
        if (query is { LastOrdinal: null, Revision: not 0 })
        {
            CheckRevision(query.Range, query.Revision);
        }

        // A deferred query may see the versions that its own revision replaced.
        if (
            query.LastOrdinal is not null
            && (query.Revision > View.Revision || query.Revision <= View.Past.ErasedBefore(query.Range))
        )
        {
            throw new RevisionCompactedException(query.Revision);
        }

        _meter ??= new CostMeter();
        return new RangeCursor(Store, query, ChangeId.EndOf(View.Revision), _meter);
    }

    /// <summary>Begins a transaction that only reads. It must not be continued once this reader is disposed.</summary>
    /// <exception cref="ArgumentException">The transaction is invalid or is not read-only.</exception>
    public ReadOnlyTransaction Read(KvTransaction transaction)
    {
        ReadOnlyMemory<byte> command = transaction.Encode();
        if (KvCommand.Check(command.Span) is { } error)
        {
            throw new ArgumentException(error, nameof(transaction));
        }

        View.Demand(KvCommand.IsAllowed(command.Span, View.Permissions));
        if (!transaction.OnlyReads)
        {
            throw new ArgumentException("The transaction may write.", nameof(transaction));
        }

        return new ReadOnlyTransaction(TransactionPlan.Decode(command), Store, View);
    }

    /// <summary>
    /// The keys that a range has in the store's latest state, which may be newer than the view; 0 if the store is
    /// disposed. Takes O(log n), and checks no permission.
    /// </summary>
    public long CountLatest(KvRange range)
    {
        using StoreLock.LockScope scope = Store.Lock.Read();
        bool isStoreDisposed = Store.ReclaimedRevision == long.MaxValue;
        return isStoreDisposed ? 0 : Store.CountLive(range);
    }

    /// <summary>Passes the changes after a revision to a visitor, in the order in which they were made.</summary>
    /// <param name="revision">
    /// The revision after which to start. The starting revision must be at least <c>FirstChange - 1</c>, and at most
    /// the view's revision.
    /// </param>
    /// <param name="afterBatch">
    /// Called without the store's lock after each batch of about 256 changes or 256 KiB. The visitor runs under the
    /// lock, so any work beyond copying belongs here.
    /// </param>
    /// <returns>False if the visitor stopped.</returns>
    public bool VisitChanges(long revision, ChangeVisitor visitor, Action? afterBatch = null)
    {
        long position = FindFirstChange(revision);
        long end = View.ChangeCount;
        while (position < end)
        {
            using (Store.EnterRead(ChangeId.EndOf(revision)))
            {
                for (int cost = 0; position < end && cost < VersionStore.ReadBatch; position++)
                {
                    KvItemSpan item = Store.EventAt(position).AsSpan();
                    cost += 1 + (item.Length / KvChangeSpan.BytesPerCost);
                    if (!visitor(new KvChangeSpan(Store, item, ref cost)))
                    {
                        return false;
                    }
                }
            }

            afterBatch?.Invoke();
        }

        return true;
    }

    /// <summary>
    /// True if no key of a range was put or deleted between a revision and <see cref="KvView.FirstChange"/>, although
    /// those changes can no longer be listed. False if one was, or if that cannot be proved. Checks no permission.
    /// </summary>
    /// <param name="after">A revision below <see cref="KvView.FirstChange"/>. Its own changes do not count.</param>
    public bool HasNoDroppedChange(KvRange range, long after)
    {
        long lastDropped = View.FirstChange - 1;
        if (range.IsOneKey && after >= View.ResumableRevision)
        {
            // A key that was deleted and put again has a new revision too, so the key's own revision is proof enough.
            using StoreLock.LockScope scope = Store.EnterRead(ChangeId.EndOf(lastDropped));
            if (Store.Find(range.Start.Span, ChangeId.EndOf(lastDropped)) is { IsTombstone: false } version)
            {
                return version.ModRevision <= after;
            }
        }

        if (View.Table<DroppedDeletionView>().MayHaveAny(range, after))
        {
            return false;
        }

        // Without a deletion, each key that was put still has a version from that time.
        DiffScan scan = new(Store, range, after, lastDropped) { OldestRead = ChangeId.EndOf(lastDropped) };
        for (int batch = 0; batch < MaxProofBatches && !scan.IsOver; batch++)
        {
            if (!scan.VisitBatch((_, _) => false))
            {
                return false;
            }
        }

        return scan.IsOver;
    }

    /// <summary>
    /// Opens another reader of the same view, to be used only for listing changes. The new reader pins only the changes
    /// made after <paramref name="revision"/>. The new reader cannot list changes older than this reader's
    /// <see cref="FirstChange"/>.
    /// </summary>
    public KvReader KeepChangesAfter(long revision) =>
        new(View, Kind, Math.Max(FirstChange, revision + 1), Stripe, listsOnlyChanges: true);

    /// <summary>
    /// Writes the whole state with its history for a backup, without checking permissions. No value is compressed, so
    /// the output does not depend on the builds that received the values.
    /// </summary>
    /// <param name="progress">
    /// Called from time to time with the bytes written so far, so that the caller can limit the rate.
    /// </param>
    /// <exception cref="KvInvariantException">
    /// The state in memory does not match its hash; the written bytes are useless.
    /// </exception>
    public void WriteSnapshot(IBufferWriter<byte> target, Action<long>? progress = null)
    {
        foreach (long writtenBytes in WriteSnapshotInSteps(target))
        {
            progress?.Invoke(writtenBytes);
        }
    }

    /// <summary>
    /// Like <see cref="WriteSnapshot"/>, but writes compressed values as they are in memory. A node's own snapshots
    /// must be written this way, because the lengths of the blocks are replicated state.
    /// </summary>
    /// <param name="progress">
    /// Called from time to time with the bytes written so far, and with their number if no value were compressed.
    /// </param>
    /// <exception cref="KvInvariantException">
    /// The state in memory does not match its hash; the written bytes are useless.
    /// </exception>
    public void WriteCompressedSnapshot(IBufferWriter<byte> target, Action<long, long>? progress = null)
    {
        SnapshotWriter writer = new(Store, View.Summary, target, keepsCompression: true);
        foreach (long writtenBytes in writer.Steps())
        {
            progress?.Invoke(writtenBytes, writer.UncompressedBytes);
        }
    }

    /// <summary>
    /// Writes the snapshot lazily, about 64 KiB per enumeration step, so that the caller can wait for the receiver
    /// between steps. Each step yields the total number of bytes written so far.
    /// </summary>
    /// <exception cref="KvInvariantException">
    /// The state in memory does not match its hash, as in <see cref="WriteSnapshot"/>. A hash mismatch is detected
    /// before the snapshot is complete.
    /// </exception>
    public IEnumerable<long> WriteSnapshotInSteps(IBufferWriter<byte> target) =>
        new SnapshotWriter(Store, View.Summary, target, keepsCompression: false).Steps();

    /// <summary>Ends the scope. Thread-safe and idempotent.</summary>
    public void Dispose()
    {
        _isDisposed = true;
        View.Readers.Remove(_registration);
    }

    /// <summary>Finds the first change after a revision, and returns its position in the event log.</summary>
    internal long FindFirstChange(long revision)
    {
        // The changes are not filtered by key, so the caller must be allowed to read all keys.
        View.Demand(KvRange.From(default));
        ArgumentOutOfRangeException.ThrowIfLessThan(revision + 1, FirstChange);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(revision, View.Revision);
        using StoreLock.LockScope scope = Store.EnterRead(ChangeId.EndOf(revision));
        return Store.FindEventAfter(ChangeId.EndOf(revision));
    }

    private StoreLock.LockScope Enter(scoped ReadOnlySpan<byte> key, long revision)
    {
        View.Demand(key);
        if (revision == View.Revision)
        {
            return Store.EnterRead(ChangeId.EndOf(revision));
        }

        KvRange range = KvRange.Only(key.ToArray());
        CheckRevision(range, revision);
        return Store.EnterRead(ChangeId.EndOf(revision), range);
    }

    private void CheckRevision(KvRange range, long revision)
    {
        if (View.Past.Of(range, revision) != RevisionAvailability.Readable)
        {
            throw new ArgumentOutOfRangeException(
                nameof(revision),
                $"Revision {revision} cannot be read: only {View.Past.Oldest(range)} to {View.Revision} can."
            );
        }
    }
}
