namespace RaftStore.Client;

/// <summary>
/// Shows who changed what and when, and takes changes back. Only the keys that the caller may read are shown.
/// </summary>
/// <remarks>
/// An age counts back from this machine's clock. A call throws <see cref="RaftStoreException"/> with
/// <see cref="RaftStoreErrorCode.Compacted"/> if a moment is no longer kept, and with
/// <see cref="RaftStoreErrorCode.TimeInDoubt"/> if a time matches several revisions. The message names the revisions
/// that can be used instead.
/// </remarks>
public interface IHistoryClient
{
    /// <summary>Finds the revision of a moment. Needs no permission.</summary>
    /// <param name="moment">Null for now.</param>
    /// <param name="consistency">How recent the responding node's state must be.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    Task<ResolvedMoment> ResolveAsync(
        Moment? moment,
        ReadConsistency consistency = ReadConsistency.Linearizable,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Finds the revision of a moment for a range, whose retention may reach further back. Needs no permission.
    /// </summary>
    Task<ResolvedMoment> ResolveAsync(
        KeyRange range,
        Moment? moment,
        ReadConsistency consistency = ReadConsistency.Linearizable,
        CancellationToken cancellationToken = default
    ) => ResolveAsync(moment, consistency, cancellationToken);

    /// <summary>Lists the revisions that changed a range, newest first. Only one page is in memory at a time.</summary>
    IAsyncEnumerable<RevisionSummary> LogAsync(
        KeyRange range,
        LogOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Lists the keys whose values differ between two moments, in byte order. It reads one page ahead.
    /// </summary>
    IAsyncEnumerable<EntryDifference> DiffAsync(
        KeyRange range,
        Moment from,
        DiffOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Counts what <see cref="RevertAsync"/> would do now, and changes nothing. Needs permission to read the whole
    /// range.
    /// </summary>
    /// <inheritdoc cref="RevertAsync" path="/exception"/>
    Task<RevertResult> PreviewRevertAsync(KeyRange range, Moment to, CancellationToken cancellationToken = default);

    /// <summary>
    /// Gives keys the values that they had at a moment, in one new revision. A key is left alone if it has a lease, or
    /// had one then.
    /// </summary>
    /// <remarks>
    /// The call may take a minute longer than <see cref="RaftStoreClientOptions.Timeout"/>, because one revert can
    /// write a million keys.
    /// </remarks>
    /// <returns>
    /// What was reverted. If the condition did not hold, <see cref="RevertResult.Applied"/> is false; this does not
    /// throw.
    /// </returns>
    /// <exception cref="ArgumentException">The range is neither one key, nor a prefix, nor all keys.</exception>
    Task<RevertResult> RevertAsync(
        KeyRange range,
        Moment to,
        RevertOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Counts what <see cref="UndoAsync"/> would do now, and changes nothing. Needs permission to read the keys.
    /// </summary>
    /// <exception cref="RaftStoreException">
    /// <see cref="RaftStoreErrorCode.ConditionFailed"/> if a key has changed since. The message names it.
    /// </exception>
    Task<RevertResult> PreviewUndoAsync(
        long revision,
        ByteSequence prefix = default,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Takes back what one revision changed, in one new revision. No other key is touched, and keys with a lease are
    /// left alone.
    /// </summary>
    /// <param name="revision">
    /// The revision of the mistake. The one before it must still be readable. A write that changed nothing makes no
    /// revision, and reports that of somebody else's write, so check its result first.
    /// </param>
    /// <param name="prefix">
    /// Only the revision's keys with this prefix are taken back; empty for all of them. The caller must be able to read
    /// the whole prefix.
    /// </param>
    /// <param name="options">
    /// Options without <see cref="RevertOptions.UnchangedSince"/>, because the revision is the condition.
    /// </param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>
    /// What was undone. If one of the keys has changed since, <see cref="RevertResult.Applied"/> is false; this does
    /// not throw.
    /// </returns>
    Task<RevertResult> UndoAsync(
        long revision,
        ByteSequence prefix = default,
        RevertOptions? options = null,
        CancellationToken cancellationToken = default
    );
}

/// <summary>The revision of a moment.</summary>
public sealed class ResolvedMoment
{
    /// <summary>A revision that has the keys and values of the moment.</summary>
    public required long Revision { get; init; }

    /// <summary>The oldest revision that can still be read.</summary>
    public long CompactedRevision { get; init; }

    /// <summary>
    /// The time of the first change after the moment; null if there is none, or if its time is unknown. If it is in the
    /// future, the leader's clock is ahead.
    /// </summary>
    public DateTimeOffset? NextChangeTime { get; init; }
}
