using System.Net;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Auth;

/// <summary>The sender of a request.</summary>
/// <param name="Account">The account's number; 0 for an unauthenticated caller.</param>
/// <param name="Name">The account's name.</param>
/// <param name="From">The connection's remote address. Headers such as <c>X-Forwarded-For</c> are ignored, because a client can write anything there.</param>
internal readonly record struct Caller(long Account, string? Name, IPAddress? From = null)
{
    /// <summary>A hash of the caller's address and port. The hash decides which queues hold the connection's requests. The hash has a random seed per process,
    /// so a client cannot deliberately collide with another connection.</summary>
    public int Connection { get; init; }

    /// <summary>The revision of the password or token that the caller presented; see <see cref="AuthAccount"/>.</summary>
    public long SecretRevision { get; init; }

    /// <summary>The caller for requests that a node makes on behalf of the cluster, not of a client.</summary>
    public static readonly Caller Cluster = new(AuthAccount.ClusterNumber, "cluster");

    /// <summary>When the caller's machine token expires, in milliseconds since 1970; 0 for never.</summary>
    public long ExpiresMs { get; init; }

    /// <summary>The user name from a failed login; otherwise null.</summary>
    public string? Claimed { get; init; }

    /// <summary>Why authentication failed, or null. A handler sees an authentication error here only if its endpoint accepts unauthenticated
    /// requests.</summary>
    public Problem? Refusal { get; init; }

    /// <summary>True if the caller is authenticated.</summary>
    public bool IsAuthenticated => Account != 0;

    /// <summary>True if the caller's open watch and lease renewal streams continue after a password change, as in etcd.</summary>
    public bool SurvivesPasswordChange { get; init; }

    /// <summary>True if the caller's token has expired since it was checked.</summary>
    public bool HasExpired(TimeProvider time) => ExpiresMs > 0 && ExpiresMs <= time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>True if the password has changed since the caller logged in.</summary>
    public bool HasOldPassword(AuthView rules) => rules.IsEnabled && rules.Find(Account) is { } now && now.SecretRevision != SecretRevision;

    /// <summary>The caller's current permissions. Open streams call this method to check that the caller still has access.</summary>
    public AccountPermissions PermissionsBy(AuthView rules, TimeProvider time) =>
        HasExpired(time) || (!SurvivesPasswordChange && HasOldPassword(rules)) ? AccountPermissions.None : rules.PermissionsOf(Account);
}
