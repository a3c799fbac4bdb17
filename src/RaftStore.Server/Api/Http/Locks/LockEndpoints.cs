using RaftStore.Contracts;
using RaftStore.Server.Middleware;
using RaftStore.Services.Locks;

namespace RaftStore.Server.Api.Http.Locks;

/// <summary><c>/v1/locks/NAME</c>: acquires a lock, shows its holder, and releases it.</summary>
internal sealed class LockEndpoints(LockService locks, BodyReader bodies, CommonHeaders common)
{
    private const string Prefix = "/v1/locks/";
    private const long DefaultPollMs = 30_000;

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Locks", "locks", RequiredPermission.Keys);
        routes.MapGet("/v1/locks/{**name}", HandleAsync).AsLongRunning()
            .Describe<LockInfo>("Show who holds a lock, or wait until a detached claim holds it",
                [Parameters.Consistency, Parameters.ClaimLease, Parameters.Wait]);
        routes.MapPost("/v1/locks/{**name}", HandleAsync).AsLongRunning()
            .Describe<AcquireLockRequest, LockInfo>("Acquire a lock");
        routes.MapDelete("/v1/locks/{**name}", HandleAsync)
            .Describe<NameResponse>("Release a lock", [Parameters.Token]);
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
            : Parameters.ClaimLease.IsIn(request.Target) || Parameters.Wait.IsIn(request.Target) ? WaitAsync(context, request, name)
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
        (AcquireLockRequest body, Problem? refused) = await bodies.ReadJsonAsync<AcquireLockRequest>(context, request);
        (long ttlMs, long waitMs) = (0, 0);
        refused ??= TimeToLive.Parse(body.Ttl, out ttlMs)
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

    private async ValueTask<Problem?> WaitAsync(HttpContext context, ApiRequest request, string name)
    {
        if (Parameters.Consistency.IsIn(request.Target))
        {
            return Parameter.Unknown(Parameters.Consistency.Name);
        }

        if (Parameters.ClaimLease.Of(request.Target) is not { } lease)
        {
            return Parameter.Invalid("'wait' needs 'lease', the id of your claim's lease.");
        }

        long waitMs = Parameters.Wait.Of(request.Target) ?? DefaultPollMs;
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
        if (Parameters.Token.Of(request.Target) is not { } token)
        {
            return Parameters.Token.Malformed;
        }

        return await locks.ReleaseAsync(request.Call, name, token) ?? common.WriteJson(context.Response, new NameResponse(name));
    }

    private async ValueTask<Problem?> GetAsync(HttpContext context, ApiRequest request, string name)
    {
        ReadOutcome read = await locks.ReadAsync(request.Call, Parameters.IsStale(request.Target));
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
