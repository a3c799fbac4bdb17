using RaftStore.Kv.Commands;

namespace RaftStore.Kv.Transactions;

/// <summary>Answers a transaction that only reads, without an entry in the log.</summary>
internal static class TransactionReading
{
    /// <summary>Reads at the view's revision.</summary>
    internal static KvResult Read(TransactionPlan plan, KvView view)
    {
        TransactionCost cost = new(view.Rules, view.Limits, new RevisionLimits(view.CompactedRevision, view.Revision));
        KvStatus status = cost.AddComparisons(plan, view.Root);
        if (status != KvStatus.Done)
        {
            return Refused(status, view);
        }

        ChosenBranch chosen = ChosenBranch.Of(plan, view.Root);
        status = cost.Add(chosen, view.Root);
        return status == KvStatus.Done ? Read(chosen, view) : Refused(status, view);
    }

    private static KvResult Refused(KvStatus status, KvView view) => new(status, view.Revision, 0, 0, null);

    private static KvResult Read(ChosenBranch branch, KvView view)
        => branch.Result(view.Revision, Array.ConvertAll(branch.Operations, operation => Read(operation.Command, operation.Nested, view)));

    private static KvResult Read(ReadOnlyMemory<byte> command, ChosenBranch? nested, KvView view)
    {
        if (nested is not null)
        {
            return Read(nested, view);
        }

        KvInvariant.Check(CommandLayout.TryRead(command.Span, out ReadRangeCommand read), "a transaction that only reads has another operation");
        return read.ReadFrom(view.Root, view.Revision);
    }
}
