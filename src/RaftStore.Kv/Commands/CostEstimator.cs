using RaftStore.Kv.Mvcc;

namespace RaftStore.Kv.Commands;

/// <summary>The estimated cost of a command's ranges.</summary>
/// <param name="Keys">The keys that the command visits. A compared key counts <see cref="ComparisonWeight"/> times.</param>
/// <param name="Writes">How long later writes wait while the command is applied, as a number of written keys.</param>
public readonly record struct CommandCost(long Keys, long Writes)
{
    /// <summary>Comparisons and deletes make all writes wait, while long reads take turns with other work. But a key can be deleted only once, and compared
    /// again by every request. So comparisons need the lowest limit.</summary>
    public const int ComparisonWeight = 10;
}

/// <summary>Estimates how many keys a command visits in its ranges, without scanning any of them. Each range takes O(log n).</summary>
/// <remarks>The estimate depends on this node's history, so the state machine must never use it. Operations on single keys cost nothing here: the size of the
/// command limits them.</remarks>
/// <param name="store">The keys.</param>
/// <param name="asOf">A point in history that an open reader pins.</param>
internal sealed class CostEstimator(VersionStore store, ChangeId asOf)
{
    /// <summary>The cost of a valid command that is not wrapped in another.</summary>
    internal CommandCost Estimate(ReadOnlyMemory<byte> command)
    {
        if (command.Span[0] != KvTransaction.Kind)
        {
            long keys = DeletedBy(command);
            return new CommandCost(keys, keys);
        }

        KvInvariant.Check(TransactionPlan.Read(command, out TransactionPlan plan) is null, "the cost of an invalid transaction was estimated");
        long puts = Sum(plan, _ => 0, operation => PutCommand.KeyOf(operation).IsEmpty ? 0 : 1);
        long changes = puts + Sum(plan, _ => 0, DeletedBy);
        long visited = Sum(plan, compare => CommandCost.ComparisonWeight * ComparedBy(compare),
            operation => CommandLayout.TryRead(operation.Span, out ReadRangeCommand read) ? ReadBy(read.Query, puts, changes) : DeletedBy(operation));
        return new CommandCost(visited, changes - puts + (Sum(plan, ComparedBy, _ => 0) / RangeScan.KeysPerStep));
    }

    /// <summary>Adds up all comparisons and the more expensive branch, because the branch that will run is not known yet.</summary>
    private static long Sum(TransactionPlan plan, Func<KvCompare, long> ofCompare, Func<ReadOnlyMemory<byte>, long> ofOperation)
    {
        return plan.Compares.Sum(ofCompare) + Math.Max(plan.Success.Sum(CostOf), plan.Failure.Sum(CostOf));

        long CostOf(PlannedOperation operation) => operation.Nested is { } nested ? Sum(nested, ofCompare, ofOperation) : ofOperation(operation.Command);
    }

    /// <summary>The cost of a read of current keys. A long read may also pass the deleted keys between them, each of which has at least two old versions.
    /// But it skips the leaves of the index that have no live key.</summary>
    private static long ScanOf(long keys, long oldVersions) => keys + (Math.Min(oldVersions, keys * IndexNode.Capacity) / 2);

    private long DeletedBy(ReadOnlyMemory<byte> command) => CommandLayout.TryRead(command.Span, out DeleteRangeCommand delete) ? SizeOf(delete.Range).Keys : 0;

    /// <summary>A comparison scans the latest state, in which old versions are skipped without being read.</summary>
    private long ComparedBy(KvCompare compare) => compare.Range is { } range ? SizeOf(range).Keys * compare.CostPerKey : 0;

    /// <param name="query">The read.</param>
    /// <param name="puts">The transaction's puts, which may all lie in the range.</param>
    /// <param name="changes">The keys that the transaction puts or deletes. Counting the range afterwards has to discount each of them.</param>
    private long ReadBy(RangeQuery query, long puts, long changes)
    {
        if (query.Range.IsOneKey)
        {
            return 0;
        }

        (long keys, long oldVersions) = SizeOf(query.Range);
        long whole = puts + (query.Revision == 0 ? ScanOf(keys, oldVersions) : keys + (oldVersions / 2));
        bool stopsEarly = (query with { IsDescending = false }).IsSimple && (query.CountOnly || query.Limit > 0);
        return stopsEarly ? Math.Min(whole, changes + ScanOf(query.CountOnly ? 0 : query.Limit, oldVersions)) : whole;
    }

    private (long Keys, long OldVersions) SizeOf(KeyRange range)
    {
        using StoreLock.LockScope scope = store.EnterRead(asOf);
        (long versions, long keys) = store.SizeOf(range);
        return (keys, versions - keys);
    }
}
