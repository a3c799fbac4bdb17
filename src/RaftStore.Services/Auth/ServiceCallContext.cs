using RaftStore.Cluster.Overload;
using RaftStore.Services.Audit;

namespace RaftStore.Services.Auth;

/// <summary>The context of a call to a service: the caller, the required permission and the deadline.</summary>
/// <param name="Caller">The sender of the request.</param>
/// <param name="Permission">The permission that the route requires.</param>
/// <param name="DeadlineMs">
/// The deadline for the response, in milliseconds on the node's clock. The node's request timeout also applies, so the
/// call may end before this deadline.
/// </param>
internal readonly record struct ServiceCallContext(
    Caller Caller,
    RequiredPermission Permission,
    long DeadlineMs = long.MaxValue
)
{
    /// <summary>The idempotency key and fencing token of a write; null if there are none.</summary>
    public WriteGuard? Guard { get; init; }

    /// <summary>
    /// True to keep waiting while no leader is known, as etcd does. A call waits for a leader for at most the request
    /// timeout plus two election timeouts.
    /// </summary>
    public bool WaitsForLeader { get; init; }

    /// <summary>The audit entry that records which keys the call accesses; null if the call is not audited.</summary>
    public AuditEntry? Audit { get; init; }

    /// <summary>The connection that pays for the call's memory; null if the node itself is calling.</summary>
    public ConnectionMemory? Memory { get; init; }

    /// <summary>True if the call renews a lease. Lease renewals have priority over ordinary requests.</summary>
    public bool IsRenewal { get; init; }

    /// <summary>
    /// The seats for keys that a write changes although its command does not name them. A write with any is long work.
    /// </summary>
    public long ExtraSeats { get; init; }

    /// <summary>Cancelled when the client leaves. A long read then ends with its time slice. Writes go on.</summary>
    public CancellationToken Aborted { get; init; }

    /// <summary>
    /// The deadline of this call if it starts at the given time. The start time and the deadline are in milliseconds on
    /// the node's clock.
    /// </summary>
    public long DeadlineFrom(long nowMs, ServerSettings settings) =>
        Math.Min(
            DeadlineMs,
            nowMs + settings.RequestTimeoutMs + (WaitsForLeader ? 2L * settings.MinElectionTimeoutMs : 0)
        );
}
