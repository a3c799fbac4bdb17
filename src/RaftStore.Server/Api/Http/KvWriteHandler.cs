using System.Runtime.CompilerServices;
using System.Text.Unicode;
using RaftStore.Node;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http;

/// <summary>Writes and deletes keys.</summary>
internal sealed class KvWriteHandler(KvService store, CommonHeaders common)
{
    /// <summary>The buffer size for a response with two numbers of up to 20 characters.</summary>
    private const int MaxShortBytes = 64;

    /// <summary>Handles <c>PUT</c> for a key.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<Problem?> PutAsync(HttpContext context, KvRequest request)
    {
        if (EntityTags.TryParseForWrite(context.Request.Headers, out KvCondition condition) is { } badCondition)
        {
            return badCondition;
        }

        string coding = context.Request.Headers.ContentEncoding.ToString();
        if (coding.Length > 0 && !coding.Equals("identity", StringComparison.OrdinalIgnoreCase))
        {
            return new Problem(
                ProblemType.UnsupportedMediaType,
                $"The store does not record the Content-Encoding {coding}. Send the value without an encoding."
            );
        }

        request.Received.Audit?.Lease = Parameters.Lease.Of(request.Target) ?? 0;
        ValueTask<ChangeOutcome> writing;
        using (BodyBuffer value = new())
        {
            if (await BodyReader.ReadAsync(context, request.Received.Policy, value) is { } badBody)
            {
                return badBody;
            }

            // The command is encoded at once, so the buffer is free during the wait.
            PutCommand put = new(
                request.Key.Span,
                value.Bytes.Span,
                condition,
                WantsPrevious(request),
                LeaseOf(request.Target)
            );
            writing = store.WriteAsync(request.Call, put, ResumeFor(request));
        }

        ChangeOutcome outcome = await writing;
        return await RespondAsync(context.Response, outcome, request, "version", outcome.Result.Version);
    }

    /// <summary>Handles <c>DELETE</c> for a key.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<Problem?> DeleteAsync(HttpContext context, KvRequest request)
    {
        if (EntityTags.TryParseForWrite(context.Request.Headers, out KvCondition condition) is { } badCondition)
        {
            return badCondition;
        }

        DeleteCommand delete = new(request.Key.Span, condition, WantsPrevious(request));
        ChangeOutcome outcome = await store.WriteAsync(request.Call, delete, ResumeFor(request));
        return await RespondAsync(context.Response, outcome, request, "deleted", outcome.Result.Deleted);
    }

    /// <summary>Handles <c>DELETE</c> for a range.</summary>
    public async ValueTask<Problem?> DeleteRangeAsync(HttpContext context, KvRequest request)
    {
        if (EntityTags.RefuseAny(context.Request.Headers, "a range") is { } conditional)
        {
            return conditional;
        }

        ChangeOutcome outcome = await store.WriteAsync(
            request.Call,
            new DeleteRangeCommand(KeyQuery.RangeOf(request.Target))
        );
        return await RespondAsync(context.Response, outcome, request, "deleted", outcome.Result.Deleted);
    }

    private static bool WantsPrevious(KvRequest request) => Parameters.Previous.IsSet(request.Target);

    /// <summary>A response with the previous value may be long, so it is written on the thread pool.</summary>
    private static ContinuationThread ResumeFor(KvRequest request) =>
        WantsPrevious(request) ? ContinuationThread.ThreadPool : ContinuationThread.EventLoop;

    private static LeaseBinding LeaseOf(RequestTarget target)
    {
        if (Parameters.Ttl.Of(target) is { } ttlMs)
        {
            return LeaseBinding.WithTtl(ttlMs);
        }

        return Parameters.Lease.Of(target) is { } id ? LeaseBinding.Of(id) : LeaseBinding.None;
    }

    /// <summary>
    /// Responds with the revision, one more number, and the previous item if the caller asked for it.
    /// </summary>
    /// <returns>The error to respond with instead, or null.</returns>
    private async ValueTask<Problem?> RespondAsync(
        HttpResponse response,
        ChangeOutcome outcome,
        KvRequest request,
        string name,
        long number
    )
    {
        if (outcome.Problem is { } refused)
        {
            return refused;
        }

        common.Apply(response, outcome.Result.Revision);
        response.ContentType = MediaTypes.Json;
        Span<byte> start = stackalloc byte[MaxShortBytes];
        Utf8.TryWrite(
            start,
            CultureInfo.InvariantCulture,
            $$"""{"revision":{{outcome.Result.Revision}},"{{name}}":{{number}}""",
            out int length
        );
        if (!WantsPrevious(request))
        {
            // Only the closing brace follows.
            response.ContentLength = length + 1;
        }

        PipeWriter writer = response.BodyWriter;
        writer.Write(start[..length]);
        if (WantsPrevious(request))
        {
            writer.Write(",\"prev\":"u8);
            if (outcome.Result.Previous is not { } previous)
            {
                writer.Write("null"u8);
            }
            else if (!await writer.WriteItemAsync(previous, keysOnly: false, Parameters.IsUtf8(request.Target)))
            {
                return null;
            }
        }

        writer.Write("}"u8);
        return null;
    }
}
