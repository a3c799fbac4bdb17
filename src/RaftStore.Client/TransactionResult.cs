namespace RaftStore.Client;

/// <summary>What a <see cref="Transaction"/> did.</summary>
public sealed class TransactionResult
{
    /// <summary>True if all comparisons held, so that <see cref="Transaction.Success"/> ran; false if <see cref="Transaction.Failure"/>
    /// ran.</summary>
    public required bool Succeeded { get; init; }

    /// <summary>The store's revision after the transaction. A transaction that changes nothing does not increase the revision.</summary>
    public required long Revision { get; init; }

    /// <summary>The result of each operation of the branch that ran, in order.</summary>
    public required IReadOnlyList<OperationResult> Operations { get; init; }

    internal static TransactionResult Of(TransactionResponse response) => new()
    {
        Succeeded = response.Succeeded,
        Revision = response.Revision,
        Operations = [.. response.Responses.Select(OperationResult.Of)],
    };
}

/// <summary>What one <see cref="Operation"/> did.</summary>
public sealed class OperationResult
{
    /// <summary>After a put: how many times the key was written since it was created.</summary>
    public long Version { get; init; }

    /// <summary>After a deletion: how many keys it deleted.</summary>
    public long Deleted { get; init; }

    /// <summary>After a get: the items found. After a put or a deletion with <c>withPrevious</c>: the replaced or deleted items.</summary>
    public IReadOnlyList<KvItem> Items { get; init; } = [];

    /// <summary>Whether a get with a limit left items out.</summary>
    public bool HasMore { get; init; }

    /// <summary>After a nested transaction: its result.</summary>
    public TransactionResult? Nested { get; init; }

    internal static OperationResult Of(OperationResponse response) => new()
    {
        Version = response.Put?.Version ?? 0,
        Deleted = response.Delete?.Deleted ?? 0,
        Items = response.Get?.Items ?? response.Delete?.Prev ?? (response.Put?.Prev is { } replaced ? [replaced] : []),
        HasMore = response.Get?.More ?? false,
        Nested = response.Txn is { } nested ? TransactionResult.Of(nested) : null,
    };
}
