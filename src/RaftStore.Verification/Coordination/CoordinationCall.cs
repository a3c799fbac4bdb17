namespace RaftStore.Verification.Coordination;

/// <summary>The kind of a request for a lease, a session, a lock or a quota.</summary>
public enum CallKind
{
    /// <summary>Gets a lease, opens a session, or takes a lock.</summary>
    Grant,

    /// <summary>Renews the lease.</summary>
    Renewal,

    /// <summary>
    /// A write that uses a lease, a session or a lock's fencing token. All keys of a lease are written at once.
    /// </summary>
    Write,

    /// <summary>A read of a lease's keys or of a session's key. The read is linearizable.</summary>
    Read,

    /// <summary>Revokes the lease, or releases the lock.</summary>
    Release,
}

/// <summary>The outcome of a request, as the client saw it.</summary>
public enum CallOutcome
{
    /// <summary>The request succeeded.</summary>
    Done,

    /// <summary>
    /// The request was refused because the lease, the session or the lock ownership has ended, or because the quota has
    /// no space.
    /// </summary>
    Gone,

    /// <summary>
    /// The request failed and changed nothing. Refusals caused by an ended lease, session or lock, or by a full quota,
    /// are <see cref="Gone"/> instead.
    /// </summary>
    NotApplied,

    /// <summary>The request may take effect at any time after it was sent, or never.</summary>
    Unknown,
}

/// <summary>One request to one node, and its response. Immutable.</summary>
/// <param name="Kind">The kind of request.</param>
/// <param name="Outcome">The outcome, as the client saw it.</param>
/// <param name="Node">The node's name.</param>
/// <param name="SentUs">
/// A timestamp taken before the request was sent, in microseconds on the clock that all clients share.
/// </param>
/// <param name="CompletedUs">A timestamp taken after the response arrived, or after the client gave up.</param>
public sealed record CoordinationCall(CallKind Kind, CallOutcome Outcome, string Node, long SentUs, long CompletedUs)
{
    /// <summary>The id of the granted lease. Opening a session or acquiring a lock also grants a lease.</summary>
    public long Lease { get; init; }

    /// <summary>
    /// The revision that a write created. For the grant of a lock, the revision is the fencing token.
    /// </summary>
    public long Revision { get; init; }

    /// <summary>The number of the lease's keys that a read returned.</summary>
    public int Keys { get; init; }

    /// <summary>The sequence number of a write in its session, from 1.</summary>
    public long Sequence { get; init; }

    /// <summary>The version of the session's key: the number of writes to that key.</summary>
    public long Version { get; init; }

    /// <summary>
    /// The fencing token and revision of the value that this write overwrote; null if there was none.
    /// </summary>
    public (long Token, long Revision)? Replaced { get; init; }

    /// <summary>What a read saw under a quota's prefix; null for other requests.</summary>
    public QuotaUsageObservation? Quota { get; init; }

    /// <summary>True if the request is known to have succeeded.</summary>
    public bool IsDone => Outcome == CallOutcome.Done;

    /// <summary>Describes the request for a report.</summary>
    public override string ToString() =>
        $"the {Kind.ToString().ToLowerInvariant()} at {Node} ({SentUs / 1e6:0.000} to {CompletedUs / 1e6:0.000} s)";
}
