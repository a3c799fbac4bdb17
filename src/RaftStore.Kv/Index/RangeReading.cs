using RaftStore.Kv.Auth;
using RaftStore.Kv.Versions;

namespace RaftStore.Kv.Index;

/// <summary>Reads ranges of a tree.</summary>
internal static class RangeReading
{
    /// <summary>The versions of a range's keys that were the newest at a revision, in the order of the keys. The tree must not change meanwhile.</summary>
    /// <param name="reverse">True to start with the last key.</param>
    internal static IEnumerable<KeyVersion> VersionsIn(this TreeRoot root, KeyRange range, long revision, bool reverse = false)
    {
        TreeCursor cursor = new(root);
        for (bool inside = Begin(cursor, range, reverse); inside; inside = Step(cursor, range, reverse))
        {
            if (cursor.Current.LiveAt(revision) is { } version)
            {
                yield return version;
            }
        }
    }

    /// <summary>Answers a query.</summary>
    /// <param name="except">Keys to leave out of the items; null for none.</param>
    internal static RangeAnswer Answer(this TreeRoot root, in RangeQuery query, KeyUnion? except = null)
    {
        bool isLatest = query.Revision == 0;
        bool isSorted = query.Order != ItemOrder.Key;
        int limit = query.Limit == 0 ? int.MaxValue : query.Limit;
        long count = isLatest ? root.CountLive(query.Range) : 0;
        if (isLatest && query.CountOnly)
        {
            return new RangeAnswer([], count, More: false);
        }

        List<KeyVersion> found = [];
        bool more = false;
        foreach (KeyVersion version in root.VersionsIn(query.Range, isLatest ? long.MaxValue : query.Revision, query.IsDescending && !isSorted))
        {
            count += isLatest ? 0 : 1;
            if (query.CountOnly || more || !query.Created.Allow(version.CreateRevision) || !query.Modified.Allow(version.ModRevision)
                || except?.Contains(version.Key) == true)
            {
                continue;
            }

            more = found.Count == limit && !isSorted;
            if (more && isLatest)
            {
                break;
            }

            if (!more)
            {
                found.Add(version);
            }
        }

        if (isSorted)
        {
            int direction = query.IsDescending ? -1 : 1;
            ItemOrder order = query.Order;
            found.Sort((left, right) =>
                Compare(left, right, order) is var difference and not 0 ? difference * direction : left.Key.SequenceCompareTo(right.Key));
            more = found.Count > limit;
            found.RemoveRange(Math.Min(limit, found.Count), Math.Max(0, found.Count - limit));
        }

        bool keysOnly = query.KeysOnly;
        return new RangeAnswer(found.ConvertAll(version => keysOnly ? version.ToItem() with { Value = default } : version.ToItem()), count, more);
    }

    private static int Compare(KeyVersion left, KeyVersion right, ItemOrder order) => order switch
    {
        ItemOrder.Version => left.Version.CompareTo(right.Version),
        ItemOrder.CreateRevision => left.CreateRevision.CompareTo(right.CreateRevision),
        ItemOrder.ModRevision => left.ModRevision.CompareTo(right.ModRevision),
        ItemOrder.Value => left.Value.SequenceCompareTo(right.Value),
        _ => throw new KvInvariantException("a decoded query has an unknown order"),
    };

    private static bool Begin(TreeCursor cursor, in KeyRange range, bool reverse)
    {
        if (!reverse)
        {
            return cursor.SeekFrom(range.Start.Span) && IsInside(cursor, range, reverse);
        }

        return (range.End is { } end ? cursor.SeekBelow(end.Span) : cursor.SeekLast()) && IsInside(cursor, range, reverse);
    }

    private static bool Step(TreeCursor cursor, in KeyRange range, bool reverse) =>
        (reverse ? cursor.MovePrevious() : cursor.MoveNext()) && IsInside(cursor, range, reverse);

    // Only the bound ahead must be checked: seeking took care of the other one.
    private static bool IsInside(TreeCursor cursor, in KeyRange range, bool reverse)
    {
        ReadOnlySpan<byte> key = cursor.Current.Newest.Key;
        return reverse
            ? key.SequenceCompareTo(range.Start.Span) >= 0
            : range.End is not { } end || key.SequenceCompareTo(end.Span) < 0;
    }
}
