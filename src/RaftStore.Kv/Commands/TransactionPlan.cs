namespace RaftStore.Kv.Commands;

/// <summary>One operation of a decoded transaction.</summary>
/// <param name="Command">The operation's encoded command.</param>
/// <param name="Nested">The decoded nested transaction; null if the operation is not a transaction.</param>
internal readonly record struct PlannedOperation(ReadOnlyMemory<byte> Command, TransactionPlan? Nested);

/// <summary>A decoded transaction.</summary>
internal sealed record TransactionPlan(KvCompare[] Compares, PlannedOperation[] Success, PlannedOperation[] Failure)
{
    /// <summary>The existing leases that the puts of all branches name.</summary>
    internal IEnumerable<long> Leases =>
        Operations.SelectMany(operation =>
            operation.Nested?.Leases
            ?? (
                CommandLayout.TryRead(operation.Command.Span, out PutCommand put)
                && put.Lease.Kind == LeaseBindingKind.Existing
                    ? [put.Lease.Number]
                    : []
            )
        );

    private IEnumerable<PlannedOperation> Operations => Success.Concat(Failure);

    /// <summary>
    /// Decodes a transaction that has passed <see cref="KvCommand.Check"/>. The result refers to the bytes.
    /// </summary>
    internal static TransactionPlan Decode(ReadOnlyMemory<byte> command)
    {
        TransactionReader reader = new(command.Span);
        var compares = new KvCompare[reader.CompareCount];
        for (int i = 0; i < compares.Length; i++)
        {
            compares[i] = KvCompare.Decode(command[reader.ReadCompare()]);
        }

        PlannedOperation[] success = DecodeBranch(command, ref reader, reader.SuccessCount);
        PlannedOperation[] failure = DecodeBranch(command, ref reader, reader.FailureCount);
        return new TransactionPlan(compares, success, failure);
    }

    private static PlannedOperation[] DecodeBranch(
        ReadOnlyMemory<byte> command,
        ref TransactionReader reader,
        long count
    )
    {
        var operations = new PlannedOperation[count];
        for (int i = 0; i < operations.Length; i++)
        {
            ReadOnlyMemory<byte> operation = command[reader.ReadOperation()];
            TransactionPlan? nested = operation.Span[0] == KvTransaction.Kind ? Decode(operation) : null;
            operations[i] = new PlannedOperation(operation, nested);
        }

        return operations;
    }
}
