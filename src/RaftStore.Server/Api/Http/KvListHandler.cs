using RaftStore.Kv;
using RaftStore.Kv.Mvcc;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Api.Http;

/// <summary>
/// Lists a range, page by page with a cursor, or in one stream. All pages of a list show the same revision.
/// </summary>
internal sealed class KvListHandler(KvService store, CommonHeaders common)
{
    /// <summary>The maximum total size of the keys and values on one page, in bytes.</summary>
    private const long MaxPageBytes = 4L << 20;

    /// <summary>Handles <c>GET</c> and <c>HEAD</c> for a range.</summary>
    public async ValueTask<Problem?> ListAsync(HttpContext context, KvRequest request)
    {
        if (EntityTags.RefuseAny(context.Request.Headers, "a range") is { } conditional)
        {
            return conditional;
        }

        RequestTarget target = request.Target;
        KvRange range = KeyQuery.RangeOf(target);
        bool reverse = Parameters.Reverse.IsSet(target);
        bool keysOnly = Parameters.KeysOnly.IsSet(target);
        bool countOnly = Parameters.CountOnly.IsSet(target);
        string? cursorText = Parameters.Cursor.Of(target);

        // A cursor holds a digest of its query, so that it cannot be used with another one.
        ulong digest = 0;
        ListCursor cursor = default;
        if (!countOnly)
        {
            digest = ListCursor.Digest(range, reverse, keysOnly);
            if (cursorText is not null && ListCursor.TryDecode(cursorText, digest, out cursor) is { } badCursor)
            {
                return badCursor;
            }
        }

        ReadConstraints constraints = KeyQuery.ConstraintsOf(target) with { Range = range };
        if (cursorText is not null)
        {
            if (constraints.Revision is { } requested && requested != cursor.Revision)
            {
                return new Problem(
                    ProblemType.InvalidCursor,
                    $"The cursor belongs to revision {cursor.Revision}, but the request asks for {requested}. Leave 'revision' out, or keep it as it was."
                );
            }

            constraints = constraints with { Revision = cursor.Revision, At = null, Continues = true };
        }

        using ReadOutcome read = await store.ScanAsync(request.Call, constraints);
        if (KvReadHandler.SetStaleness(context.Response, read) is { } refused)
        {
            request.Received.Audit?.Note(range, KeyAccess.Read);
            return refused;
        }

        if (cursorText is not null)
        {
            cursor = await cursor.ResolveAsync(read.Reader!, range, context);
            range = cursor.Rest(range, reverse);
        }

        // While a long response is sent, the caller's permission for this range is checked again.
        ApiRequest.Of(context).ListedRange = range;
        long revision = read.Revision;
        bool isStream = MediaTypes.Accepts(context.Request.Headers.Accept, MediaTypes.Ndjson);
        RangeCursor items = read.Reader!.Read(
            new RangeQuery(range)
            {
                // Revision 0 means the empty store in this API, but the latest revision in a RangeQuery. If the client
                // asks for revision 0, read revision 1, at which the store is also empty.
                Revision = Math.Max(revision, 1),
                Limit = (int?)Parameters.Limit.Of(target) ?? (isStream ? 0 : Parameters.MaxLimit),
                IsDescending = reverse,
                KeysOnly = keysOnly,
            }
        );
        common.Apply(context.Response, read.View!.Revision);
        if (countOnly)
        {
            return await CountAsync(context, items, revision);
        }

        return await (
            isStream ? StreamAsync(context, request, items) : WritePageAsync(context, request, items, revision, digest)
        );
    }

    private static async ValueTask<Problem?> CountAsync(HttpContext context, RangeCursor items, long revision)
    {
        long count = await items.CountAsync(context.NextTimeSlice);
        string json = string.Create(CultureInfo.InvariantCulture, $$"""{"revision":{{revision}},"count":{{count}}}""");
        FixedLengthBody.Write(context.Response, MediaTypes.Json, Encoding.ASCII.GetBytes(json));
        return null;
    }

    private static void WritePageHead(PipeWriter writer, in PageBounds page, long revision, ulong digest)
    {
        writer.WriteNumber("{\"revision\":"u8, revision);
        writer.WriteNumber(",\"count\":"u8, page.Items);
        writer.Write(page.More ? ",\"more\":true"u8 : ",\"more\":false"u8);
        if (page.More)
        {
            writer.Write(",\"cursor\":"u8);
            writer.WriteShortString(
                Encoding.ASCII.GetBytes(new ListCursor(revision, digest, page.LastKey).Encode()),
                utf8: true
            );
        }

        writer.Write(",\"items\":"u8);
    }

    private static void WriteErrorLine(PipeWriter writer, KvRequest request, Problem problem)
    {
        request.Received.Audit?.Write(problem.Type.Name);
        writer.Write("{\"error\":"u8);
        writer.Write(ProblemWriter.Format(problem, leader: null, isWrite: false));
        writer.Write("}\n"u8);
    }

    private static async ValueTask<Problem?> WritePageAsync(
        HttpContext context,
        KvRequest request,
        RangeCursor items,
        long revision,
        ulong digest
    )
    {
        PageBounds page = await items.MeasureAsync(context, MaxPageBytes);
        if (await context.HoldResponseAsync(ResponseMemory.BytesFor(page.LongestBytes, page.Items)) is { } refused)
        {
            return refused;
        }

        context.Response.ContentType = MediaTypes.Json;
        PipeWriter writer = context.Response.BodyWriter;
        WritePageHead(writer, page, revision, digest);
        bool utf8 = Parameters.IsUtf8(request.Target);
        IAsyncEnumerable<StoredItem> listed = items.ItemsAsync(context.NextTimeSlice).Take(page.Items);
        if (
            await context.Response.WriteListAsync(listed, item =>
                writer.WriteItemAsync(item, items.Query.KeysOnly, utf8)
            )
        )
        {
            writer.Write("}"u8);
        }

        return null;
    }

    /// <summary>
    /// Streams the whole range at one revision. If the reader expires during the stream, the last line reports the
    /// error.
    /// </summary>
    private static async ValueTask<Problem?> StreamAsync(HttpContext context, KvRequest request, RangeCursor items)
    {
        bool isHead = HttpMethods.IsHead(context.Request.Method);
        PageBounds all = await items.MeasureAsync(context);
        if (
            !isHead
            && await context.HoldResponseAsync(ResponseMemory.BytesFor(all.LongestBytes, all.Items)) is { } refused
        )
        {
            return refused;
        }

        context.Response.Headers["RaftStore-Count"] = all.Items.ToString(CultureInfo.InvariantCulture);
        context.Response.ContentType = MediaTypes.Ndjson;
        PipeWriter writer = context.Response.BodyWriter;
        bool utf8 = Parameters.IsUtf8(request.Target);
        try
        {
            await foreach (
                StoredItem item in isHead
                    ? AsyncEnumerable.Empty<StoredItem>()
                    : items.ItemsAsync(context.NextTimeSlice)
            )
            {
                bool isOpen = await writer.WriteItemAsync(item, items.Query.KeysOnly, utf8);
                writer.Write("\n"u8);
                if (!isOpen || !await context.Response.SendAndYieldAsync())
                {
                    break;
                }
            }
        }
        catch (AccessDeniedException denied)
        {
            WriteErrorLine(writer, request, Authorizer.Refuse(denied.IsAuthenticated));
        }
        catch (RevisionCompactedException lost)
        {
            WriteErrorLine(writer, request, OutcomeMapper.Of(lost));
        }

        return null;
    }
}
