using Microsoft.Extensions.Primitives;
using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Node.Watches;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Api.Http.Watches;

/// <summary><c>GET /v1/watch</c>: reports changes as server-sent events until the client disconnects.</summary>
internal sealed class WatchEndpoint(LocalNode host, WatchService watches, CommonHeaders common)
{
    /// <summary>The default interval of progress events, in milliseconds.</summary>
    private const int ProgressMs = 10_000;

    private const int MinProgressMs = 100;

    private const int MaxProgressMs = 600_000;

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Keys", "watch", RequiredPermission.Keys);
        routes
            .MapGet("/v1/watch", HandleAsync)
            .AsLongRunning()
            .WithOwnQueryCheck()
            .Describe<WatchMessage>(
                "Watch for changes. The schema is that of an event's data",
                KeyQuery.Watch.Rows,
                "text/event-stream"
            );
    }

    private ValueTask<Problem?> HandleAsync(HttpContext context, ApiRequest request)
    {
        Problem? refused = Parse(
            context.Request.Headers,
            request.Target,
            out WatchQuery? query,
            out long? after,
            out TimeSpan progress
        );
        if (refused is not null)
        {
            return ValueTask.FromResult<Problem?>(refused);
        }

        return SendAsync(context, watches.WatchAsync(request.Call, query!, after), progress);
    }

    /// <summary>
    /// Streams a watch until it ends. Keep parameters and locals few, because every idle watch holds them in memory.
    /// </summary>
    private async ValueTask<Problem?> SendAsync(
        HttpContext context,
        ValueTask<(WatchStream?, Problem?)> opening,
        TimeSpan progress
    )
    {
        (WatchStream? stream, Problem? refused) = await opening;

        // Clear the parameter, so that an idle watch does not keep the finished task alive.
        opening = default;
        if (stream is null)
        {
            return refused;
        }

        try
        {
            using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(
                context.RequestAborted,
                host.Stopping
            );
            common.Apply(context.Response);
            context.Response.BeginStream("text/event-stream");
            context.Response.Headers.CacheControl = "no-store";
            WatchWriter writer = new(context.Response.BodyWriter, stream);
            WatchReader reader = new(stream);
            List<WatchedRevision> messages = [];
            while (await writer.SendAsync(messages, host.Stopping) && !context.RequestAborted.IsCancellationRequested)
            {
                await reader.ReadAsync(messages, progress, end.Token);

                // If ResumeAt is set, the watch has ended, and the next SendAsync reports that.
                if (messages.Count == 0 && stream.ResumeAt == 0 && stream.IsStalled)
                {
                    // End the stream, because this node has stopped receiving changes. If a stalled node kept sending
                    // progress events, the client would never try another node.
                    break;
                }
            }
        }
        catch (OperationCanceledException) when (host.Stopping.IsCancellationRequested)
        {
            // This node is stopping, so end the stream. The client then resumes the watch on another node.
        }
        catch (AccessDeniedException)
        {
            // End the stream; the client gets the permission error when it reconnects.
        }
        finally
        {
            stream.Dispose();
        }

        return null;
    }

    private static Problem? Parse(
        IHeaderDictionary headers,
        RequestTarget target,
        out WatchQuery? query,
        out long? after,
        out TimeSpan progress
    )
    {
        query = null;
        after = null;
        progress = default;
        if (KeyQuery.Watch.Check(target) is { } malformed)
        {
            return malformed;
        }

        KvRange keys = KeyQuery.RangeOf(target);
        if (keys.IsEmpty)
        {
            return Parameter.Invalid("'start' must come before 'end': no key is in that range.");
        }

        progress = TimeSpan.FromMilliseconds(Parameters.Progress.Of(target) ?? ProgressMs);
        if (progress.TotalMilliseconds is < MinProgressMs or > MaxProgressMs)
        {
            return Parameter.Invalid("'progress' must be from 100ms to 10m.");
        }

        // A watch that resumes after revision R starts at revision R + 1.
        after = Parameters.FromRevision.Of(target) - 1;
        if (
            headers.TryGetValue(Parameters.LastEventId.Name, out StringValues last)
            && last.ToString() is { Length: > 0 } id
        )
        {
            if (!Contracts.Digits.TryParse(id, out long seen))
            {
                return Parameter.Invalid("Last-Event-ID must be the id of an event of a watch.");
            }

            after = seen;
        }

        query = new WatchQuery(keys)
        {
            HasPuts = Parameters.Filter.Of(target) is not "delete",
            HasDeletes = Parameters.Filter.Of(target) is not "put",
            WantsPrevious = Parameters.Previous.IsSet(target),
            KeysOnly = Parameters.KeysOnly.IsSet(target),
            Utf8 = Parameters.IsUtf8(target),
        };
        return null;
    }
}
