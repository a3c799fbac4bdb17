using RaftStore.Cluster.Limits;
using RaftStore.Server.Connections;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Services.Limits;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Middleware;

/// <summary>
/// Limits long-running requests over HTTP/2: their number on one connection (<see cref="LongRunningRequestLimiter"/>),
/// and their memory on all connections together. An HTTP/1.1 request has a connection to itself, which the
/// <see cref="ConnectionLimiter"/> has counted.
/// </summary>
internal sealed class LongRunningLimitMiddleware(RequestDelegate next, NodeService node, WatchService watches)
{
    /// <summary>Counts the request while it runs, if its endpoint is long-running.</summary>
    public Task InvokeAsync(HttpContext context) =>
        ApiRequest.Of(context).Policy.IsLongRunning && context.Features.Get<LongRunningRequestLimiter>() is { } requests
            ? CountAsync(context, requests)
            : next(context);

    private async Task CountAsync(HttpContext context, LongRunningRequestLimiter requests)
    {
        ApiRequest request = ApiRequest.Of(context);
        ConnectionMemory? connection = context.Features.Get<ConnectionMemory>();
        long bytes = StreamMemory.BytesOf(context, request.Target);
        long movedBytes = 0;
        try
        {
            Problem? overloaded = requests.Enter();
            using MemoryLimiter.Permit? permit = overloaded is null
                ? node.Budget.Streams.TryAcquire(ClientId.Of(request.Caller), bytes)
                : null;
            if (permit is null)
            {
                request.Problem = overloaded ?? watches.Refuse(request.Caller);
                return;
            }

            // The stream has its own permit while it runs, so that idle watches leave the connection room for other
            // requests.
            movedBytes = bytes;
            connection?.AddWork(-movedBytes);
            await next(context);
        }
        finally
        {
            connection?.AddWork(movedBytes);
            requests.Leave();
        }
    }
}
