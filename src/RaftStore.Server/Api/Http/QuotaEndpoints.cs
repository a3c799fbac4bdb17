using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http;

/// <summary><c>/v1/quotas</c>: lists, sets and deletes the quotas of prefixes.</summary>
internal sealed class QuotaEndpoints(KvService store, Authorizer authorizer, CommonHeaders common)
{
    /// <summary>
    /// The maximum quota, which is also the maximum of the setting <c>quotaBytes</c>. A JavaScript number can represent
    /// every allowed quota exactly.
    /// </summary>
    private const long MaxLimit = 1L << 50;

    private static readonly KeyQuery ForQuota = new("a quota", [Parameters.Prefix]);

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Quotas", "quotas", RequiredPermission.Settings);
        routes
            .MapGet("/v1/quotas", ListAsync)
            .RequirePermission(RequiredPermission.Authenticated)
            .Describe<PrefixQuotaList>("List the quotas of prefixes with their usage", [Parameters.Consistency]);
        routes
            .MapPut("/v1/quotas", SetAsync)
            .WithOwnQueryCheck()
            .Describe<SetQuotaRequest, PrefixQuotaInfo>("Set the quota of a prefix", ForQuota.Rows);
        routes
            .MapDelete("/v1/quotas", DeleteAsync)
            .WithOwnQueryCheck()
            .Describe<PrefixQuotaInfo>("Delete the quota of a prefix", ForQuota.Rows);
    }

    /// <summary>
    /// Handles <c>GET</c>. An administrator sees every quota. A tenant sees a quota only if it may read or write the
    /// entire prefix.
    /// </summary>
    private async ValueTask<Problem?> ListAsync(HttpContext context, ApiRequest request)
    {
        ReadOutcome read = await store.ReadAsync(request.Call, new ReadConstraints(Parameters.IsStale(request.Target)));
        if (read.Problem is not null)
        {
            return read.Problem;
        }

        AccountPermissions permissions = authorizer.PermissionsOf(request.Caller);
        bool seesAll =
            (permissions.Admin & (AdminPermissions.Settings | AdminPermissions.Metrics)) != AdminPermissions.None;
        IEnumerable<PrefixQuota> visible = read.View!.Table<QuotasView>()
            .All.Where(quota =>
                seesAll
                || permissions.MayRead(KvRange.Prefix(quota.Prefix))
                || permissions.MayWrite(KvRange.Prefix(quota.Prefix))
            );
        return common.WriteJson(
            context.Response,
            new PrefixQuotaList(read.View.Revision, [.. visible.Select(Describe)]),
            read.View.Revision
        );
    }

    /// <summary>Handles <c>PUT</c>.</summary>
    private async ValueTask<Problem?> SetAsync(HttpContext context, ApiRequest request)
    {
        if (ParsePrefix(request, out byte[] prefix) is { } malformed)
        {
            return malformed;
        }

        (SetQuotaRequest body, Problem? invalid) = await JsonBody.ReadJsonAsync<SetQuotaRequest>(context, request);
        if (invalid is not null)
        {
            return invalid;
        }

        if (
            body
            is { MaxBytes: null, MaxKeys: null }
                or { MaxBytes: < 0 or > MaxLimit }
                or { MaxKeys: < 0 or > MaxLimit }
        )
        {
            return JsonBody.Invalid(
                $"Give 'maxBytes', 'maxKeys' or both, from 0 to {MaxLimit}. To remove a quota, use DELETE."
            );
        }

        request.Audit?.NoteAbout(JsonSerializer.Serialize(body, ApiJson.Default.SetQuotaRequest));
        return await ChangeAsync(
            context,
            request,
            new SetQuotaCommand(prefix, body.MaxBytes ?? KvLimits.None, body.MaxKeys ?? KvLimits.None)
        );
    }

    /// <summary>Handles <c>DELETE</c>.</summary>
    private async ValueTask<Problem?> DeleteAsync(HttpContext context, ApiRequest request) =>
        ParsePrefix(request, out byte[] prefix) ?? await ChangeAsync(context, request, new SetQuotaCommand(prefix));

    private static PrefixQuotaInfo Describe(PrefixQuota quota)
    {
        (string? text, string? base64) = JsonBody.TextOrBase64(quota.Prefix.Span);
        return new(quota.UsedBytes, quota.UsedKeys, LimitOf(quota.MaxBytes), LimitOf(quota.MaxKeys), text, base64);

        static long? LimitOf(long limit) => limit == KvLimits.None ? null : limit;
    }

    private static Problem? ParsePrefix(ApiRequest request, out byte[] prefix)
    {
        Problem? malformed = ForQuota.Check(request.Target);
        byte[]? given = Parameters.Prefix.Of(request.Target);
        prefix = given ?? [];
        return malformed
            ?? (
                given is { Length: <= PrefixQuota.MaxPrefixBytes }
                    ? null
                    : Parameter.Invalid(
                        $"Give 'prefix' or 'prefix64', with at most {PrefixQuota.MaxPrefixBytes} bytes."
                    )
            );
    }

    private async ValueTask<Problem?> ChangeAsync(HttpContext context, ApiRequest request, SetQuotaCommand command)
    {
        request.Audit?.Note(KvRange.Prefix(command.Prefix), KeyAccess.Write);
        ChangeOutcome outcome = await store.WriteAsync(request.Call, command);
        return outcome.Problem
            ?? (
                outcome.Result.Quota is { } quota
                    ? common.WriteJson(context.Response, Describe(quota), outcome.Result.Revision)
                    : new Problem(
                        ProblemType.QuotaNotFound,
                        "No quota has exactly this prefix. GET /v1/quotas lists the quotas."
                    )
            );
    }
}
