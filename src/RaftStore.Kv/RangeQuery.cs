namespace RaftStore.Kv;

/// <summary>The sort order of a range. Ties are ordered by key.</summary>
public enum RangeSortOrder : byte
{
    /// <summary>By key, in byte order.</summary>
    Key = 0,

    /// <summary>By version, which is the number of writes to the key.</summary>
    Version = 1,

    /// <summary>By the revision that created the key.</summary>
    CreateRevision = 2,

    /// <summary>By the revision of the key's last change.</summary>
    ModRevision = 3,

    /// <summary>Sorts the items by value, in byte order.</summary>
    Value = 4,
}

/// <summary>Bounds on a revision; 0 means no bound.</summary>
/// <param name="Min">The lowest revision; inclusive.</param>
/// <param name="Max">The highest revision; inclusive.</param>
public readonly record struct RevisionBounds(long Min, long Max)
{
    /// <summary>True if the given revision is within these bounds.</summary>
    internal bool Allow(long revision) => revision >= Min && (Max == 0 || revision <= Max);
}

/// <summary>A read of a range. Items are filtered by revision, then sorted, then cut to <see cref="Limit"/>.</summary>
/// <param name="Range">The keys.</param>
public readonly record struct RangeQuery(KvRange Range)
{
    /// <summary>The revision to read; 0 for the latest.</summary>
    public long Revision { get; init; }

    /// <summary>
    /// A <see cref="KvResult.Deferred"/> read sees the changes of <see cref="Revision"/> only up to this ordinal
    /// (position within the revision). An ordinal of -1 hides all changes of that revision. Null if the read is not
    /// deferred.
    /// </summary>
    internal int? LastOrdinal { get; init; }

    /// <summary>Maximum number of items; 0 for all.</summary>
    public int Limit { get; init; }

    /// <summary>True to leave out the values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>True to count the keys and return no items.</summary>
    public bool CountOnly { get; init; }

    /// <summary>The order of the items.</summary>
    public RangeSortOrder Order { get; init; }

    /// <summary>True to reverse the order.</summary>
    public bool IsDescending { get; init; }

    /// <summary>Selects only items whose create revision is within these bounds.</summary>
    public RevisionBounds Created { get; init; }

    /// <summary>Selects only items whose mod revision is within these bounds.</summary>
    public RevisionBounds Modified { get; init; }

    /// <summary>
    /// True if the query reads the current keys in ascending order without filters, so that a scan can stop at the
    /// limit.
    /// </summary>
    public bool IsSimple =>
        Revision == 0 && Order == RangeSortOrder.Key && !IsDescending && Created == default && Modified == default;

    /// <summary>How many keys the query has to read if its range has this many.</summary>
    internal long KeysToRead(long count)
    {
        if (CountOnly)
        {
            return 0;
        }

        bool stopsEarly = Limit > 0 && Order == RangeSortOrder.Key && Created == default && Modified == default;
        return stopsEarly ? Math.Min(count, Limit + 1L) : count;
    }
}
