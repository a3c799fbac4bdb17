using System.Runtime.CompilerServices;
using System.Text.Unicode;
using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Server.Middleware;

namespace RaftStore.Server.Api.Http;

/// <summary>Writes and deletes keys. A value is copied once, from the socket's buffer into the command for the node.</summary>
internal sealed class KvWriteHandler(KvService store, BodyReader bodies, CommonHeaders common)
{
    /// <summary>The buffer size for a response with two numbers of up to 20 characters.</summary>
    private const int MaxShortBytes = 64;

    /// <summary>Handles <c>PUT</c> for a key.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<Problem?> PutAsync(HttpContext context, KvRequest request)
    {
        using KvRequest pooled = request;
        if (EntityTags.TryParseForWrite(context.Request.Headers, out KvCondition condition) is { } badCondition)
        {
            return badCondition;
        }

        if (await ReadValueAsync(context, request) is { } badBody)
        {
            return badBody;
        }

        ChangeOutcome outcome = await store.WriteAsync(
            request.Call, new ZeroCopyPut(request.Value.WithPrefix, request.Key, condition, WantsPrevious(request), request.Lease), ResumeFor(request));
        if (outcome.Problem is { } refused)
        {
            return refused;
        }

        common.Apply(context.Response, outcome.Result.Revision);
        await WriteResponseAsync(context.Response, outcome.Result, request, isPut: true);
        return null;
    }

    /// <summary>Handles <c>DELETE</c> for a key.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<Problem?> DeleteAsync(HttpContext context, KvRequest request)
    {
        using KvRequest pooled = request;
        if (EntityTags.TryParseForWrite(context.Request.Headers, out KvCondition condition) is { } badCondition)
        {
            return badCondition;
        }

        ChangeOutcome outcome = await store.WriteAsync(
            request.Call, new DeleteCommand(request.Key, condition, WantsPrevious(request)), ResumeFor(request));
        if (outcome.Problem is { } refused)
        {
            return refused;
        }

        common.Apply(context.Response, outcome.Result.Revision);
        await WriteResponseAsync(context.Response, outcome.Result, request, isPut: false);
        return null;
    }

    /// <summary>Handles <c>DELETE</c> for a range.</summary>
    public async ValueTask<Problem?> DeleteRangeAsync(HttpContext context, KvRequest request)
    {
        using KvRequest pooled = request;
        IHeaderDictionary headers = context.Request.Headers;
        if (headers.IfMatch.Count > 0 || headers.IfNoneMatch.Count > 0)
        {
            return new Problem(ProblemType.InvalidCondition, "If-Match and If-None-Match apply to one key, not to a range.");
        }

        ChangeOutcome outcome = await store.WriteAsync(request.Call, new DeleteRangeCommand(KeyQuery.RangeOf(request.Target)));
        if (outcome.Problem is { } refused)
        {
            return refused;
        }

        common.Apply(context.Response, outcome.Result.Revision);
        await WriteResponseAsync(context.Response, outcome.Result, request, isPut: false);
        return null;
    }

    private static bool WantsPrevious(KvRequest request) => Parameters.Previous.IsSet(request.Target);

    /// <summary>A response with the previous value may be long, so it is written on the thread pool.</summary>
    private static ContinuationThread ResumeFor(KvRequest request) => WantsPrevious(request) ? ContinuationThread.ThreadPool : ContinuationThread.EventLoop;

    private ValueTask<Problem?> ReadValueAsync(HttpContext context, KvRequest request)
        => context.Request.Headers.ContentEncoding is { Count: > 0 } coding && !string.Equals(coding.ToString(), "identity", StringComparison.OrdinalIgnoreCase)
            ? ValueTask.FromResult<Problem?>(new Problem(ProblemType.UnsupportedMediaType,
                $"The store does not record the Content-Encoding {coding}. Send the value without an encoding."))
            : bodies.ReadAsync(context, request.Received.Policy, request.Value, prefixBytes: PutCommand.PrefixBytes(request.Key.Length, request.Lease));

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private static async ValueTask WriteResponseAsync(HttpResponse response, KvResult result, KvRequest request, bool isPut)
    {
        response.ContentType = MediaTypes.Json;
        if (!WantsPrevious(request))
        {
            WriteShort(response, result, isPut);
            return;
        }

        PipeWriter writer = response.BodyWriter;
        WriteNumbers(writer, result, isPut);
        writer.Write(",\"prev\":"u8);
        if (result.Previous is not { } previous)
        {
            writer.Write("null"u8);
        }
        else if (!await writer.WriteItemAsync(previous, keysOnly: false, Parameters.IsUtf8(request.Target)))
        {
            return;
        }

        writer.Write("}"u8);
    }

    /// <summary>Formats the usual response on the stack, so that a write allocates nothing for it.</summary>
    private static void WriteShort(HttpResponse response, in KvResult result, bool isPut)
    {
        Span<byte> body = stackalloc byte[MaxShortBytes];
        (string name, long number) = isPut ? ("version", result.Version) : ("deleted", result.Deleted);
        Utf8.TryWrite(body, CultureInfo.InvariantCulture, $$"""{"revision":{{result.Revision}},"{{name}}":{{number}}}""", out int length);
        response.ContentLength = length;
        response.BodyWriter.Write(body[..length]);
    }

    private static void WriteNumbers(PipeWriter writer, in KvResult result, bool isPut)
    {
        writer.Write("{\"revision\":"u8);
        writer.WriteNumber(result.Revision);
        writer.Write(isPut ? ",\"version\":"u8 : ",\"deleted\":"u8);
        writer.WriteNumber(isPut ? result.Version : result.Deleted);
    }
}
