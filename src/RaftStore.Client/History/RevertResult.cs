namespace RaftStore.Client;

/// <summary>Options of a revert.</summary>
public sealed class RevertOptions
{
    /// <summary>
    /// The revert is not applied if the prefix has changed after this revision, apart from keys with a lease. Pass the
    /// <see cref="RevertResult.Revision"/> of the preview; null for no condition.
    /// </summary>
    public long? UnchangedSince { get; init; }

    /// <summary>
    /// As <see cref="PutOptions.IdempotencyKey"/>. Give the moment as a revision, because an age means another revision
    /// in a later call.
    /// </summary>
    public string? IdempotencyKey { get; init; }

    /// <inheritdoc cref="PutOptions.Fence"/>
    public Fence? Fence { get; init; }
}

/// <summary>What a revert has done, or would do.</summary>
public sealed class RevertResult
{
    /// <summary>
    /// False for a preview, and if a key changed after the revision of the condition. In that case, the counts are 0.
    /// It is true even if every key was left alone; <see cref="Puts"/> and <see cref="Deletes"/> say what has changed.
    /// </summary>
    public required bool Applied { get; init; }

    /// <summary>
    /// For a preview, the revision that it describes. Otherwise the store's revision after the call, which is new if
    /// any key changed.
    /// </summary>
    public required long Revision { get; init; }

    /// <summary>The revision to return to.</summary>
    public long To { get; init; }

    /// <summary>The number of keys that get their old value back.</summary>
    public long Puts { get; init; }

    /// <summary>The number of keys that are deleted.</summary>
    public long Deletes { get; init; }

    /// <summary>The number of keys that differ, but are left alone because they have a lease, or had one.</summary>
    public long Leased { get; init; }

    /// <summary>The first of those keys, at most 100. A diff shows all.</summary>
    public IReadOnlyList<ByteSequence> LeasedKeys { get; init; } = [];

    /// <summary>In the preview of an undo without a prefix: the prefix that its keys share.</summary>
    internal byte[]? CommonPrefix { get; init; }
}
