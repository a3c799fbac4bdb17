using System.Collections;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;

namespace RaftStore.Kv.Reads;

/// <summary>
/// Executes a transaction that only reads, in time slices and without an entry in the log. Not thread-safe.
/// </summary>
public sealed class ReadOnlyTransaction
{
    private readonly CostMeter _meter = new();
    private readonly Queue<KvResult> _reads = new();
    private readonly IEnumerator _slices;
    private KvResult _result;

    internal ReadOnlyTransaction(TransactionPlan plan, VersionStore store, KvView view)
    {
        _meter.Reset(view.Limits.MaxRequestCost);
        _slices = Execute(plan, store, view);
    }

    /// <summary>Continues for one time slice.</summary>
    /// <returns>False if the result is not known yet.</returns>
    /// <exception cref="RevisionCompactedException">The reader has expired.</exception>
    public bool TryFinish(out KvResult result)
    {
        bool isFinished = !_slices.MoveNext() || _meter.IsExceeded;
        result = _meter.Report(_meter.IsExceeded ? _meter.Refusal(_result.Revision) : _result);
        return isFinished;
    }

    private IEnumerator Execute(TransactionPlan plan, VersionStore store, KvView view)
    {
        _result = new KvResult(KvStatus.Done, view.Revision);
        ChangeId asOf = ChangeId.EndOf(view.Revision);
        TransactionCost cost = new(store, asOf, view.Limits, view.Past, _meter);
        TransactionBranch chosen = new(plan);
        foreach (object? pause in cost.Check(chosen))
        {
            if (_meter.TryEndSlice())
            {
                yield return pause;
            }
        }

        if (cost.Status != KvStatus.Done)
        {
            _result = _result with { Status = cost.Status };
            yield break;
        }

        ResultSizeBudget budget = cost.Inline;
        foreach (ReadOnlyMemory<byte> command in chosen.Commands())
        {
            KvInvariant.Check(
                CommandLayout.TryRead(command.Span, out ReadRangeCommand read),
                "a transaction that only reads has another operation"
            );
            RangeCursor cursor = new(store, read.Query, asOf, _meter);
            long count;
            while (!cursor.TryCount(out count))
            {
                yield return null;
            }

            // A long range is read while the response is sent, when it is too late to refuse.
            _meter.Charge(read.Query.Range.IsOneKey ? 0 : read.Query.KeysToRead(count));
            _reads.Enqueue(budget.Read(store, read.Query, count, asOf, last: asOf));
        }

        _result = ResultOf(chosen);
    }

    private KvResult ResultOf(TransactionBranch branch) =>
        branch.Result(
            _result.Revision,
            Array.ConvertAll(branch.Operations, operation =>
                operation.Nested is { } nested ? ResultOf(nested) : _reads.Dequeue()
            )
        );
}
