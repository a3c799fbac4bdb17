using Grpc.Core;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Api.Etcd;

/// <summary>The context of one call to etcd's API, over gRPC or JSON.</summary>
/// <param name="Service">The caller, and the permission that the method requires.</param>
/// <param name="Cancelled">Cancelled when the client disconnects.</param>
internal readonly record struct EtcdCall(ServiceCallContext Service, CancellationToken Cancelled)
{
    /// <summary>The context for calls to the services. As in etcd, calls wait while there is no leader.</summary>
    public ServiceCallContext Service { get; init; } = Service with { WaitsForLeader = true };

    /// <summary>
    /// The HTTP request, or null for an internal call. The response to an internal call must not contain a
    /// <see cref="DeferredKeyValueList"/>.
    /// </summary>
    public HttpContext? Http { get; init; }

    /// <summary>A gRPC call, which ignores the idempotency and fence headers of the HTTP API.</summary>
    public static EtcdCall OfGrpc(HttpContext context, ApiRequest request, CancellationToken cancelled) =>
        new(request.Call with { Guard = null }, cancelled) { Http = context };

    /// <summary>Reads the store's current view. The constraints must not ask for keys.</summary>
    /// <exception cref="RpcException">The read was refused.</exception>
    public async Task<KvView> ReadViewAsync(KvService store, ReadConstraints constraints = default)
    {
        ReadOutcome read = await store.ReadAsync(Service, constraints);
        EtcdErrors.ThrowIfAny(read.Problem);
        return read.View!;
    }

    /// <summary>
    /// Reads the header <c>grpc-timeout</c>. No timeout, 0, and more than 24 days all give
    /// <see cref="Timeout.Infinite"/>.
    /// </summary>
    /// <exception cref="RpcException">The header is malformed.</exception>
    public static int TimeoutMsOf(HttpRequest request)
    {
        string header = request.Headers.GrpcTimeout.ToString();
        if (header.Length == 0)
        {
            return Timeout.Infinite;
        }

        double unitMs = header[^1] switch
        {
            'H' => 3_600_000,
            'M' => 60_000,
            'S' => 1000,
            'm' => 1,
            'u' => 1e-3,
            'n' => 1e-6,
            _ => 0,
        };
        if (unitMs == 0 || !ulong.TryParse(header.AsSpan(..^1), CultureInfo.InvariantCulture, out ulong count))
        {
            throw new RpcException(
                new Status(StatusCode.InvalidArgument, "invalid grpc-timeout: give a number and a unit, such as 5S")
            );
        }

        return Math.Ceiling(count * unitMs) is > 0 and <= int.MaxValue and double timeoutMs
            ? (int)timeoutMs
            : Timeout.Infinite;
    }

    /// <summary>Waits until a long read may go on.</summary>
    /// <exception cref="OperationCanceledException">The client has left, or the call's deadline has passed.</exception>
    public ScanTimeSlice NextTimeSlice()
    {
        Cancelled.ThrowIfCancellationRequested();
        return Http?.NextTimeSlice() ?? default;
    }
}
