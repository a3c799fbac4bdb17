using RaftStore.Server.Connections;
using RaftStore.Server.Requests;
using RaftStore.Services.Audit;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Checks;

/// <summary>
/// Authenticates the caller, applies their rate limit, checks the endpoint's permission, and opens the request's entry
/// in the audit log.
/// </summary>
/// <param name="log">Null without <c>--audit-log</c>.</param>
internal sealed class AccessControl(
    RequestAuthenticator authenticator,
    Authorizer permissions,
    RequestRateLimiter limits,
    FairQueuing fairness,
    CopyLimiter copies,
    AuditLog? log = null
)
{
    /// <returns>Null if the request may proceed; otherwise the error to respond with.</returns>
    public async ValueTask<Problem?> CheckAsync(HttpContext context, ApiRequest request)
    {
        (Caller caller, Problem? problem) = await authenticator.IdentifyAsync(context, request);
        Problem? rateLimited = IsSubjectToRateLimit(request, caller) ? limits.TakeRequest(caller.Client) : null;
        problem = rateLimited ?? problem ?? permissions.Check(new ServiceCallContext(caller, request.Permission));

        // Such an endpoint gets the request anyway, and reports the refusal itself.
        if (request.Policy.DefersAuthentication && problem?.Type == ProblemType.Unauthenticated)
        {
            caller = caller with { Refusal = problem };
            problem = null;
        }

        request.Identify(caller, permissions);
        request.Fairness = fairness;
        request.Copies = copies;

        // On an unmetered endpoint, only a failed login is audited.
        if (log is null || (request.Policy.IsUnmetered && caller.Claimed is null))
        {
            return problem;
        }

        request.Audit = new AuditEntry(log, ActionOf(context, request), caller.Name, caller.From?.ToString())
        {
            IsOfToken = permissions.Rules?.Find(caller.Account) is { IsToken: true },
            Jwt = caller.Jwt is { } jwt ? (jwt.Issuer, jwt.Subject) : null,
            Serial = ClientTls.SerialOf(context),
            MayBeFlood =
                rateLimited is not null || (!caller.IsAuthenticated && permissions.Rules is { IsEnabled: true }),
        };
        request.Audit.NoteAbout(caller.Claimed);
        if (caller.Refusal is { } refusal)
        {
            request.Audit.Write(refusal.Type.Name);
        }

        // Audit.Refusal refuses requests while the audit log cannot be written. An operator must still be able to ask
        // the node what is wrong.
        bool isDiagnosis =
            request.Policy.Kind is null or RequestKind.ClusterStatus && HttpMethods.IsGet(context.Request.Method);
        return isDiagnosis ? problem : problem ?? request.Audit.Refusal;
    }

    /// <summary>
    /// The audit entry's action: the method and the path. A key in the path is omitted, because the audit entry has a
    /// separate field for keys.
    /// </summary>
    private static string ActionOf(HttpContext context, ApiRequest request) =>
        request.Permission == RequiredPermission.Keys
            ? $"{context.Request.Method} {((RouteEndpoint)context.GetEndpoint()!).RoutePattern.RawText!.Split("/{")[0]}"
            : $"{context.Request.Method} {request.Target.Path}";

    /// <summary>
    /// Callers with the endpoint's admin permission are exempt from the rate limit, so they can still manage an
    /// overloaded cluster.
    /// </summary>
    private bool IsSubjectToRateLimit(ApiRequest request, in Caller caller)
    {
        // The permission that would exempt this caller; None if nothing does.
        RequiredPermission exempt = (caller.IsAuthenticated ? request.Policy.RateLimitExemption : null)
            ?? (request.Permission & (RequiredPermission)AdminPermissions.All);
        return !request.Policy.IsUnmetered
            && (
                exempt == RequiredPermission.None
                || permissions.Check(new ServiceCallContext(caller, exempt)) is not null
            );
    }
}
