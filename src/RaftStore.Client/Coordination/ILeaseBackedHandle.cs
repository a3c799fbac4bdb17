namespace RaftStore.Client;

/// <summary>
/// A handle that can let its lease expire instead of revoking it. Abandon a handle if the work that it protects may
/// still be running.
/// </summary>
internal interface ILeaseBackedHandle
{
    /// <summary>
    /// Stops renewing, and cancels <c>Lost</c>. After this call, disposing of the handle or the client no longer
    /// revokes the lease.
    /// </summary>
    void Abandon();
}
