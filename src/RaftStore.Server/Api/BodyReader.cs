using System.Numerics;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Cluster.Overload;
using RaftStore.Server.Checks;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Api;

/// <summary>
/// Reads the bodies of all requests. Each endpoint sets its own limit (<see cref="EndpointPolicy.BodyLimit"/>); all
/// endpoints share <see cref="MemoryBudget.Transfers"/>.
/// </summary>
internal static class BodyReader
{
    /// <summary>Reads a whole JSON document, without parsing it.</summary>
    /// <returns>Null if <paramref name="body"/> holds the document; otherwise the error to respond with.</returns>
    public static ValueTask<Problem?> ReadJsonAsync(HttpContext context, EndpointPolicy policy, BodyBuffer body) =>
        MediaTypes.IsJson(context.Request.ContentType)
            ? ReadAsync(context, policy, body)
            : ValueTask.FromResult<Problem?>(
                new Problem(
                    ProblemType.UnsupportedMediaType,
                    "The body must be a JSON object, sent with Content-Type: application/json (curl --json does that)."
                )
            );

    /// <summary>Reads a whole body.</summary>
    /// <returns>Null if <paramref name="body"/> holds the whole body; otherwise the error to respond with.</returns>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public static async ValueTask<Problem?> ReadAsync(HttpContext context, EndpointPolicy policy, BodyBuffer body)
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
                // With Expect: 100-continue, a rejected client sends no body. Close the connection, or the server would
                // mistake the client's next request for the missing body.
                context.Response.Headers.Connection = "close";
            }

            return refused;
        }

        if (http.ContentLength is not { } length || length > Kv.HardLimits.MaxValueBytes)
        {
            // Kestrel's limit includes the chunk framing, so it would reject a chunked value that is just below our
            // limit.
            RemoveKestrelLimit(context);
        }

        // A short body needs no permit from the memory budget, and is copied only once it is complete.
        PipeReader reader = http.BodyReader;
        while (true)
        {
            ReadResult read = await reader.ReadBodyAsync();
            ReadOnlySequence<byte> bytes = read.Buffer;
            if (bytes.Length > MemoryBudget.FreeBytes)
            {
                return await ReadLongAsync(context, policy, body, read);
            }

            Problem? tooLong = await policy.BodyLimit(bytes.Length);
            if (tooLong is not null || read.IsCompleted)
            {
                body.Append(bytes, (int)bytes.Length);
                Advance(reader, bytes.End, bytes.End);
                return tooLong;
            }

            // A few bytes can stay in the connection's buffer. Kestrel's minimum data rate limits how long.
            Advance(reader, bytes.Start, bytes.End);
        }
    }

    /// <summary>Reads a long body. It gets a permit for its announced length before it gets a buffer.</summary>
    private static async ValueTask<Problem?> ReadLongAsync(
        HttpContext context,
        EndpointPolicy policy,
        BodyBuffer body,
        ReadResult read
    )
    {
        PipeReader reader = context.Request.BodyReader;
        RequestMemory memory = new(context);
        while (true)
        {
            // Without an announced length, the buffer and its permit double as the body grows.
            long length = body.Length + read.Buffer.Length;
            long capacityBytes = context.Request.ContentLength ?? (long)BitOperations.RoundUpToPowerOf2((ulong)length);
            Problem? refused = await policy.BodyLimit(length);
            if (refused is null && !await memory.HoldAsync(capacityBytes))
            {
                refused = RequestMemory.NoMemory;
            }

            if (refused is null)
            {
                body.Append(read.Buffer, (int)capacityBytes);
            }

            Advance(reader, read.Buffer.End, read.Buffer.End);
            if (refused is not null || read.IsCompleted)
            {
                return refused ?? await RequestMemory.WaitToCopyAsync(context, length);
            }

            try
            {
                read = await reader.ReadBodyAsync(memory.BeginRead(length));
            }
            catch (OperationCanceledException) when (memory.Stall is { } stall)
            {
                context.Response.Headers.Connection = "close";
                return stall;
            }
            finally
            {
                memory.EndRead();
            }
        }
    }

    /// <exception cref="ConnectionResetException">
    /// The client has left since the read. Kestrel's reader knows that before <c>RequestAborted</c>.
    /// </exception>
    private static void Advance(PipeReader reader, SequencePosition consumed, SequencePosition examined)
    {
        try
        {
            reader.AdvanceTo(consumed, examined);
        }
        catch (IOException left) when (left is not BadHttpRequestException)
        {
            throw new ConnectionResetException(left.Message, left);
        }
    }

    /// <summary>
    /// Removes Kestrel's limit for this body, because this class counts the bytes itself. Without a limit, Kestrel
    /// drains a rejected body for up to five seconds. Some clients send their whole body before they read the response.
    /// If Kestrel did not drain a rejected body, a client that is still sending would get a connection reset instead of
    /// the error response.
    /// </summary>
    public static void RemoveKestrelLimit(HttpContext context)
    {
        if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } feature)
        {
            feature.MaxRequestBodySize = null;
        }
    }
}
