using RaftStore.Kv.Mvcc;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Limits how many items of a range a command's result may contain. Results must stay small, because every node
/// computes them and may forward or store them. If a range exceeds the budget, the result holds only the query
/// (<see cref="KvResult.Deferred"/>). The node that responds to the client runs the deferred query against its own
/// store.
/// </summary>
/// <param name="Keys">Maximum number of live keys to scan.</param>
/// <param name="Bytes">How many bytes the items may take in the result.</param>
internal record struct ResultSizeBudget(long Keys, long Bytes)
{
    /// <summary>
    /// The default budget. A read that fits the default budget takes under a millisecond, and its response needs little
    /// memory while it waits to be sent.
    /// </summary>
    internal static readonly ResultSizeBudget Default = new(Keys: 1000, Bytes: 64 << 10);

    /// <summary>
    /// Reads a range and charges its cost to the budget. The decision to defer a read depends only on the replicated
    /// state.
    /// </summary>
    /// <param name="count">The keys in the range.</param>
    /// <param name="asOf">The present state.</param>
    /// <param name="last">
    /// The latest change so far. A deferred read of the current state sees the store as it was right after this change.
    /// </param>
    /// <returns>The result; see <see cref="ReadRangeCommand"/> for its fields.</returns>
    internal KvResult Read(VersionStore store, in RangeQuery query, long count, ChangeId asOf, ChangeId last)
    {
        long revision = last.Revision;
        RangeCursor cursor = new(store, query, asOf, new CostMeter());

        // The work of a read at an older revision differs between nodes.
        if (query.Revision != 0 || !TryTake(query.KeysToRead(count), cursor))
        {
            ChangeId then = query.Revision == 0 ? last : ChangeId.EndOf(query.Revision);
            return new KvResult(KvStatus.Done, revision)
            {
                Deferred = query with { Revision = then.Revision, LastOrdinal = then.Ordinal },
            };
        }

        List<KvResult> items = [];
        cursor.Visit(
            (in KvItemSpan item) =>
            {
                items.Add(new KvResult(KvStatus.Done, revision, Previous: item.ToItem()));
                return true;
            }
        );
        return new KvResult(KvStatus.Done, revision, Version: cursor.More ? 1 : 0, Deleted: count) { Parts = items };
    }

    private bool TryTake(long keys, RangeCursor cursor)
    {
        if (keys > Keys)
        {
            return false;
        }

        Keys -= keys;
        long sortingBytes = cursor.MeasureSorting();
        if (sortingBytes > Bytes)
        {
            return false;
        }

        long bytes = Math.Max(sortingBytes, cursor.MeasureResult(Bytes));
        if (bytes > Bytes)
        {
            return false;
        }

        Bytes -= bytes;
        return true;
    }
}
