using RaftStore.Cluster.Overload;
using RaftStore.Server.Requests;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Overload;

/// <summary>
/// Moves the HTTP/2 stream of a watch, a keep-alive or a wait for a lock into the resident pool. An HTTP/1.1 request
/// has a connection to itself, whose price includes it unless its headers are long.
/// </summary>
/// <remarks>
/// Such streams may be only seven eighths of a connection's. If they were all, the client could not send the write or
/// the unlock that they wait for. Leaked watches must not end a lease, so keep-alives may use another sixteenth. A
/// keep-alive that does not fit into the resident pool stays in the transfer pool, like a short request.
/// </remarks>
internal sealed class LongRunningLimitMiddleware(RequestDelegate next, MemoryBudget budget, WatchService watches)
{
    private readonly int _maxStreams = budget.Shares.MaxStreams / 8 * 7;
    private readonly int _maxWithKeepAlives = budget.Shares.MaxStreams / 16 * 15;

    /// <summary>Counts the request while it runs, if its endpoint is long-running.</summary>
    public Task InvokeAsync(HttpContext context) =>
        ApiRequest.Of(context).Policy.IsLongRunning && context.Features.Get<StreamCount>() is { } streams
            ? CountAsync(context, streams)
            : next(context);

    private async Task CountAsync(HttpContext context, StreamCount streams)
    {
        ApiRequest request = ApiRequest.Of(context);
        long bytes = StreamMemory.BytesOf(context, request.Target);
        using MemoryPermit? permit = request.Memory.TryAcquire(MemoryUse.Watch, bytes);
        long movedBytes = permit?.Bytes ?? 0;
        request.Memory.AddWork(-movedBytes);
        try
        {
            if (streams.Add(1) > (request.Policy.IsKeepAlive ? _maxWithKeepAlives : _maxStreams))
            {
                request.Problem = watches.Refuse(
                    request.Caller,
                    $"This connection already has {_maxStreams} watches and other requests that wait. Open another connection."
                );
            }
            else if (permit is null && !request.Policy.IsKeepAlive)
            {
                request.Problem = watches.Refuse(request.Caller);
            }
            else
            {
                await next(context);
            }
        }
        finally
        {
            request.Memory.AddWork(movedBytes);
            streams.Add(-1);
        }
    }

    /// <summary>The long-running streams of one HTTP/2 connection. It is a feature of that connection.</summary>
    internal sealed class StreamCount
    {
        private int _count;

        /// <returns>The new count.</returns>
        public int Add(int change) => Interlocked.Add(ref _count, change);
    }
}
