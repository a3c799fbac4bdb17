using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.History;

namespace RaftStore.Server.Api.Http;

/// <summary><c>/v1/retentions</c>: lists, sets and deletes the retentions of prefixes.</summary>
internal sealed class RetentionEndpoints(KvService store, CommonHeaders common)
{
    /// <summary>About 40,000 changes of typical settings.</summary>
    private const long DefaultBytes = 8 << 20;

    private static readonly KeyQuery ForDeletion = new("a retention", [Parameters.Prefix]);

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("History", "retentions", RequiredPermission.Settings);
        routes
            .MapGet("/v1/retentions", ListAsync)
            .RequirePermission(RequiredPermission.Authenticated)
            .Describe<RetentionList>("List the prefixes that keep their own history", [Parameters.Consistency]);
        routes
            .MapPut("/v1/retentions", SetAsync)
            .Describe<SetRetentionRequest, RetentionList>("Set the retention of a prefix");
        routes
            .MapDelete("/v1/retentions", DeleteAsync)
            .WithOwnQueryCheck()
            .Describe<RetentionList>(
                "Delete the retention of a prefix, and the history that only it keeps",
                ForDeletion.Rows
            );
    }

    /// <summary>Checks the prefix of a retention or a compaction, and that the cluster's rules allow it.</summary>
    public static async ValueTask<Problem?> CheckAsync(KvService store, ApiRequest request, byte[]? prefix)
    {
        request.Audit?.Note(KvRange.Prefix(prefix), KeyAccess.Write);
        return prefix is { Length: <= PrefixQuota.MaxPrefixBytes }
            ? await store.RequireV20Async(request.Call, "a prefix cannot have its own history")
            : Parameter.Invalid($"Give 'prefix', with at most {PrefixQuota.MaxPrefixBytes} bytes.");
    }

    /// <summary>An administrator sees every retention, and others those of which they may read a part.</summary>
    private async ValueTask<Problem?> ListAsync(HttpContext context, ApiRequest request)
    {
        using ReadOutcome read = await store.ReadAsync(
            request.Call,
            new(Parameters.IsStale(request.Target)) { ReadsKeys = true, IsInspection = true }
        );
        if (read.Reader is not { View: var view } reader)
        {
            return read.Problem;
        }

        bool seesAll = (view.Permissions.Admin & (AdminPermissions.Settings | AdminPermissions.Metrics)) != 0;
        IEnumerable<Retention> visible = view.Past.Retentions.All.Where(one => seesAll || !view.HidesAll(one.Range));
        RetentionList list = new(view.Revision, [.. visible.Select(one => HistoryService.Describe(reader, one))]);
        return common.WriteJson(context.Response, list, view.Revision);
    }

    private async ValueTask<Problem?> SetAsync(HttpContext context, ApiRequest request)
    {
        (SetRetentionRequest body, Problem? invalid) = await JsonBody.ReadJsonAsync<SetRetentionRequest>(
            context,
            request
        );
        if (invalid is not null || body is not { AgeMs: > 0 and <= Retention.MaxAgeMs, MaxBytes: null or > 0 })
        {
            return invalid ?? JsonBody.Invalid("The age must be from 1 ms to 100 years, and the size above 0.");
        }

        request.Audit?.NoteAbout(JsonSerializer.Serialize(body, ApiJson.Default.SetRetentionRequest));
        byte[] prefix = Encoding.UTF8.GetBytes(body.Prefix);
        ReadOutcome read = await store.ReadAsync(request.Call, default);
        long maxBytes = body.MaxBytes ?? read.View?.Past.RetentionOf(KvRange.Prefix(prefix))?.MaxBytes ?? DefaultBytes;
        return read.Problem ?? await ChangeAsync(context, request, prefix, body.AgeMs, maxBytes);
    }

    private async ValueTask<Problem?> DeleteAsync(HttpContext context, ApiRequest request) =>
        ForDeletion.Check(request.Target)
        ?? await ChangeAsync(context, request, Parameters.Prefix.Of(request.Target), ageMs: 0, maxBytes: 0);

    private async ValueTask<Problem?> ChangeAsync(
        HttpContext context,
        ApiRequest request,
        byte[]? prefix,
        long ageMs,
        long maxBytes
    ) =>
        await CheckAsync(store, request, prefix)
        ?? (await store.WriteAsync(request.Call, new SetRetentionCommand(prefix, ageMs, maxBytes))).Problem
        ?? (
            await ListAsync(context, request) is null
                ? null
                : new Problem(
                    ProblemType.Timeout,
                    "The retention is changed, but this node could not read it back in time."
                )
        );
}
