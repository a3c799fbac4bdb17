using System.Text.Json;
using RaftStore.Kv;
using RaftStore.Kv.Reads;
using RaftStore.Server.Connections;
using RaftStore.Server.Middleware;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;

namespace RaftStore.Server.Api.Http.Transactions;

/// <summary><c>POST /v1/txn</c>: compares, then carries out one of two lists of operations, atomically.</summary>
internal sealed class TransactionEndpoint(KvService store, BodyReader bodies, CommonHeaders common)
{
    /// <summary>Answers a request.</summary>
    public async ValueTask<Problem?> HandleAsync(HttpContext context, ApiRequest request)
    {
        if (QueryReader.ParseFlag(request.Target, "explain", out bool explains) is { } malformed)
        {
            return malformed;
        }

        using BodyBuffer body = bodies.NewBuffer();
        if (await bodies.ReadJsonAsync(context, request.Route, body) is { } unread)
        {
            return unread;
        }

        // The answer may be long: check that this client reads its answers before anything is written.
        if ((Parse(body.Bytes, out TransactionRequest? transaction, out bool isUtf8) ?? SlowClientLimiter.Check(context)) is { } refusedBefore)
        {
            return refusedBefore;
        }

        using ChangeOutcome outcome = await store.TransactAsync(request.Call, transaction!.Transaction);
        if ((outcome.Problem ?? await HoldMemoryAsync(context, outcome, transaction.Transaction.OnlyReads)) is { } refused)
        {
            return refused;
        }

        common.Apply(context.Response, outcome.Result.Revision);
        context.Response.ContentType = MediaTypes.Json;
        TransactionWriter writer = new(context.Response.BodyWriter, isUtf8, outcome.Reader);
        await writer.WriteAsync(transaction, outcome.Result, explains);
        return null;
    }

    /// <summary>The longest item of a result's deferred reads, in bytes.</summary>
    private static int LongestItem(KvResult result, KvReader reader)
        => result.Deferred is { } query ? reader.Read(query).Measure().LongestBytes : result.Parts.Select(part => LongestItem(part, reader)).Append(0).Max();

    /// <summary>Makes sure that the response can be written, before it begins.</summary>
    private async ValueTask<Problem?> HoldMemoryAsync(HttpContext context, ChangeOutcome outcome, bool onlyReads)
    {
        Problem? problem;
        try
        {
            long heldBytes = outcome.Result.EncodedBytes;
            problem = heldBytes > ResponseMemory.ChunkBytes ? store.Responses.HoldOrRefuse(context, heldBytes) : null;
            problem ??= outcome.Reader is { } reader
                ? await store.Responses.HoldAsync(context, ResponseMemory.BytesFor(LongestItem(outcome.Result, reader))) : null;
        }
        catch (RevisionCompactedException lost)
        {
            problem = Outcomes.Of(lost);
        }

        // A plain refusal would tell the client that nothing was written.
        return problem is null || onlyReads ? problem : Outcomes.OfResult(outcome.Result.LimitTo(0));
    }

    private static Problem? Parse(ReadOnlyMemory<byte> body, out TransactionRequest? transaction, out bool isUtf8)
    {
        transaction = null;
        isUtf8 = false;
        try
        {
            using JsonDocument json = JsonDocument.Parse(body);
            if (json.RootElement.ValueKind == JsonValueKind.Object && json.RootElement.TryGetProperty("encoding", out JsonElement encoding))
            {
                isUtf8 = encoding.ValueKind == JsonValueKind.String && encoding.ValueEquals("utf8")
                    ? true
                    : throw new TransactionFormatException("\"encoding\" must be \"utf8\", or be left out for base64.");
            }

            transaction = new TransactionParser(isUtf8).Parse(json.RootElement);
            return null;
        }
        catch (TransactionFormatException exception)
        {
            return exception.Problem;
        }
        catch (JsonException exception)
        {
            return new Problem(ProblemType.InvalidRequest, $"The body is not valid JSON: {exception.Message}");
        }
        catch (InvalidOperationException)
        {
            // The parser finds invalid text in a well-formed document only when it reads that text.
            return new Problem(ProblemType.InvalidRequest, "A name or a string is not valid UTF-8, or has half of a surrogate pair.");
        }
    }
}
