namespace RaftStore.Kv.Mvcc;

/// <summary>Inspects a key that was written between two revisions. The visitor runs under the store's lock.</summary>
/// <param name="older">The key's version at the older revision; null if the key did not exist.</param>
/// <param name="newer">The key's last version up to the newer revision, which may be a tombstone.</param>
/// <returns>False to stop before this key.</returns>
internal delegate bool DiffVisitor(KeyVersion? older, KeyVersion newer);

/// <summary>
/// Finds the keys of a range that were written between two revisions, in key order. The scan skips the subtrees of the
/// index that have not changed, so its cost follows the changes and not the size of the range. It resumes correctly if
/// the store changes meanwhile. Not thread-safe.
/// </summary>
/// <param name="older">A point in history that is not dropped, unless <see cref="OldestRead"/> is set.</param>
/// <param name="newer">A point in history that the store has reached, at or after <paramref name="older"/>.</param>
internal sealed class DiffScan(VersionStore store, KvRange range, ChangeId older, ChangeId newer) : IChangeScan
{
    private readonly ChangeId _older = older;
    private byte[]? _nextKey;

    /// <summary>Scans between the ends of two revisions.</summary>
    internal DiffScan(VersionStore store, KvRange range, long older, long newer)
        : this(store, range, ChangeId.EndOf(older), ChangeId.EndOf(newer)) { }

    /// <inheritdoc/>
    public bool IsOver { get; private set; }

    /// <summary>
    /// Is charged for each key that the scan examines. That includes the unchanged keys of a changed leaf, which differ
    /// between nodes. So only a read may have a meter.
    /// </summary>
    internal CostMeter? Meter { get; init; }

    /// <summary>
    /// The point whose versions must still be in memory. If that is after the older point, the scan may miss keys that
    /// were deleted in between, and may lack a key's older version.
    /// </summary>
    internal ChangeId OldestRead { get; init; } = older;

    /// <summary>True if the scan may also skip the keys that were neither created nor deleted.</summary>
    internal bool SkipsUpdates { get; init; }

    /// <summary>True if a key exists at only one of the two revisions, or has different values.</summary>
    internal static bool Differs(KeyVersion? older, KeyVersion newer) =>
        older is not { } old
            ? !newer.IsTombstone
            : newer.IsTombstone
                || old.StoredBytes != newer.StoredBytes
                || old.AsSpan().CompareValueTo(newer.Value) != 0;

    /// <summary>True if the key has a lease at either revision.</summary>
    internal static bool HasLease(KeyVersion? older, KeyVersion newer) =>
        older is { Stamp.Lease: not 0 } || newer is { IsTombstone: false, Stamp.Lease: not 0 };

    /// <inheritdoc/>
    public bool VisitBatch(DiffVisitor visitor, int maxKeys = VersionStore.ReadBatch)
    {
        using StoreLock.LockScope scope = store.EnterRead(OldestRead, range);
        VersionIndex index = store.Index;
        IndexCursor at = index.Seek(_nextKey is null ? range.Start.Span : _nextKey).Normalized;
        for (long bytes = 0; at.HasSlot; maxKeys--)
        {
            if (SkipsUpdates && at.Leaf.HasSameKeysSince(_older))
            {
                if (at.Leaf.NextRecountedLeaf(_older) is not { } recounted)
                {
                    break;
                }

                // The leaf's first key may have earlier versions in a skipped leaf.
                at = index.Seek(store[recounted.Slots[0].Address].Key).Normalized;
            }
            else if (at.Leaf.IsUnchangedSince(_older))
            {
                if (at.Leaf.NextChangedLeaf(_older, direction: 1, orLive: false) is not { } changed)
                {
                    break;
                }

                at = new IndexCursor(changed, 0);
            }

            index.PrefetchAfter(at);

            ReadOnlySpan<byte> key = store[at.Slot.Address].Key;
            if (range.End is { } end && key.SequenceCompareTo(end.Span) >= 0)
            {
                break;
            }

            bool isFull = maxKeys <= 0 || bytes >= IChangeScan.BatchBytes;
            if (isFull || !TryVisitKey(ref at, key, visitor, ref bytes))
            {
                _nextKey = key.ToArray();
                return isFull;
            }
        }

        IsOver = true;
        return true;
    }

    /// <summary>
    /// Moves the cursor past a key, and visits the key if it was written between the two points. False if the visitor
    /// declined it.
    /// </summary>
    private bool TryVisitKey(ref IndexCursor at, ReadOnlySpan<byte> key, DiffVisitor visitor, ref long bytes)
    {
        // A key costs 1, and 1 more for each KiB.
        Meter?.Charge(1 + (key.Length >> 10));
        bytes += key.Length;

        // The key's slots at the two points. They are the same if the key was not written in between.
        IndexCursor? first = store.Index.FindVersion(at, key, _older);
        IndexCursor? last = store.Index.FindVersion(first ?? at, key, newer);
        at = store.Index.FindVersion(last ?? at, key, ChangeId.Latest)!.Value.Next;
        if (first == last)
        {
            return true;
        }

        KeyVersion? before =
            first is { } found && store[found.Slot.Address] is { IsTombstone: false } live ? live : null;
        bytes += before?.StoredBytes ?? 0;
        return visitor(before, store[last!.Value.Slot.Address]);
    }
}
