namespace RaftStore.Kv.Mvcc;

/// <summary>Inspects a key that was written between two revisions. The visitor runs under the store's lock.</summary>
/// <param name="older">The key's version at the older revision; null if the key did not exist.</param>
/// <param name="newer">The key's last version up to the newer revision, which may be a tombstone.</param>
/// <returns>False to stop before this key.</returns>
internal delegate bool DiffVisitor(KeyVersion? older, KeyVersion newer);

/// <summary>Finds the keys of a range that were written between two revisions, in key order. The scan skips the subtrees of the index that have not changed,
/// so its cost follows the changes and not the size of the range. It resumes correctly if the store changes meanwhile. Not thread-safe.</summary>
/// <param name="older">A revision that is not dropped.</param>
/// <param name="newer">A complete revision, at least <paramref name="older"/>.</param>
internal sealed class DiffScan(VersionStore store, KeyRange range, long older, long newer)
{
    /// <summary>A batch ends early once the visited versions have this many bytes, because a visitor may compare their values.</summary>
    private const int BatchBytes = 256 << 10;

    private readonly ChangeId _older = ChangeId.EndOf(older);
    private readonly ChangeId _newer = ChangeId.EndOf(newer);
    private byte[]? _nextKey;

    /// <summary>True once the scan has reached the end of the range.</summary>
    internal bool IsOver { get; private set; }

    /// <summary>The keys examined so far. That includes the unchanged keys of every leaf that has a changed one.</summary>
    internal long Examined { get; private set; }

    /// <summary>True if a key exists at only one of the two revisions, or has different values.</summary>
    internal static bool Differs(KeyVersion? older, KeyVersion newer) => older is not { } old ? !newer.IsTombstone
        : newer.IsTombstone || old.StoredBytes != newer.StoredBytes || old.AsSpan().CompareValueTo(newer.Value) != 0;

    /// <summary>True if the key has a lease at either revision.</summary>
    internal static bool HasLease(KeyVersion? older, KeyVersion newer) =>
        older is { Stamp.Lease: not 0 } || newer is { IsTombstone: false, Stamp.Lease: not 0 };

    /// <summary>Passes the next few written keys to a visitor, under the read lock.</summary>
    /// <param name="maxKeys">Maximum number of keys to examine, including those that were not written.</param>
    /// <returns>False if the visitor returned false.</returns>
    /// <exception cref="RevisionCompactedException">The versions to read have been reclaimed.</exception>
    internal bool VisitBatch(DiffVisitor visitor, int maxKeys = VersionStore.ReadBatch)
    {
        using StoreLock.LockScope scope = store.EnterRead(_older);
        VersionIndex index = store.Index;
        IndexCursor at = index.Seek(_nextKey is null ? range.Start.Span : _nextKey).Normalized;
        for (long bytes = 0; at.HasSlot; maxKeys--)
        {
            // Only the last key of an unchanged subtree can have newer versions, in the next leaf.
            for (IndexNode? node = at.Leaf; node?.IsUnchangedSince(_older) == true; node = node.Parent)
            {
                LeafNode edge = node.Edge(isFirst: false);
                at = new IndexCursor(edge, edge.Count - 1);
            }

            ReadOnlySpan<byte> key = store[at.Slot.Address].Key;
            if (range.End is { } end && key.SequenceCompareTo(end.Span) >= 0)
            {
                break;
            }

            bool isFull = maxKeys <= 0 || bytes >= BatchBytes;
            if (isFull || !TryPass(ref at, key, visitor, ref bytes))
            {
                _nextKey = key.ToArray();
                return isFull;
            }
        }

        IsOver = true;
        return true;
    }

    private bool TryPass(ref IndexCursor at, ReadOnlySpan<byte> key, DiffVisitor visitor, ref long bytes)
    {
        IndexCursor afterOlder = store.Index.SeekFrom(at, key, _older);
        IndexCursor afterNewer = store.Index.SeekFrom(afterOlder, key, _newer);
        at = store.Index.SeekFrom(afterNewer, key, ChangeId.Latest);
        (bytes, Examined) = (bytes + key.Length, Examined + 1);
        if (afterNewer == afterOlder)
        {
            return true;
        }

        KeyVersion last = store.VersionBefore(afterNewer, key)!.Value;
        KeyVersion? first = store.VersionBefore(afterOlder, key) is { IsTombstone: false } live ? live : null;
        bytes += first?.StoredBytes ?? 0;
        return visitor(first, last);
    }
}
