using System.Numerics;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Cluster.Limits;
using RaftStore.Server.Checks;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Api;

/// <summary>
/// Reads the bodies of all requests. Each endpoint sets its own limit (<see cref="EndpointPolicy.BodyLimit"/>); all
/// endpoints share <see cref="MemoryBudget.Requests"/>.
/// </summary>
internal sealed class BodyReader(MemoryBudget budget)
{
    /// <summary>This many bytes of a body must arrive within each <see cref="ReadTimeout"/>.</summary>
    private const int StepBytes = 4 << 10;

    /// <summary>
    /// Kestrel's minimum data rate is not enough, because it is averaged from the start of the request. A client could
    /// send almost a whole megabyte at once and then stall for 15 minutes.
    /// </summary>
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long to wait before aborting a connection. The wait lets the error response reach the client.
    /// </summary>
    private static readonly TimeSpan AbortDelay = TimeSpan.FromMilliseconds(100);

    private static readonly Problem TimedOut = new(
        ProblemType.RequestTimeout,
        $"The value stopped arriving: less than {StepBytes} bytes came in {ReadTimeout.TotalSeconds} s."
    );

    /// <summary>Reads a whole JSON document, without parsing it.</summary>
    /// <returns>Null if <paramref name="body"/> holds the document; otherwise the error to respond with.</returns>
    public ValueTask<Problem?> ReadJsonAsync(HttpContext context, EndpointPolicy policy, BodyBuffer body) =>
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
    public async ValueTask<Problem?> ReadAsync(HttpContext context, EndpointPolicy policy, BodyBuffer body)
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
    private async ValueTask<Problem?> ReadLongAsync(
        HttpContext context,
        EndpointPolicy policy,
        BodyBuffer body,
        ReadResult read
    )
    {
        PipeReader reader = context.Request.BodyReader;
        RequestMemory memory = new(budget.Requests, context);
        using ITimer timeout = budget.Supervisor.StartTimer(
            Job.Request,
            () => memory.Abort(TimedOut),
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan
        );
        long nextStepBytes = 0;
        while (true)
        {
            long length = body.Length + read.Buffer.Length;
            memory.SentBytes = length;

            // Without an announced length, the buffer and its permit double as the body grows.
            long capacityBytes = context.Request.ContentLength ?? (long)BitOperations.RoundUpToPowerOf2((ulong)length);
            Problem? tooLong = await policy.BodyLimit(length);
            Problem? refused = tooLong ?? memory.AbortReason;
            if (refused is null && !await memory.HoldAsync(capacityBytes))
            {
                refused = RequestMemory.NoMemory;
            }

            if (refused is null)
            {
                body.Append(read.Buffer, (int)capacityBytes);
            }
            else if (tooLong is null)
            {
                // The body is too slow, or there is no memory for it. One that is only too long is left for Kestrel to
                // drain; see RemoveKestrelLimit.
                CloseAfterResponse(context);
            }

            Advance(reader, read.Buffer.End, read.Buffer.End);
            if (refused is not null || read.IsCompleted)
            {
                return refused;
            }

            // Restart the timeout only after a whole step, so that a trickle of bytes cannot keep the request alive.
            if (length >= nextStepBytes)
            {
                nextStepBytes = length + StepBytes;
                timeout.Change(ReadTimeout, ReadTimeout);
            }

            memory.WaitsForClient = true;
            try
            {
                read = await reader.ReadBodyAsync(memory.Aborted);
            }
            catch (OperationCanceledException) when (memory.AbortReason is { } reason)
            {
                CloseAfterResponse(context);
                return reason;
            }
            finally
            {
                memory.WaitsForClient = false;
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
    /// Closes the connection soon after the response. Otherwise the server would wait five more seconds for the rest of
    /// the body, which may never arrive.
    /// </summary>
    private static void CloseAfterResponse(HttpContext context)
    {
        context.Response.Headers.Connection = "close";
        context.Response.OnCompleted(AbortSoonAsync, context);
    }

    private static async Task AbortSoonAsync(object context)
    {
        await Task.Delay(AbortDelay);
        ((HttpContext)context).Abort();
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
