namespace RaftStore.Client;

/// <summary>What to list, and in which order.</summary>
public sealed class ListOptions
{
    /// <summary>The maximum number of entries per page, from 1 to <see cref="MaxPageSize"/>.</summary>
    public int PageSize { get; init; } = MaxPageSize;

    /// <summary>The largest page that a server returns.</summary>
    public const int MaxPageSize = 1000;

    /// <summary>
    /// The maximum number of entries in a listing, at least 1; null for all.
    /// <see cref="RaftStoreClient.ListPageAsync"/> ignores it.
    /// </summary>
    public long? Limit { get; init; }

    /// <summary>Whether to leave out the values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>Whether to list the last key first.</summary>
    public bool Reverse { get; init; }

    /// <summary>The revision of the store to list; null for the newest. All pages show the same revision.</summary>
    public long? Revision { get; init; }

    /// <summary>
    /// The moment to list, instead of <see cref="Revision"/>; see <see cref="IHistoryClient"/> for the errors.
    /// </summary>
    public Moment? At { get; init; }

    /// <summary>How recent the first page must be. Later pages are read at the first page's revision.</summary>
    public ReadConsistency Consistency { get; init; }
}

/// <summary>A whole listing.</summary>
/// <param name="Revision">
/// The revision of the listing. To see every later change, start a watch at the next revision.
/// </param>
/// <param name="Entries">The entries, in the requested order.</param>
public sealed record ListResult(long Revision, IReadOnlyList<StoreEntry> Entries);

/// <summary>One page of a listing.</summary>
public sealed class ListPage
{
    /// <summary>The revision of the listing. All pages have the same revision.</summary>
    public required long Revision { get; init; }

    /// <summary>The entries, in the requested order.</summary>
    public required IReadOnlyList<StoreEntry> Entries { get; init; }

    /// <summary>
    /// The cursor of the next page; null on the last page. Only <see cref="RaftStoreClient.ListPageAsync"/> sets it.
    /// </summary>
    public string? Cursor { get; init; }
}
