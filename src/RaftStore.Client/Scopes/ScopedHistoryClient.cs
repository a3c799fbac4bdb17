namespace RaftStore.Client;

/// <summary>The history of the keys in a scope.</summary>
internal sealed class ScopedHistoryClient(IHistoryClient parent, KeyScope scope) : IHistoryClient
{
    public Task<ResolvedMoment> ResolveAsync(
        Moment? moment,
        ReadConsistency consistency = ReadConsistency.Linearizable,
        CancellationToken cancellationToken = default
    ) => ResolveAsync(KeyRange.All, moment, consistency, cancellationToken);

    public Task<ResolvedMoment> ResolveAsync(
        KeyRange range,
        Moment? moment,
        ReadConsistency consistency,
        CancellationToken cancellationToken
    ) => parent.ResolveAsync(scope.Add(range), moment, consistency, cancellationToken);

    public IAsyncEnumerable<RevisionSummary> LogAsync(
        KeyRange range,
        LogOptions? options = null,
        CancellationToken cancellationToken = default
    ) =>
        parent
            .LogAsync(scope.Add(range), options, cancellationToken)
            .MapAsync(summary => Remove(summary), CancellationToken.None);

    public IAsyncEnumerable<EntryDifference> DiffAsync(
        KeyRange range,
        Moment from,
        DiffOptions? options = null,
        CancellationToken cancellationToken = default
    ) =>
        parent
            .DiffAsync(scope.Add(range), from, options, cancellationToken)
            .MapAsync(difference => Remove(difference), CancellationToken.None);

    public async Task<RevertResult> PreviewRevertAsync(
        KeyRange range,
        Moment to,
        CancellationToken cancellationToken = default
    ) => Remove(await parent.PreviewRevertAsync(AddForRevert(range), to, cancellationToken).ConfigureAwait(false));

    public async Task<RevertResult> RevertAsync(
        KeyRange range,
        Moment to,
        RevertOptions? options = null,
        CancellationToken cancellationToken = default
    ) => Remove(await parent.RevertAsync(AddForRevert(range), to, options, cancellationToken).ConfigureAwait(false));

    public async Task<RevertResult> PreviewUndoAsync(
        long revision,
        ByteSequence prefix = default,
        CancellationToken cancellationToken = default
    ) =>
        Remove(
            await parent.PreviewUndoAsync(revision, scope.AddToPrefix(prefix), cancellationToken).ConfigureAwait(false)
        );

    public async Task<RevertResult> UndoAsync(
        long revision,
        ByteSequence prefix = default,
        RevertOptions? options = null,
        CancellationToken cancellationToken = default
    ) =>
        Remove(
            await parent
                .UndoAsync(revision, scope.AddToPrefix(prefix), options, cancellationToken)
                .ConfigureAwait(false)
        );

    /// <summary>A revert takes no bounds, so all keys become the scope's prefix.</summary>
    private KeyRange AddForRevert(KeyRange range) =>
        range.IsEverything ? KeyRange.Prefix(scope.AddToPrefix(default)) : scope.Add(range);

    private RevisionSummary Remove(RevisionSummary summary) =>
        new()
        {
            Revision = summary.Revision,
            Info = summary.Info,
            UndoneBy = summary.UndoneBy,
            Puts = summary.Puts,
            Deletes = summary.Deletes,
            Changes =
            [
                .. summary.Changes.Select(change => new ChangeSummary
                {
                    Kind = change.Kind,
                    Key = scope.Remove(change.Key),
                    Version = change.Version,
                    Entry = scope.RemoveOrNull(change.Entry),
                }),
            ],
            CommonPrefix = scope.Remove(summary.CommonPrefix),
        };

    private EntryDifference Remove(EntryDifference difference) =>
        new()
        {
            Key = scope.Remove(difference.Key),
            Before = scope.RemoveOrNull(difference.Before),
            After = scope.RemoveOrNull(difference.After),
        };

    private RevertResult Remove(RevertResult result) =>
        new()
        {
            Applied = result.Applied,
            Revision = result.Revision,
            To = result.To,
            Puts = result.Puts,
            Deletes = result.Deletes,
            Leased = result.Leased,
            LeasedKeys = [.. result.LeasedKeys.Where(scope.Contains).Select(scope.Remove)],
        };
}
