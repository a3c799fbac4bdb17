namespace RaftStore.Client;

/// <summary>Shows who changed what and when, and takes changes back. Only the keys that the caller may read are shown.</summary>
/// <remarks>An age counts back from this machine's clock. A call throws <see cref="RaftStoreException"/> with <see cref="RaftStoreErrorCode.Compacted"/> if a
/// moment is no longer kept, and with <see cref="RaftStoreErrorCode.TimeInDoubt"/> if a time matches several revisions. The message names the revisions that
/// can be used instead.</remarks>
public interface IHistoryClient
{
    /// <summary>Finds the revision of a moment. Needs no permission.</summary>
    /// <param name="moment">Null for now.</param>
    /// <param name="consistency">How recent the responding node's state must be.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    Task<ResolvedMoment> ResolveAsync(
        Moment? moment, ReadConsistency consistency = ReadConsistency.Linearizable, CancellationToken cancellationToken = default);

    /// <summary>Lists the revisions that changed a range, newest first. Only one page is in memory at a time.</summary>
    IAsyncEnumerable<RevisionSummary> LogAsync(KeyRange range, LogOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Lists the keys whose values differ between two moments, in byte order. Only one page is in memory at a time.</summary>
    IAsyncEnumerable<EntryDifference> DiffAsync(KeyRange range, Moment from, DiffOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Counts what <see cref="RevertAsync"/> would do now, and changes nothing. Needs permission to read the whole prefix.</summary>
    Task<RevertResult> PreviewRevertAsync(ByteSequence prefix, Moment to, CancellationToken cancellationToken = default);

    /// <summary>Gives the keys of a prefix the values that they had at a moment, in one new revision. A key is left alone if it has a lease, or had one then.
    /// An empty prefix is every key.</summary>
    /// <remarks>The call may take a minute longer than <see cref="RaftStoreClientOptions.Timeout"/>, because one revert can write a million keys.</remarks>
    /// <returns>What was reverted. If the condition did not hold, <see cref="RevertResult.Applied"/> is false; this does not throw.</returns>
    Task<RevertResult> RevertAsync(ByteSequence prefix, Moment to, RevertOptions? options = null, CancellationToken cancellationToken = default);
}

/// <summary>The revision of a moment.</summary>
public sealed class ResolvedMoment
{
    /// <summary>A revision that has the keys and values of the moment.</summary>
    public required long Revision { get; init; }

    /// <summary>The oldest revision that can still be read.</summary>
    public long CompactedRevision { get; init; }

    /// <summary>The time of the first change after the moment; null if there is none, or if its time is unknown. If it is in the future, the leader's clock
    /// is ahead.</summary>
    public DateTimeOffset? NextChangeTime { get; init; }
}
