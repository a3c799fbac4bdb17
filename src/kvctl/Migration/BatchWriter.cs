using System.Runtime.ExceptionServices;
using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>Writes the changes of an import, a copy, or a revert from a backup.</summary>
internal static class BatchWriter
{
    /// <summary>
    /// Applies the changes. If they need several transactions, it shows the progress, and says how to undo them.
    /// </summary>
    /// <param name="prefix">A prefix of all changed keys.</param>
    /// <returns>
    /// <c>IsComplete</c> is false if a key has changed since the comparison. <c>Revision</c> is the last revision that
    /// was written; null if the run is incomplete or wrote nothing.
    /// </returns>
    public static async Task<(bool IsComplete, long? Revision)> WriteAsync(
        Session session,
        ImportPlan plan,
        ByteSequence prefix,
        CancellationToken cancellationToken
    )
    {
        ProgressTimer timer = new();
        long total = plan.Puts + plan.Deletes;
        BatchPipeline pipeline = new(batch => CommitAsync(session, batch, plan, cancellationToken));
        try
        {
            foreach (List<ImportChange> batch in plan.Batches)
            {
                // The first transaction goes alone, because an undo returns to the revision before it. So does one with
                // conditions: nothing may follow if they fail, and a delete must not overtake a put.
                bool isFirst = pipeline.Revision is null;
                bool hasConditions =
                    plan.MustBeUnchanged || plan.Guard is not null || batch.Exists(change => change.Value is null);
                if (!isFirst && !hasConditions)
                {
                    await pipeline.SendAsync(batch);
                }
                else if (!await pipeline.CommitAloneAsync(batch))
                {
                    if (!plan.IsAtomic)
                    {
                        session.Note(
                            $"stopped after {Progress()}, because one of the keys has just changed. Run the same command again"
                        );
                    }

                    return (false, null);
                }

                // The next batch must not take this one for somebody else's change.
                if (plan.Guard is { } guard)
                {
                    plan = plan with { Guard = (guard.Range, pipeline.Revision!.Value) };
                }

                // Say how to undo the run right after its first batch, because it may stop at any later one.
                if (isFirst && !plan.IsAtomic)
                {
                    string scope = prefix.IsEmpty
                        ? "every other later change in the whole store"
                        : "the prefix's later changes";
                    string revert = $"kvctl revert {ShellSyntax.Word(prefix.ToString())} --to {pipeline.Revision - 1}";
                    session.Note(
                        $"to undo it and {scope}: {revert} (with --from-backup, if the history has no room for the old values)"
                    );
                }

                if (pipeline.Done < total && timer.TryPass())
                {
                    session.Note($"applied {Progress()} so far");
                }
            }

            await pipeline.DrainAsync();
        }
        catch (Exception e)
            when (!plan.IsAtomic && e is RaftStoreException or OperationCanceledException or UsageException)
        {
            Exception failure = await pipeline.StopAsync(e);
            string advice = failure is RaftStoreException { IsTransient: false } or UsageException
                ? "correct it, and then run"
                : "run";
            session.Note(
                $"stopped after {Progress()}, for the following reason; {advice} the same command again for the rest"
            );
            ExceptionDispatchInfo.Throw(failure);
        }

        return (true, pipeline.Revision);

        string Progress() => $"{pipeline.Done} of {TextFormat.Count(total, "change")}";
    }

    /// <summary>
    /// Finds a key or a value that the cluster would refuse, so that the import does not stop halfway.
    /// </summary>
    public static async Task CheckSizesAsync(Session session, ImportPlan plan, CancellationToken cancellationToken)
    {
        ClusterSettings settings;
        try
        {
            settings = await session.Client.Maintenance.SettingsAsync(cancellationToken: cancellationToken);
        }
        catch (RaftStoreException refused) when (refused.Status == 403)
        {
            // An account may import without permission to read the settings.
            return;
        }

        long Limit(string name) => long.TryParse(settings[name], out long bytes) ? bytes : long.MaxValue;
        long maxKeyBytes = Limit("keyBytesMax");
        long maxValueBytes = Limit("valueBytesMax");
        if (
            plan.Changes.FirstOrDefault(change =>
                change.Value is { } value && (change.Key.Length > maxKeyBytes || value.Length > maxValueBytes)
            ) is
            { } large
        )
        {
            string limit =
                large.Key.Length > maxKeyBytes ? $"keyBytesMax, {maxKeyBytes}" : $"valueBytesMax, {maxValueBytes}";
            throw new UsageException(
                $"'{TerminalEscaper.Line(large.Key.Span)}' exceeds the setting {limit} bytes. Leave it out, or see kvctl settings set"
            );
        }
    }

    /// <summary>Applies changes that fit into one transaction. A key that has a lease is never deleted.</summary>
    /// <returns>The revision; null if a condition failed.</returns>
    private static async Task<long?> CommitAsync(
        Session session,
        List<ImportChange> batch,
        ImportPlan plan,
        CancellationToken cancellationToken
    )
    {
        TxnBuilder transaction = session.Client.Txn();
        if (plan.MustBeUnchanged || plan.Guard is not null)
        {
            // Otherwise a retry after a lost response would mistake our own write for a conflict.
            transaction.WithIdempotencyKey(FreshKey.Create());
        }
        else if (batch is [{ Value: { } only } put])
        {
            // Send a plain put, because a single value may exceed the size limit of a transaction.
            return (await session.Client.PutAsync(put.Key, only, cancellationToken: cancellationToken)).Revision;
        }

        if (plan.Guard is var (range, revision))
        {
            transaction.IfUnchangedSince(range, revision);
        }

        plan.Kept.ForEach(kept => transaction.IfRevision(kept.Key, kept.ModRevision));
        foreach (ImportChange change in batch)
        {
            if (plan.MustBeUnchanged)
            {
                transaction.IfRevision(change.Key, change.Before?.ModRevision ?? 0);
            }
            else if (change.Value is null && plan.Guard is null)
            {
                transaction.IfLease(change.Key, lease: 0);
            }

            if (change.Value is { } value)
            {
                transaction.Put(change.Key, value);
            }
            else
            {
                transaction.Delete(change.Key);
            }
        }

        try
        {
            return await transaction.CommitAsync(cancellationToken) is { Succeeded: true } result
                ? result.Revision
                : null;
        }
        catch (RaftStoreException lost)
            when (lost.Code == RaftStoreErrorCode.ResultForgotten && lost.Revision is not null)
        {
            // The write was applied, but its response was too long to keep for the retry.
            return lost.Revision;
        }
        catch (RaftStoreException refused) when (refused.Code == RaftStoreErrorCode.ValueTooLarge && plan.IsAtomic)
        {
            // The cluster does not name the key.
            await CheckSizesAsync(session, plan, cancellationToken);
            throw;
        }
    }
}
