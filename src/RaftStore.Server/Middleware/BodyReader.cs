using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Http.Features;

namespace RaftStore.Server.Middleware;

/// <summary>Reads the bodies of all requests. Each endpoint sets its own limit (<see cref="EndpointPolicy.BodyLimit"/>); all endpoints share the memory for
/// bodies that are still arriving.</summary>
internal sealed class BodyReader(ServerSettings settings, NodeService node) : IDisposable
{
    /// <summary>How long to wait before aborting a connection. The wait lets the error response reach the client.</summary>
    private static readonly TimeSpan AbortDelay = TimeSpan.FromMilliseconds(100);

    private readonly RequestBodyBudget _arriving = new(RequestBodyBudget.MaxBytesFor(node.Budget.TotalBytes), TimeProvider.System, () => node.IsHeapNearLimit);

    /// <summary>The total bytes of all partly received bodies.</summary>
    public long ArrivingBytes => _arriving.Bytes;

    /// <summary>Creates a buffer for a request body.</summary>
    public BodyBuffer NewBuffer() => new(_arriving);

    /// <inheritdoc/>
    public void Dispose() => _arriving.Dispose();

    /// <summary>Reads a whole JSON document, without parsing it.</summary>
    /// <returns>Null if <paramref name="body"/> holds the document; otherwise the error to respond with.</returns>
    public ValueTask<Problem?> ReadJsonAsync(HttpContext context, EndpointPolicy policy, BodyBuffer body) => MediaTypes.IsJson(context.Request.ContentType)
        ? ReadAsync(context, policy, body)
        : ValueTask.FromResult<Problem?>(
            new Problem(ProblemType.UnsupportedMediaType, "The body must be a JSON object, sent with Content-Type: application/json (curl --json does that)."));

    /// <summary>Reads a whole body.</summary>
    /// <param name="prefixBytes">Free bytes to leave in front of the body.</param>
    /// <returns>Null if <paramref name="body"/> holds the whole body; otherwise the error to respond with.</returns>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<Problem?> ReadAsync(HttpContext context, EndpointPolicy policy, BodyBuffer body, int prefixBytes = 0)
    {
        HttpRequest http = context.Request;
        if (http.ContentLength is { } announced && await policy.BodyLimit(announced) is { } refused)
        {
            if (http.Headers.Expect.Count == 0)
            {
                RemoveKestrelLimit(context);
            }
            else
            {
                // With Expect: 100-continue, a rejected client sends no body. Close the connection, or the server would mistake the client's next request for
                // the missing body.
                context.Response.Headers.Connection = "close";
            }

            return refused;
        }

        if (http.ContentLength is not { } length || length > settings.MaxValueBytes)
        {
            // Kestrel's limit includes the chunk framing, so it would reject a chunked value that is just below our limit.
            RemoveKestrelLimit(context);
        }

        PipeReader reader = http.BodyReader;
        body.Begin(prefixBytes, reader, context.Connection.RemoteIpAddress);
        while (true)
        {
            ReadResult result = await reader.ReadBodyAsync();
            ReadOnlySequence<byte> bytes = result.Buffer;
            Problem? tooLong = await policy.BodyLimit(body.Length + bytes.Length);
            bool taken = tooLong is null && !result.IsCanceled && body.TryAppend(bytes, result.IsCompleted);
            for (int retry = 0; tooLong is null && !taken && body.Arrival.AbortReason is null && retry < RequestBodyBudget.MaxRetries; retry++)
            {
                await _arriving.WaitForRetryAsync();
                taken = body.TryAppend(bytes, result.IsCompleted);
            }

            reader.AdvanceTo(bytes.End);
            if (tooLong is not null)
            {
                return tooLong;
            }

            if (!taken)
            {
                // Close the connection, so that the server does not wait five more seconds for the rest of the body, which may never arrive.
                context.Response.Headers.Connection = "close";
                context.Response.OnCompleted(AbortSoonAsync, context);
                return body.Arrival.AbortReason ?? new Problem(ProblemType.Overloaded, "Too many long values are arriving at once. Try again later.");
            }

            if (result.IsCompleted)
            {
                return null;
            }
        }
    }

    private static async Task AbortSoonAsync(object context)
    {
        await Task.Delay(AbortDelay);
        ((HttpContext)context).Abort();
    }

    /// <summary>Removes Kestrel's limit for this body, because this class counts the bytes itself. Without a limit, Kestrel drains a rejected body for up to
    /// five seconds. Some clients send their whole body before they read the response. If Kestrel did not drain a rejected body, a client that is still sending
    /// would get a connection reset instead of the error response.</summary>
    private static void RemoveKestrelLimit(HttpContext context)
    {
        if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } feature)
        {
            feature.MaxRequestBodySize = null;
        }
    }
}
