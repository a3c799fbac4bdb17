using RaftStore.Services.Audit;

namespace RaftStore.Services.Auth;

/// <summary>The context of a call to a service: the caller, the required permission and the deadline.</summary>
/// <param name="Caller">Who calls.</param>
/// <param name="Permission">The permission that the route requires.</param>
/// <param name="DeadlineMs">The latest time for a response, on the node's clock in milliseconds. The node's own timeout applies as well, and starts when the
/// service is called.</param>
internal readonly record struct ServiceCall(Caller Caller, RequiredPermission Permission, long DeadlineMs = long.MaxValue)
{
    /// <summary>What a write requires in addition to its own conditions; null for nothing.</summary>
    public WriteGuard? Guard { get; init; }

    /// <summary>True to wait for a leader as etcd does: for the request timeout and two election timeouts, even if no leader is known.</summary>
    public bool WaitsForLeader { get; init; }

    /// <summary>Notes which keys the call is about, for the audit log; null if the call is not audited.</summary>
    public AuditEntry? Audit { get; init; }
}
