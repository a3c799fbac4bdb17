using RaftStore.Kv.Auth;

namespace RaftStore.Kv.Commands;

/// <summary>One operation of a decoded transaction.</summary>
/// <param name="Command">The operation's encoded command.</param>
/// <param name="Nested">The decoded nested transaction; null if the operation is not a transaction.</param>
internal readonly record struct PlannedOperation(ReadOnlyMemory<byte> Command, TransactionPlan? Nested);

/// <summary>A decoded transaction.</summary>
internal sealed record TransactionPlan(KvCompare[] Compares, PlannedOperation[] Success, PlannedOperation[] Failure)
{
    /// <summary>True if a branch can change something.</summary>
    internal bool MayWrite => HasOperation(operation => operation.Nested?.MayWrite ?? operation.Command.Span[0] != RangeQueryCodec.Kind);

    /// <summary>True if a branch can make the store larger.</summary>
    internal bool MayGrow => HasOperation(operation => operation.Nested?.MayGrow ?? KvCommand.MayGrow(operation.Command.Span));

    /// <summary>Whether the caller has the permissions for every comparison and operation, in both branches.</summary>
    internal bool IsAllowed(AccountPermissions permissions) =>
        Compares.All(compare => compare.Range is { } range ? permissions.MayRead(range) : permissions.MayRead(compare.Key.Span))
        && Operations.All(operation => operation.Nested?.IsAllowed(permissions)
            ?? CommandRegistry.Find(operation.Command.Span)!.IsAllowed(operation.Command.Span, permissions, state: null));

    /// <summary>The existing leases that the puts of all branches name.</summary>
    internal IEnumerable<long> Leases => Operations.SelectMany(operation => operation.Nested?.Leases
        ?? (CommandLayout.TryRead(operation.Command.Span, out PutCommand put) && put.Lease.Kind == LeaseBindingKind.Existing ? [put.Lease.Number] : []));

    /// <summary>The number of comparisons and operations in all branches.</summary>
    internal int Total => Compares.Length + Operations.Sum(operation => 1 + (operation.Nested?.Total ?? 0));

    private IEnumerable<PlannedOperation> Operations => Success.Concat(Failure);

    /// <inheritdoc cref="KvTransaction.Check"/>
    internal string? CheckPlain() => Total > HardLimits.MaxPlainOperations
        ? $"a transaction may have {HardLimits.MaxPlainOperations} comparisons and operations in all" : ChangedKeys.Check(this);

    /// <summary>Decodes a whole transaction.</summary>
    /// <returns>The error, or null.</returns>
    internal static string? Read(ReadOnlyMemory<byte> command, out TransactionPlan plan) => Read(command, KvTransaction.MaxOperations, out plan);

    private bool HasOperation(Predicate<PlannedOperation> matches) => Array.Exists(Success, matches) || Array.Exists(Failure, matches);

    private static string? Read(ReadOnlyMemory<byte> command, int depthBudget, out TransactionPlan plan)
    {
        plan = null!;
        if (command.Length < KvTransaction.HeaderBytes || command.Span[1] != CommandLayout.Format || command.Span[2] != 0 || command.Span[3] != 0)
        {
            return "a transaction is cut off, or has unknown flags";
        }

        uint compares = BinaryPrimitives.ReadUInt32LittleEndian(command.Span[4..]);
        uint success = BinaryPrimitives.ReadUInt32LittleEndian(command.Span[8..]);
        uint failure = BinaryPrimitives.ReadUInt32LittleEndian(command.Span[12..]);
        long longest = Math.Max(compares, Math.Max(success, failure));
        if (longest > depthBudget)
        {
            return $"a transaction may have {KvTransaction.MaxOperations} comparisons, and as many operations in each branch, nested ones included";
        }

        ReadOnlyMemory<byte> rest = command[KvTransaction.HeaderBytes..];
        plan = new TransactionPlan(new KvCompare[compares], new PlannedOperation[success], new PlannedOperation[failure]);
        for (int i = 0; i < plan.Compares.Length; i++)
        {
            if (!KvCompare.TryRead(ref rest, out plan.Compares[i]))
            {
                return $"comparison {i} of a transaction is malformed";
            }
        }

        int budget = depthBudget - (int)longest;
        return ReadBranch(ref rest, plan.Success, budget) ?? ReadBranch(ref rest, plan.Failure, budget)
            ?? (rest.IsEmpty ? null : $"{rest.Length} bytes follow a transaction");
    }

    private static string? ReadBranch(ref ReadOnlyMemory<byte> source, PlannedOperation[] operations, int depthBudget)
    {
        for (int i = 0; i < operations.Length; i++)
        {
            long length = source.Length < sizeof(int) ? long.MaxValue : BinaryPrimitives.ReadUInt32LittleEndian(source.Span);
            if (length > source.Length - sizeof(int))
            {
                return $"operation {i} of a transaction is cut off";
            }

            ReadOnlyMemory<byte> command = source.Slice(sizeof(int), (int)length);
            source = source[(sizeof(int) + (int)length)..];
            TransactionPlan? nested = null;
            string? error = length > 0 && command.Span[0] == KvTransaction.Kind
                ? Read(command, depthBudget, out nested)
                : CheckSingle(command.Span);
            if (error is not null)
            {
                return error;
            }

            operations[i] = new PlannedOperation(command, nested);
        }

        return null;
    }

    private static string? CheckSingle(ReadOnlySpan<byte> command)
    {
        if (KvCommand.Check(command) is { } error)
        {
            return error;
        }

        return CommandRegistry.Find(command)!.IsOperation && command[3] == (byte)KvConditionKind.None
            ? null
            : $"command kind {command[0]} with condition {command[3]} cannot be part of a transaction";
    }
}
