using System.Text.Unicode;
using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.Leases;

namespace RaftStore.Server.Api.Http.Leases;

/// <summary><c>/v1/leases</c>: grants, shows, renews and revokes leases.</summary>
internal sealed class LeaseEndpoints(KvService store, LeaseService leases, CommonHeaders common)
{
    /// <summary>About the length of a lease in a list.</summary>
    private const int LeaseJsonBytes = 64;

    private const string Prefix = "/v1/leases/";

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Leases", "leases", RequiredPermission.Authenticated);
        routes
            .MapGet("/v1/leases", ListAsync)
            .Describe<LeaseList>(
                "List the leases",
                [Parameters.LeaseLimit, Parameters.AfterLease, Parameters.Consistency]
            );
        routes
            .MapPost<GrantLeaseRequest>("/v1/leases", GrantAsync)
            .Describe<GrantLeaseRequest, LeaseInfo>("Grant a lease");
        routes
            .MapGet("/v1/leases/{lease}", GetAsync)
            .Describe<LeaseInfo>(
                "Read a lease",
                [Parameters.LeaseKeys, Parameters.LeaseLimit, Parameters.Encoding, Parameters.Consistency]
            );
        routes
            .MapDelete("/v1/leases/{lease}", RevokeAsync)
            .Describe<DeleteResponse>("Revoke a lease and delete its keys");
        routes
            .MapPost("/v1/leases/{lease}/keepalive", KeepAliveAsync)
            .WithMetricName("keepalive")
            .Describe<LeaseInfo>("Renew a lease");
        routes
            .MapPost("/v1/sessions", OpenSessionAsync)
            .WithMetricName("sessions")
            .Describe<LeaseInfo>("Open a session for idempotency keys");
    }

    /// <summary>Handles <c>POST /v1/leases/LEASE/keepalive</c>.</summary>
    private async ValueTask<Problem?> KeepAliveAsync(HttpContext context, ApiRequest request) =>
        ParseId(request.Target, out long id) ?? WriteGrant(context, await leases.RenewAsync(request.Call, id));

    /// <summary>
    /// Handles <c>POST /v1/sessions</c>. A session is a lease whose TTL equals the retention time for the results of
    /// idempotent writes.
    /// </summary>
    private async ValueTask<Problem?> OpenSessionAsync(HttpContext context, ApiRequest request) =>
        WriteGrant(
            context,
            await store.WriteAsync(
                request.Call,
                new GrantLeaseCommand(Id: 0, Idempotency.RememberedMs, IsSession: true)
            )
        );

    private static bool TryParseId(string text, out long id) =>
        long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out id) && id != 0;

    private static Problem? ParseId(RequestTarget target, out long id)
    {
        string text = target.Path[Prefix.Length..].ToString().Split('/')[0];
        return TryParseId(text, out id)
            ? null
            : new Problem(
                ProblemType.LeaseNotFound,
                $"There is no lease '{text}': an id is a whole number other than 0."
            );
    }

    /// <summary>
    /// Writes a <see cref="LeaseInfo"/> without its closing brace. Leases and their keys are streamed, because there
    /// can be millions.
    /// </summary>
    private static void WriteLease(PipeWriter writer, KvLease lease, long remainingMs)
    {
        string remaining = ApiDuration.Format(remainingMs);
        Encoding.ASCII.GetBytes(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{{\"id\":\"{lease.Id}\",\"ttl\":\"{ApiDuration.Format(lease.TtlMs)}\",\"remaining\":\"{remaining}\""
            ),
            writer
        );
    }

    /// <summary>Writes the lease's keys. Plain strings are used only if every key is valid UTF-8.</summary>
    private static async ValueTask WriteKeysAsync(HttpResponse response, KvLease lease, bool utf8, int limit)
    {
        PipeWriter writer = response.BodyWriter;
        bool plain = utf8 && lease.Keys.Take(limit).All(key => Utf8.IsValid(key));
        if (utf8)
        {
            writer.Write(plain ? ",\"encoding\":\"utf8\""u8 : ",\"encoding\":\"base64\""u8);
        }

        writer.Write(",\"keys\":"u8);
        await WriteLimitedAsync(response, lease.Keys.Take(limit), lease.Keys.Count > limit, key =>
        {
            writer.WriteShortString(key, plain);
            return ValueTask.FromResult(true);
        });
    }

    /// <summary>Writes items as a list, and then whether there are more.</summary>
    private static async ValueTask WriteLimitedAsync<T>(
        HttpResponse response,
        IEnumerable<T> items,
        bool hasMore,
        Func<T, ValueTask<bool>> writeItem
    )
    {
        bool isOpen = await response.WriteListAsync(items.ToAsyncEnumerable(), writeItem);
        response.BodyWriter.Write(isOpen && hasMore ? ",\"more\":true"u8 : ""u8);
    }

    private static int LimitOf(ApiRequest request) => (int?)Parameters.LeaseLimit.Of(request.Target) ?? int.MaxValue;

    private async ValueTask<Problem?> GrantAsync(HttpContext context, ApiRequest request, GrantLeaseRequest body)
    {
        if (TimeToLive.Parse(body.Ttl, out long ttlMs) is { } invalidTtl)
        {
            return invalidTtl;
        }

        long id = 0;
        if (body.Id is not null && !TryParseId(body.Id, out id))
        {
            return JsonBody.Invalid("'id' must be a whole number other than 0. Leave it out to get a free one.");
        }

        request.Audit?.Lease = id;
        return WriteGrant(context, await store.WriteAsync(request.Call, new GrantLeaseCommand(id, ttlMs)));
    }

    private async ValueTask<Problem?> RevokeAsync(HttpContext context, ApiRequest request)
    {
        if (ParseId(request.Target, out long id) is { } malformed)
        {
            return malformed;
        }

        ChangeOutcome outcome = await leases.RevokeAsync(request.Call, id);
        return outcome.Problem
            ?? common.WriteJson(
                context.Response,
                new DeleteResponse(outcome.Result.Revision, outcome.Result.Deleted),
                outcome.Result.Revision
            );
    }

    private async ValueTask<Problem?> GetAsync(HttpContext context, ApiRequest request)
    {
        if (ParseId(request.Target, out long id) is { } malformed)
        {
            return malformed;
        }

        ReadOutcome read = await store.ReadAsync(request.Call, new ReadConstraints(Parameters.IsStale(request.Target)));
        if (KvReadHandler.SetStaleness(context.Response, read) is { } refused)
        {
            return refused;
        }

        request.Audit?.Lease = id;
        KvView view = read.View!;
        if (view.Table<LeasesView>().Find(id) is not { } lease)
        {
            return new Problem(ProblemType.LeaseNotFound, $"There is no lease {id}. It may have ended.");
        }

        bool wantsKeys = Parameters.LeaseKeys.IsSet(request.Target);
        if (wantsKeys)
        {
            view.Demand(lease);
            request.Audit?.NoteKeysOf(lease, KeyAccess.Read);
            if (
                HoldIfLong(context, lease.Keys.Take(LimitOf(request)).Select(key => key.Length), lease.KeyBytes) is
                { } overloaded
            )
            {
                return overloaded;
            }
        }

        long remainingMs = await leases.RemainingMsAsync(request.Call, view, lease);
        PipeWriter writer = Begin(context.Response, view);
        WriteLease(writer, lease, remainingMs);
        if (wantsKeys)
        {
            await WriteKeysAsync(context.Response, lease, Parameters.IsUtf8(request.Target), LimitOf(request));
        }

        writer.Write("}"u8);
        return null;
    }

    private async ValueTask<Problem?> ListAsync(HttpContext context, ApiRequest request)
    {
        ReadOutcome read = await store.ReadAsync(request.Call, new ReadConstraints(Parameters.IsStale(request.Target)));
        if (KvReadHandler.SetStaleness(context.Response, read) is { } refused)
        {
            return refused;
        }

        KvView view = read.View!;
        LeasesView table = view.Table<LeasesView>();
        long? after = Parameters.AfterLease.Of(request.Target);
        int skipped = table.All.TakeWhile(lease => lease.Id <= after).Count();
        IEnumerable<KvLease> page = table.All.Skip(skipped).Take(LimitOf(request));
        if (HoldIfLong(context, page.Select(_ => LeaseJsonBytes), table.MemoryBytes) is { } overloaded)
        {
            return overloaded;
        }

        PipeWriter writer = Begin(context.Response, view);
        string total = Parameters.LeaseLimit.IsIn(request.Target) ? $"\"total\":{table.LeaseCount}," : "";
        Encoding.ASCII.GetBytes($"{{{total}\"leases\":", writer);
        IEnumerable<(KvLease Lease, Task<long> RemainingMs)> items = leases.WithRemainingTime(request.Call, view, page);
        await WriteLimitedAsync(context.Response, items, table.LeaseCount - skipped > LimitOf(request), async item =>
        {
            WriteLease(writer, item.Lease, await item.RemainingMs);
            writer.Write("}"u8);
            return true;
        });
        writer.Write("}"u8);
        return null;
    }

    /// <summary>
    /// Charges the memory that a long response keeps alive: a slow client's leases stay in memory even after they have
    /// ended.
    /// </summary>
    /// <param name="itemBytes">The size of each item of the response.</param>
    /// <param name="keptBytes">The memory to charge if the response is long.</param>
    /// <returns>Null, or the error to respond with.</returns>
    private static Problem? HoldIfLong(HttpContext context, IEnumerable<int> itemBytes, long keptBytes)
    {
        long responseBytes = 0;
        foreach (int bytes in itemBytes)
        {
            responseBytes += bytes;
            if (responseBytes > ResponseMemory.ChunkBytes)
            {
                return context.HoldResponseOrRefuse(Math.Min(keptBytes, ApiRequest.Of(context).Memory.MaxPermitBytes));
            }
        }

        return null;
    }

    private PipeWriter Begin(HttpResponse response, KvView view)
    {
        common.Apply(response, view.Revision);
        response.ContentType = MediaTypes.Json;
        return response.BodyWriter;
    }

    private Problem? WriteGrant(HttpContext context, ChangeOutcome outcome)
    {
        if (outcome.Problem is not null)
        {
            return outcome.Problem;
        }

        LeaseGrant lease = outcome.Result.Lease!.Value;
        return common.WriteJson(
            context.Response,
            new LeaseInfo(lease.Id, ApiDuration.Format(lease.TtlMs)),
            outcome.Result.Revision
        );
    }
}
