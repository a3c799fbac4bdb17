using System.Buffers.Binary;
using System.Globalization;
using RaftStore.Kv.Commands;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Transactions;

/// <summary>One operation of a decoded transaction.</summary>
/// <param name="Command">Its command.</param>
/// <param name="Nested">The decoded command if it is a transaction.</param>
internal readonly record struct PlannedOperation(ReadOnlyMemory<byte> Command, TransactionPlan? Nested);

/// <summary>A decoded transaction.</summary>
internal sealed record TransactionPlan(KvCompare[] Compares, PlannedOperation[] Success, PlannedOperation[] Failure)
{
    /// <summary>True if a branch can change something.</summary>
    internal bool MayWrite => Operations.Any(operation => operation.Nested?.MayWrite ?? operation.Command.Span[0] != ReadRangeCommand.Kind);

    /// <summary>True if a branch can make the store larger.</summary>
    internal bool MayGrow => Operations.Any(operation => operation.Nested?.MayGrow ?? KvCommand.MayGrow(operation.Command.Span));

    /// <summary>Whether somebody may ask for it: for every comparison and every operation, of both branches.</summary>
    internal bool IsAllowed(AccountRights rights, KvState? state) =>
        Compares.All(compare => compare.Range is { } range ? rights.MayRead(range) : rights.MayRead(compare.Key.Span))
        && Operations.All(operation => operation.Nested?.IsAllowed(rights, state)
            ?? CommandList.Find(operation.Command.Span)!.IsAllowed(operation.Command.Span, rights, state));

    private IEnumerable<PlannedOperation> Operations => Success.Concat(Failure);

    /// <summary>Decodes a whole transaction and checks its rules.</summary>
    /// <returns>What is wrong with it, or null.</returns>
    internal static string? Read(ReadOnlyMemory<byte> command, out TransactionPlan plan)
    {
        int left = KvTransaction.TotalMax;
        return Read(command, KvTransaction.OperationsMax, ref left, out plan) ?? ChangedKeys.Check(plan);
    }

    private static string? Read(ReadOnlyMemory<byte> command, int depthBudget, ref int left, out TransactionPlan plan)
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
        long total = (long)compares + success + failure;
        if (longest > depthBudget || total > left)
        {
            return string.Create(
                CultureInfo.InvariantCulture,
                $"a transaction may have {KvTransaction.OperationsMax} comparisons and {KvTransaction.OperationsMax} operations in each branch, "
                + $"nested ones included, and {KvTransaction.TotalMax} in all");
        }

        left -= (int)total;
        ReadOnlyMemory<byte> rest = command[KvTransaction.HeaderBytes..];
        plan = new TransactionPlan(new KvCompare[compares], new PlannedOperation[success], new PlannedOperation[failure]);
        for (int i = 0; i < plan.Compares.Length; i++)
        {
            if (!KvCompare.TryRead(ref rest, out plan.Compares[i]))
            {
                return FormattableString.Invariant($"comparison {i} of a transaction is malformed");
            }
        }

        int budget = depthBudget - (int)longest;
        return ReadBranch(ref rest, plan.Success, budget, ref left) ?? ReadBranch(ref rest, plan.Failure, budget, ref left)
            ?? (rest.IsEmpty ? null : FormattableString.Invariant($"{rest.Length} bytes follow a transaction"));
    }

    private static string? ReadBranch(ref ReadOnlyMemory<byte> source, PlannedOperation[] operations, int depthBudget, ref int left)
    {
        for (int i = 0; i < operations.Length; i++)
        {
            long length = source.Length < sizeof(int) ? long.MaxValue : BinaryPrimitives.ReadUInt32LittleEndian(source.Span);
            if (length > source.Length - sizeof(int))
            {
                return FormattableString.Invariant($"operation {i} of a transaction is cut off");
            }

            ReadOnlyMemory<byte> command = source.Slice(sizeof(int), (int)length);
            source = source[(sizeof(int) + (int)length)..];
            TransactionPlan? nested = null;
            string? error = length > 0 && command.Span[0] == KvTransaction.Kind
                ? Read(command, depthBudget, ref left, out nested)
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

        return CommandList.Find(command)!.IsOperation && command[3] == (byte)KvConditionKind.None
            ? null
            : FormattableString.Invariant($"command kind {command[0]} with condition {command[3]} cannot be part of a transaction");
    }
}
