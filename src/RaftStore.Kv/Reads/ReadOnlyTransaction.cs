using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;

namespace RaftStore.Kv.Reads;

/// <summary>Executes a transaction that only reads, without an entry in the log.</summary>
internal static class ReadOnlyTransaction
{
    /// <summary>Reads at the view's revision.</summary>
    internal static KvResult Read(TransactionPlan plan, VersionStore store, KvView view)
    {
        ChangeId asOf = ChangeId.EndOf(view.Revision);
        TransactionCost cost = new(store, asOf, view.Limits, new RevisionBounds(view.CompactedRevision, view.Revision));
        TransactionBranch chosen = new(plan);
        foreach (object? _ in cost.Check(plan, chosen))
        {
        }

        if (cost.Status != KvStatus.Done)
        {
            return new KvResult(cost.Status, view.Revision, 0, 0, null);
        }

        ResultSizeBudget budget = cost.Inline;
        return Read(chosen);

        KvResult Read(TransactionBranch branch) => branch.Result(view.Revision, Array.ConvertAll(branch.Operations, operation =>
        {
            if (operation.Nested is { } nested)
            {
                return Read(nested);
            }

            KvInvariant.Check(CommandLayout.TryRead(operation.Command.Span, out ReadRangeCommand read), "a transaction that only reads has another operation");
            return budget.Read(store, read.Query, asOf, last: asOf);
        }));
    }
}
