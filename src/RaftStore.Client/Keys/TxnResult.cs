namespace RaftStore.Client;

/// <summary>What a transaction did.</summary>
public sealed class TxnResult
{
    /// <summary>True if all conditions held; false if the <see cref="TxnBuilder.Else"/> branch ran.</summary>
    public required bool Succeeded { get; init; }

    /// <summary>
    /// The store's revision after the transaction, which is the mod revision of every key that it wrote.
    /// </summary>
    public required long Revision { get; init; }

    /// <summary>The result of each operation of the branch that ran, in order.</summary>
    public IReadOnlyList<TxnOperationResult> Operations { get; init; } = [];

    internal static TxnResult Of(TransactionResponse response) =>
        new()
        {
            Succeeded = response.Succeeded,
            Revision = response.Revision,
            Operations = [.. response.Responses.Select(TxnOperationResult.Of)],
        };
}

/// <summary>What one operation of a transaction did.</summary>
public sealed class TxnOperationResult
{
    /// <summary>For a put, the key's new version: the number of writes since the key was created.</summary>
    public long Version { get; init; }

    /// <summary>After a deletion: how many keys it deleted.</summary>
    public long Deleted { get; init; }

    /// <summary>
    /// For a get operation, the entries that it found. For a put or a deletion with <c>withPrevious</c>, the replaced
    /// or deleted entries.
    /// </summary>
    public IReadOnlyList<StoreEntry> Entries { get; init; } = [];

    /// <summary>The first of <see cref="Entries"/>; null if there is none.</summary>
    public StoreEntry? Entry => Entries.Count > 0 ? Entries[0] : null;

    /// <summary>True if a get operation's result was truncated by its limit.</summary>
    public bool HasMore { get; init; }

    /// <summary>After a nested transaction: its result.</summary>
    public TxnResult? Nested { get; init; }

    internal static TxnOperationResult Of(OperationResponse response) =>
        new()
        {
            Version = response.Put?.Version ?? 0,
            Deleted = response.Delete?.Deleted ?? 0,
            Entries =
            [
                .. (
                    response.Get?.Items
                    ?? response.Delete?.Prev
                    ?? (response.Put?.Prev is { } replaced ? [replaced] : [])
                ).Select(StoreEntry.Of),
            ],
            HasMore = response.Get?.More ?? false,
            Nested = response.Txn is { } nested ? TxnResult.Of(nested) : null,
        };
}
