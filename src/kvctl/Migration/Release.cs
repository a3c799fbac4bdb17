using RaftStore.Client;
using RaftStore.Kvctl.Keys;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>
/// Compares the store with a <see cref="DesiredState"/>, and previews the changes or writes them as one revision.
/// </summary>
/// <param name="prefix">A prefix of all keys of the desired state.</param>
internal sealed class Release(
    Session session,
    ReleaseOptions options,
    ByteSequence prefix,
    CancellationToken cancellationToken
)
{
    /// <summary>Of several releases at once, one wins each round.</summary>
    private const int MaxAttempts = 20;

    private const int LeasedKeysShown = 10;

    /// <summary>True if the changes may take several transactions even without <c>--in-batches</c>.</summary>
    public bool MayBatch { get; init; }

    private string Verb => session.Parsed.CommandResult.Command.Name;

    private bool AllowsBatches => MayBatch || options.InBatches.GetValue(session);

    private bool IsDryRun => options.DryRun.GetValue(session);

    /// <summary>
    /// Only the keys that differ are written, so two releases at once could leave a mixture. The transaction therefore
    /// requires that the range is still as it was compared, and otherwise the comparison is repeated.
    /// </summary>
    /// <returns>The exit code.</returns>
    public async Task<int> RunAsync(DesiredState desired)
    {
        long? required = options.IfRevision.GetValue(session);
        List<(ByteSequence, long?)> attempted = [];
        bool knowsGuard = true;
        for (int attempt = 0; attempt < MaxAttempts; attempt++)
        {
            if (required is { } since && await FindConflictAsync(desired.Range, since) is { } conflict)
            {
                session.Note($"not applied: {conflict}");
                return ExitCode.ConditionFailed;
            }

            Comparison found = await Comparison.ReadAsync(session.Client, desired, IsDryRun, cancellationToken);
            ImportPlan plan = ImportPlan.Of(found.Changes, found.UnchangedCount);

            // The same changes again mean that the conflict was on keys that stay as they are, such as heartbeats.
            bool isRepeated = attempt > 0 && attempted.SequenceEqual(SummaryOf(plan));
            attempted = SummaryOf(plan);
            if (!isRepeated && !await CheckAsync(found, plan))
            {
                return ExitCode.NotFound;
            }

            if (IsDryRun)
            {
                await PreviewAsync(plan, found.Revision);
                return options.ExitCode.GetValue(session) && found.Changes.Count > 0
                    ? ExitCode.ConditionFailed
                    : ExitCode.Ok;
            }

            if (required is not null || (plan.IsAtomic && knowsGuard))
            {
                plan = (isRepeated && required is null ? GuardEachKey(found) : null)
                    ?? plan with
                    {
                        Guard = (desired.Range, required ?? found.Revision),
                    };
            }

            try
            {
                int code = await WriteAsync(plan);
                if (code == ExitCode.Ok || !plan.IsAtomic)
                {
                    return code;
                }
            }
            catch (RaftStoreException refused)
                when (refused.Status == 400 && required is null && knowsGuard && plan.IsAtomic)
            {
                // Until its upgrade is finalized, a cluster does not know the guard.
                knowsGuard = false;
            }
        }

        session.Note("not applied: others keep changing these keys. Run the same command again");
        return ExitCode.ConditionFailed;
    }

    /// <summary>Writes a plan, and prints the result.</summary>
    /// <returns>The exit code.</returns>
    public async Task<int> WriteAsync(ImportPlan plan)
    {
        // An atomic plan needs no size check: if anything is too large, the cluster refuses all of it.
        if (!plan.IsAtomic)
        {
            await BatchWriter.CheckSizesAsync(session, plan, cancellationToken);
            session.Note($"this {Verb} is not atomic, so readers will see it in parts: {ImportPlan.Limits}");
        }

        bool isComplete;
        long? revision;
        try
        {
            (isComplete, revision) = await BatchWriter.WriteAsync(session, plan, prefix, cancellationToken);
        }
        catch (RaftStoreException refused)
            when (refused.Status == 400 && plan is { IsAtomic: true, Guard: null, Kept: [] } && AllowsBatches)
        {
            // Until its upgrade is finalized, a cluster takes only small transactions.
            return await WriteAsync(plan with { IsAtomic = false });
        }

        if (!isComplete)
        {
            return ExitCode.ConditionFailed;
        }

        string suffix = plan.Unchanged is null || revision is null ? "" : $", revision {revision}";
        session.Print(
            new(plan.Puts, plan.Deletes, plan.Unchanged, plan.IsAtomic, revision),
            MigrationJson.Default.ImportOutput,
            $"{(Verb == "copy" ? "copied" : "imported")} {Summarize(plan, "deleted")}{suffix}\n"
        );
        return ExitCode.Ok;
    }

    /// <summary>
    /// A plan that requires only the release's own keys to be as they were; null if that is too large.
    /// </summary>
    private static ImportPlan? GuardEachKey(Comparison found) =>
        ImportPlan
            .Of(
                found.Changes.Concat(found.Unchanged.Select(kept => new ImportChange(kept.Key, []))),
                null,
                mustBeUnchanged: true
            )
            .IsAtomic
            ? ImportPlan.Of(found.Changes, found.UnchangedCount, mustBeUnchanged: true) with
            {
                Kept = found.Unchanged,
            }
            : null;

    private static List<(ByteSequence, long?)> SummaryOf(ImportPlan plan) =>
        [.. plan.Changes.Select(change => (change.Key, change.Before?.ModRevision))];

    private static string Summarize(ImportPlan plan, string verb) =>
        TextFormat.Count(plan.Puts, "key")
        + (plan.Deletes > 0 ? $", {verb} {plan.Deletes}" : "")
        + (plan.Unchanged > 0 ? $", {plan.Unchanged} unchanged" : "");

    /// <returns>Why the range may have changed after a revision; null if it has not.</returns>
    private async Task<string?> FindConflictAsync(KeyRange range, long since)
    {
        try
        {
            ListOptions then = new()
            {
                Revision = since,
                PageSize = 1,
                KeysOnly = true,
            };
            await session.Client.ListPageAsync(range, then, cursor: null, cancellationToken);
        }
        catch (RaftStoreException e) when (e.Code is RaftStoreErrorCode.Compacted or RaftStoreErrorCode.FutureRevision)
        {
            return $"the history does not have revision {since}, so nobody can tell what has changed since. Preview again. {e.Detail}";
        }

        return (await session.Client.Txn().IfUnchangedSince(range, since).CommitAsync(cancellationToken)).Succeeded
            ? null
            : $"the prefix has changed after revision {since}; see kvctl log {ShellSyntax.Word(prefix.ToString())} --since {since}";
    }

    /// <summary>Warns of what the plan does to leases, and refuses what needs the user's consent.</summary>
    /// <returns>False if the user declines.</returns>
    private async Task<bool> CheckAsync(Comparison found, ImportPlan plan)
    {
        if (!plan.IsAtomic && !AllowsBatches)
        {
            Refuse(
                $"this {Verb} would not be atomic: {ImportPlan.Limits}. Split the prefix, or add --in-batches to let readers see it in parts"
            );
        }

        TtlWarning.Note(
            session,
            [.. found.Changes.Where(change => change.Before?.Lease is not (null or 0)).Select(change => change.Key)]
        );
        session.Warn(
            found
                .Leased.Take(LeasedKeysShown)
                .Select(key => $"'{TerminalEscaper.Line(key.Span)}' has a lease, so it is not pruned")
        );
        if (found.Leased.Count > LeasedKeysShown)
        {
            session.Note($"keys with a lease, in all: {found.Leased.Count} not pruned");
        }

        if (plan.Deletes == 0 || plan.Deletes < found.Permanent.Count || options.Yes.GetValue(session))
        {
            return true;
        }

        string loss =
            $"--prune would keep none of the {TextFormat.Count(plan.Deletes, "key")} under '{TerminalEscaper.Line(prefix.Span)}'";
        if (!IsDryRun && session.Io.IsInputTerminal)
        {
            return await options.Yes.ConfirmAsync(session, $"{loss}. Delete them?", cancellationToken);
        }

        Refuse($"{loss}. To promote one prefix to another, use kvctl copy. To delete them, add --yes");
        return true;
    }

    /// <summary>A preview only warns, so that it can still show the diff.</summary>
    private void Refuse(string reason) =>
        session.Note(IsDryRun ? $"warning: {reason}" : throw new UsageException(reason));

    private async Task PreviewAsync(ImportPlan plan, long revision)
    {
        await BatchWriter.CheckSizesAsync(session, plan, cancellationToken);
        bool withValues = !options.KeysOnly.GetValue(session);
        try
        {
            if (session.IsJson)
            {
                ImportOutput output = new(plan.Puts, plan.Deletes, plan.Unchanged, plan.IsAtomic, revision)
                {
                    Changes = plan.Differences.Select(change => new ImportChangeOutput(
                        PairOf(change.Before),
                        PairOf(change.After)
                    )),
                };
                session.Print(Json.Line(output, MigrationJson.Default.ImportOutput));
            }
            else
            {
                await DiffPrinter.PrintAsync(session.Io, plan.Differences.ToAsyncEnumerable(), withValues);
                session.Note($"dry run at revision {revision}: would {Verb} {Summarize(plan, "delete")}");
            }
        }
        catch (OutputException e) when (e.IsBrokenPipe)
        {
            // A reader that cuts a long diff must not turn the exit code for drift into success.
        }

        PairOutput? PairOf(StoreEntry? entry) => entry is null ? null : PairOutput.Of(entry, withValues);
    }
}
