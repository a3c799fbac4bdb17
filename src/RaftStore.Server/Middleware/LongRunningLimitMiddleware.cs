using Microsoft.Extensions.Primitives;
using RaftStore.Cluster.Limits;
using RaftStore.Server.Connections;
using RaftStore.Services.Limits;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Middleware;

/// <summary>Limits long-running requests over HTTP/2: their number on one connection (<see cref="LongRunningRequestLimiter"/>), and their memory on all
/// connections together. An HTTP/1.1 request has a connection to itself, which the <see cref="ConnectionLimiter"/> has counted.</summary>
internal sealed class LongRunningLimitMiddleware(RequestDelegate next, NodeService node, WatchService watches, UnauthenticatedStreamLimiter streams)
{
    /// <summary>The memory of an open stream without its headers. A gRPC stream with one watch was measured at 14 KiB, and the watch has its own
    /// permit.</summary>
    private const int StreamBytes = 12 << 10;

    /// <summary>Counts the request while it runs, if its endpoint is long-running.</summary>
    public Task InvokeAsync(HttpContext context) =>
        ApiRequest.Of(context).Policy.IsLongRunning && context.Features.Get<LongRunningRequestLimiter>() is { } requests
            ? CountAsync(context, requests) : next(context);

    private static long BytesOf(HttpContext context)
    {
        RequestTarget target = ApiRequest.Of(context).Target;
        long characters = target.Path.Length + target.Query.Length;
        foreach ((string name, StringValues values) in context.Request.Headers)
        {
            characters += name.Length + values.ToString().Length;
        }

        return StreamBytes + (characters * sizeof(char));
    }

    private async Task CountAsync(HttpContext context, LongRunningRequestLimiter requests)
    {
        ApiRequest request = ApiRequest.Of(context);
        try
        {
            Problem? overloaded = requests.Enter();
            using MemoryLimiter.Permit? permit = overloaded is null ? node.Budget.Streams.TryAcquire(ClientId.Of(request.Caller), BytesOf(context)) : null;
            if (permit is null)
            {
                request.Problem = overloaded ?? watches.Refuse(request.Caller);
                if (overloaded is null)
                {
                    streams.CountRefused(context);
                }

                return;
            }

            await next(context);
        }
        finally
        {
            requests.Leave();
        }
    }
}
