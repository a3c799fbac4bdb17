using RaftStore.Kv.Memory;

namespace RaftStore.Kv.Mvcc;

/// <summary>
/// A key's newest version, and the position for its next version. The result is valid until the store changes.
/// </summary>
/// <param name="After">The position after the key's versions.</param>
/// <param name="Newest">The key's newest version in memory, which may be a tombstone; null if there is none.</param>
internal readonly record struct KeyLookupResult(IndexCursor After, KeyVersion? Newest)
{
    /// <summary>True if the key exists.</summary>
    internal bool IsLive => Newest is { IsTombstone: false };

    /// <summary>The newest version if the key exists, otherwise null.</summary>
    internal KeyVersion? Live => IsLive ? Newest : null;
}

/// <summary>
/// The storage engine: all versions of all keys, in an arena, with an index by key and a log by revision (ADR 29).
/// </summary>
/// <remarks>
/// One thread writes, holding <see cref="StoreLock.Write"/>. Other threads read a complete revision under
/// <see cref="EnterRead(ChangeId, EventLog?)"/>, and skip newer versions. The memory layout is not replicated, and may
/// differ between nodes.
/// An <i>event</i> is a version's entry in the log by revision. Dropped versions leave the replicated state, but stay
/// in memory until they are reclaimed. An event that a retention takes over gets a second entry, in that retention's
/// log, which then decides when the event's predecessor is freed (ADR 62).
/// </remarks>
internal sealed class VersionStore : IDisposable
{
    /// <summary>How many keys or events a reader examines before it releases the lock.</summary>
    internal const int ReadBatch = 256;

    /// <summary>An address fits into this many bits.</summary>
    internal const int AddressBits = 43;

    /// <summary>How far from the end <see cref="FindEventAfter"/> probes first.</summary>
    private const int RecentEvents = 32;

    /// <summary>How far <see cref="SlotOf"/> looks around its last result.</summary>
    private const int NearSlots = 4;

    private readonly Arena _arena;

    // The shared log, and then the logs of the retentions.
    private readonly List<EventLog> _logs;

    // The positions in the shared log of the events that a retention has taken over, in ascending order.
    private readonly Queue<long> _retained = new();

    // The events that retentions have dropped, in that order. Each has the position of the oldest event that the shared
    // history had not dropped by then, and the index of the log entry.
    private readonly Queue<(EventLog Log, long Position, long Index)> _released = new();

    private readonly List<(EventLog Log, long Position)> _moving = [];

    // Only a hint: the leaf may have changed since, or left the index, which empties it.
    private IndexCursor _lastSlot = new(new LeafNode(), 0);

    /// <param name="segmentBytes">Tests choose small segments, so that records move often.</param>
    internal VersionStore(int segmentBytes = Arena.DefaultSegmentBytes)
    {
        _arena = new Arena(segmentBytes);
        Index = new VersionIndex(_arena);
        _logs = [Events];
    }

    /// <summary>Raised under the write lock with a version's id, its old address and its new address.</summary>
    internal event Action<ChangeId, long, long>? Moved;

    internal StoreLock Lock { get; } = new();

    internal VersionIndex Index { get; }

    /// <summary>The log of the history that all keys share.</summary>
    internal EventLog Events { get; } = new();

    /// <summary>Shared events up to this revision, and the versions that they replaced, may be freed.</summary>
    internal long ReclaimedRevision => Events.ReclaimedRevision;

    /// <summary>The dropped notes of the revisions that the shared log still has, for the archive.</summary>
    internal SortedDictionary<long, ChangeNote> DroppedNotes { get; } = [];

    /// <summary>What a retention had dropped by this log index may be freed.</summary>
    internal long ReclaimedIndex { get; private set; }

    /// <summary>The approximate resident memory, in bytes.</summary>
    internal long MemoryBytes => _arena.UsedBytes + Index.MemoryBytes + Events.MemoryBytes;

    /// <summary>
    /// The part of <c>MemoryBytes</c> that is free space in partly used segments. Threads other than the apply thread
    /// may read an inexact value.
    /// </summary>
    internal long FreedBytes => Math.Max(0, _arena.UsedBytes - _arena.LiveBytes);

    /// <summary>
    /// Events are reclaimed in the order in which they were dropped, so that a key always loses its oldest version.
    /// </summary>
    private bool IsReleasedNext => _released.Count > 0 && _released.Peek().Position <= Events.Start;

    /// <summary>The version at an address.</summary>
    internal KeyVersion this[long address] => new(_arena, address);

    /// <summary>The version created by the event at this position.</summary>
    internal KeyVersion EventAt(long position) => this[Events[position]];

    /// <summary>Prefetches what a deletion a few events ahead has deleted, for a scan of the shared log.</summary>
    internal void PrefetchDeletedAfter(long position)
    {
        const int Ahead = 8;
        if (position + Ahead < Events.End && EventAt(position + Ahead) is { IsTombstone: true } tombstone)
        {
            _arena.Prefetch(tombstone.DeletedAddress);
        }
    }

    /// <summary>The id of the version at an address, without decoding the rest.</summary>
    internal ChangeId IdAt(long address) => KeyVersion.IdAt(_arena, address);

    /// <inheritdoc cref="KeyVersion.ItemAt"/>
    internal KvItemSpan ItemAt(long address) => KeyVersion.ItemAt(_arena, address);

    /// <summary>Takes the read lock for a read at the given point in history.</summary>
    /// <exception cref="RevisionCompactedException">The versions to read have been reclaimed.</exception>
    /// <param name="log">The log whose later events are needed; null for the shared one.</param>
    internal StoreLock.LockScope EnterRead(ChangeId asOf, EventLog? log = null)
    {
        StoreLock.LockScope scope = Lock.Read();
        if (!(log ?? Events).Reaches(asOf))
        {
            scope.Dispose();
            throw new RevisionCompactedException(asOf.Revision);
        }

        return scope;
    }

    /// <summary>Takes the read lock for a read of a range's versions, which any log may have kept.</summary>
    /// <exception cref="RevisionCompactedException">The versions to read have been reclaimed.</exception>
    internal StoreLock.LockScope EnterRead(ChangeId asOf, scoped in KvRange range)
    {
        StoreLock.LockScope scope = Lock.Read();
        foreach (EventLog log in _logs)
        {
            if (log.Reaches(asOf) && (log == Events || log.Range.Contains(range)))
            {
                return scope;
            }
        }

        scope.Dispose();
        throw new RevisionCompactedException(asOf.Revision);
    }

    /// <summary>Looks up a key before a write.</summary>
    /// <param name="key">The key.</param>
    /// <param name="likelyLeaf">
    /// The leaf that probably holds the key. The hint may be any B+tree node, even one that has been removed from the
    /// tree; see <see cref="VersionIndex.FindLeaves"/>.
    /// </param>
    internal KeyLookupResult Find(ReadOnlySpan<byte> key, IndexNode? likelyLeaf = null)
    {
        // The likelyLeaf hint may be wrong. Trust the hint only if the key sorts between two slots of that leaf.
        if (
            likelyLeaf is LeafNode { Count: > 1 } leaf
            && Index.SeekIn(leaf, key, ChangeId.Latest) is { Position: > 0, HasSlot: true } inside
        )
        {
            return new KeyLookupResult(inside, VersionBefore(inside, key));
        }

        IndexCursor after = Index.Seek(key, ChangeId.Latest);
        return new KeyLookupResult(after, VersionBefore(after, key));
    }

    /// <summary>
    /// The key's newest version at the given point in history; null if there was none. The version may be a tombstone.
    /// </summary>
    internal KeyVersion? Find(ReadOnlySpan<byte> key, ChangeId asOf) => VersionBefore(Index.Seek(key, asOf), key);

    /// <summary>The version that an event replaced or deleted; null if the event created the key.</summary>
    internal KeyVersion? FindReplaced(ReadOnlySpan<byte> key, in VersionMetadata stamp) =>
        stamp.Version == 1 ? null : Find(key, stamp.Id with { Ordinal = stamp.Ordinal - 1 });

    /// <summary>True if the version's key has no later one. Only the writer may call this.</summary>
    internal bool IsNewest(in KeyVersion version) => SlotOf(version).Slot.State != VersionState.Superseded;

    /// <summary>Adds a key's next version.</summary>
    /// <param name="was">The result of <c>Find</c> for the key.</param>
    /// <param name="stamp">The new version's metadata, whose change id must be after that of the key's newest version.
    /// To append a tombstone, the key must currently exist. A tombstone ignores the <paramref name="key"/> and
    /// <paramref name="value"/> arguments.</param>
    /// <param name="isEvent">
    /// True to add the version to the event log. Pass false while loading; see <see cref="EndLoading"/>.
    /// </param>
    internal KeyVersion Append(
        in KeyLookupResult was,
        ReadOnlySpan<byte> key,
        StoredValue value,
        in VersionMetadata stamp,
        bool isEvent = true
    )
    {
        KeyVersion older = was.Newest.GetValueOrDefault();
        KvInvariant.Check(
            was.Newest is null || stamp.Id.IsAfter(older.Stamp.Id),
            "a key was written twice by one change"
        );
        KvInvariant.Check(!stamp.IsTombstone || older.Version > 0, "a key that does not exist was deleted");
        KeyVersion version = stamp.IsTombstone
            ? KeyVersion.CreateTombstone(_arena, older.Address, stamp)
            : KeyVersion.Create(_arena, key, value, stamp);
        if (was.Newest is not null)
        {
            VersionIndex.Replace(
                was.After.Previous!.Value,
                new IndexSlot(older.Address, VersionState.Superseded),
                stamp.ModRevision
            );
        }

        Index.Insert(
            was.After,
            new IndexSlot(version.Address, stamp.IsTombstone ? VersionState.Deleted : VersionState.Live),
            stamp.ModRevision,
            createsOrDeletes: stamp.Version <= 1
        );
        if (isEvent)
        {
            Events.Append(version.Address);
        }

        return version;
    }

    /// <summary>The position of the first event after the given change.</summary>
    /// <param name="key">Among events with the same <paramref name="id"/>, the search returns the first whose key is
    /// greater than this key. Pass an empty key to skip all events with the given id.</param>
    /// <param name="log">Null for the shared log.</param>
    internal long FindEventAfter(ChangeId id, ReadOnlySpan<byte> key = default, EventLog? log = null)
    {
        log ??= Events;
        long low = log.Start;
        for (long high = log.End; low < high; )
        {
            // Watches look for one of the latest events, so the first probe is near the end.
            long middle = Math.Max((low + high) >> 1, high == log.End ? high - RecentEvents : low);
            KeyVersion found = this[log[middle]];
            int order = found.Stamp.Id.CompareTo(id);
            if (order > 0 || (order == 0 && !key.IsEmpty && found.Key.SequenceCompareTo(key) > 0))
            {
                high = middle;
            }
            else
            {
                low = middle + 1;
            }
        }

        return low;
    }

    /// <summary>The live keys that a range has now, in O(log n). The caller must hold the lock.</summary>
    internal long CountLive(in KvRange range)
    {
        if (range.IsEmpty)
        {
            return 0;
        }

        if (range.IsOneKey)
        {
            return Find(range.Start.Span).IsLive ? 1 : 0;
        }

        IndexCursor end = range.End is { } last ? Index.Seek(last.Span) : Index.End;
        return end.Rank().LiveKeys - Index.Seek(range.Start.Span).Rank().LiveKeys;
    }

    /// <summary>Charges for deleting a range: by the number of its keys, or by their length if that is more.</summary>
    internal void ChargeDelete(in KvRange range, CostMeter meter)
    {
        long count = CountLive(range);
        long cost = CostMeter.DeleteCost * count;
        long bytes = 0;
        IndexCursor at = Index.Seek(range.Start.Span);

        // Stop once the request is too costly, so that the limit bounds this work too.
        for (long measured = 0; measured < count && meter.Used + cost <= meter.Limit; measured++)
        {
            at = at.SkipDead(ChangeId.Latest, direction: 1)!.Value;
            Index.PrefetchAfter(at);
            bytes += this[at.Slot.Address].Key.Length;
            cost = Math.Max(cost, bytes / CostMeter.KeyBytesPerCost);
            at = at.Next;
        }

        meter.Charge(cost);
    }

    /// <summary>
    /// Takes over the memory and the index leaves of a store whose versions all sort after this store's. Neither store
    /// may have events yet.
    /// </summary>
    /// <param name="later">Must not be empty, and must not begin with a tombstone. It is useless afterwards.</param>
    internal void Append(VersionStore later)
    {
        LeafNode? leaf = later.Index.Seek(key: []).Leaf;
        long addressOffset = _arena.Append(later._arena);

        // The first key may have older versions in this store.
        KeyVersion first = this[leaf.Slots[0].Address + addressOffset];
        if (VersionBefore(Index.End, first.Key) is { } older)
        {
            IndexSlot superseded = new(older.Address, VersionState.Superseded);
            VersionIndex.Replace(Index.End.Previous!.Value, superseded, first.ModRevision);
        }

        while (leaf is not null)
        {
            LeafNode? next = leaf.Next;
            Relocate(leaf, addressOffset);
            Index.Append(leaf);
            leaf = next;
        }
    }

    /// <summary>Finishes loading: puts the versions after the dropped revision into the event log.</summary>
    /// <param name="droppedRevision">History begins after this revision.</param>
    /// <param name="history">Has counted the versions after that revision.</param>
    /// <returns>False if the ordinals of a revision are not 0, 1, 2 and so on. The store is then useless.</returns>
    internal bool EndLoading(long droppedRevision, EventCounts history)
    {
        const long NoAddress = -1;
        Events.ReclaimedRevision = droppedRevision;
        long eventCount = history.Accumulate();
        while (Events.End < eventCount)
        {
            Events.Append(NoAddress);
        }

        for (IndexCursor at = Index.Seek(key: []); eventCount > 0 && at.HasSlot; at = at.Next)
        {
            Index.PrefetchAfter(at);
            ChangeId id = IdAt(at.Slot.Address);
            if (id.Revision <= droppedRevision)
            {
                continue;
            }

            long position = history.PositionOf(id);
            if (position < eventCount)
            {
                Events[position] = at.Slot.Address;
            }
        }

        // A wrong ordinal leaves a position empty. Checking that here saves the loop above a cache miss per event.
        for (long position = 0; position < eventCount; position++)
        {
            if (Events[position] == NoAddress)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Creates the log of a retention, which will take over a range's events after a revision.</summary>
    internal EventLog AddLog(KvRange range, long after)
    {
        _logs.Add(new EventLog(range) { ReclaimedRevision = after });
        return _logs[^1];
    }

    /// <summary>Hands the shared event at a position over to a retention's log.</summary>
    internal void Retain(long position, EventLog log)
    {
        log.Append(Events[position]);
        _retained.Enqueue(position);
    }

    /// <summary>Gives up the next event of a retention's log. After the last one, this gives up the log.</summary>
    /// <param name="position">The oldest event that the shared history has not dropped.</param>
    /// <param name="index">The current log entry. Readers of earlier ones still need the event.</param>
    internal void Release(EventLog log, long position, long index) => _released.Enqueue((log, position, index));

    /// <summary>True if <see cref="ReclaimOldestEvent"/> would free nothing that readers need.</summary>
    /// <param name="revision">The oldest revision whose shared events are needed.</param>
    /// <param name="index">The oldest log index whose retained events are needed.</param>
    internal bool CanReclaim(long revision, long index) =>
        IsReleasedNext
            ? _released.Peek().Index <= index
            : Events.Start < Events.End && IdAt(Events[Events.Start]).Revision < revision;

    /// <summary>
    /// Removes the event that was dropped first. Unless a retention has taken it over, frees the version that it
    /// replaced, and the tombstone of a deletion.
    /// </summary>
    internal void ReclaimOldestEvent()
    {
        EventLog log = Events;
        if (IsReleasedNext)
        {
            (log, _, ReclaimedIndex) = _released.Dequeue();
        }

        if (log.Start == log.End)
        {
            log.ReclaimedRevision = long.MaxValue;
            _logs.Remove(log);
            return;
        }

        bool isRetained = log == Events && _retained.TryPeek(out long position) && position == log.Start;
        KeyVersion oldest = this[log[log.Start]];
        log.RemoveFirst();
        log.ReclaimedRevision = oldest.ModRevision;
        DroppedNotes.Remove(oldest.ModRevision);
        if (isRetained)
        {
            _retained.Dequeue();
        }
        else if (oldest.IsTombstone)
        {
            KeyVersion deleted = this[oldest.DeletedAddress];
            Remove(SlotOf(oldest));
            Remove(SlotOf(deleted));
        }
        else if (oldest.Version > 1)
        {
            Remove(SlotOf(oldest).Previous!.Value);
        }
    }

    /// <inheritdoc cref="Arena.IsFragmented"/>
    internal bool IsFragmented(int divisor) => _arena.IsFragmented(divisor);

    /// <summary>
    /// Moves one version out of a sparse segment. Call this method only while <see cref="IsFragmented"/> is true.
    /// </summary>
    internal void MoveOneVersion()
    {
        KeyVersion version = this[_arena.NextToMove()];
        IndexCursor at = SlotOf(version);

        // The version's events, if it still has any. Search before the move, which frees the old record.
        _moving.Clear();
        foreach (EventLog log in _logs)
        {
            if (version.ModRevision >= log.ReclaimedRevision && log.Range.Contains(version.Key))
            {
                _moving.Add((log, FindEventAfter(version.Stamp.Id, version.Key, log) - 1));
            }
        }

        long address = _arena.Move(version.Address);
        VersionIndex.Replace(at, new IndexSlot(address, at.Slot.State));
        foreach ((EventLog log, long position) in _moving)
        {
            if (position >= log.Start && log[position] == version.Address)
            {
                log[position] = address;
            }
        }

        // A tombstone holds the address of the version that it deletes.
        if (at.Slot.State == VersionState.Superseded && this[at.Next.Slot.Address] is { IsTombstone: true } tombstone)
        {
            tombstone.DeletedAddress = address;
        }

        Moved?.Invoke(version.Stamp.Id, version.Address, address);
    }

    /// <summary>Frees all memory. After this call, every read throws <c>RevisionCompactedException</c>.</summary>
    public void Dispose()
    {
        using StoreLock.LockScope scope = Lock.Write();
        _logs.ForEach(log => log.ReclaimedRevision = long.MaxValue);
        _arena.Dispose();
    }

    /// <summary>The version before a position, if it belongs to the given key; otherwise null.</summary>
    internal KeyVersion? VersionBefore(IndexCursor position, ReadOnlySpan<byte> key) =>
        position.Previous is { } at
        && at.Leaf.Heads.MayEqual(at.Position, key)
        && KeyVersion.KeyAt(_arena, at.Slot.Address).SequenceEqual(key)
            ? this[at.Slot.Address]
            : null;

    /// <summary>Finds a version's slot in the index.</summary>
    /// <remarks>The keys of a range delete are dropped in their order, so a slot is often near the last one.</remarks>
    private IndexCursor SlotOf(in KeyVersion version)
    {
        ReadOnlySpan<IndexSlot> slots = _lastSlot.Leaf.Slots;
        int end = Math.Min(slots.Length, _lastSlot.Position + NearSlots + 1);
        for (int position = Math.Max(0, _lastSlot.Position - NearSlots); position < end; position++)
        {
            if (slots[position].Address == version.Address)
            {
                _lastSlot = _lastSlot with { Position = position };
                return _lastSlot;
            }
        }

        IndexCursor? at = Index.Seek(version.Key, version.Stamp.Id).Previous;
        KvInvariant.Check(
            at?.Slot.Address == version.Address,
            "the arena holds a version that the index does not hold"
        );
        _lastSlot = at!.Value;
        return _lastSlot;
    }

    /// <summary>Adds an offset to the addresses in a leaf, and to those in its tombstones.</summary>
    private void Relocate(LeafNode leaf, long addressOffset)
    {
        foreach (ref IndexSlot slot in leaf.Slots)
        {
            slot = new IndexSlot(slot.Address + addressOffset, slot.State);
            if (slot.State != VersionState.Live && this[slot.Address] is { IsTombstone: true } tombstone)
            {
                tombstone.DeletedAddress += addressOffset;
            }
        }
    }

    private void Remove(IndexCursor at)
    {
        IndexSlot slot = at.Slot;
        KvInvariant.Check(slot.State != VersionState.Live, "a live version was reclaimed");
        Index.Remove(at);
        _arena.Free(slot.Address);
    }
}
