using RaftStore.Server.Api.Http;
using RaftStore.Services.Audit;
using RaftStore.Services.Auth;

namespace RaftStore.Server.Middleware;

/// <summary>A request on its way to the handler of its route.</summary>
/// <param name="target">Its raw target.</param>
/// <param name="route">The route that it matched.</param>
/// <param name="caller">Who sent it.</param>
/// <param name="guard">What its headers require of a write; null for nothing.</param>
/// <param name="audit">Its entry in the audit log; null for none.</param>
internal readonly struct ApiRequest(RequestTarget target, ApiRoute route, Caller caller, WriteGuard? guard = null, AuditEntry? audit = null)
{
    /// <summary>Its raw target.</summary>
    public RequestTarget Target => target;

    /// <summary>The route that it matched.</summary>
    public ApiRoute Route { get; } = route;

    /// <summary>Who sent it.</summary>
    public Caller Caller => caller;

    /// <summary>The permission that it needs: that of its route, unless the handler asks for more.</summary>
    public RequiredPermission Permission { get; init; } = route.Permission;

    /// <summary>The call to the service, with the sender and that permission.</summary>
    public ServiceCall Call => new(caller, Permission) { Guard = guard, Audit = audit };
}
