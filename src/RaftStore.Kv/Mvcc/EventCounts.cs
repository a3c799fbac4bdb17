namespace RaftStore.Kv.Mvcc;

/// <summary>
/// Counts the events of each revision while a snapshot is loaded. A snapshot is ordered by key, but the counts tell
/// each version's position in the <see cref="EventLog"/>, so nothing needs to be sorted. Not thread-safe.
/// </summary>
/// <remarks>The counts are kept in pages, because a restore leaves a gap of any size between two revisions.</remarks>
internal sealed class EventCounts
{
    private const int PageRevisions = 1024;

    // The numbers of the pages in ascending order, and the pages in the same order.
    private readonly List<long> _numbers = [];
    private readonly List<int[]> _pages = [];

    /// <summary>Counts one event.</summary>
    internal void Add(long revision) => CountOf(revision)++;

    /// <summary>Replaces each count by the sum of the earlier counts. Call this once, after the last event.</summary>
    /// <returns>The number of events.</returns>
    internal int Accumulate()
    {
        int sum = 0;
        foreach (int[] page in _pages)
        {
            for (int i = 0; i < page.Length; i++)
            {
                int count = page[i];
                page[i] = sum;
                sum += count;
            }
        }

        return sum;
    }

    /// <summary>The number of events before the given one. Valid after <see cref="Accumulate"/>.</summary>
    internal long PositionOf(ChangeId id) => (long)CountOf(id.Revision) + id.Ordinal;

    private ref int CountOf(long revision) => ref PageOf(revision / PageRevisions)[revision % PageRevisions];

    private int[] PageOf(long number)
    {
        // Usually there is no gap, so the page's number tells where it is.
        long guess = _numbers.Count == 0 ? -1 : number - _numbers[0];
        if (guess >= 0 && guess < _numbers.Count && _numbers[(int)guess] == number)
        {
            return _pages[(int)guess];
        }

        int position = _numbers.BinarySearch(number);
        if (position < 0)
        {
            position = ~position;
            _numbers.Insert(position, number);
            _pages.Insert(position, new int[PageRevisions]);
        }

        return _pages[position];
    }
}
