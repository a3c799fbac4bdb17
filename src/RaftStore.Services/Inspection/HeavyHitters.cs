using System.Runtime.InteropServices;

namespace RaftStore.Services.Inspection;

/// <summary>
/// Finds the most frequent items of a stream in bounded memory (Misra and Gries, "Finding repeated elements", 1982). A
/// count is never overestimated. A count is underestimated by at most the stream's length divided by
/// <paramref name="capacity"/>. Not thread-safe.
/// </summary>
internal sealed class HeavyHitters<T>(int capacity)
    where T : notnull
{
    private readonly Dictionary<T, long> _counts = [];

    public IReadOnlyDictionary<T, long> Counts => _counts;

    /// <summary>Counts one occurrence, in amortized constant time.</summary>
    public void Add(T item)
    {
        CollectionsMarshal.GetValueRefOrAddDefault(_counts, item, out _)++;
        if (_counts.Count <= capacity)
        {
            return;
        }

        foreach (T known in _counts.Keys)
        {
            if (--CollectionsMarshal.GetValueRefOrNullRef(_counts, known) == 0)
            {
                _counts.Remove(known);
            }
        }
    }
}
