using System.Collections;
using System.Runtime.CompilerServices;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>
/// The executed branch of a transaction. All comparisons, including nested ones, see the state before the transaction.
/// </summary>
internal sealed class TransactionBranch(TransactionPlan plan)
{
    private const int MinPrefetched = 8;

    /// <summary>The zero-based index of the first failed comparison; -1 if all comparisons hold.</summary>
    internal int FailedCompare { get; private set; } = -1;

    /// <summary>The item that the failed comparison read; null if the key does not exist.</summary>
    internal StoredItem? Seen { get; private set; }

    /// <summary>The size of <see cref="Seen"/> in a result, in bytes.</summary>
    internal long SeenBytes { get; private set; }

    /// <summary>The commands to execute. Each nested transaction is paired with its chosen branch.</summary>
    internal (ReadOnlyMemory<byte> Command, TransactionBranch? Nested)[] Operations { get; private set; } = [];

    /// <summary>
    /// The index leaf of each put's key, by operation number. <see cref="Prefetch"/> sets this property, but leaves it
    /// null if the branch has few operations.
    /// </summary>
    internal IndexNode[]? LikelyLeaves { get; private set; }

    /// <summary>Looks up the keys of all puts in one batch. Apply thread only.</summary>
    internal void Prefetch(VersionStore store) =>
        LikelyLeaves =
            Operations.Length < MinPrefetched
                ? null
                : store.Index.FindLeaves(
                    Array.ConvertAll(Operations, operation => PutCommand.KeyOf(operation.Command))
                );

    /// <summary>
    /// Evaluates the comparisons lazily, as the caller enumerates. A range comparison yields after each batch of keys.
    /// If the meter is exceeded, the choice is incomplete.
    /// </summary>
    /// <param name="maxSeenBytes">
    /// How many more bytes this branch and its nested branches may copy into <see cref="Seen"/>. If this byte count
    /// becomes negative, copying stops and the transaction must be refused.
    /// </param>
    internal IEnumerable Choose(
        VersionStore store,
        ChangeId asOf,
        HistoryBounds readable,
        CostMeter meter,
        StrongBox<long> maxSeenBytes
    )
    {
        for (int i = 0; i < plan.Compares.Length && FailedCompare < 0 && !meter.IsExceeded; i++)
        {
            bool readsHistory = plan.Compares[i].Target == KvCompareTarget.UnchangedSince;
            if (!readsHistory && plan.Compares[i].Range is null)
            {
                CompareKey(i, store, asOf, maxSeenBytes);
                continue;
            }

            foreach (
                object? pause in readsHistory
                    ? FindChange(i, store, readable)
                    : CompareRange(i, store, asOf, meter, maxSeenBytes)
            )
            {
                yield return pause;
            }
        }

        Operations = Array.ConvertAll(FailedCompare < 0 ? plan.Success : plan.Failure, operation =>
            (operation.Command, operation.Nested is { } nested ? new TransactionBranch(nested) : null)
        );
        foreach ((_, TransactionBranch? nested) in Array.FindAll(Operations, operation => operation.Nested is not null))
        {
            foreach (object? pause in nested!.Choose(store, asOf, readable, meter, maxSeenBytes))
            {
                yield return pause;
            }
        }
    }

    /// <summary>The commands of this branch and of its nested branches, in the order of their execution.</summary>
    internal IEnumerable<ReadOnlyMemory<byte>> Commands() =>
        Operations.SelectMany(operation => operation.Nested?.Commands() ?? [operation.Command]);

    /// <summary>
    /// Builds the transaction's result from the results of its operations. <see cref="KvResult.Deleted"/> is reused for
    /// the index of the failed comparison.
    /// </summary>
    internal KvResult Result(long revision, IReadOnlyList<KvResult> parts) =>
        new(
            FailedCompare < 0 ? KvStatus.Done : KvStatus.ComparisonFailed,
            revision,
            Deleted: Math.Max(0, FailedCompare),
            Previous: Seen
        )
        {
            Parts = parts,
        };

    private void CompareKey(int index, VersionStore store, ChangeId asOf, StrongBox<long> maxSeenBytes)
    {
        using StoreLock.LockScope scope = store.EnterRead(asOf);
        KvItemSpan item = store.Find(plan.Compares[index].Key.Span, asOf) is { IsTombstone: false } version
            ? version.AsSpan()
            : default;
        Compare(index, item, maxSeenBytes);
    }

    private IEnumerable CompareRange(
        int index,
        VersionStore store,
        ChangeId asOf,
        CostMeter meter,
        StrongBox<long> maxSeenBytes
    )
    {
        // An empty range counts as a missing key. If the range has a key, its result replaces this one.
        Compare(index, item: default, maxSeenBytes);
        ItemVisitor check = (in KvItemSpan item) =>
        {
            meter.Charge(plan.Compares[index].CostPerKey);
            return Compare(index, item, maxSeenBytes);
        };
        RangeScan scan = new(store, plan.Compares[index].Range!.Value, asOf) { Meter = meter };
        while (scan.VisitBatch(check, RangeScan.KeysPerStep) && !scan.IsOver && !meter.IsExceeded)
        {
            yield return null;
        }

        yield return null;
    }

    /// <summary>
    /// Evaluates <see cref="KvCompareTarget.UnchangedSince"/>. The scan skips what has not changed and ends at the
    /// first change, so its cost does not follow the size of the range.
    /// </summary>
    private IEnumerable FindChange(int index, VersionStore store, HistoryBounds readable)
    {
        KvCompare compare = plan.Compares[index];
        FailedCompare = index;
        KvRange range = compare.Range ?? KvRange.Only(compare.Key);
        if (readable.Of(range, compare.Number) != RevisionAvailability.Readable)
        {
            yield break;
        }

        DiffScan scan = new(store, range, compare.Number, readable.Revision);
        while (!scan.IsOver && scan.VisitBatch((_, _) => false, RangeScan.KeysPerStep))
        {
            yield return null;
        }

        FailedCompare = scan.IsOver ? -1 : index;
    }

    /// <summary>Evaluates a comparison for one item, and records the result in place of any earlier one.</summary>
    /// <param name="item">The default value for a missing key.</param>
    private bool Compare(int index, in KvItemSpan item, StrongBox<long> maxSeenBytes)
    {
        bool holds = plan.Compares[index].Holds(item);
        FailedCompare = holds ? -1 : index;
        bool exists = item.Version > 0;
        if (!holds && exists)
        {
            SeenBytes = KvResult.ItemBytes + item.Length;
            maxSeenBytes.Value -= SeenBytes;
            Seen = maxSeenBytes.Value >= 0 ? item.ToItem() : null;
        }

        return holds;
    }
}
