using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using RaftStore.Kv.Auth;
using RaftStore.Server.Api.Etcd;
using RaftStore.Server.Api.Http;
using RaftStore.Server.Connections;
using RaftStore.Services.Audit;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Limits;

namespace RaftStore.Server.Middleware;

/// <summary>Somebody at the door.</summary>
/// <param name="Caller">Who it is.</param>
/// <param name="Audit">Their request's entry in the audit log; null for none.</param>
/// <param name="Problem">Why they do not get in; null if they do.</param>
internal readonly record struct Visitor(Caller Caller, AuditEntry? Audit, Problem? Problem);

/// <summary>What every request passes before its handler: who sends it, whether they may, and not too much, and a line in the audit log.</summary>
/// <param name="log">The audit log; null for none.</param>
internal sealed class AccessControl(RequestAuthenticator authenticator, Permissions permissions, ClientLimits limits, AuditLog? log) : IAsyncDisposable
{
    /// <summary>How many lines of the audit log were lost; null if there is none.</summary>
    public long? AuditLinesDropped => log?.Dropped;

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => log?.DisposeAsync() ?? default;

    /// <summary>Admits a request, or refuses it.</summary>
    public async ValueTask<Visitor> AdmitAsync(HttpContext context, RequestTarget target, ApiRoute route)
    {
        (Caller caller, Problem? problem) = await authenticator.IdentifyAsync(context, route);
        if (!caller.IsKnown)
        {
            CountStranger(context);
        }

        Problem? tooMuch = IsLimited(route, caller) ? limits.TakeRequest(ClientOf(context, caller)) : null;
        problem = tooMuch ?? problem ?? permissions.Check(new ServiceCall(caller, route.Permission));
        if (route.AdmitsStrangers && problem?.Type == ProblemType.Unauthenticated)
        {
            (caller, problem) = (caller with { Refusal = problem }, null);
        }

        if (log is null || route.IsUnlimited)
        {
            return new Visitor(caller, null, problem);
        }

        if (log.MustRefuse)
        {
            problem ??= new Problem(ProblemType.Overloaded, "The audit log cannot be written, and --audit-log-full refuse forbids to go on without it.");
        }

        string action = route.Handle is null || route.Permission == RequiredPermission.Keys ? $"{context.Request.Method} {route.Path.Split("/{")[0]}"
            : $"{context.Request.Method} {target.Path}";
        AuditEntry entry = new(log, action, caller.Name, caller.From?.ToString())
        {
            IsOfToken = permissions.Rules?.Find(caller.Account) is { IsToken: true },
            MayBeFlood = tooMuch is not null || (!caller.IsKnown && permissions.Rules is { IsEnabled: true }),
        };
        entry.NoteAbout(caller.Claimed);
        if (caller.Refusal is { } refusal)
        {
            entry.Write(refusal.Type.Name);
        }

        return new Visitor(caller, entry, problem);
    }

    /// <summary>Counts a request whose sender is not known. If rights are checked, a flood of HTTP/2 streams closes its connection: refusing them would not
    /// free their memory.</summary>
    public void CountStranger(HttpContext context)
    {
        if (HttpProtocol.IsHttp2(context.Request.Protocol) && permissions.Rules is { IsEnabled: true }
            && context.Features.Get<IHttpRequestBodyDetectionFeature>() is { CanHaveBody: true }
            && !limits.TakeStrangerStream(ClientId.OfAddress(context.Connection.RemoteIpAddress)))
        {
            context.Features.Get<IConnectionLifetimeFeature>()?.Abort();
        }
    }

    /// <summary>Health checks get through whatever else a client does, and so does administration by those who have the right to it. The lowest bits of
    /// <see cref="RequiredPermission"/> are those of <see cref="AdminPermissions"/>.</summary>
    private bool IsLimited(ApiRoute route, in Caller caller)
    {
        // An operator who changes members must also be able to see them.
        RequiredPermission admin = route.Name is "status" or "cluster" && caller.IsKnown ? RequiredPermission.Members : route.Permission & (RequiredPermission)AdminPermissions.All;
        return !route.IsUnlimited && (admin == RequiredPermission.None || permissions.Check(new ServiceCall(caller, admin)) is not null);
    }

    private static ClientId ClientOf(HttpContext context, Caller caller)
    {
        ClientId client = ClientId.Of(caller);
        if (context.Features.Get<ClientOutput>()?.Meter is { } meter)
        {
            meter.Client = client;
        }

        return client;
    }

    /// <summary>Writes a request's line, if it has one, once it is answered.</summary>
    /// <param name="problem">The error that it was answered with; null for none.</param>
    public static void Leave(HttpContext context, AuditEntry? audit, Problem? problem)
    {
        if (audit is null)
        {
            return;
        }

        int status = context.Response.StatusCode;
        audit.End(problem?.Type.Name ?? EtcdRefusal.OutcomeOf(context)
            ?? (status >= StatusCodes.Status400BadRequest ? status.ToString(System.Globalization.CultureInfo.InvariantCulture) : "ok"));
    }
}
