using System.Collections.Concurrent;
using System.Net;
using System.Text.Json;
using RaftStore.Cluster.Limits;
using RaftStore.Services.Errors;
using RaftStore.Services.Issuers;
using static RaftStore.Services.Issuers.UntrustedJson;
using AsyncExclusiveLock = DotNext.Threading.AsyncExclusiveLock;

namespace RaftStore.Services.Auth;

/// <summary>A JWT that has passed all checks.</summary>
/// <param name="Caller">The user as which a bearer token acts; anonymous for an ID token.</param>
internal sealed record VerifiedJwt(Jwt Token, Caller Caller);

/// <summary>Checks JSON Web Tokens against the cluster's issuers, by the leader's time (ADR 56). Thread-safe.</summary>
internal sealed partial class JwtVerifier(
    LocalNode host,
    Authorizer permissions,
    IssuerKeys keys,
    ILogger<JwtVerifier> log
) : IDisposable
{
    /// <summary>
    /// How far an issuer's clock may be ahead, in milliseconds. An expiry gets no such allowance: that would only
    /// lengthen every token's life.
    /// </summary>
    private const int MaxSkewMs = 60_000;

    /// <summary>
    /// Lets only one signature be verified at a time. Each takes up to a millisecond, and anybody can send one.
    /// </summary>
    private readonly AsyncExclusiveLock _signatures = new();

    private readonly ConcurrentDictionary<Check, LogThrottle> _warnings = new();

    private enum Check
    {
        Format,
        Algorithm,
        Expiry,
        NotBefore,
        Issuer,
        Audience,
        Signature,
        Rule,
        User,
    }

    /// <inheritdoc/>
    public void Dispose() => _signatures.Dispose();

    /// <summary>
    /// Checks a token. Before it refuses one, this node catches up with the leader, and looks for a new key. Use this
    /// method only after the node has started.
    /// </summary>
    /// <param name="isIdToken">
    /// True for the token of a person who signs on, whose audience is the dashboard. False for a bearer token.
    /// </param>
    /// <param name="from">Where the token comes from, for the log.</param>
    /// <returns>
    /// The token, or an error. The error has <see cref="Problem.IsTokenInvalid"/>, unless this node cannot tell.
    /// </returns>
    public async ValueTask<(VerifiedJwt? Verified, Problem? Problem)> VerifyAsync(
        string text,
        bool isIdToken,
        IPAddress? from
    )
    {
        // The caller may be on a thread that serves sockets.
        await Task.Yield();
        if (Jwt.Read(text) is not { } token)
        {
            return (
                null,
                Refuse(new Verdict(Check.Format, $"it is not a signed JWT of at most {Jwt.MaxLength} characters"), from)
            );
        }

        Verdict verdict = await JudgeAsync(token, isIdToken);
        if (MayBeOutOfDate(verdict))
        {
            if (
                OutcomeMapper.BeforeWrite(await host.StartedReplica.ConfirmReadAsync(host.DefaultDeadlineMs)) is
                { } unsure
            )
            {
                return (null, unsure);
            }

            verdict = await JudgeAgainAsync(verdict, token, isIdToken);
        }

        // The issuer may have rotated its keys, so ask it for the current ones.
        if (verdict is { Failed: Check.Signature, Issuer: { HasFixedKeys: false } issuer })
        {
            if (await keys.SearchAsync(issuer.Name) is { } unsure)
            {
                return (null, unsure);
            }

            verdict = await JudgeAgainAsync(verdict, token, isIdToken);

            // If the issuer is down, a token with an unknown key may well be valid, so do not call it invalid.
            if (
                verdict.Failed == Check.Signature
                && keys.FailureOf(issuer.Name) is not null
                && !issuer.Keys.Any(key => JwkSet.IdOf(key) == token.KeyId)
            )
            {
                return (
                    null,
                    new Problem(
                        ProblemType.NotReady,
                        $"The token's key is unknown, and the issuer {issuer.Name} cannot be asked for it now."
                    )
                );
            }
        }

        return verdict.Failed is null ? (new VerifiedJwt(token, verdict.Caller), null) : (null, Refuse(verdict, from));
    }

    private static string TimeOf(long unixMs) => $"{DateTimeOffset.FromUnixTimeMilliseconds(unixMs):u}";

    private static Verdict FindUser(Jwt token, AuthView rules, AuthIssuer issuer, string key)
    {
        if (Jwt.FindRule(issuer, token.Claims) is not { } rule)
        {
            return new Verdict(
                Check.Rule,
                $"no rule of the issuer {issuer.Name} matches the claims of {Quote(token.Subject)}. Add one with kvctl issuer map"
            );
        }

        if (rules.FindUser(rule.User) is not { } user)
        {
            return new Verdict(
                Check.User,
                $"a rule of the issuer {issuer.Name} names the user {Quote(rule.User)}, which does not exist"
            );
        }

        Caller caller = new(user.Number, user.Name)
        {
            SecretRevision = Credential.NoSecret,
            ExpiresMs = token.TimeMs("exp")!.Value,
            Jwt = new JwtIdentity(issuer.Url, token.Subject, token.Claims, issuer.IdOf(key), issuer.IdOf(rule)),
        };
        return new Verdict(Failed: null) { Issuer = issuer, Caller = caller };
    }

    [LoggerMessage(
        1151,
        LogLevel.Warning,
        "Refused a JWT from {Address} at the check '{Check}': {Reason}. {Held} more failed it since the last such line"
    )]
    private static partial void LogRefused(ILogger logger, IPAddress address, string check, string reason, int held);

    /// <summary>
    /// True if catching up could change a verdict. A node may lack a new issuer, rule or user. One that has just
    /// started may even lack the leader's time.
    /// </summary>
    private bool MayBeOutOfDate(Verdict verdict) =>
        verdict.Failed switch
        {
            null or Check.Algorithm => false,
            Check.Expiry => host.StartedReplica.Status.FreshAsOfMs < 0,
            _ => true,
        };

    /// <summary>Checks a token again, unless its signature has failed and the issuer's keys are unchanged.</summary>
    private ValueTask<Verdict> JudgeAgainAsync(Verdict verdict, Jwt token, bool isIdToken)
    {
        bool hasSameKeys =
            verdict.Failed == Check.Signature
            && ReferenceEquals(permissions.Rules?.FindIssuer(verdict.Issuer!.Name), verdict.Issuer);
        return hasSameKeys ? new(verdict) : JudgeAsync(token, isIdToken);
    }

    private async ValueTask<Verdict> JudgeAsync(Jwt token, bool isIdToken)
    {
        if (!JwkSet.Supports(token.Algorithm))
        {
            return new Verdict(
                Check.Algorithm,
                $"its algorithm is {Quote(token.Algorithm)}, but only RS, PS and ES with 256, 384 or 512 bits are accepted"
            );
        }

        if (JudgeTimes(token) is { } untimely)
        {
            return untimely;
        }

        if (permissions.Rules is not { } rules || rules.FindIssuerByUrl(token.Issuer) is not { } issuer)
        {
            return new Verdict(
                Check.Issuer,
                $"its issuer {Quote(token.Issuer)} is not known. Add it with kvctl issuer add"
            );
        }

        if (!token.Audiences.Intersect(isIdToken ? [issuer.ClientId] : issuer.Audiences).Any())
        {
            return new Verdict(
                Check.Audience,
                $"its audience {Quote(string.Join(", ", token.Audiences))} is not accepted for the issuer {issuer.Name}"
            );
        }

        if (await FindSignerAsync(issuer, token) is not { } key)
        {
            return new Verdict(
                Check.Signature,
                $"its signature, with the key {Quote(token.KeyId)}, matches no key of the issuer {issuer.Name}"
            )
            {
                Issuer = issuer,
            };
        }

        return isIdToken ? new Verdict(Failed: null) { Issuer = issuer } : FindUser(token, rules, issuer, key);
    }

    private Verdict? JudgeTimes(Jwt token)
    {
        long nowMs = host.LeaderTimeMs;
        if (token.TimeMs("exp") is not { } expiresMs)
        {
            return new Verdict(Check.Expiry, "it has no expiry");
        }

        if (expiresMs <= nowMs)
        {
            return new Verdict(
                Check.Expiry,
                $"it expired at {TimeOf(expiresMs)}, and the cluster's time is {TimeOf(nowMs)}"
            );
        }

        foreach (string claim in (string[])["nbf", "iat"])
        {
            long? startMs = token.TimeMs(claim);
            if (startMs is null && token.Claims.Member(claim).ValueKind != JsonValueKind.Undefined)
            {
                return new Verdict(Check.Format, $"its claim {claim} is not a number");
            }

            if (startMs > nowMs + MaxSkewMs)
            {
                return new Verdict(
                    Check.NotBefore,
                    $"it is not valid before {TimeOf(startMs.Value)}, and the cluster's time is {TimeOf(nowMs)}"
                );
            }
        }

        return null;
    }

    private async ValueTask<string?> FindSignerAsync(AuthIssuer issuer, Jwt token)
    {
        await _signatures.AcquireAsync();
        try
        {
            return JwkSet.FindSigner(issuer.Keys, token);
        }
        finally
        {
            _signatures.Release();
        }
    }

    private Problem Refuse(Verdict verdict, IPAddress? from)
    {
        // Log only if authentication is on. Otherwise the request is served anyway.
        Check failed = verdict.Failed!.Value;
        LogThrottle warnings = _warnings.GetOrAdd(failed, _ => new LogThrottle(intervalMs: 1000));
        if (permissions.Rules is { IsEnabled: true } && warnings.TryPass(host.Clock.NowMs, out int held))
        {
            string check = JsonNamingPolicy.KebabCaseLower.ConvertName(failed.ToString());
            LogRefused(log, from ?? IPAddress.None, check, verdict.Reason, held);
        }

        return new Problem(ProblemType.Unauthenticated, $"The token is refused: {verdict.Reason}.")
        {
            IsTokenInvalid = true,
        };
    }

    /// <param name="Failed">Null if the token has passed.</param>
    /// <param name="Reason">A clause that holds no part of the token from which it could be rebuilt.</param>
    private sealed record Verdict(Check? Failed, string Reason = "")
    {
        public AuthIssuer? Issuer { get; init; }

        public Caller Caller { get; init; }
    }
}
