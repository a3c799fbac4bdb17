using RaftStore.Node;
using RaftStore.Services.Errors;
using RaftStore.Services.Status;

namespace RaftStore.Services.Auth;

/// <summary>
/// Authorizes requests before their handlers run. Key permissions are checked later: <see cref="KvView"/> checks them
/// for reads, and the state machine checks them for writes.
/// </summary>
internal sealed class Authorizer(LocalNode host)
{
    /// <summary>How long <see cref="TryCatchUpAsync"/> waits, in milliseconds.</summary>
    private const int CatchUpTimeoutMs = 2000;

    private readonly Lock _gate = new();
    private Task<bool>? _nextChange;
    private AuthView? _rules;

    /// <summary>
    /// The newest auth rules that this node knows; null until the node has loaded its first state. While a snapshot
    /// loads, the previous rules are returned.
    /// </summary>
    public AuthView? Rules
    {
        get
        {
            // Another thread may store older rules at any time, so the field is only the fallback.
            AuthView? rules = host.Replica?.View?.Table<AuthView>() ?? _rules;
            _rules = rules;
            return rules;
        }
    }

    /// <summary>Checks a call against this node's local auth rules.</summary>
    /// <returns>Null if the caller has the required permission; otherwise the error.</returns>
    public Problem? Check(in ServiceCallContext call) => Check(call, Rules);

    /// <summary>What a caller may do at this moment, by this node's local auth rules.</summary>
    public AccountPermissions PermissionsOf(in Caller caller) => caller.PermissionsBy(Rules, host);

    /// <summary>Checks a call again between the pieces of a long response.</summary>
    /// <exception cref="AccessDeniedException">The caller has lost its credential or its permission.</exception>
    public void Demand(in ServiceCallContext call)
    {
        if (Check(call) is { } refused)
        {
            throw new AccessDeniedException(isAuthenticated: refused.Type == ProblemType.Forbidden);
        }
    }

    /// <summary>
    /// Completes when an authenticated caller's permissions no longer meet a condition on this node, or when the wait
    /// is cancelled. It also completes if the check itself fails, so that no stream outlives it.
    /// </summary>
    public Task WhenDeniedAsync(
        Caller caller,
        Func<AccountPermissions, bool> isAllowed,
        CancellationToken cancellationToken
    ) => host.Supervisor.RunAsync(Job.AccessCheck, () => WaitUntilDeniedAsync(caller, isAllowed, cancellationToken));

    private async Task WaitUntilDeniedAsync(
        Caller caller,
        Func<AccountPermissions, bool> isAllowed,
        CancellationToken cancellationToken
    )
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            // Subscribe first, so that a change during the check ends the wait.
            Task<bool> change = NextChangeAsync();
            long leftMs = caller.CredentialOn(host.Replica?.View).ExpiresMs - host.LeaderTimeMs;
            if (!isAllowed(PermissionsOf(caller)))
            {
                return;
            }

            // An expiry changes no rules, so it needs a timer. If the credential never expires, leftMs is negative.
            TimeSpan timeout = TimeSpan.FromMilliseconds(
                leftMs > 0 ? Math.Min(leftMs, int.MaxValue) : Timeout.Infinite
            );
            await change.WaitAsync(timeout, host.Time, cancellationToken).SuppressThrowing();
            if (change.IsCompleted && !await change)
            {
                // The node has stopped, so nothing changes any more.
                await host.DelayAsync(Timeout.Infinite, cancellationToken).SuppressThrowing();
            }
        }
    }

    /// <summary>Catches up with the leader for a request that must also be served without a quorum.</summary>
    /// <returns>False if this node has only its own state to go by.</returns>
    public async ValueTask<bool> TryCatchUpAsync() =>
        !host.StartedReplica.Status.IsLeaderless
        && await host.StartedReplica.ConfirmReadAsync(host.Clock.NowMs + CatchUpTimeoutMs) == RefusalReason.None;

    /// <summary>
    /// Checks a call against the cluster's newest auth rules. Call this method before any change for which the state
    /// machine performs no permission check.
    /// </summary>
    public async ValueTask<Problem?> CheckNewestAsync(ServiceCallContext call, RequestKind kind, long deadlineMs) =>
        await host.AdmitAsync(kind, deadlineMs, call.WaitsForLeader)
        ?? OutcomeMapper.BeforeWrite(await host.StartedReplica.ConfirmReadAsync(deadlineMs))
        ?? Check(call);

    /// <summary>The error to give in place of a decision that rests on authentication being off.</summary>
    /// <returns>Null if this node's auth rules are recent enough.</returns>
    public Problem? CheckCaughtUp() => host.State.MayLackUsers ? OutcomeMapper.MayLackUsers() : null;

    /// <summary>Checks a call.</summary>
    /// <param name="rules">
    /// The users and roles. The auth rules are null until the node has loaded its data, and null rules allow every
    /// call.
    /// </param>
    public Problem? Check(in ServiceCallContext call, AuthView? rules)
    {
        if (call.Permission == RequiredPermission.None || rules is not { IsEnabled: true })
        {
            return null;
        }

        AccountPermissions granted = call.Caller.PermissionsBy(rules, host);
        if (!granted.IsAuthenticated)
        {
            return call.Caller.IsAuthenticated ? LoginEnded() : Refuse(isAuthenticated: false);
        }

        // The two enums use the same bits for the admin permissions. With OrSelf, callers may act on their own account
        // without the permission, so the handler must check whose account it is.
        AdminPermissions required = (AdminPermissions)(call.Permission & (RequiredPermission)AdminPermissions.All);
        AdminPermissions missing = required & ~granted.Admin;
        return missing == AdminPermissions.None || call.Permission.HasFlag(RequiredPermission.OrSelf)
            ? null
            : new Problem(
                ProblemType.Forbidden,
                $"This needs the permission '{missing.ToString().ToLowerInvariant()}', which you do not have."
            );
    }

    /// <inheritdoc cref="OutcomeMapper.Denied"/>
    public static Problem Refuse(bool isAuthenticated) => OutcomeMapper.Denied(isAuthenticated);

    /// <summary>
    /// The error for a caller whose credentials are no longer valid. On this error, etcd's clients log in again.
    /// </summary>
    public static Problem LoginEnded() =>
        new(ProblemType.Unauthenticated, "The token is unknown or has expired. Log in again, or ask for a new one.")
        {
            IsTokenInvalid = true,
        };

    /// <summary>Waits until the auth rules change. All open streams share one wait on the replica.</summary>
    /// <returns>False if the node has stopped.</returns>
    private Task<bool> NextChangeAsync()
    {
        lock (_gate)
        {
            if (_nextChange is not { IsCompleted: false })
            {
                AuthView? seen = Rules;
                _nextChange = host.StartedReplica.WaitUntilAsync(() => Rules != seen, isBackground: true);
            }

            return _nextChange;
        }
    }
}
