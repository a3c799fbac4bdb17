namespace RaftStore.Client;

/// <summary>What happened to a key.</summary>
public enum KeyChangeKind
{
    /// <summary>The key was written.</summary>
    Put,

    /// <summary>The key was deleted.</summary>
    Delete,

    /// <summary>The key was deleted because its lease ended.</summary>
    Expire,
}

/// <summary>What to watch for.</summary>
public sealed class WatchOptions
{
    /// <summary>The first revision to report; null to begin with the next change.</summary>
    public long? FromRevision { get; init; }

    /// <summary>
    /// Restricts the watch to writes, or to deletions including expirations; null reports all changes.
    /// </summary>
    public KeyChangeKind? Only { get; init; }

    /// <summary>Whether to include the replaced or deleted entry in each change.</summary>
    public bool WithPrevious { get; init; }

    /// <summary>Whether to leave out the values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>
    /// Ends the watch with a <see cref="RaftStoreException"/> if no node has served it for this long; null keeps
    /// trying.
    /// </summary>
    public TimeSpan? MaxOutage { get; init; }

    /// <summary>
    /// True if the watch continues a listing. It then waits for an outage to end even before its first message.
    /// </summary>
    internal bool HasBegun { get; init; }
}

/// <summary>All changes of one revision that a watch reports.</summary>
public sealed class WatchUpdate
{
    /// <summary>The revision that made these changes.</summary>
    public required long Revision { get; init; }

    /// <summary>The revision's changes, in the order of their operations.</summary>
    public required IReadOnlyList<KeyChange> Changes { get; init; }
}

/// <summary>One change of one key.</summary>
public sealed class KeyChange
{
    /// <summary>What happened.</summary>
    public required KeyChangeKind Kind { get; init; }

    /// <summary>
    /// The new entry. For a deletion, only the key and <see cref="StoreEntry.ModRevision"/> (the revision of the
    /// deletion) are set.
    /// </summary>
    public required StoreEntry Entry { get; init; }

    /// <summary>
    /// The replaced or deleted entry; null if there was none. A watch sets this property only if
    /// <see cref="WatchOptions.WithPrevious"/> is true.
    /// </summary>
    public StoreEntry? Previous { get; init; }
}
