namespace RaftStore.Client;

/// <summary>How recent the response to a read of one key must be.</summary>
public sealed class ReadOptions
{
    /// <summary>Whether to confirm with the leader that the response is current.</summary>
    public ReadConsistency Consistency { get; init; }

    /// <summary>The revision of the store to read at; null for the newest.</summary>
    public long? Revision { get; init; }

    /// <summary>
    /// The moment to read at, instead of <see cref="Revision"/>; see <see cref="IHistoryClient"/> for the errors.
    /// </summary>
    public Moment? At { get; init; }

    /// <summary>Whether to set <see cref="StoreEntry.LastChange"/>.</summary>
    public bool WithLastChange { get; init; }

    /// <summary>
    /// The revision that the node must reach before it responds, such as the revision of your last write; 0 for no
    /// minimum.
    /// </summary>
    public long MinRevision { get; init; }

    /// <summary>
    /// How far the responding node may lag behind the leader; null for no limit. A node is skipped if its data may be
    /// older than the limit. For stale reads only.
    /// </summary>
    public TimeSpan? MaxStaleness { get; init; }
}

/// <summary>How recent the response to a read must be.</summary>
public enum ReadConsistency
{
    /// <summary>Sees every write that any node had acknowledged before the read began.</summary>
    Linearizable,

    /// <summary>
    /// Reads the responding node's local state immediately, even without a quorum. The response includes its revision
    /// and staleness.
    /// </summary>
    Stale,
}

/// <summary>The response to a read of one key.</summary>
/// <param name="Entry">The entry that was read; null if the key does not exist.</param>
/// <param name="Revision">The store's revision at the time of the read.</param>
/// <param name="Node">The name of the responding node, if the response includes it.</param>
/// <param name="Staleness">
/// For a stale read, an upper bound on how outdated the data is; null for a linearizable read, or if the node cannot
/// tell.
/// </param>
public sealed record GetResult(StoreEntry? Entry, long Revision, string? Node, TimeSpan? Staleness)
{
    /// <summary>If the key does not exist: the revision that deleted it, unless that revision is compacted.</summary>
    public long? DeletedRevision { get; init; }
}
