namespace RaftStore.Client;

/// <summary>A handle whose lease can be left to expire, because the work that it protects may still be running.</summary>
internal interface IAbandonableHandle
{
    /// <summary>Stops renewing, and cancels <c>Lost</c>. The lease is never revoked, not even when the handle or the client is disposed of.</summary>
    void Abandon();
}
