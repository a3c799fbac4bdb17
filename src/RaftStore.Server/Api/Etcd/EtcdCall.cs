using RaftStore.Server.Middleware;
using RaftStore.Services.Fairness;

namespace RaftStore.Server.Api.Etcd;

/// <summary>The context of one call to etcd's API, over gRPC or JSON.</summary>
/// <param name="Service">The caller, and the permission that the method requires.</param>
/// <param name="Cancelled">Cancelled when the client disconnects.</param>
internal readonly record struct EtcdCall(ServiceCallContext Service, CancellationToken Cancelled)
{
    /// <summary>The context for calls to the services. As in etcd, calls wait while there is no leader.</summary>
    public ServiceCallContext Service { get; init; } = Service with { WaitsForLeader = true };

    /// <summary>The HTTP request, or null for an internal call. The response to an internal call must not contain a
    /// <see cref="DeferredKeyValueList"/>.</summary>
    public HttpContext? Http { get; init; }

    /// <summary>For a stream, the connection that is charged for its unread messages; otherwise null.</summary>
    public object? MemoryOwner { get; init; }

    /// <summary>Waits until a long read may go on.</summary>
    /// <exception cref="OperationCanceledException">The client has left, or the call's deadline has passed.</exception>
    public ScanTimeSlice NextTimeSlice()
    {
        Cancelled.ThrowIfCancellationRequested();
        return Http?.NextTimeSlice() ?? default;
    }
}
