using RaftStore.Contracts;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.Inspection;
using RaftStore.Services.Locks;

namespace RaftStore.Server.Api.Http.Locks;

/// <summary><c>/v1/locks/NAME</c>: acquires a lock, shows its holder, and releases it.</summary>
/// <remarks>
/// A claim is a caller's place in a lock's queue. A POST normally waits until its claim holds the lock. A detached POST
/// only joins the queue, and the caller then waits with GET requests that name the claim's lease.
/// </remarks>
internal sealed class LockEndpoints(LockService locks, KvService store, CommonHeaders common)
{
    private const string Prefix = "/v1/locks/";
    private const long DefaultPollMs = 30_000;

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Locks", "locks", RequiredPermission.Keys);
        routes
            .MapGet("/v1/locks/{**name}", GetAsync)
            .AsLongRunning()
            .Describe<LockInfo>(
                "Show who holds a lock, or wait until a detached claim holds it",
                [Parameters.Consistency, Parameters.ClaimLease, Parameters.Wait]
            );

        // In base64, a body is a third longer than its content.
        routes
            .MapPost("/v1/locks/{**name}", AcquireAsync)
            .AsLongRunning()
            .WithBodyLimit(bytes => store.CheckTransactionAsync(bytes / 4 * 3))
            .Describe<AcquireLockRequest, LockInfo>("Acquire a lock");
        routes
            .MapDelete("/v1/locks/{**name}", ReleaseAsync)
            .Describe<NameResponse>("Release a lock", [Parameters.Token]);
    }

    /// <summary>Reads the lock's name from the path.</summary>
    /// <returns>The error, or null.</returns>
    private static Problem? NameIn(ApiRequest request, out byte[] name)
    {
        if (!LockNames.TryDecode(request.Target.Path[Prefix.Length..], out string text))
        {
            name = [];
            return new Problem(
                ProblemType.InvalidKey,
                $"A lock's name has 1 to {LockClaim.MaxTextBytes} bytes of UTF-8, percent-encoded, and no zero byte."
            );
        }

        name = Encoding.UTF8.GetBytes(text);
        return null;
    }

    private ValueTask<Problem?> GetAsync(HttpContext context, ApiRequest request)
    {
        if (NameIn(request, out byte[] name) is { } malformed)
        {
            return new(malformed);
        }

        bool waits = Parameters.ClaimLease.IsIn(request.Target) || Parameters.Wait.IsIn(request.Target);
        return waits ? WaitAsync(context, request, name) : ShowHolderAsync(context, request, name);
    }

    private async ValueTask<Problem?> AcquireAsync(HttpContext context, ApiRequest request)
    {
        if (NameIn(request, out byte[] name) is { } malformed)
        {
            return malformed;
        }

        (AcquireLockRequest body, Problem? unreadable) = await JsonBody.ReadJsonAsync<AcquireLockRequest>(
            context,
            request
        );
        if (unreadable is not null)
        {
            return unreadable;
        }

        if (TimeToLive.Parse(body.Ttl, out long ttlMs) is { } invalidTtl)
        {
            return invalidTtl;
        }

        if (!ApiDuration.TryParse(body.Wait, out long waitMs))
        {
            return JsonBody.Invalid("'wait' must be a whole number with ms, s, m or h; 0s does not wait.");
        }

        string owner = body.Owner ?? "";
        if (!LockClaim.IsOwner(owner))
        {
            return JsonBody.Invalid($"'owner' may have {LockClaim.MaxTextBytes} bytes of UTF-8.");
        }

        AcquireLockCommand wanted = new(name, owner, ttlMs, Waits: waitMs > 0) { Value = body.Value };
        if (body.Detached == true)
        {
            return Respond(context.Response, await locks.JoinAsync(request.Call, wanted));
        }

        return Respond(
            context.Response,
            await locks.AcquireAsync(request.Call, wanted, waitMs, context.RequestAborted)
        );
    }

    private async ValueTask<Problem?> WaitAsync(HttpContext context, ApiRequest request, byte[] name)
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
        LockOutcome outcome = await locks.WaitForTurnAsync(request.Call, name, lease, waitMs, context.RequestAborted);
        return Respond(context.Response, outcome);
    }

    private Problem? Respond(HttpResponse response, LockOutcome outcome)
    {
        if (outcome.Ticket?.Claim is not { } claim)
        {
            return outcome.Problem;
        }

        string name = Encoding.UTF8.GetString(claim.Name.Span);
        if (outcome.IsHolder)
        {
            return common.WriteJson(response, new LockInfo(name, claim.Token, claim.Lease), claim.ModRevision);
        }

        // A waiter is not told its token, so that it cannot mistake the response for the lock.
        response.StatusCode = StatusCodes.Status202Accepted;
        return common.WriteJson(response, new LockInfo(name, Token: 0, claim.Lease));
    }

    private async ValueTask<Problem?> ReleaseAsync(HttpContext context, ApiRequest request)
    {
        if (NameIn(request, out byte[] name) is { } malformed)
        {
            return malformed;
        }

        if (Parameters.Token.Of(request.Target) is not { } token)
        {
            return Parameters.Token.Malformed;
        }

        Problem? refused = await locks.ReleaseAsync(request.Call, name, token);
        return refused ?? common.WriteJson(context.Response, new NameResponse(Encoding.UTF8.GetString(name)));
    }

    private async ValueTask<Problem?> ShowHolderAsync(HttpContext context, ApiRequest request, byte[] name)
    {
        using ReadOutcome read = await store.ReadAsync(
            request.Call,
            new ReadConstraints(Parameters.IsStale(request.Target)) { ReadsKeys = true }
        );
        if (KvReadHandler.SetStaleness(context.Response, read) is { } unread)
        {
            return unread;
        }

        if (HeldLocks.Find(read.Reader!, name) is not { } held)
        {
            return new Problem(ProblemType.LockNotHeld, "Nobody holds this lock.");
        }

        LockClaimant holder = held.Claimants[0];
        LockInfo info = new(held.Name, holder.Claim.Token, holder.Claim.Lease, holder.Owner, held.Waiting);
        return common.WriteJson(context.Response, info, read.Revision);
    }
}
