using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>Writes the changes of an import or a revert, one transaction at a time, and shows the progress.</summary>
/// <param name="total">The number of changes in all transactions.</param>
internal sealed class BatchWriter(Session session, long total)
{
    private readonly ProgressTimer _progress = new();

    /// <summary>How many changes have been applied.</summary>
    public long Done { get; private set; }

    /// <summary>The progress in words.</summary>
    public string Progress => $"{Done} of {TextFormat.Count(total, "change")}";

    /// <summary>Applies changes that fit into one transaction of the HTTP API. A key that has a lease is never deleted.</summary>
    /// <param name="mustBeUnchanged">True to require that each key still is as in <see cref="ImportChange.Before"/>.</param>
    /// <returns>The revision; null if a condition failed.</returns>
    public async Task<long?> CommitAsync(List<ImportChange> batch, bool mustBeUnchanged, CancellationToken cancellationToken)
    {
        if (!mustBeUnchanged && batch is [{ Value: { } only } put])
        {
            // Send a plain put, because a single value may exceed the size limit of a transaction.
            return (await session.Client.PutAsync(put.Key, only, cancellationToken: cancellationToken)).Revision;
        }

        TxnBuilder transaction = session.Client.Txn();
        if (mustBeUnchanged)
        {
            transaction.WithIdempotencyKey(FreshKey.Create());
        }

        foreach (ImportChange change in batch)
        {
            if (mustBeUnchanged)
            {
                transaction.IfRevision(change.Key, change.Before?.ModRevision ?? 0);
            }
            else if (change.Value is null)
            {
                transaction.IfLease(change.Key, lease: 0);
            }

            _ = change.Value is { } value ? transaction.Put(change.Key, value) : transaction.Delete(change.Key);
        }

        return await transaction.CommitAsync(cancellationToken) is { Succeeded: true } result ? result.Revision : null;
    }

    /// <summary>Counts applied changes.</summary>
    public void Advance(int changes)
    {
        Done += changes;
        if (Done < total && _progress.TryPass())
        {
            session.Note($"applied {Progress} so far");
        }
    }
}
