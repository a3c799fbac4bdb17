using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http.Transactions;

/// <summary><c>POST /v1/txn</c>: atomically evaluates the comparisons and runs the success or failure branch.</summary>
internal sealed class TransactionEndpoint(KvService store, CommonHeaders common)
{
    /// <summary>A transaction with up to this many comparisons and operations reserves no memory for them.</summary>
    private const int FreeParts = 256;

    private readonly GetBatchHandler _gets = new(store, common);

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Keys", "txn", RequiredPermission.Keys);

        // In base64, a body is a third longer than its content.
        routes
            .MapPost("/v1/txn", HandleAsync)
            .WithBodyLimit(bytes => store.CheckTransactionAsync(bytes / 4 * 3))
            .Describe<Contracts.TransactionRequest, TransactionResponse>(
                "Compare, then apply one of two lists of operations atomically",
                [Parameters.Explain]
            );
    }

    private async ValueTask<Problem?> HandleAsync(HttpContext context, ApiRequest request)
    {
        if (EntityTags.RefuseAny(context.Request.Headers, "a transaction") is { } conditional)
        {
            return conditional;
        }

        TransactionRequest body = null!;
        Problem? invalid;
        using (BodyBuffer buffer = new())
        {
            invalid = await BodyReader.ReadJsonAsync(context, request.Policy, buffer);
            invalid ??= await request.WaitToParseAsync(buffer.Bytes.Length);
            if (invalid is null && GetBatchHandler.ParseKeys(buffer.Bytes.Span) is { } keys)
            {
                (bool isFinished, Problem? problem) = await _gets.TryHandleAsync(context, request, keys);
                if (isFinished)
                {
                    return problem;
                }
            }

            invalid ??= JsonBody.Parse(buffer.Bytes.Span, out body, TransactionParser.Limits);
        }

        KvTransaction transaction = null!;
        if ((invalid ?? TransactionParser.Parse(body, out transaction)) is { } refusedBefore)
        {
            return refusedBefore;
        }

        if (transaction.Parts > FreeParts && !await RequestMemory.Of(context).HoldPartsAsync(transaction.Parts))
        {
            return RequestMemory.NoMemory;
        }

        using ChangeOutcome outcome = await store.TransactAsync(context.ScanCall(), transaction);
        Problem? refused = outcome.Problem;
        refused ??= await HoldMemoryAsync(context, outcome, transaction.OnlyReads);
        if (refused is not null)
        {
            return refused;
        }

        common.Apply(context.Response, outcome.Result.Revision);
        context.Response.ContentType = MediaTypes.Json;
        TransactionWriter writer = new(context.Response, isUtf8: body.Encoding is not null, outcome.Reader);
        await writer.WriteAsync(body, outcome.Result, Parameters.Explain.IsSet(request.Target));
        return null;
    }

    /// <summary>The memory for sending a result's deferred reads, one after the other.</summary>
    private static async ValueTask<long> BytesToSendAsync(HttpContext context, KvResult result, KvReader reader)
    {
        if (result.Deferred is { } query)
        {
            PageBounds items = await reader.Read(query).MeasureAsync(context);
            return ResponseMemory.BytesFor(items.LongestBytes, items.Items);
        }

        long bytes = 0;
        foreach (KvResult part in result.Parts)
        {
            bytes = Math.Max(bytes, await BytesToSendAsync(context, part, reader));
        }

        return bytes;
    }

    /// <summary>Reserves the memory for the response before the response begins.</summary>
    private static async ValueTask<Problem?> HoldMemoryAsync(HttpContext context, ChangeOutcome outcome, bool onlyReads)
    {
        Problem? problem;
        try
        {
            long heldBytes = outcome.Result.EncodedBytes;
            problem = heldBytes > ResponseMemory.ChunkBytes ? context.HoldResponseOrRefuse(heldBytes) : null;
            if (problem is null && outcome.Reader is { } reader)
            {
                long bytes = await BytesToSendAsync(context, outcome.Result, reader);
                problem = await context.HoldResponseAsync(bytes);
            }
        }
        catch (RevisionCompactedException lost)
        {
            problem = OutcomeMapper.Of(lost);
        }

        // An ordinary error would tell the client that nothing was written. If the transaction contains writes, report
        // instead that it ran but that its result is unavailable. A limit of 0 bytes turns the result into that report.
        return problem is null || onlyReads ? problem : OutcomeMapper.OfResult(outcome.Result.LimitTo(maxBytes: 0));
    }
}
