using RaftStore.Kv;
using RaftStore.Kv.Mvcc;

namespace RaftStore.Services.Overload;

/// <summary>Reads from a <see cref="RangeCursor"/>, and takes turns with other requests.</summary>
/// <remarks>
/// Each method takes the function that waits for the next time slice. It ends the read with an exception if the client
/// has left.
/// </remarks>
internal static class TimeSlicedReads
{
    /// <summary>The number of keys in the range, ignoring the query's limit and filters.</summary>
    public static async ValueTask<long> CountAsync(this RangeCursor cursor, Func<ScanTimeSlice> nextSlice)
    {
        long count;
        while (!cursor.TryCount(out count))
        {
            await nextSlice();
        }

        return count;
    }

    /// <inheritdoc cref="RangeCursor.Visit"/>
    public static async ValueTask<bool> VisitAsync(
        this RangeCursor cursor,
        Func<ScanTimeSlice> nextSlice,
        ItemVisitor visitor
    )
    {
        while (!cursor.VisitSlice(visitor))
        {
            if (!cursor.IsSliceOver)
            {
                return false;
            }

            await nextSlice();
        }

        return true;
    }

    /// <inheritdoc cref="RangeCursor.Items"/>
    public static async IAsyncEnumerable<StoredItem> ItemsAsync(this RangeCursor cursor, Func<ScanTimeSlice> nextSlice)
    {
        foreach (IReadOnlyList<StoredItem> batch in cursor.Batches())
        {
            foreach (StoredItem item in batch)
            {
                yield return item;
            }

            if (cursor.IsSliceOver)
            {
                await nextSlice();
            }
        }
    }
}
