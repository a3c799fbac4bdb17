namespace RaftStore.Client;

/// <summary>Which revisions to list.</summary>
public sealed class LogOptions
{
    /// <summary>Only the revisions after this moment are listed; null for all that are kept.</summary>
    public Moment? Since { get; init; }

    /// <summary>Only the revisions up to this moment are listed; null for now.</summary>
    public Moment? Until { get; init; }

    /// <summary>Only the revisions that deleted at least this many keys are listed.</summary>
    public int MinDeletes { get; init; }

    /// <summary>Only the revisions of the user or token with this name are listed; null for all.</summary>
    public string? Author { get; init; }

    /// <summary>Whether to fill in <see cref="ChangeSummary.Entry"/>.</summary>
    public bool WithValues { get; init; }

    /// <summary>The most changes to list for each revision, from 0 to 1,000. The default is 10.</summary>
    public int MaxChanges { get; init; } = 10;

    /// <summary>The most revisions in one response, from 1 to <see cref="ListOptions.MaxPageSize"/>.</summary>
    public int PageSize { get; init; } = ListOptions.MaxPageSize;

    /// <summary>How recent the first page must be.</summary>
    public ReadConsistency Consistency { get; init; }
}

/// <summary>What one revision changed in a range.</summary>
public sealed class RevisionSummary
{
    /// <summary>The revision.</summary>
    public required long Revision { get; init; }

    /// <summary>The time and the author; null if they were not recorded.</summary>
    public ChangeInfo? Info { get; init; }

    /// <summary>The revision that undid this one as a whole; 0 for none.</summary>
    public long UndoneBy { get; init; }

    /// <summary>The number of puts.</summary>
    public long Puts { get; init; }

    /// <summary>The number of deleted and expired keys.</summary>
    public long Deletes { get; init; }

    /// <summary>
    /// The first <see cref="LogOptions.MaxChanges"/> changes, in the order in which they were made. Very long keys
    /// shorten the list.
    /// </summary>
    public required IReadOnlyList<ChangeSummary> Changes { get; init; }

    /// <summary>
    /// The longest prefix that all counted keys share; empty if <see cref="Changes"/> lists them all.
    /// </summary>
    public ByteSequence CommonPrefix { get; init; }
}

/// <summary>One change of one key.</summary>
public sealed class ChangeSummary
{
    /// <summary>What happened to the key.</summary>
    public required KeyChangeKind Kind { get; init; }

    /// <summary>The key. <c>ToString()</c> gives its text.</summary>
    public required ByteSequence Key { get; init; }

    /// <summary>The key's version after the change: 1 if a put created the key, and 0 after a deletion.</summary>
    public long Version { get; init; }

    /// <summary>
    /// With <see cref="LogOptions.WithValues"/>, what a put wrote. Null for a value above 64 KiB: read that at its
    /// revision.
    /// </summary>
    public StoreEntry? Entry { get; init; }
}
