using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>Applies the changes of an import. If they need several transactions, it says so, shows progress, and says how to undo them.</summary>
/// <param name="prefix">A prefix of all changed keys.</param>
internal sealed class ImportWriter(Session session, ImportPlan plan, byte[] prefix)
{
    private const long ProgressPeriodMs = 2000;

    private long _written;

    /// <summary>The last revision that the import made; null before the first write.</summary>
    public long? Revision { get; private set; }

    private string Progress => $"{_written} of {TextFormat.Count(plan.Puts + plan.Deletes, "change")}";

    /// <returns>False if the import stopped because a key to delete has got a lease since the comparison.</returns>
    public async Task<bool> WriteAsync(CancellationToken cancellationToken)
    {
        if (!plan.IsAtomic)
        {
            session.Note($"this import is not atomic, so readers will see it in parts: {ImportPlan.Limits}");
        }

        long nextProgressMs = Environment.TickCount64 + ProgressPeriodMs;
        try
        {
            foreach (List<ImportChange> batch in plan.Batches)
            {
                if (await CommitAsync(batch, cancellationToken) is not { } revision)
                {
                    session.Note($"stopped after {Progress}, because a key to prune has just got a lease. Run the same command again");
                    return false;
                }

                if (Revision is null && !plan.IsAtomic)
                {
                    string scope = prefix is [] ? "every other later change in the whole store" : "the prefix's later changes";
                    session.Note($"to undo it and {scope}, run: kvctl revert {TextFormat.ShellWord(Encoding.UTF8.GetString(prefix))} --to {revision - 1}");
                }

                (Revision, _written) = (revision, _written + batch.Count);
                if (!plan.IsAtomic && Environment.TickCount64 >= nextProgressMs)
                {
                    session.Note($"applied {Progress} so far");
                    nextProgressMs = Environment.TickCount64 + ProgressPeriodMs;
                }
            }
        }
        catch (Exception e) when (!plan.IsAtomic && e is RaftStoreException or OperationCanceledException or UsageException)
        {
            string advice = e is RaftStoreException { IsTransient: false } or UsageException ? "correct it, and then run" : "run";
            session.Note($"stopped after {Progress}, for the following reason; {advice} the same command again to import the rest");
            throw;
        }

        return true;
    }

    /// <returns>The revision; null if a condition failed.</returns>
    private async Task<long?> CommitAsync(List<ImportChange> batch, CancellationToken cancellationToken)
    {
        if (batch is [{ Value: { } only } put])
        {
            // Send a plain put, because a single value may exceed the size limit of a transaction.
            return (await session.Client.PutAsync(put.Key, only, cancellationToken: cancellationToken)).Revision;
        }

        TxnBuilder transaction = session.Client.Txn();
        foreach ((ByteSequence key, byte[]? value) in batch)
        {
            _ = value is null ? transaction.IfLease(key, lease: 0).Delete(key) : transaction.Put(key, value);
        }

        return await transaction.CommitAsync(cancellationToken) is { Succeeded: true } result ? result.Revision : null;
    }
}
