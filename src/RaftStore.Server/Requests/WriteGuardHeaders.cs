namespace RaftStore.Server.Requests;

/// <summary>The headers that any write may have.</summary>
internal static class WriteGuardHeaders
{
    /// <summary>The header with the idempotency key.</summary>
    public const string KeyHeader = "Idempotency-Key";

    /// <summary>The header with a lock's name and fencing token.</summary>
    public const string FenceHeader = "RaftStore-Fence";

    /// <summary>
    /// The header with which a client acknowledges the write results that it has received in its session.
    /// </summary>
    public const string AckHeader = "RaftStore-Session-Ack";

    /// <summary>The header that says why a change is made. Reads return it too.</summary>
    public const string MessageHeader = "RaftStore-Message";

    /// <summary>True if a request has an idempotency key, and therefore may be a retry.</summary>
    public static bool IsIdempotent(HttpRequest request) => request.Headers.ContainsKey(KeyHeader);
}
