using System.Collections;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Validates and executes a <see cref="KvTransaction"/>. It is inspected several times on its way, but decoded only to
/// be applied.
/// </summary>
internal readonly ref struct TransactionCommand(ReadOnlySpan<byte> encoded) : ICommand<TransactionCommand>
{
    /// <summary>How many of the caller's permitted ranges are checked against a lease in one step.</summary>
    private const int RangesPerStep = 16;

    private readonly ReadOnlySpan<byte> _encoded = encoded;

    public static byte Kind => KvTransaction.Kind;

    // Only a valid transaction can be searched for puts. A malformed one counts as growing.
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => Check(bytes) is not null || HasGrowingOperation(bytes);

    public static bool MayBeExpensive(ReadOnlySpan<byte> bytes) => true;

    public static long UncompressedLength(ReadOnlySpan<byte> bytes)
    {
        long length = bytes.Length;
        TransactionReader reader = new(bytes);
        reader.SkipCompares();
        for (int i = 0; i < reader.OperationCount; i++)
        {
            ReadOnlySpan<byte> operation = bytes[reader.ReadOperation()];
            length += KvCommand.UncompressedLength(operation) - operation.Length;
        }

        return length;
    }

    public static UInt128 Digest(ReadOnlySpan<byte> bytes)
    {
        TransactionReader reader = new(bytes);
        reader.SkipCompares();
        UInt128 digest = Hash128.Of(bytes[..^reader.RemainingBytes]);
        for (int i = 0; i < reader.OperationCount; i++)
        {
            digest = Hash128.Combine(digest, KvCommand.Digest(bytes[reader.ReadOperation()]));
        }

        return digest;
    }

    public static string? Read(ReadOnlySpan<byte> bytes, out TransactionCommand command)
    {
        command = new TransactionCommand(bytes);
        return Check(bytes);
    }

    // The leases are checked later, in steps.
    bool ICommand<TransactionCommand>.IsAllowed(AccountPermissions permissions, KvState? state) =>
        IsAllowed(_encoded, permissions);

    KvResult ICommand<TransactionCommand>.Apply(ApplyContext entry)
    {
        TransactionPlan plan = TransactionPlan.Decode(entry.Keep(_encoded));

        // CheckAndExecute runs later, and replaces the result that is returned here.
        entry.ContinueWith(CheckAndExecute(plan, entry));
        return entry.Result;
    }

    /// <param name="maxCount">How many comparisons there may be, and how many operations in each branch.</param>
    /// <param name="maxSearches">How many comparisons may be <see cref="KvCompareTarget.UnchangedSince"/>.</param>
    /// <returns>The error, or null.</returns>
    internal static string? Check(
        ReadOnlySpan<byte> command,
        long maxCount = KvTransaction.MaxOperations,
        int maxSearches = KvTransaction.MaxChangeSearches,
        int depth = 0
    )
    {
        if (
            command.Length < KvTransaction.HeaderBytes
            || command[1] != CommandLayout.Format
            || command[2] != 0
            || command[3] != 0
        )
        {
            return "a transaction is cut off, or has unknown flags";
        }

        TransactionReader reader = new(command);
        long longest = Math.Max(reader.CompareCount, Math.Max(reader.SuccessCount, reader.FailureCount));
        if (longest > (depth < KvTransaction.MaxDepth ? maxCount : 0))
        {
            return $"a transaction may have {KvTransaction.MaxOperations} comparisons, and as many operations in each branch, nested ones included";
        }

        for (int i = 0; i < reader.CompareCount; i++)
        {
            if (command[reader.ReadCompare()] is not [var target, ..])
            {
                return $"comparison {i} of a transaction is malformed";
            }

            if (target == (byte)KvCompareTarget.UnchangedSince && --maxSearches < 0)
            {
                return $"a transaction may have {KvTransaction.MaxChangeSearches} comparisons unchangedSince, and a nested one none";
            }
        }

        for (int i = 0; i < reader.OperationCount; i++)
        {
            ReadOnlySpan<byte> operation = command[reader.ReadOperation()];
            if (operation.IsEmpty)
            {
                return $"operation {i} of a transaction is cut off";
            }

            // As in etcd, a nested transaction gets what its parent leaves of the limit.
            string? error =
                operation[0] == Kind
                    ? Check(operation, maxCount - longest, maxSearches: 0, depth + 1)
                    : CheckOperation(operation);
            if (error is not null)
            {
                return error;
            }
        }

        return reader.RemainingBytes == 0 ? null : $"{reader.RemainingBytes} bytes follow a transaction";
    }

    private static string? CheckOperation(ReadOnlySpan<byte> command)
    {
        if (KvCommand.Check(command) is { } error)
        {
            return error;
        }

        return CommandRegistry.Find(command)!.IsOperation && command[3] == (byte)KvConditionKind.None
            ? null
            : $"command kind {command[0]} with condition {command[3]} cannot be part of a transaction";
    }

    private static bool HasGrowingOperation(ReadOnlySpan<byte> command)
    {
        TransactionReader reader = new(command);
        reader.SkipCompares();
        bool mayGrow = false;
        for (int i = 0; i < reader.OperationCount && !mayGrow; i++)
        {
            ReadOnlySpan<byte> operation = command[reader.ReadOperation()];
            mayGrow = operation[0] == Kind ? HasGrowingOperation(operation) : KvCommand.MayGrow(operation);
        }

        return mayGrow;
    }

    /// <summary>Whether the caller has the permissions for every comparison and operation, in both branches.</summary>
    private static bool IsAllowed(ReadOnlySpan<byte> command, AccountPermissions permissions)
    {
        TransactionReader reader = new(command);
        bool isAllowed = true;
        for (int i = 0; i < reader.CompareCount && isAllowed; i++)
        {
            KvCompare compare = KvCompare.Decode(command[reader.ReadCompare()].ToArray());
            isAllowed = compare.Range is { } range ? permissions.MayRead(range) : permissions.MayRead(compare.Key.Span);
        }

        for (int i = 0; i < reader.OperationCount && isAllowed; i++)
        {
            ReadOnlySpan<byte> operation = command[reader.ReadOperation()];
            isAllowed =
                operation[0] == Kind ? IsAllowed(operation, permissions) : KvCommand.IsAllowed(operation, permissions);
        }

        return isAllowed;
    }

    /// <summary>
    /// Checks that the caller may use the transaction's leases, chooses the branch and checks its limits, and only then
    /// executes it. The apply thread may pause at each yield.
    /// </summary>
    private static IEnumerator CheckAndExecute(TransactionPlan plan, ApplyContext entry)
    {
        KvState state = entry.State;
        IEnumerable<long> leasesToCheck = entry.Permissions.IsUnrestricted
            ? []
            : plan.Leases.Distinct().TakeWhile(_ => !entry.Meter.IsExceeded);
        foreach (long lease in leasesToCheck)
        {
            if (!state.MayControlLease(lease, entry.Permissions))
            {
                entry.Result = entry.Unchanged(KvStatus.Forbidden);
                yield break;
            }

            // The check may have searched the lease's keys once for each of the caller's ranges.
            entry.Meter.Charge(entry.Permissions.Writable.Count);
            for (int ranges = entry.Permissions.Writable.Count; ranges > 0; ranges -= RangesPerStep)
            {
                yield return null;
            }
        }

        TransactionCost cost = new(state.Versions, ChangeId.Latest, state.Limits, state.Past, entry.Meter, state);
        TransactionBranch chosen = new(plan);
        foreach (object? pause in cost.Check(chosen))
        {
            state.Steps++;
            yield return pause;
        }

        KvStatus status = cost.Status;
        if (status != KvStatus.Done)
        {
            entry.Result =
                status == KvStatus.TooCostly
                    ? entry.Meter.Refusal(state.Revision)
                    : cost.QuotaRefusal ?? entry.Unchanged(status);
            yield break;
        }

        foreach (ReadOnlyMemory<byte> command in cost.HasCompressedValues ? chosen.Commands() : [])
        {
            if (CommandLayout.TryRead(command.Span, out PutCommand put) && !entry.TryDecode(put.Key, put.Value))
            {
                entry.Result = entry.Unchanged(KvStatus.DamagedValue);
                yield break;
            }

            yield return null;
        }

        // The totals have passed, so the operations skip their own checks of quotas. Execute runs at the yield.
        entry.HasCheckedOperations = true;
        entry.Inline = cost.Inline;
        entry.ContinueWith(Execute(chosen, entry));
        yield return null;
    }

    private static IEnumerator Execute(TransactionBranch branch, ApplyContext entry)
    {
        List<KvResult> parts = new(branch.Operations.Length);
        for (int i = 0; i < branch.Operations.Length; i++)
        {
            (ReadOnlyMemory<byte> command, TransactionBranch? nested) = branch.Operations[i];
            entry.LikelyLeaf = branch.LikelyLeaves?[i];
            if (nested is not null)
            {
                entry.ContinueWith(Execute(nested, entry));
                yield return null;
                parts.Add(entry.Result);
                continue;
            }

            KvResult part = CommandRegistry.Find(command.Span)!.Apply(command.Span, entry);
            KvInvariant.Check(part.Status == KvStatus.Done, "an operation was refused in the middle of a transaction");
            parts.Add(part);

            // Yield, so that a range delete can finish before the next operation.
            yield return null;
        }

        entry.Result = branch.Result(entry.State.Revision, parts);
    }
}
