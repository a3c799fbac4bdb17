using System.Text.Json.Serialization;

namespace RaftStore.Contracts;

/// <summary>The body of <c>POST /v1/leases</c>.</summary>
/// <param name="Ttl">How long the lease lives after each renewal: a duration of at least <c>1s</c>.</param>
/// <param name="Id">
/// The lease's id, a nonzero decimal number. If this field is omitted, the cluster chooses the id.
/// </param>
public sealed record GrantLeaseRequest(string Ttl, string? Id = null);

/// <summary>A lease or a session.</summary>
/// <param name="Id">The lease's id, written in JSON as a decimal string.</param>
/// <param name="Ttl">How long the lease lives after each renewal, as a duration.</param>
/// <param name="Remaining">
/// The time until the lease expires, as a duration; set only when the lease is read. The remaining time may be
/// overestimated by up to a second.
/// </param>
/// <param name="Encoding">
/// The keys' encoding: <c>utf8</c> if all keys are valid UTF-8, otherwise <c>base64</c>. Set only if the request asked
/// for UTF-8.
/// </param>
/// <param name="Keys">With <c>keys=true</c>: the lease's keys, in byte order.</param>
/// <param name="More">True if the list of keys was truncated to <c>limit</c>.</param>
public sealed record LeaseInfo(
    [property: JsonNumberHandling(JsonNumberHandling.AllowReadingFromString | JsonNumberHandling.WriteAsString)]
        long Id,
    string Ttl,
    string? Remaining = null,
    string? Encoding = null,
    IReadOnlyList<ReadOnlyMemory<byte>>? Keys = null,
    bool? More = null
);

/// <summary>The response to <c>GET /v1/leases</c>, in the order of the ids.</summary>
/// <param name="More">True if the list of leases was truncated to <c>limit</c>.</param>
/// <param name="Total">Only with <c>limit</c>: the number of all leases.</param>
public sealed record LeaseList(IReadOnlyList<LeaseInfo> Leases, bool? More = null, int? Total = null);

/// <summary>The body of <c>POST /v1/locks/{name}</c>.</summary>
/// <param name="Ttl">The time to live of the lock's lease: a duration of at least <c>1s</c>.</param>
/// <param name="Wait">How long to wait for the lock, as a duration; <c>0s</c> does not wait.</param>
/// <param name="Owner">
/// A label that operators see. Callers with the same label still wait for each other. To retry a request, send it again
/// with the same <c>Idempotency-Key</c>.
/// </param>
/// <param name="Detached">
/// True to get a response at once. The caller then keeps its place in the lock's queue without holding a connection
/// open. A queued caller gets status 202 and token 0.
/// </param>
/// <param name="Value">
/// The value of the caller's key in the lock's queue, base64 in JSON. In an election, it is what etcd's observers see.
/// The default is the owner.
/// </param>
public sealed record AcquireLockRequest(
    string Ttl = "10s",
    string Wait = "30s",
    string? Owner = null,
    bool? Detached = null,
    byte[]? Value = null
);

/// <summary>A lock that is held.</summary>
/// <param name="Token">
/// The fencing token for <c>RaftStore-Fence</c>. Each holder gets a higher token than the previous holder.
/// </param>
/// <param name="Lease">The id of the lease that the holder must renew, a string in JSON.</param>
/// <param name="Owner">The holder's name, which may be empty; set only when the lock is read.</param>
/// <param name="Waiting">The number of waiters; set only when the lock is read.</param>
public sealed record LockInfo(
    string Name,
    long Token,
    [property: JsonNumberHandling(JsonNumberHandling.AllowReadingFromString | JsonNumberHandling.WriteAsString)]
        long Lease,
    string? Owner = null,
    int? Waiting = null
);

/// <summary>Names the lock, user, role or token that a request has changed or deleted.</summary>
public sealed record NameResponse(string Name);
