using Microsoft.AspNetCore.Http.Features;
using RaftStore.Cluster.Overload;
using RaftStore.Kv;
using RaftStore.Services.Audit;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Requests;

/// <summary>The per-request state of the middleware, stored as a feature of the <see cref="HttpContext"/>.</summary>
/// <param name="Target">
/// The raw request target. Handlers take keys and names from the raw target, never from the decoded path.
/// </param>
/// <param name="Policy">The policy of the request's endpoint.</param>
internal sealed record ApiRequest(RequestTarget Target, EndpointPolicy Policy)
{
    private Authorizer? _authorizer;
    private AccountPermissions _grantedAtStart = AccountPermissions.None;
    private AccountPermissions? _lastChecked;

    /// <summary>
    /// The permission that the request requires, which is the endpoint's permission by default. A handler may require
    /// additional permissions.
    /// </summary>
    public RequiredPermission Permission { get; init; } = Policy.Permission!.Value;

    /// <summary>The 405 error, if the path has endpoints only for other methods.</summary>
    public Problem? WrongMethod { get; init; }

    /// <summary>
    /// The connection that pays for the request's memory. <see cref="Middleware.RequestScope"/> sets it first of all.
    /// </summary>
    public ConnectionMemory Memory { get; set; } = null!;

    /// <summary>Who sent the request.</summary>
    public Caller Caller { get; set; }

    /// <summary>
    /// The scheduler that lets a long response take turns with other requests; null until the caller is identified.
    /// </summary>
    public FairQueuing? Fairness { get; set; }

    /// <summary>Null until the request has passed its checks.</summary>
    public CopyLimiter? Copies { get; set; }

    /// <summary>The idempotency key and the fence from the headers; null if there are none.</summary>
    public WriteGuard? Guard { get; set; }

    /// <summary>
    /// The range that the response lists; null if it may hold any key that the caller could read when the request
    /// began.
    /// </summary>
    public KvRange? ListedRange { get; set; }

    /// <summary>The request's entry in the audit log; null if it has none.</summary>
    public AuditEntry? Audit { get; set; }

    /// <summary>
    /// The error that middleware or the handler returned. <see cref="Middleware.RequestScope"/> writes it.
    /// </summary>
    public Problem? Problem { get; set; }

    /// <summary>The context for calls to the services.</summary>
    public ServiceCallContext Call =>
        new(Caller, Permission)
        {
            Guard = Guard,
            Audit = Audit,
            Memory = Memory,
        };

    /// <summary>
    /// True if the request may come from an unauthenticated client. An unauthenticated request must be small, so that
    /// it cannot exhaust the memory budget that all clients share.
    /// </summary>
    public bool IsPublic => Permission == RequiredPermission.None || Caller.Refusal is not null;

    /// <summary>Gets the context's <see cref="ApiRequest"/>, which exists once the request has been routed.</summary>
    public static ApiRequest Of(HttpContext context) => context.Features.GetRequiredFeature<ApiRequest>();

    /// <summary>Sets the caller, and what later checks need.</summary>
    public void Identify(in Caller caller, Authorizer authorizer)
    {
        Caller = caller;
        Memory.NoteClient(caller.Client);
        _authorizer = authorizer;
        _grantedAtStart = authorizer.PermissionsOf(caller);
    }

    /// <summary>Checks the caller again once the body has arrived, which a client can delay.</summary>
    /// <returns>Null, or the error to respond with.</returns>
    public Problem? Recheck() => _authorizer?.Check(Call);

    /// <summary>Checks that a long response may continue.</summary>
    /// <exception cref="AccessDeniedException">
    /// The caller has lost its credential, or a permission that the response may depend on.
    /// </exception>
    public void DemandAccess()
    {
        if (_authorizer?.PermissionsOf(Caller) is not { } granted || granted == _lastChecked)
        {
            return;
        }

        bool mayRead = ListedRange is { } range ? granted.MayRead(range) : granted.MayReadAllOf(_grantedAtStart);
        if (!mayRead || Recheck() is not null)
        {
            throw new AccessDeniedException(granted.IsAuthenticated);
        }

        _lastChecked = granted;
    }
}
