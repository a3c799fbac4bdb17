namespace RaftStore.Kv.Mvcc;

/// <summary>
/// Scans a range at one point in history. The scan resumes at the right key even if the store has changed meanwhile.
/// Not thread-safe.
/// </summary>
/// <param name="isReverse">True to start with the last key.</param>
internal sealed class RangeScan(VersionStore store, KvRange range, ChangeId asOf, bool isReverse = false)
{
    /// <summary>Scanning this many keys takes about as long as writing one version.</summary>
    internal const int KeysPerStep = 32;

    /// <summary>A batch ends early once it has visited this many bytes of keys and values.</summary>
    private const int BatchBytes = 256 << 10;

    /// <summary>A key costs 1, and 1 more for every so many of its bytes.</summary>
    private const int KeyBytesPerCost = 1 << 10;

    // _position is valid only while the index's generation equals _generation, which is -1 before the first batch.
    private IndexCursor _position;
    private long _generation = -1;

    // The last key scanned. The scan resumes after this key.
    private byte[] _lastKey = [];
    private int _lastKeyBytes;

    /// <summary>True once the scan has reached the end of the range.</summary>
    internal bool IsOver { get; private set; }

    /// <summary>
    /// Is charged for each key that the scan examines. As of <see cref="ChangeId.Latest"/>, those are exactly the live
    /// keys.
    /// </summary>
    internal CostMeter? Meter { get; init; }

    /// <summary>The address of the version that the visitor is looking at.</summary>
    internal long VisitedAddress { get; private set; }

    /// <summary>Passes the next few keys to a visitor, under the read lock.</summary>
    /// <param name="maxKeys">
    /// Maximum number of keys to examine, including keys that are skipped because they did not exist at the scanned
    /// revision.
    /// </param>
    /// <returns>
    /// False if the visitor returned false for a key. The next call starts again with the key that the visitor
    /// declined.
    /// </returns>
    /// <exception cref="RevisionCompactedException">The versions to read have been reclaimed.</exception>
    internal bool VisitBatch(ItemVisitor visitor, int maxKeys = VersionStore.ReadBatch)
    {
        using StoreLock.LockScope scope = store.EnterRead(asOf, range);
        if (!IsOver && _generation != store.Index.Generation)
        {
            _position = FindPosition();
            _generation = store.Index.Generation;
            Meter?.CountSearch();
        }

        IndexCursor position = _position;
        scoped ReadOnlySpan<byte> lastKey = [];
        for (long bytes = 0; !IsOver && maxKeys > 0 && bytes < BatchBytes; maxKeys--)
        {
            IndexCursor? live = isReverse
                ? position.Previous?.SkipDead(asOf, direction: -1)
                : position.SkipDead(asOf, direction: 1);
            if (live is not { } at)
            {
                IsOver = true;
                return true;
            }

            store.Index.PrefetchAfter(at);
            IndexSlot slot = at.Slot;
            KvItemSpan item = store.ItemAt(slot.Address);
            ReadOnlySpan<byte> key = item.Key;
            if (IsBeyondRange(key))
            {
                IsOver = true;
                return true;
            }

            Meter?.Charge(1 + (key.Length / KeyBytesPerCost));
            IndexCursor next = isReverse ? at : at.Next;
            VisitedAddress = slot.Address;

            // If the key has several versions, find the one of the scanned time, and let next skip the others. If
            // there is none that old, the item is too new as well, and is not visited.
            bool hasOtherVersions =
                slot.State == VersionState.Superseded
                || (isReverse && at.Previous?.Slot.State == VersionState.Superseded);
            if (hasOtherVersions && FindVersion(at, key, out next) is { } visible)
            {
                VisitedAddress = visible.Slot.Address;
                item = store.ItemAt(VisitedAddress);
            }

            if (!item.Stamp.IsTombstone && !item.Stamp.Id.IsAfter(asOf) && !visitor(item))
            {
                SavePosition(position, lastKey);
                return false;
            }

            bytes += item.Length;
            position = next;
            lastKey = key;
        }

        SavePosition(position, lastKey);
        return true;
    }

    /// <summary>
    /// Finds a key's version at the scanned point in history, and the position from which the scan continues after that
    /// key.
    /// </summary>
    /// <returns>Null if the key has no version that old.</returns>
    private IndexCursor? FindVersion(IndexCursor at, ReadOnlySpan<byte> key, out IndexCursor next)
    {
        IndexCursor oldest = isReverse ? store.Index.Seek(key).Normalized : at;
        IndexCursor? found = store.Index.FindVersion(oldest, key, asOf);
        next = isReverse ? oldest : store.Index.FindVersion(found ?? at, key, ChangeId.Latest)!.Value.Next;
        return found;
    }

    private bool IsBeyondRange(ReadOnlySpan<byte> key) =>
        isReverse
            ? key.SequenceCompareTo(range.Start.Span) < 0
            : range.End is { } end && key.SequenceCompareTo(end.Span) >= 0;

    private void SavePosition(IndexCursor position, ReadOnlySpan<byte> lastKey)
    {
        _position = position;
        if (lastKey.IsEmpty)
        {
            return;
        }

        if (_lastKey.Length < lastKey.Length)
        {
            _lastKey = new byte[2 * lastKey.Length];
        }

        lastKey.CopyTo(_lastKey);
        _lastKeyBytes = lastKey.Length;
    }

    private IndexCursor FindPosition()
    {
        VersionIndex index = store.Index;
        if (_lastKeyBytes > 0)
        {
            return index.Seek(_lastKey.AsSpan(0, _lastKeyBytes), isReverse ? default : ChangeId.Latest).Normalized;
        }

        if (!isReverse)
        {
            return index.Seek(range.Start.Span).Normalized;
        }

        return range.End is { } end ? index.Seek(end.Span) : index.End;
    }
}
