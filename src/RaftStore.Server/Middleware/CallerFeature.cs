using RaftStore.Services.Audit;
using RaftStore.Services.Auth;

namespace RaftStore.Server.Middleware;

/// <summary>Takes what is known about a caller past the frameworks that answer some requests.</summary>
internal sealed class CallerFeature(Caller caller, AuditEntry? audit)
{
    private Caller Caller => caller;

    private AuditEntry? Audit => audit;

    /// <summary>Notes who sent a request.</summary>
    public static void Set(HttpContext context, Caller caller, AuditEntry? audit)
    {
        if (caller.IsKnown || caller.Refusal is not null || audit is not null)
        {
            context.Features.Set(new CallerFeature(caller, audit));
        }
    }

    /// <summary>Describes a call of whoever sent a request.</summary>
    public static ServiceCall CallOf(HttpContext context, RequiredPermission right) => context.Features.Get<CallerFeature>() is { } known
        ? new ServiceCall(known.Caller, right) { Audit = known.Audit }
        : new ServiceCall(new Caller(0, null, context.Connection.RemoteIpAddress), right);
}
