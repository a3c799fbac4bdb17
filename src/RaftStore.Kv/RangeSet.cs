namespace RaftStore.Kv;

/// <summary>
/// A union of key ranges. Overlapping and adjacent ranges are merged, so several ranges together can cover a queried
/// range.
/// </summary>
internal sealed class RangeSet
{
    /// <summary>The ranges in order. No two ranges overlap or are adjacent.</summary>
    private readonly KvRange[] _parts;

    internal RangeSet(IEnumerable<KvRange> ranges)
    {
        List<KvRange> parts = [];
        foreach (
            KvRange next in ranges
                .Where(range => !range.IsEmpty)
                .Select(FromFirstKey)
                .OrderBy(range => range.Start, KeyOrder.Instance)
        )
        {
            // Start a new part after a gap. Otherwise extend the last part, if this range ends later. A null end is
            // unbounded.
            if (parts.Count == 0 || (parts[^1].End is { } end && next.Start.Span.SequenceCompareTo(end.Span) > 0))
            {
                parts.Add(next);
            }
            else if (
                parts[^1].End is { } before
                && (next.End is not { } after || after.Span.SequenceCompareTo(before.Span) > 0)
            )
            {
                parts[^1] = parts[^1] with { End = next.End };
            }
        }

        _parts = [.. parts];
    }

    /// <summary>The number of ranges, after merging.</summary>
    internal int Count => _parts.Length;

    /// <summary>
    /// The smallest possible key is <c>0x00</c>, so a range that starts at <c>0x00</c> equals a range with no lower
    /// bound.
    /// </summary>
    private static KvRange FromFirstKey(KvRange range) =>
        range.Start.Span is [0] ? range with { Start = default } : range;

    /// <summary>True if the set contains the key.</summary>
    internal bool Contains(ReadOnlySpan<byte> key) => Find(key) is { } part && part.Contains(key);

    /// <summary>
    /// True if the set contains every key of the range. An empty range is treated as the single key at its start.
    /// </summary>
    internal bool Contains(KvRange range)
    {
        if (range.IsEmpty || Find(range.Start.Span) is not { } part)
        {
            return Contains(range.Start.Span);
        }

        return part.End is not { } end || (range.End is { } last && last.Span.SequenceCompareTo(end.Span) <= 0);
    }

    /// <summary>The parts of the set that lie within a range, in order.</summary>
    internal IEnumerable<KvRange> Within(KvRange range)
    {
        // Begin with the part that may hold the range's start, and stop at one that starts at or after its end. Clip
        // each part to the range.
        for (
            int i = Math.Max(0, CountUpTo(range.Start.Span) - 1);
            i < _parts.Length && !(range with { Start = _parts[i].Start }).IsEmpty;
            i++
        )
        {
            KvRange part = range.Contains(_parts[i].Start.Span) ? _parts[i] : _parts[i] with { Start = range.Start };
            if (!part.IsEmpty)
            {
                yield return range.Contains(part) ? part : part with { End = range.End };
            }
        }
    }

    /// <summary>The last range that starts at or before the key.</summary>
    internal KvRange? Find(ReadOnlySpan<byte> key) => CountUpTo(key) is > 0 and int count ? _parts[count - 1] : null;

    /// <summary>The number of ranges that start at or before the key.</summary>
    private int CountUpTo(ReadOnlySpan<byte> key)
    {
        int low = 0;
        int high = _parts.Length;
        while (low < high)
        {
            int middle = (low + high) / 2;
            if (_parts[middle].Start.Span.SequenceCompareTo(key) <= 0)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low;
    }
}
