using System.Net;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Tables;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Auth;

/// <summary>Who sent a request.</summary>
/// <param name="Account">The number of their account; 0 if they have not shown who they are.</param>
/// <param name="Name">The name of their account.</param>
/// <param name="From">The address of their connection. Headers such as <c>X-Forwarded-For</c> are ignored, because a client can write anything there.</param>
internal readonly record struct Caller(long Account, string? Name, IPAddress? From = null)
{
    /// <summary>The revision of the password or token that they have shown; see <see cref="AuthAccount"/>.</summary>
    public long SecretRevision { get; init; }

    /// <summary>A node that acts for the cluster and not for a client.</summary>
    public static readonly Caller Cluster = new(AuthAccount.ClusterNumber, "cluster");

    /// <summary>When a machine's token ends, in milliseconds since 1970; 0 for never.</summary>
    public long ExpiresMs { get; init; }

    /// <summary>The name that somebody has given with a wrong password; null for none.</summary>
    public string? Claimed { get; init; }

    /// <summary>Why they get nothing, if their route has admitted them anyway; otherwise null.</summary>
    public Problem? Refusal { get; init; }

    /// <summary>True if they have an account.</summary>
    public bool IsKnown => Account != 0;

    /// <summary>True if their token has ended since they showed it.</summary>
    public bool HasExpired => ExpiresMs > 0 && ExpiresMs <= TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>True if their open watches and renewals continue after a password change, as in etcd.</summary>
    public bool SurvivesPasswordChange { get; init; }

    /// <summary>True if their password has changed since they logged in.</summary>
    public bool HasOldPassword(AuthView rules) => rules.IsEnabled && rules.Find(Account) is { } now && now.SecretRevision != SecretRevision;

    /// <summary>Their permissions now, for a stream that they opened earlier.</summary>
    public AccountPermissions RightsBy(AuthView rules) =>
        HasExpired || (!SurvivesPasswordChange && HasOldPassword(rules)) ? AccountPermissions.None : rules.PermissionsOf(Account);
}
