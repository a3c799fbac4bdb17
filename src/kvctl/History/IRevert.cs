using RaftStore.Client;
using RaftStore.Contracts;

namespace RaftStore.Kvctl.History;

/// <summary>
/// A revert that has been previewed. The old values come from the cluster's history, or from its backups.
/// </summary>
internal interface IRevert
{
    RevertResult Preview { get; }

    /// <summary>True if the revert makes one revision.</summary>
    bool IsAtomic { get; }

    /// <summary>The command or option that names all keys with a lease.</summary>
    string ShowsAllLeased { get; }

    /// <summary>The changes that <see cref="Preview"/> counts, in key order.</summary>
    /// <param name="count">How many the caller reads, at most.</param>
    IAsyncEnumerable<EntryDifference> ListAsync(int count, CancellationToken cancellationToken);

    /// <returns>
    /// A result that is not <see cref="RevertResult.Applied"/> if the prefix has changed since the preview.
    /// </returns>
    Task<RevertResult> ApplyAsync(CancellationToken cancellationToken);
}

/// <summary>A revert that the nodes carry out, from their own history.</summary>
/// <param name="undone">The one revision to take back; null to take back all that follow the preview's target.</param>
internal sealed class HistoryRevert(IHistoryClient history, KeyRange range, RevertResult preview, long? undone = null)
    : IRevert
{
    /// <inheritdoc/>
    public RevertResult Preview => preview;

    /// <inheritdoc/>
    public bool IsAtomic => true;

    /// <inheritdoc/>
    public string ShowsAllLeased => "kvctl diff --keys-only";

    /// <inheritdoc/>
    public IAsyncEnumerable<EntryDifference> ListAsync(int count, CancellationToken cancellationToken)
    {
        DiffOptions options = new()
        {
            To = Moment.FromRevision(preview.To),
            PageSize = preview.Leased > 0 ? ListOptions.MaxPageSize : Math.Min(count, ListOptions.MaxPageSize),
        };

        // The history of other keys may not reach as far back.
        return history
            .DiffAsync(
                preview.CommonPrefix is { } common ? KeyRange.Prefix(common) : range,
                Moment.FromRevision(undone ?? preview.Revision),
                options,
                cancellationToken
            )
            .Where(change => change is { Before: null or { Lease: 0 }, After: null or { Lease: 0 } });
    }

    /// <inheritdoc/>
    public Task<RevertResult> ApplyAsync(CancellationToken cancellationToken)
    {
        // kvctl opens no session. With a key, a revert that outlasts the node's request timeout can be retried until
        // its result is known.
        string once = FreshKey.Create();
        if (undone is { } revision)
        {
            return history.UndoAsync(
                revision,
                range.Start,
                new RevertOptions { IdempotencyKey = once },
                cancellationToken
            );
        }

        RevertOptions options = new() { UnchangedSince = preview.Revision, IdempotencyKey = once };
        return history.RevertAsync(range, Moment.FromRevision(preview.To), options, cancellationToken);
    }
}
