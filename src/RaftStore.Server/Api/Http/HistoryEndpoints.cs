using System.Buffers.Text;
using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Kv.History;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.History;
using static RaftStore.Server.Requests.Parameters;

namespace RaftStore.Server.Api.Http;

/// <summary>Who changed what, and when; and undo. A moment is a revision, an age or a time.</summary>
internal sealed class HistoryEndpoints(KvService store, HistoryService history, CommonHeaders common)
{
    private const int DefaultRevisions = 100;
    private const int DefaultChanges = 10;

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("History", "history", RequiredPermission.Keys).WithOwnQueryCheck();
        routes
            .MapGet("/v1/revision", FindAsync)
            .RequirePermission(RequiredPermission.Authenticated)
            .Describe<MomentResponse>("Find the revision of a moment", KeyQuery.Find.Rows);
        routes
            .MapGet("/v1/changes", ListAsync)
            .Describe<ChangeLogResponse>(
                "List the revisions that changed a range, with their times and authors",
                KeyQuery.Log.Rows
            );
        routes
            .MapGet("/v1/diff", DiffAsync)
            .Describe<DiffResponse>("List the keys that differ between two moments", KeyQuery.Diff.Rows);
        routes
            .MapGet("/v1/deletion", PreviewDeletionAsync)
            .Describe<DeletionResponse>(
                "Show whether the deletion of a range could be undone",
                KeyQuery.DeleteRange.Rows
            );
        routes
            .MapGet("/v1/revert", PreviewAsync)
            .WithMetricName("revert")
            .Describe<RevertResponse>("Show what a revert would do", KeyQuery.Preview.Rows);
        routes
            .MapPost("/v1/revert", RevertAsync)
            .WithMetricName("revert")
            .Describe<RevertRequest, RevertResponse>(
                "Put keys back as they were at a moment, or undo one revision",
                KeyQuery.Revert.Rows
            );
    }

    /// <summary>Handles <c>GET /v1/revision</c>.</summary>
    private ValueTask<Problem?> FindAsync(HttpContext context, ApiRequest request) =>
        store.InspectAsync(
            context,
            request,
            KeyQuery.Find.Check(request.Target),
            read =>
                new(
                    Respond(
                        context,
                        history.Find(read, KeyQuery.RangeOf(request.Target), AtMoment.Of(request.Target)),
                        read.View!.Revision
                    )
                ),
            ignoresAt: true
        );

    /// <summary>Handles <c>GET /v1/changes</c>.</summary>
    private ValueTask<Problem?> ListAsync(HttpContext context, ApiRequest request)
    {
        RequestTarget target = request.Target;
        return store.InspectAsync(context, request, KeyQuery.Log.Check(target), async read =>
        {
            ChangeLogQuery query = new(
                KeyQuery.RangeOf(target),
                Since.Of(target),
                Until.Of(target),
                (int?)Limit.Of(target) ?? DefaultRevisions,
                (int?)Changes.Of(target) ?? DefaultChanges,
                MinDeletes.Of(target) ?? 0,
                Parameters.Author.Of(target) is { } name ? System.Text.Encoding.UTF8.GetString(name) : null,
                Values.IsSet(target)
            );
            return Respond(context, await history.ListAsync(context.ScanCall(), read, query), read.View!.Revision);
        });
    }

    /// <summary>Handles <c>GET /v1/diff</c>.</summary>
    private ValueTask<Problem?> DiffAsync(HttpContext context, ApiRequest request)
    {
        RequestTarget target = request.Target;
        DiffCursor? cursor = null;
        Problem? malformed = KeyQuery.Diff.Check(target)
            ?? (From.IsIn(target) ? null : Parameter.Invalid($"'{From.Name}' is missing. {From.Description}"))
            ?? ParseCursor(Cursor.Of(target), out cursor);
        return store.InspectAsync(context, request, malformed, async read =>
        {
            DiffQuery query = new(
                KeyQuery.RangeOf(target),
                From.Of(target)!,
                To.Of(target),
                (int?)Limit.Of(target) ?? MaxLimit,
                KeysOnly.IsSet(target),
                cursor,
                CountOnly.IsSet(target)
            );
            if (!query.CountsOnly && await context.HoldResponseAsync(DiffPage.MaxCopiedBytes) is { } noMemory)
            {
                return noMemory;
            }

            (DiffPage? page, long from, long to, Problem? problem) = await history.DiffAsync(
                context.ScanCall(),
                read,
                query
            );
            if (page is { CountsOnly: true, Counts: var (created, changed, deleted) })
            {
                DiffResponse totals = new(from, to, []) { Counts = new(created, changed, deleted) };
                return common.WriteJson(context.Response, totals, read.View!.Revision);
            }

            if (problem is null && page!.LongestBytes > ResponseMemory.ChunkBytes)
            {
                problem = await context.HoldResponseAsync(page.LongestBytes);
            }

            if (problem is null)
            {
                await WriteDiffAsync(context.Response, target, read.Reader!, page!, (from, to));
            }

            return problem;
        });
    }

    /// <summary>Handles <c>GET /v1/deletion</c>.</summary>
    private ValueTask<Problem?> PreviewDeletionAsync(HttpContext context, ApiRequest request) =>
        store.InspectAsync(context, request, KeyQuery.DeleteRange.Check(request.Target), async read =>
        {
            DeletionResponse preview = await history.PreviewDeletionAsync(
                context.ScanCall(),
                read.Reader!,
                KeyQuery.RangeOf(request.Target)
            );
            return common.WriteJson(context.Response, preview, preview.Revision);
        });

    /// <summary>Handles <c>GET /v1/revert</c>.</summary>
    private async ValueTask<Problem?> PreviewAsync(HttpContext context, ApiRequest request)
    {
        RequestTarget target = request.Target;
        RevertQuery? query = null;
        return KeyQuery.Preview.Check(target)
            ?? ParseRevert(target, To.Of(target), Undo.Of(target), out query)
            ?? await context.HoldResponseAsync(ResponseMemory.ChunkBytes)
            ?? Respond(context, await history.PreviewAsync(context.ScanCall(), query!));
    }

    /// <summary>Handles <c>POST /v1/revert</c>.</summary>
    private async ValueTask<Problem?> RevertAsync(HttpContext context, ApiRequest request)
    {
        if (KeyQuery.Revert.Check(request.Target) is { } malformed)
        {
            return malformed;
        }

        (RevertRequest body, Problem? invalid) = await JsonBody.ReadJsonAsync<RevertRequest>(context, request);
        Moment? to = null;
        if (invalid is not null || (body.To is not null && !Moment.TryParse(body.To, out to)))
        {
            return invalid ?? JsonBody.Invalid($"'to' must be {Moment.Syntax}.");
        }

        if (body is { Undo: < 1 } or { Undo: not null, UnchangedSince: not null })
        {
            return JsonBody.Invalid(
                "'undo' must be a revision above 0. It is its own condition, so leave out 'unchangedSince'."
            );
        }

        if (ParseRevert(request.Target, to, body.Undo, out RevertQuery? query) is { } problem)
        {
            return problem;
        }

        request.Audit?.NoteAbout(to is null ? $"undo {query!.Moment}" : $"revert to {to}");
        return Respond(context, await history.RevertAsync(context.ScanCall(), query!, body.UnchangedSince));
    }

    private static Problem? ParseRevert(RequestTarget target, Moment? to, long? undo, out RevertQuery? query)
    {
        query = (to, undo, Key.Of(target), Prefix.Of(target)) switch
        {
            ({ } moment, null, { } key, _) => new RevertQuery(key, moment, RevertScope.Key),
            ({ } moment, null, _, { } prefix) => new RevertQuery(prefix, moment),
            (null, { } revision, null, var prefix) => new RevertQuery(
                prefix,
                Moment.FromRevision(revision),
                RevertScope.Revision
            ),
            _ => null,
        };
        return query is null
            ? Parameter.Invalid("Give either 'to' with 'prefix' or 'key', or 'undo' with an optional 'prefix'.")
            : null;
    }

    /// <summary>Parses <c>HEAD.SKIPPED</c>, with the head in base64url.</summary>
    private static Problem? ParseCursor(string? text, out DiffCursor? cursor)
    {
        cursor = null;
        if (
            text?.Split('.') is [var head, var number]
            && Base64Url.IsValid(head)
            && Digits.TryParse(number, out long skipped)
        )
        {
            cursor = new DiffCursor(Base64Url.DecodeFromChars(head), skipped);
        }

        return text is null || cursor is not null
            ? null
            : new Problem(ProblemType.InvalidCursor, "The cursor is damaged. Start again without it.");
    }

    private Problem? Respond(HttpContext context, (RevertResponse? Body, Problem? Problem) outcome) =>
        Respond(context, outcome, outcome.Body?.Revision);

    private Problem? Respond<T>(HttpContext context, (T? Body, Problem? Problem) outcome, long? revision)
        where T : class => outcome.Problem ?? common.WriteJson(context.Response, outcome.Body!, revision);

    /// <summary>Writes a <see cref="DiffResponse"/>, with one long value in memory at a time.</summary>
    private async ValueTask WriteDiffAsync(
        HttpResponse response,
        RequestTarget target,
        KvReader reader,
        DiffPage page,
        (long From, long To) revisions
    )
    {
        bool keysOnly = KeysOnly.IsSet(target);
        bool utf8 = IsUtf8(target);
        common.Apply(response, reader.View.Revision);
        response.ContentType = MediaTypes.Json;
        PipeWriter writer = response.BodyWriter;
        string cursor = page.Next is { } next
            ? string.Create(
                CultureInfo.InvariantCulture,
                $"\"cursor\":\"{Base64Url.EncodeToString(next.Head)}.{next.Skipped}\","
            )
            : "";
        writer.Write(
            System.Text.Encoding.ASCII.GetBytes(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $$"""{"from":{{revisions.From}},"to":{{revisions.To}},{{cursor}}"changes":"""
                )
            )
        );
        if (await response.WriteListAsync(AsyncEnumerable.Range(0, page.Keys.Count), WriteKeyAsync))
        {
            writer.Write("}"u8);
        }

        async ValueTask<bool> WriteKeyAsync(int index)
        {
            bool isCopied = index < page.Items.Count;
            StoredItem? item = isCopied ? page.Items[index].From : Read(index, revisions.From);
            bool hasBefore = item is not null;
            writer.Write(hasBefore ? "{\"before\":"u8 : "{"u8);
            if (item is not null && !await writer.WriteItemAsync(item.Value, keysOnly, utf8))
            {
                return false;
            }

            item = isCopied ? page.Items[index].To : Read(index, revisions.To);
            if (item is not null)
            {
                writer.Write(hasBefore ? ",\"after\":"u8 : "\"after\":"u8);
                if (!await writer.WriteItemAsync(item.Value, keysOnly, utf8))
                {
                    return false;
                }
            }

            writer.Write("}"u8);
            return true;
        }

        StoredItem? Read(int index, long revision) =>
            reader.TryGet(page.Keys[index], revision, keysOnly ? 0 : int.MaxValue, out StoredItem item, out _, out _)
                ? item
                : null;
    }
}
