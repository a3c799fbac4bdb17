using RaftStore.Contracts;
using RaftStore.Server.Middleware;
using RaftStore.Services.Locks;

namespace RaftStore.Server.Api.Http.Locks;

/// <summary><c>/v1/locks/NAME</c>: acquires a lock, shows its holder, and releases it.</summary>
internal sealed class LockEndpoints(LockService locks, BodyReader bodies, CommonHeaders common)
{
    private const string Prefix = "/v1/locks/";

    /// <summary>The longest that one request may long-poll for a lock, in milliseconds. To wait longer, the client polls again.</summary>
    private const long MaxPollMs = 600_000;

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Locks", "locks", RequiredPermission.Keys);
        routes.MapGet("/v1/locks/{**name}", HandleAsync).AsLongRunning()
            .Describe<LockInfo>("Show who holds a lock, or wait until a detached claim holds it", "consistency lease wait");
        routes.MapPost("/v1/locks/{**name}", HandleAsync).AsLongRunning()
            .Describe<AcquireLockRequest, LockInfo>("Acquire a lock");
        routes.MapDelete("/v1/locks/{**name}", HandleAsync)
            .Describe<NameResponse>("Release a lock", "token");
    }

    private ValueTask<Problem?> HandleAsync(HttpContext context, ApiRequest request)
    {
        if (!LockNames.TryDecode(request.Target.Path[Prefix.Length..], out string name))
        {
            return ValueTask.FromResult<Problem?>(new Problem(ProblemType.InvalidKey,
                $"A lock's name has 1 to {LockClaim.MaxTextBytes} bytes of UTF-8, percent-encoded, and no zero byte."));
        }

        return HttpMethods.IsPost(context.Request.Method) ? AcquireAsync(context, request, name)
            : HttpMethods.IsDelete(context.Request.Method) ? ReleaseAsync(context, request, name)
            : new QueryReader(request.Target.Query).Seek("lease") || new QueryReader(request.Target.Query).Seek("wait") ? WaitAsync(context, request, name)
            : GetAsync(context, request, name);
    }

    /// <summary>Derives the lock's owner from the idempotency key and the account. A retried lock request gets the same owner name. Two accounts that use the
    /// same idempotency key get different owner names.</summary>
    private static string DefaultOwner(in ServiceCallContext call) => call.Guard?.OnceKey switch
    {
        null => "",
        var key when call.Caller.IsAuthenticated => $"{key} (account {call.Caller.Account})",
        var key => key,
    };

    private async ValueTask<Problem?> AcquireAsync(HttpContext context, ApiRequest request, string name)
    {
        if (QueryReader.ParseFlag(request.Target, known: null, out _) is { } malformed)
        {
            return malformed;
        }

        (AcquireLockRequest body, Problem? refused) = await bodies.ReadJsonAsync<AcquireLockRequest>(context, request);
        (long ttlMs, long waitMs) = (0, 0);
        refused ??= TimeToLive.Parse(body.Ttl, ProblemType.InvalidRequest, out ttlMs)
            ?? (ApiDuration.TryParse(body.Wait, out waitMs) ? null : JsonBody.Invalid("'wait' must be a whole number with ms, s, m or h; 0s does not wait."))
            ?? (LockClaim.IsOwner(body.Owner ?? "") ? null : JsonBody.Invalid($"'owner' may have {LockClaim.MaxTextBytes} bytes of UTF-8."));
        if (refused is not null)
        {
            return refused;
        }

        AcquireLockCommand wanted = new(name, body.Owner ?? DefaultOwner(request.Call), ttlMs, Ticket: 0, Waits: false);
        (LockClaim? claim, Problem? held) = body.Detached == true
            ? await locks.ClaimDetachedAsync(request.Call, wanted, waits: waitMs > 0)
            : await locks.AcquireAsync(request.Call, wanted, waitMs, context.RequestAborted);
        return claim is null ? held : WriteClaim(context.Response, new LockInfo(claim.Name, claim.Token, claim.Lease));
    }

    private static Problem? ParseWait(RequestTarget target, out long lease, out long waitMs)
    {
        (lease, waitMs) = (0, 30_000);
        QueryReader query = new(target.Query);
        while (query.Next())
        {
            switch (query.Name)
            {
                case "lease" when long.TryParse(query.Value, NumberStyles.None, CultureInfo.InvariantCulture, out lease) && lease > 0:
                case "wait" when ApiDuration.TryParse(query.Value, out waitMs) && waitMs <= MaxPollMs:
                    break;
                case "lease":
                    return new Problem(ProblemType.InvalidParameter, "'lease' must be the id of your claim's lease.");
                case "wait":
                    return new Problem(ProblemType.InvalidParameter, "'wait' must be from 0s to 10m.");
                default:
                    return QueryReader.Unknown(query.Name);
            }
        }

        return lease > 0 ? null : new Problem(ProblemType.InvalidParameter, "'wait' needs 'lease', the id of your claim's lease.");
    }

    private async ValueTask<Problem?> WaitAsync(HttpContext context, ApiRequest request, string name)
    {
        if (ParseWait(request.Target, out long lease, out long waitMs) is { } malformed)
        {
            return malformed;
        }

        (long token, Problem? refused) = await locks.WaitForTurnAsync(request.Call, name, lease, TimeSpan.FromMilliseconds(waitMs), context.RequestAborted);
        return refused ?? WriteClaim(context.Response, new LockInfo(name, token, lease));
    }

    private Problem? WriteClaim(HttpResponse response, LockInfo claim)
    {
        response.StatusCode = claim.Token > 0 ? StatusCodes.Status200OK : StatusCodes.Status202Accepted;
        return common.WriteJson(response, claim, claim.Token > 0 ? claim.Token : null);
    }

    private async ValueTask<Problem?> ReleaseAsync(HttpContext context, ApiRequest request, string name)
    {
        QueryReader query = new(request.Target.Query);
        long token = 0;
        while (query.Next())
        {
            if (query.Name is not "token")
            {
                return QueryReader.Unknown(query.Name);
            }

            token = long.TryParse(query.Value, NumberStyles.None, CultureInfo.InvariantCulture, out long number) ? number : 0;
        }

        if (token <= 0)
        {
            return new Problem(ProblemType.InvalidParameter, "'token' is missing: give the one that you got with the lock.");
        }

        return await locks.ReleaseAsync(request.Call, name, token) ?? common.WriteJson(context.Response, new NameResponse(name));
    }

    private async ValueTask<Problem?> GetAsync(HttpContext context, ApiRequest request, string name)
    {
        if (ReadQuery.Parse(request.Target, showsKeys: false, out ReadQuery query) is { } malformed)
        {
            return malformed;
        }

        ReadOutcome read = await locks.ReadAsync(request.Call, query.IsStale);
        if (KvReadHandler.SetStaleness(context.Response, read) is { } unread)
        {
            return unread;
        }

        // Reading a lock requires read permission for the key with the same name.
        read.View!.Demand(Encoding.UTF8.GetBytes(name));
        LocksView view = read.View.Table<LocksView>();
        if (view.Holder(name) is not { } holder)
        {
            return new Problem(ProblemType.LockNotHeld, "Nobody holds this lock.");
        }

        return common.WriteJson(context.Response, new LockInfo(name, holder.Token, holder.Lease, holder.Owner, view.CountWaiting(name)), read.View.Revision);
    }
}
