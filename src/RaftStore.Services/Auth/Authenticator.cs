using System.Collections.Concurrent;
using System.Net;
using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using RaftStore.Node;
using RaftStore.Services.Errors;
using RaftStore.Services.Issuers;

namespace RaftStore.Services.Auth;

/// <summary>
/// Authenticates callers: by a token of the cluster or of an issuer, by a user name and password, or by a client
/// certificate.
/// </summary>
/// <remarks>
/// There are three kinds of token: a machine token, a login (the token that a user gets for a password), and an
/// issuer's JWT. The methods take an anonymous caller, which carries the request's address and connection, and return
/// it with the account filled in. This node's state may be stale, so it catches up before it refuses a password or an
/// unknown token.
/// </remarks>
internal sealed class Authenticator(
    LocalNode host,
    Authorizer permissions,
    PasswordHashing passwords,
    JwtVerifier jwts,
    ServerSettings settings
)
{
    private const string CommonNameOid = "2.5.4.3";
    private const string Bearer = "Bearer ";

    /// <summary>The memory of a cached token, without its text.</summary>
    private const int CacheEntryBytes = 300;

    /// <summary>
    /// The cache holds at least 10,000 of the cluster's own tokens. A JWT takes twelve times as much, so a large node
    /// gives the cache more.
    /// </summary>
    private readonly long _maxKnownBytes = Math.Max(4 << 20, settings.MaxMemoryBytes / 256);

    private readonly ConditionalWeakTable<X509Certificate2, CertificateNames> _names = [];

    /// <summary>
    /// The callers of recent tokens, which saves hashing or verifying them. Their credentials are still checked at each
    /// use.
    /// </summary>
    private readonly ConcurrentDictionary<string, ValidatedToken> _known = new(StringComparer.Ordinal);

    private long _knownBytes;

    /// <summary>
    /// True if a password is really a JWT. etcd's clients have no other place for one. A user's real password may
    /// look like a JWT too, but not like one of a known issuer.
    /// </summary>
    public bool IsJwt(string user, string password) =>
        Jwt.HasForm(password)
        && Jwt.Read(password) is { } token
        && permissions.Rules is { } rules
        && (rules.FindIssuerByUrl(token.Issuer) is not null || rules.FindUser(user) is not { HasPassword: true });

    /// <summary>Checks a name and a password. If the password is a JWT, that alone decides the user.</summary>
    public async ValueTask<(Caller Caller, Problem? Problem)> LogInAsync(
        string user,
        string password,
        Caller anonymous,
        CancellationToken cancellationToken
    )
    {
        if (IsJwt(user, password))
        {
            return await IdentifyAsync(anonymous, permissions.Rules, password, extendsLogin: false);
        }

        IPAddress? from = anonymous.From;
        if (permissions.Rules?.FindUser(user) is { } known && passwords.Remembers(known, password, from))
        {
            return (CallerOf(known, anonymous), null);
        }

        // Catch up with the leader first, because this node may not have applied a new user or password yet.
        Problem? unsure = null;
        if (host.Replica is { } replica)
        {
            unsure = OutcomeMapper.BeforeWrite(await replica.ConfirmReadAsync(host.DefaultDeadlineMs));
        }

        AuthAccount? account = permissions.Rules?.FindUser(user);
        if (await passwords.CheckAsync(user, account, password, from, cancellationToken) is { } wrong)
        {
            // A node that could not catch up cannot know that the password is wrong. Its error sends the client to
            // another node.
            return (anonymous with { Claimed = user }, unsure ?? wrong);
        }

        return (CallerOf(account, anonymous), null);
    }

    private long NowMs => host.LeaderTimeMs;

    /// <summary>How much longer than <c>--login-ttl</c> an extension lasts, so that few requests need one.</summary>
    private int ExtensionMarginMs => (int)(settings.LoginMs / 8);

    private static Caller CallerOf(AuthAccount? account, Caller anonymous) =>
        account is null
            ? anonymous
            : anonymous with
            {
                Account = account.Number,
                Name = account.Name,
                SecretRevision = account.SecretRevision,
                ExpiresMs = account.ExpiresMs,
            };

    /// <summary>Checks the base64 credentials of HTTP's Basic scheme.</summary>
    public ValueTask<(Caller Caller, Problem? Problem)> LogInAsync(
        Caller anonymous,
        string encoded,
        CancellationToken cancellationToken
    ) =>
        TryReadPair(encoded, out string user, out string password)
            ? LogInAsync(user, password, anonymous, cancellationToken)
            : new(
                (
                    anonymous,
                    new Problem(
                        ProblemType.Unauthenticated,
                        "The header Authorization does not have the form of 'Basic'."
                    )
                )
            );

    /// <summary>
    /// Returns the user named in a client certificate, or <paramref name="anonymous"/> if there is no such user.
    /// </summary>
    public Caller Identify(Caller anonymous, AuthView rules, X509Certificate2? certificate)
    {
        if (certificate is null)
        {
            return anonymous;
        }

        CertificateNames names = _names.GetValue(certificate, NamesIn);
        Caller caller = CallerOf(UserNamedIn(names, rules), anonymous);

        // A certificate with a common name stays valid when its user's password changes, which NoSecret says. A DNS
        // name counts only while the user has no password, so that caller keeps its secret revision, and a new password
        // ends its requests.
        return caller.IsAuthenticated && names.CommonName.Length > 0
            ? caller with
            {
                SecretRevision = Credential.NoSecret,
            }
            : caller;
    }

    /// <summary>Checks a token, with or without the Bearer prefix.</summary>
    /// <param name="extendsLogin">
    /// True to extend a login token's expiry to <c>--login-ttl</c> from now, as etcd does.
    /// </param>
    /// <param name="isStale">True for a stale read, which judges a login's expiry by this node's own state.</param>
    public ValueTask<(Caller Caller, Problem? Problem)> IdentifyAsync(
        Caller anonymous,
        AuthView? rules,
        string presented,
        bool extendsLogin,
        bool isStale = false
    )
    {
        ReadOnlySpan<char> token = TokenIn(presented);
        if (
            !_known.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(token, out ValidatedToken? known)
            || !IsValid(known.Caller, rules)
        )
        {
            return ValidateAndCacheAsync(anonymous, token.ToString(), extendsLogin, isStale);
        }

        if (extendsLogin)
        {
            Extend(known);
        }

        return new((known.Caller with { From = anonymous.From, Connection = anonymous.Connection }, null));
    }

    /// <summary>
    /// Counts a token as in use until the cancellation, so that a password login does not expire under a program that
    /// only listens. Nothing else is extended, and neither is a login that has ended.
    /// </summary>
    public void KeepExtendingLogin(string presented, CancellationToken cancellationToken) =>
        host.Supervisor.Start(Job.Request, async () =>
        {
            while (!cancellationToken.IsCancellationRequested)
            {
                await host.DelayAsync(ExtensionMarginMs, cancellationToken).SuppressThrowing();
                Caller holder = HolderOf(TokenHash.Of(TokenIn(presented).ToString()));
                if (IsValid(holder, permissions.Rules))
                {
                    await IdentifyAsync(holder, permissions.Rules, presented, extendsLogin: true);
                }
            }
        });

    private static ReadOnlySpan<char> TokenIn(string presented) =>
        (
            presented.StartsWith(Bearer, StringComparison.OrdinalIgnoreCase)
                ? presented.AsSpan(Bearer.Length)
                : presented
        ).Trim();

    /// <summary>Extends a login token's lifetime in the background, through the Raft log.</summary>
    private void Extend(ValidatedToken known)
    {
        long nowMs = NowMs;
        long extendedMs = Volatile.Read(ref known.ExtendedMs);
        long expiresMs = nowMs + settings.LoginMs + ExtensionMarginMs;

        // Only the request that wins the exchange proposes the extension. If that fails, the old expiry is put back, so
        // that a later request tries again.
        if (
            extendedMs < nowMs + settings.LoginMs
            && Interlocked.CompareExchange(ref known.ExtendedMs, expiresMs, extendedMs) == extendedMs
        )
        {
            host.Supervisor.Start(Job.Request, ProposeAsync, _ => Volatile.Write(ref known.ExtendedMs, extendedMs));
        }

        async Task ProposeAsync()
        {
            LoginCommand command = LoginCommand.Extend(
                new LoginSession(known.Caller.Login, known.Caller.Account, known.Caller.SecretRevision, expiresMs)
            );
            ReadOnlyMemory<byte> guarded = GuardedCommand.Encode(Credential.Cluster, command.Encode());
            ProposalOutcome outcome = await host.StartedReplica.WriteAsync(guarded, host.DefaultDeadlineMs);
            if (outcome.Certainty != WriteCertainty.Applied)
            {
                Volatile.Write(ref known.ExtendedMs, extendedMs);
            }
        }
    }

    /// <summary>
    /// Checks a token that is not in the cache or no longer valid there, and caches it if it is valid.
    /// </summary>
    private async ValueTask<(Caller Caller, Problem? Problem)> ValidateAndCacheAsync(
        Caller anonymous,
        string token,
        bool extendsLogin,
        bool isStale
    )
    {
        if (host.Replica is null)
        {
            return (anonymous, null);
        }

        (Caller caller, Problem? problem) = await (
            Jwt.HasForm(token) ? VerifyJwtAsync(token, anonymous) : LookUpAsync(token, isStale)
        );
        AuthView? rules = permissions.Rules;
        if (!IsValid(caller, rules))
        {
            if (rules is { IsEnabled: true })
            {
                return (anonymous, problem ?? Authorizer.LoginEnded());
            }

            // Without authentication, a token is ignored. But a node that has not caught up since its start may not
            // know that authentication is on.
            bool isUnsure = problem is { IsTokenInvalid: false };
            return (anonymous, isUnsure ? permissions.CheckCaughtUp() : null);
        }

        // A person's login comes from single sign-on, and only the issuer may extend it. long.MaxValue prevents that
        // here.
        bool mayExtend = caller.Login != UInt128.Zero && rules!.Find(caller.Account) is { IsPerson: false };
        ValidatedToken known = new(caller) { ExtendedMs = mayExtend ? caller.ExpiresMs : long.MaxValue };
        Remember(token, known);
        if (extendsLogin)
        {
            Extend(known);
        }

        return (caller with { From = anonymous.From, Connection = anonymous.Connection }, null);
    }

    /// <summary>Checks a JWT, even if authentication is off.</summary>
    /// <returns>Its user, or else the anonymous caller and the reason.</returns>
    public async ValueTask<(Caller Caller, Problem? Problem)> VerifyJwtAsync(string token, Caller anonymous)
    {
        (VerifiedJwt? verified, Problem? problem) = await jwts.VerifyAsync(token, isIdToken: false, anonymous.From);
        return (verified?.Caller ?? anonymous, problem);
    }

    /// <summary>
    /// Finds one of the cluster's own tokens. Catches up before refusing a token that may have just been created, or a
    /// login that may have just been extended.
    /// </summary>
    /// <returns>The caller, and an error if this node could not catch up.</returns>
    private async ValueTask<(Caller Caller, Problem? Problem)> LookUpAsync(string token, bool isStale)
    {
        TokenHash hash = TokenHash.Of(token);
        Caller caller = HolderOf(hash);
        bool isExpiredLogin = caller.Login != UInt128.Zero && caller.ExpiresMs <= NowMs;
        if (caller.IsAuthenticated && (!isExpiredLogin || isStale))
        {
            return (caller, null);
        }

        RefusalReason refusal = await host.StartedReplica.ConfirmReadAsync(host.DefaultDeadlineMs);
        return (HolderOf(hash), OutcomeMapper.BeforeWrite(refusal));
    }

    private void Remember(string token, ValidatedToken known)
    {
        // The parsed claims of a JWT take about as much as its text.
        int copies = known.Caller.Jwt is null ? 1 : 2;
        if (Interlocked.Add(ref _knownBytes, CacheEntryBytes + (copies * sizeof(char) * token.Length)) > _maxKnownBytes)
        {
            _known.Clear();
            Volatile.Write(ref _knownBytes, 0);
        }

        _known[token] = known;
    }

    private static bool TryReadPair(string encoded, out string user, out string password)
    {
        byte[] bytes = new byte[encoded.Length];
        string pair = Convert.TryFromBase64String(encoded.Trim(), bytes, out int length)
            ? Encoding.UTF8.GetString(bytes, 0, length)
            : "";
        int colon = pair.IndexOf(':');
        user = colon < 0 ? "" : pair[..colon];
        password = colon < 0 ? "" : pair[(colon + 1)..];
        return colon >= 0;
    }

    /// <summary>
    /// The caller to whom a token was issued, even if it has ended since; anonymous if the token is unknown.
    /// </summary>
    private Caller HolderOf(TokenHash hash)
    {
        if (host.Replica?.View is { } view && view.Table<LoginsView>().TryFind(hash.Value, out LoginSession login))
        {
            string? name = view.Table<AuthView>().Find(login.Account)?.Name;
            return new Caller(login.Account, name)
            {
                SecretRevision = login.SecretRevision,
                ExpiresMs = login.ExpiresMs,
                Login = login.Hash,
            };
        }

        return CallerOf(permissions.Rules?.FindTokenByHash(hash.ToString()), anonymous: default);
    }

    private bool IsValid(in Caller caller, AuthView? rules) =>
        rules?.IsValid(caller.CredentialOn(host.Replica?.View), NowMs) == true;

    /// <summary>
    /// The user with the common name. Without a common name, the first DNS name that belongs to a user without a
    /// password.
    /// </summary>
    /// <remarks>
    /// A CA that issues certificates to services may give one the DNS name <c>admin</c>, which must not make it the
    /// person of that name. A wildcard is not expanded, so it cannot choose among users.
    /// </remarks>
    private static AuthAccount? UserNamedIn(CertificateNames names, AuthView rules)
    {
        if (names.CommonName.Length > 0)
        {
            return rules.FindUser(names.CommonName);
        }

        return names.DnsNames.Select(rules.FindUser).FirstOrDefault(user => user is { Secret.Length: 0 });
    }

    private static CertificateNames NamesIn(X509Certificate2 certificate)
    {
        string? commonName = certificate
            .SubjectName.EnumerateRelativeDistinguishedNames()
            .FirstOrDefault(part => !part.HasMultipleElements && part.GetSingleElementType().Value == CommonNameOid)
            ?.GetSingleElementValue();
        if (!string.IsNullOrEmpty(commonName))
        {
            return new CertificateNames(commonName, []);
        }

        IEnumerable<string> dnsNames = certificate
            .Extensions.OfType<X509SubjectAlternativeNameExtension>()
            .SelectMany(names => names.EnumerateDnsNames());
        return new CertificateNames("", [.. dnsNames]);
    }

    /// <param name="CommonName">Empty if the certificate has none.</param>
    /// <param name="DnsNames">The subject's alternative names, in their order; empty if there is a common name.</param>
    private sealed record CertificateNames(string CommonName, string[] DnsNames);

    /// <summary>A token that was valid when it was first presented.</summary>
    private sealed record ValidatedToken(Caller Caller)
    {
        /// <summary>
        /// When the token expires, counting any extensions that this node has proposed. Only a user's login is
        /// extended.
        /// </summary>
        public long ExtendedMs;
    }
}
