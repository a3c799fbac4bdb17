using System.Net;
using System.Text.Json;
using RaftStore.Cluster.Overload;
using RaftStore.Kv;
using RaftStore.Services.Errors;
using RaftStore.Services.Issuers;

namespace RaftStore.Services.Auth;

/// <summary>The sender of a request.</summary>
/// <param name="Account">The account's number; 0 for an unauthenticated caller.</param>
/// <param name="Name">The account's name.</param>
/// <param name="From">
/// The connection's remote address. Headers such as <c>X-Forwarded-For</c> are ignored, because a client can write
/// anything there.
/// </param>
internal readonly record struct Caller(long Account, string? Name, IPAddress? From = null)
{
    /// <summary>
    /// A hash of the caller's address and port, which tells a client's connections apart in the queues.
    /// </summary>
    public int Connection { get; init; }

    /// <inheritdoc cref="Credential.SecretRevision"/>
    public long SecretRevision { get; init; }

    /// <summary>The caller for requests that a node makes on behalf of the cluster, not of a client.</summary>
    public static readonly Caller Cluster = new(AuthAccount.ClusterNumber, "cluster");

    /// <summary>
    /// The expiry of the caller's token or login when the request began; see <see cref="CredentialOn"/>.
    /// </summary>
    public long ExpiresMs { get; init; }

    /// <summary>The hash of the caller's login token; 0 if the caller has no login.</summary>
    public UInt128 Login { get; init; }

    /// <summary>Null unless the caller has presented a JWT from an issuer.</summary>
    public JwtIdentity? Jwt { get; init; }

    /// <summary>The user name from a failed login; otherwise null.</summary>
    public string? Claimed { get; init; }

    /// <summary>
    /// Why authentication failed, or null. A handler sees an authentication error here only if its endpoint accepts
    /// unauthenticated requests.
    /// </summary>
    public Problem? Refusal { get; init; }

    /// <summary>True if the caller is authenticated.</summary>
    public bool IsAuthenticated => Account != 0;

    /// <summary>Whose share of the node the caller uses.</summary>
    public ClientId Client => IsAuthenticated ? new ClientId(Account, Name, Address: null) : ClientId.OfAddress(From);

    /// <summary>
    /// The caller's credential. Since the request began, a login may have been extended or evicted, and a JWT may have
    /// become another user's.
    /// </summary>
    /// <param name="view">The node's latest state; null while it loads a snapshot.</param>
    public Credential CredentialOn(KvView? view)
    {
        long expiresMs = ExpiresMs;
        if (Login != UInt128.Zero && view is not null)
        {
            expiresMs = view.Table<LoginsView>().TryFind(Login, out LoginSession login)
                ? login.ExpiresMs
                : Credential.EndedMs;
        }

        if (Jwt is not null && view is not null && !Jwt.IsStillOf(Name, view.Table<AuthView>()))
        {
            expiresMs = Credential.EndedMs;
        }

        return new Credential(Account, SecretRevision, expiresMs)
        {
            IssuerKey = Jwt?.Key ?? 0,
            IssuerRule = Jwt?.Rule ?? 0,
            Login = view?.Rules >= RulesVersion.V20 ? Login : 0,
        };
    }

    /// <summary>What the caller may do at this moment.</summary>
    /// <param name="rules">Null until the node has loaded its data, which allows everything.</param>
    public AccountPermissions PermissionsBy(AuthView? rules, LocalNode host) =>
        rules is { IsEnabled: true }
            ? rules.PermissionsOf(CredentialOn(host.Replica?.View), host.LeaderTimeMs)
            : AccountPermissions.All;
}

/// <summary>What is kept of a JWT after it was verified.</summary>
/// <param name="Issuer">The claim <c>iss</c>.</param>
/// <param name="Subject">The claim <c>sub</c>; null if the token has none.</param>
/// <param name="Key">See <see cref="Credential.IssuerKey"/>.</param>
/// <param name="Rule">See <see cref="Credential.IssuerRule"/>.</param>
internal sealed record JwtIdentity(string Issuer, string? Subject, JsonElement Claims, long Key, long Rule)
{
    /// <summary>The last revision of the rules at which the claims have led to the token's user.</summary>
    private long _matchedRevision = -1;

    /// <summary>
    /// False once the first matching rule no longer names the user for whom the token was verified. Thread-safe.
    /// </summary>
    public bool IsStillOf(string? user, AuthView rules)
    {
        if (Volatile.Read(ref _matchedRevision) == rules.Revision)
        {
            return true;
        }

        if (rules.FindIssuerByUrl(Issuer) is not { } issuer || Jwt.FindRule(issuer, Claims)?.User != user)
        {
            return false;
        }

        Volatile.Write(ref _matchedRevision, rules.Revision);
        return true;
    }
}
