using RaftStore.Server.Connections;

namespace RaftStore.Server.Middleware;

/// <summary>Limits the number of long-running requests per HTTP/2 connection; see <see cref="LongRunningRequestLimiter"/>.</summary>
internal sealed class LongRunningLimitMiddleware(RequestDelegate next)
{
    /// <summary>Counts the request while it runs, if its endpoint is long-running.</summary>
    public Task InvokeAsync(HttpContext context) =>
        ApiRequest.Of(context).Policy.IsLongRunning && context.Features.Get<LongRunningRequestLimiter>() is { } requests
            ? CountAsync(context, requests) : next(context);

    private async Task CountAsync(HttpContext context, LongRunningRequestLimiter requests)
    {
        try
        {
            if (requests.Enter() is { } overloaded)
            {
                ApiRequest.Of(context).Problem = overloaded;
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
