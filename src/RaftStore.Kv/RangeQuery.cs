namespace RaftStore.Kv;

/// <summary>By what the items of a range are ordered. Equal ones are in the order of their keys.</summary>
public enum ItemOrder : byte
{
    /// <summary>Their keys, in byte order.</summary>
    Key = 0,

    /// <summary>How often they were written.</summary>
    Version = 1,

    /// <summary>The revision that created them.</summary>
    CreateRevision = 2,

    /// <summary>The revision of their last change.</summary>
    ModRevision = 3,

    /// <summary>Their values, in byte order.</summary>
    Value = 4,
}

/// <summary>Limits for a revision; 0 for none.</summary>
/// <param name="Min">The lowest that fits.</param>
/// <param name="Max">The highest that fits.</param>
public readonly record struct RevisionLimits(long Min, long Max)
{
    /// <summary>True if a revision is within them.</summary>
    internal bool Allow(long revision) => revision >= Min && (Max == 0 || revision <= Max);
}

/// <summary>What to read from a range. First the limits for revisions choose items, then they are ordered, then <see cref="Limit"/> applies.</summary>
/// <param name="Range">The keys.</param>
public readonly record struct RangeQuery(KeyRange Range)
{
    /// <summary>The revision to read; 0 for the latest.</summary>
    public long Revision { get; init; }

    /// <summary>In a <see cref="KvResult.Deferred"/>: the ordinal of the last change of that revision to see, -1 for none. Otherwise null.</summary>
    internal int? LastOrdinal { get; init; }

    /// <summary>Maximum number of items; 0 for all.</summary>
    public int Limit { get; init; }

    /// <summary>True to leave out the values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>True to count the keys and return no items.</summary>
    public bool CountOnly { get; init; }

    /// <summary>The order of the items.</summary>
    public ItemOrder Order { get; init; }

    /// <summary>True to reverse the order.</summary>
    public bool IsDescending { get; init; }

    /// <summary>Only items that were created at these revisions.</summary>
    public RevisionLimits Created { get; init; }

    /// <summary>Only items whose last change was at these revisions.</summary>
    public RevisionLimits Modified { get; init; }

    /// <summary>True if it asks for the first keys of the range as they are now. They are found without a look at the others.</summary>
    public bool IsSimple => Revision == 0 && Order == ItemOrder.Key && !IsDescending && Created == default && Modified == default;
}
