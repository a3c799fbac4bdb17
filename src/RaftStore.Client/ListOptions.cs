namespace RaftStore.Client;

/// <summary>What to list, and in which order.</summary>
public sealed class ListOptions
{
    /// <summary>Items per page, at most; 1 to <see cref="MaxPageSize"/>.</summary>
    public int PageSize { get; init; } = MaxPageSize;

    /// <summary>The largest page that a server returns.</summary>
    public const int MaxPageSize = 1000;

    /// <summary>The maximum number of items in a listing, at least 1; null for all. <see cref="RaftStoreClient.ListPageAsync"/> ignores it.</summary>
    public long? Limit { get; init; }

    /// <summary>Whether to leave out the values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>Whether to list the last key first.</summary>
    public bool Reverse { get; init; }

    /// <summary>The revision of the store to list; null for the newest. All pages show the same revision.</summary>
    public long? Revision { get; init; }

    /// <summary>How recent the first page must be. The other pages show the same revision.</summary>
    public ReadConsistency Consistency { get; init; }
}

/// <summary>One page of a listing.</summary>
public sealed class ListPage
{
    /// <summary>The store's revision that all pages of the listing show.</summary>
    public required long Revision { get; init; }

    /// <summary>The items in the order asked for.</summary>
    public required IReadOnlyList<KvItem> Items { get; init; }

    /// <summary>From <see cref="RaftStoreClient.ListPageAsync"/>: where the next page begins; null after the last page.</summary>
    public string? Cursor { get; init; }
}
