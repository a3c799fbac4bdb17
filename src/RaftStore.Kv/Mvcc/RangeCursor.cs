namespace RaftStore.Kv.Mvcc;

/// <summary>
/// Reads the items of a <see cref="RangeQuery"/> a few at a time, so that a long response needs little memory. Not
/// thread-safe.
/// </summary>
/// <remarks>
/// Long work is done in time slices, which the request's <see cref="CostMeter"/> measures. Every method throws
/// <see cref="RevisionCompactedException"/> if the versions to read have been reclaimed.
/// <para>
/// In key order, the items go straight from the scan to the visitor. Any other order has two phases: <see cref="Sort"/>
/// scans the range and keeps copies of the first items, and then those are passed on. <see cref="TryCount"/> and
/// <see cref="TryMeasureSorting"/> have scans of their own, and do not move the cursor.
/// </para>
/// </remarks>
public sealed class RangeCursor
{
    /// <summary>The memory overhead of each item during sorting, in bytes.</summary>
    private const int SortedItemBytes = 128;

    /// <summary>Copying this many bytes into the sort buffer costs as much as one more item.</summary>
    private const int SortedBytesPerCost = 256;

    private const int BatchBytes = 64 << 10;

    private readonly VersionStore _store;
    private readonly ChangeId _asOf;
    private readonly CostMeter _meter;
    private RangeScan _scan;
    private List<(byte[] KeyAndValue, int KeyBytes, VersionMetadata Stamp)>? _sorted;
    private bool _isSortDone;

    // The progress of TryMeasureSorting: its own scan, the bytes of all items so far, and those of the largest.
    private (RangeScan? Scan, long Total, long Largest) _measured;

    // How many items a visitor has accepted.
    private int _taken;
    private RangeCount? _count;

    /// <param name="asOf">The point in history to read at, unless the query specifies a revision.</param>
    /// <param name="meter">The request's meter. All its cursors share a time slice.</param>
    internal RangeCursor(VersionStore store, RangeQuery query, ChangeId asOf, CostMeter meter)
    {
        _meter = meter;
        _store = store;
        Query = query;
        _asOf = query.Revision == 0 ? asOf : new ChangeId(query.Revision, query.LastOrdinal ?? int.MaxValue);
        _scan = BeginScan();
    }

    /// <summary>The query that this cursor reads.</summary>
    public RangeQuery Query { get; }

    /// <summary>
    /// True if <see cref="RangeQuery.Limit"/> left out items. This flag is valid only after the last item has been
    /// read.
    /// </summary>
    public bool More { get; private set; }

    /// <summary>True if the last call ended because its time slice was over, and not because of its visitor.</summary>
    public bool IsSliceOver { get; private set; }

    private bool NeedsSorting => Query.Order != RangeSortOrder.Key && !Query.CountOnly;

    private int Limit => Query.Limit == 0 ? int.MaxValue : Query.Limit;

    /// <summary>
    /// The capacity of the sort buffer: twice the items that <see cref="Sort"/> keeps. When the buffer is full, it is
    /// sorted and its second half is discarded.
    /// </summary>
    private long MaxSortedItems => (2L * Limit) + 2;

    /// <summary>Counts the keys in the range for one time slice, ignoring the query's limit and filters.</summary>
    /// <returns>False if the count is not known yet. The next call continues.</returns>
    public bool TryCount(out long count)
    {
        _count ??= new RangeCount(_store, Query.Range, _asOf, _meter);
        bool isKnown = _count.TryFinish();
        count = _count.Result ?? 0;
        return isKnown;
    }

    /// <summary>
    /// Measures the memory for sorting, for one time slice. Unless the query is in key order, that has to read the
    /// whole range.
    /// </summary>
    /// <param name="peakBytes">The most memory that sorting needs; 0 for key order.</param>
    /// <returns>False if the result is not known yet. The next call continues.</returns>
    public bool TryMeasureSorting(out long peakBytes)
    {
        bool isOver = !NeedsSorting || Scan(_measured.Scan ??= BeginScan(), AddToMeasured);
        peakBytes = Math.Min(_measured.Total, _measured.Largest * MaxSortedItems);
        return isOver;
    }

    /// <summary>Passes the remaining items to a visitor.</summary>
    /// <returns>
    /// True after the last item. False if the visitor declined an item; the next call begins with that item.
    /// </returns>
    public bool Visit(ItemVisitor visitor)
    {
        while (!VisitSlice(visitor))
        {
            if (!IsSliceOver)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>
    /// Like <see cref="Visit(ItemVisitor)"/>, but also returns false after one time slice. A filter or a sort can
    /// examine many keys for each item, so the visitor cannot limit the work itself.
    /// </summary>
    public bool VisitSlice(ItemVisitor visitor)
    {
        IsSliceOver = false;
        if (Query.CountOnly || More)
        {
            return true;
        }

        if (!NeedsSorting)
        {
            // Offer also stops the scan at the query's limit. It then sets More, and the read is complete.
            bool isRangeOver = Scan(_scan, (in KvItemSpan item) => !Matches(item) || Offer(item, visitor));
            return isRangeOver || More;
        }

        _sorted ??= [];
        Sort(_sorted);
        while (_isSortDone && _taken < _sorted.Count)
        {
            (byte[] keyAndValue, int keyBytes, VersionMetadata stamp) = _sorted[_taken];
            _meter.Charge(1);
            if (TryEndSlice() || !Offer(new KvItemSpan(keyAndValue, keyBytes, stamp), visitor))
            {
                return More;
            }
        }

        return _isSortDone;
    }

    /// <summary>Goes back to the first item.</summary>
    /// <param name="keepsSorted">False to free the sorted items. They are sorted again if they are read again.</param>
    public void Reset(bool keepsSorted = true)
    {
        _isSortDone &= keepsSorted;
        _scan = BeginScan();
        _taken = 0;
        More = false;
        if (!_isSortDone)
        {
            _sorted = null;
        }
    }

    /// <summary>Enumerates the remaining items. The items are copied lazily, about 64 KiB at a time.</summary>
    public IEnumerable<StoredItem> Items() => Batches().SelectMany(batch => batch);

    /// <summary>
    /// Like <see cref="Items"/>, but a batch also ends with the time slice, even if it is empty. A batch is valid until
    /// the next one.
    /// </summary>
    public IEnumerable<IReadOnlyList<StoredItem>> Batches()
    {
        List<StoredItem> batch = [];
        bool isOver = false;
        while (!isOver)
        {
            long bytes = 0;
            isOver = VisitSlice(
                (in KvItemSpan item) =>
                {
                    if (bytes >= BatchBytes)
                    {
                        return false;
                    }

                    bytes += SortedItemBytes + item.Length;
                    batch.Add(item.ToItem());
                    return true;
                }
            );
            yield return batch;
            batch.Clear();
        }
    }

    /// <summary>
    /// The size of the remaining items in a <see cref="KvResult"/>, in bytes. Counting stops beyond
    /// <paramref name="maxBytes"/>.
    /// </summary>
    internal long MeasureResult(long maxBytes)
    {
        long bytes = 0;
        Visit(
            (in KvItemSpan item) =>
            {
                bytes += KvResult.ItemBytes + item.Length;
                return bytes <= maxBytes;
            }
        );
        Reset();
        return bytes;
    }

    /// <summary>See <see cref="TryMeasureSorting"/>.</summary>
    internal long MeasureSorting()
    {
        long bytes;
        while (!TryMeasureSorting(out bytes)) { }

        return bytes;
    }

    private bool AddToMeasured(in KvItemSpan item)
    {
        long bytes = Matches(item) ? SortedItemBytes + ToSort(item).Length : 0;
        _measured.Total += bytes;
        _measured.Largest = Math.Max(_measured.Largest, bytes);
        return true;
    }

    private bool TryEndSlice()
    {
        IsSliceOver = _meter.TryEndSlice();
        return IsSliceOver;
    }

    private RangeScan BeginScan() =>
        new(_store, Query.Range, _asOf, Query.IsDescending && !NeedsSorting) { Meter = _meter };

    /// <summary>Continues a scan. True at its end; false if the visitor or the time slice stopped it.</summary>
    private bool Scan(RangeScan scan, ItemVisitor visitor)
    {
        while (!scan.IsOver && !TryEndSlice())
        {
            if (!scan.VisitBatch(visitor))
            {
                return false;
            }
        }

        return scan.IsOver;
    }

    private bool Matches(in KvItemSpan item) =>
        Query.Created.Allow(item.CreateRevision) && Query.Modified.Allow(item.ModRevision);

    /// <summary>Passes an item to the visitor, unless the limit is reached. True if the visitor accepted it.</summary>
    private bool Offer(in KvItemSpan item, ItemVisitor visitor)
    {
        More = _taken == Limit;
        bool isTaken = !More && visitor(Query.KeysOnly ? item.WithoutValue() : item);
        _taken += isTaken ? 1 : 0;
        return isTaken;
    }

    private KvItemSpan ToSort(in KvItemSpan item) =>
        Query.KeysOnly && Query.Order != RangeSortOrder.Value ? item.WithoutValue() : item;

    /// <summary>
    /// Continues to collect the first items in the query's order. One item more than the query's limit is kept, so that
    /// the caller can detect a truncated result.
    /// </summary>
    private void Sort(List<(byte[], int, VersionMetadata)> items)
    {
        ItemVisitor collect = (in KvItemSpan item) =>
        {
            if (Matches(item) && items.Count < MaxSortedItems)
            {
                items.Add((ToSort(item).KeyAndValue.ToArray(), item.Key.Length, item.Stamp));
                _meter.Charge(1 + (ToSort(item).Length / SortedBytesPerCost));
                return true;
            }

            // Skip an item that is filtered out, but stop at one that does not fit.
            return !Matches(item);
        };

        while (!_isSortDone && !IsSliceOver)
        {
            _isSortDone = Scan(_scan, collect);
            if (_isSortDone || items.Count == MaxSortedItems)
            {
                items.Sort(Compare);
                int kept = (int)Math.Min(items.Count, Limit + 1L);
                items.RemoveRange(kept, items.Count - kept);
            }
        }
    }

    private int Compare(
        (byte[] Bytes, int KeyBytes, VersionMetadata Stamp) left,
        (byte[] Bytes, int KeyBytes, VersionMetadata Stamp) right
    )
    {
        int order = Query.Order switch
        {
            RangeSortOrder.Version => left.Stamp.Version.CompareTo(right.Stamp.Version),
            RangeSortOrder.CreateRevision => left.Stamp.CreateRevision.CompareTo(right.Stamp.CreateRevision),
            RangeSortOrder.ModRevision => left.Stamp.ModRevision.CompareTo(right.Stamp.ModRevision),
            RangeSortOrder.Value => left
                .Bytes.AsSpan(left.KeyBytes)
                .SequenceCompareTo(right.Bytes.AsSpan(right.KeyBytes)),
            _ => throw new KvInvariantException("a decoded query has an unknown order"),
        };
        if (order == 0)
        {
            return left.Bytes.AsSpan(0, left.KeyBytes).SequenceCompareTo(right.Bytes.AsSpan(0, right.KeyBytes));
        }

        return Query.IsDescending ? -order : order;
    }
}
