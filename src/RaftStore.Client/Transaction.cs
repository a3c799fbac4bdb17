namespace RaftStore.Client;

/// <summary>Comparisons and two lists of operations. The comparisons select one list, which the store applies atomically in one revision.</summary>
/// <example>
/// <code>
/// await client.TransactAsync(new Transaction
/// {
///     Compare = { Comparison.OfValue("stock", ComparisonOperator.Equal, "1") },
///     Success = { Operation.Put("stock", "0"), Operation.Put("orders/7", "sold") },
///     Failure = { Operation.Get("stock") },
/// });
/// </code>
/// </example>
public sealed class Transaction
{
    /// <summary>The comparisons that must hold for <see cref="Success"/> to run. If the list is empty, that branch always runs.</summary>
    public IList<Comparison> Compare { get; } = [];

    /// <summary>Runs if all comparisons hold.</summary>
    public IList<Operation> Success { get; } = [];

    /// <summary>Runs if a comparison does not hold.</summary>
    public IList<Operation> Failure { get; } = [];

    /// <inheritdoc cref="PutOptions.IdempotencyKey"/>
    public string? IdempotencyKey { get; init; }

    /// <inheritdoc cref="PutOptions.Fence"/>
    public Fence? Fence { get; init; }

    internal bool OnlyReads => Success.Concat(Failure).All(operation => operation.OnlyReads);

    internal TransactionRequest ToRequest() =>
        new([.. Compare.Select(one => one.Request)], [.. Success.Select(one => one.Request)], [.. Failure.Select(one => one.Request)]);
}
