using System.Globalization;
using System.Text;
using System.Text.Json;
using RaftStore.Cluster.Settings;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Server.Api.Http.Leases;
using RaftStore.Server.Middleware;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;
using RaftStore.Services.Locks;

namespace RaftStore.Server.Api.Http.Locks;

/// <summary><c>/v1/locks/NAME</c>: takes a lock, shows its holder, and gives it back. Any thread.</summary>
internal sealed class LockEndpoints(LockService locks, BodyReader bodies, CommonHeaders common)
{
    private const string Prefix = "/v1/locks/";

    private const long DefaultTtlMs = 10_000;
    private const long DefaultWaitMs = 30_000;

    /// <summary>Answers a request.</summary>
    public ValueTask<Problem?> HandleAsync(HttpContext context, ApiRequest request)
    {
        if (!LockNames.TryDecode(request.Target.Path[Prefix.Length..], out string name))
        {
            return ValueTask.FromResult<Problem?>(new Problem(ProblemType.InvalidKey,
                $"A lock's name has 1 to {LockClaim.MaxTextBytes} bytes of UTF-8, percent-encoded, and no zero byte."));
        }

        return HttpMethods.IsPost(context.Request.Method) ? AcquireAsync(context, request, name)
            : HttpMethods.IsDelete(context.Request.Method) ? ReleaseAsync(context, request, name)
            : GetAsync(context, request, name);
    }

    /// <summary>A repeated request must find its claim again. Another account with the same idempotency key must not.</summary>
    private static string DefaultOwner(in ServiceCall call) => call.Guard?.OnceKey switch
    {
        null => "",
        var key when call.Caller.IsAuthenticated => $"{key} (account {call.Caller.Account})",
        var key => key,
    };

    private static Problem? Take(JsonProperty property, ref AcquireLockCommand lockRequest, ref long waitMs)
    {
        string? text = property.Value.ValueKind == JsonValueKind.String ? property.Value.GetString() : null;
        switch (property.Name)
        {
            case "ttl":
                bool isTtl = Quantities.TryParseDuration(text, out long ttlMs) && KvLease.IsTtl(ttlMs);
                lockRequest = lockRequest with { TtlMs = ttlMs };
                return isTtl ? null : TimeToLive.Invalid("ttl", ProblemType.InvalidRequest);
            case "wait":
                return Quantities.TryParseDuration(text, out waitMs)
                    ? null : new Problem(ProblemType.InvalidRequest, "'wait' must be a whole number with ms, s, m or h; 0s does not wait.");
            case "owner" when text is not null && LockClaim.IsOwner(text):
                lockRequest = lockRequest with { Owner = text };
                return null;
            default:
                return new Problem(ProblemType.InvalidRequest, $"'{property.Name}' is unknown here, or malformed. A lock has \"ttl\", \"wait\" and \"owner\".");
        }
    }

    private async ValueTask<Problem?> AcquireAsync(HttpContext context, ApiRequest request, string name)
    {
        if (QueryReader.ParseFlag(request.Target, known: null, out _) is { } malformed)
        {
            return malformed;
        }

        using BodyBuffer body = bodies.NewBuffer();
        AcquireLockCommand wanted = new(name, DefaultOwner(request.Call), DefaultTtlMs, Ticket: 0, Waits: false);
        long waitMs = DefaultWaitMs;
        Problem? refused = await bodies.ReadJsonAsync(context, request.Route, body)
            ?? JsonBody.ReadObject(body.Bytes, maxDepth: 2, property => Take(property, ref wanted, ref waitMs));
        if (refused is not null)
        {
            return refused;
        }

        (LockClaim? claim, Problem? held) = await locks.AcquireAsync(request.Call, wanted, waitMs, context.RequestAborted);
        if (claim is not null)
        {
            common.Apply(context.Response, claim.Token);
            WholeBody.WriteJson(context.Response, json => Write(json, claim));
        }

        return held;
    }

    private async ValueTask<Problem?> ReleaseAsync(HttpContext context, ApiRequest request, string name)
    {
        QueryReader query = new(request.Target.Query);
        long token = 0;
        while (query.Next())
        {
            if (query.Name is not "token")
            {
                return KvParameterNames.Unknown(query.Name);
            }

            token = long.TryParse(query.Value, NumberStyles.None, CultureInfo.InvariantCulture, out long number) ? number : 0;
        }

        if (token <= 0)
        {
            return new Problem(ProblemType.InvalidParameter, "'token' is missing: give the one that you got with the lock.");
        }

        Problem? refused = await locks.ReleaseAsync(request.Call, name, token);
        if (refused is null)
        {
            common.Apply(context.Response);
            WholeBody.WriteJson(context.Response, json => json.WriteString("name"u8, name));
        }

        return refused;
    }

    private async ValueTask<Problem?> GetAsync(HttpContext context, ApiRequest request, string name)
    {
        if (LeaseQuery.Parse(request.Target, isOne: false, out LeaseQuery query) is { } malformed)
        {
            return malformed;
        }

        ReadOutcome read = await locks.ReadAsync(request.Call, query.IsStale);
        if (KvReads.TellAge(context.Response, read) is { } unread)
        {
            return unread;
        }

        // A lock is protected like the key with its name.
        read.View!.Demand(Encoding.UTF8.GetBytes(name));
        LocksView view = read.View.Table<LocksView>();
        if (view.Holder(name) is not { } holder)
        {
            return new Problem(ProblemType.LockNotHeld, "Nobody holds this lock.");
        }

        common.Apply(context.Response, read.View.Revision);
        WholeBody.WriteJson(context.Response, json =>
        {
            Write(json, holder);
            json.WriteString("owner"u8, holder.Owner);
            json.WriteNumber("waiting"u8, view.CountWaiting(name));
        });
        return null;
    }

    private static void Write(Utf8JsonWriter json, LockClaim claim)
    {
        json.WriteString("name"u8, claim.Name);
        json.WriteNumber("token"u8, claim.Token);
        json.WriteString("lease"u8, claim.Lease.ToString(CultureInfo.InvariantCulture));
    }
}
