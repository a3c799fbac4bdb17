using System.Collections;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>Executes a <see cref="KvTransaction"/>.</summary>
internal readonly record struct TransactionCommand(TransactionPlan Plan) : ICommand<TransactionCommand>
{
    private const int RangesPerStep = 16;
    private const int MaxBorrowedBytes = 64 << 10;

    public static byte Kind => KvTransaction.Kind;

    public static bool MayGrow(ReadOnlySpan<byte> bytes)
        => Inspect(bytes, static (error, plan) => error is not null || plan.MayGrow);

    public static string? Check(ReadOnlySpan<byte> bytes) => Inspect(bytes, static (error, _) => error);

    public static bool MayBeExpensive(ReadOnlySpan<byte> bytes) => true;

    public static string? Read(ReadOnlySpan<byte> bytes, out TransactionCommand command)
    {
        string? error = TransactionPlan.Read(bytes.ToArray(), out TransactionPlan plan);
        command = new TransactionCommand(plan);
        return error;
    }

    // The leases are checked later, in steps.
    bool ICommand<TransactionCommand>.IsAllowed(AccountPermissions permissions, KvState? state) => Plan.IsAllowed(permissions);

    KvResult ICommand<TransactionCommand>.Apply(ApplyContext entry)
    {
        entry.ContinueWith(CheckAndExecute(Plan, entry));
        return entry.Result;
    }

    /// <summary>Decodes a transaction in a temporary buffer. The value that <paramref name="inspect"/> returns must not reference the temporary
    /// buffer.</summary>
    private static T Inspect<T>(ReadOnlySpan<byte> bytes, Func<string?, TransactionPlan, T> inspect)
    {
        // Large buffers are not rented, because the shared pool would retain a buffer per thread and per core.
        byte[]? borrowed = bytes.Length <= MaxBorrowedBytes ? ArrayPool<byte>.Shared.Rent(bytes.Length) : null;
        Memory<byte> copy = (borrowed ?? new byte[bytes.Length]).AsMemory(0, bytes.Length);
        bytes.CopyTo(copy.Span);
        T result = inspect(TransactionPlan.Read(copy, out TransactionPlan plan), plan);
        if (borrowed is not null)
        {
            ArrayPool<byte>.Shared.Return(borrowed);
        }

        return result;
    }

    private static IEnumerator CheckAndExecute(TransactionPlan plan, ApplyContext entry)
    {
        KvState state = entry.State;
        foreach (long lease in entry.Permissions.IsUnrestricted ? [] : plan.Leases.Distinct().TakeWhile(_ => !entry.Meter.IsExceeded))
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

        RevisionBounds readable = new(state.CompactedRevision, state.Revision);
        TransactionCost cost = new(state.Versions, ChangeId.Latest, state.Limits, readable, entry.Meter, state);
        TransactionBranch chosen = new(plan);
        foreach (object? pause in cost.Check(plan, chosen))
        {
            state.Steps++;
            yield return pause;
        }

        KvStatus status = cost.Status;
        if (status != KvStatus.Done)
        {
            entry.Result = status == KvStatus.TooCostly ? entry.Meter.Refusal(state.Revision) : cost.QuotaRefusal ?? entry.Unchanged(status);
            yield break;
        }

        (entry.HasCheckedQuota, entry.Inline) = (true, cost.Inline);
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
