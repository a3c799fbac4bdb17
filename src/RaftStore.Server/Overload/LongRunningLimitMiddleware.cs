using RaftStore.Cluster.Overload;
using RaftStore.Server.Requests;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Overload;

/// <summary>
/// Limits long-running requests over HTTP/2: their number on one connection (<see cref="LongRunningRequestLimiter"/>),
/// and their memory, which is resident. An HTTP/1.1 request has a connection to itself, whose price includes it.
/// </summary>
internal sealed class LongRunningLimitMiddleware(RequestDelegate next, WatchService watches)
{
    /// <summary>Counts the request while it runs, if its endpoint is long-running.</summary>
    public Task InvokeAsync(HttpContext context) =>
        ApiRequest.Of(context).Policy.IsLongRunning && context.Features.Get<LongRunningRequestLimiter>() is { } requests
            ? CountAsync(context, requests)
            : next(context);

    private async Task CountAsync(HttpContext context, LongRunningRequestLimiter requests)
    {
        ApiRequest request = ApiRequest.Of(context);
        long bytes = StreamMemory.BytesOf(context, request.Target);
        long movedBytes = 0;
        try
        {
            Problem? overloaded = requests.Enter();
            using MemoryPermit? permit = overloaded is null ? request.Memory.TryAcquire(MemoryUse.Watch, bytes) : null;
            if (permit is null)
            {
                request.Problem = overloaded ?? watches.Refuse(request.Caller);
                return;
            }

            // The stream has its own permit while it runs, so that idle watches leave the connection room for other
            // requests.
            movedBytes = bytes;
            request.Memory.AddWork(-movedBytes);
            await next(context);
        }
        finally
        {
            request.Memory.AddWork(movedBytes);
            requests.Leave();
        }
    }
}
