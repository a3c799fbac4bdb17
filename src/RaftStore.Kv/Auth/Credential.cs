namespace RaftStore.Kv.Auth;

/// <summary>What a caller has proved, and for how long that counts. The default is an anonymous caller.</summary>
/// <param name="Account">The account's number; see <see cref="AuthAccount"/>.</param>
/// <param name="SecretRevision">
/// The revision of the password or token that the caller presented, or <see cref="NoSecret"/>.
/// </param>
/// <param name="ExpiresMs">
/// When the login or token ends, in milliseconds since 1970 on the leader's clock; 0 for never.
/// </param>
public readonly record struct Credential(long Account, long SecretRevision = Credential.NoSecret, long ExpiresMs = 0)
{
    /// <summary>
    /// The <see cref="SecretRevision"/> of a caller with a certificate or a JWT, which a new password does not revoke.
    /// </summary>
    public const long NoSecret = -1;

    /// <summary>The <see cref="ExpiresMs"/> of a credential that has ended, whatever the clock says.</summary>
    public const long EndedMs = 1;

    /// <summary>The hash of the caller's login token; 0 for none. The credential ends at that login's logout.</summary>
    public UInt128 Login { get; init; }

    /// <summary>
    /// The issuer's key that has signed the caller's JWT; 0 without a JWT. The credential ends when that key is
    /// withdrawn.
    /// </summary>
    public long IssuerKey { get; init; }

    /// <summary>
    /// The issuer's rule that has led to the account; 0 without a JWT. The credential ends when that rule is removed.
    /// </summary>
    public long IssuerRule { get; init; }

    /// <summary>The credential of the cluster's own work.</summary>
    public static Credential Cluster => new(AuthAccount.ClusterNumber);
}
