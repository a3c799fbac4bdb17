using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using RaftStore.Contracts;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Issuers;

namespace RaftStore.Services.Accounts;

/// <summary>
/// Single sign-on for the dashboard: OpenID Connect's code flow with PKCE, as a public client, so that the cluster
/// stores no secret (ADR 56). The node talks to the issuer, and the person ends up with an ordinary login. Thread-safe.
/// </summary>
internal sealed class SignOnService(
    LocalNode host,
    Authorizer permissions,
    AuthService auth,
    IssuerKeys keys,
    JwtVerifier jwts,
    IIssuerTransport transport
)
{
    /// <summary>
    /// How many sign-ons may be finishing at once. Anybody may try to finish one, and each attempt is a request to the
    /// issuer.
    /// </summary>
    private const int MaxExchanges = 8;

    private const int MaxNameLength = 100;

    /// <summary>OpenID Connect Core 1.0 §2 limits the claim <c>sub</c> to this.</summary>
    private const int MaxSubjectLength = 255;

    private static readonly string[] NameClaims = ["name", "preferred_username", "email", "sub"];

    private int _exchanges;

    /// <summary>The names of the issuers at which people can sign on, as far as this node knows.</summary>
    public string[] Providers =>
        [
            .. (permissions.Rules?.Issuers ?? [])
                .Where(issuer => issuer.ClientId.Length > 0)
                .Select(issuer => issuer.Name),
        ];

    /// <summary>Prepares the browser's visit to the issuer.</summary>
    public async ValueTask<(SignOnStart? Start, Problem? Problem)> StartAsync(SignOnStartRequest request)
    {
        (AuthIssuer? issuer, Problem? unusable) = await FindAsync(request.Issuer);
        if (issuer is null)
        {
            return (null, unusable);
        }

        SignOnStart start = new(Url: "", issuer.Url, State: NewSecret(), Nonce: NewSecret(), Verifier: NewSecret());
        Dictionary<string, string> query = new()
        {
            ["response_type"] = "code",
            ["client_id"] = issuer.ClientId,
            ["redirect_uri"] = request.RedirectUri,
            ["scope"] = string.Join(' ', issuer.Scopes.Prepend("profile").Prepend("openid").Distinct()),
            ["state"] = start.State,
            ["nonce"] = start.Nonce,
            ["code_challenge"] = Base64Url.EncodeToString(SHA256.HashData(Encoding.ASCII.GetBytes(start.Verifier))),
            ["code_challenge_method"] = "S256",
        };
        string endpoint = issuer.Endpoints.Authorization;
        string parameters = string.Join('&', query.Select(pair => $"{pair.Key}={Uri.EscapeDataString(pair.Value)}"));
        return (start with { Url = $"{endpoint}{(endpoint.Contains('?') ? '&' : '?')}{parameters}" }, null);
    }

    /// <summary>
    /// Redeems the code with which the browser has returned, updates the person's account, and issues a login.
    /// </summary>
    public async ValueTask<(NewTokenResponse? Login, Problem? Problem)> FinishAsync(
        ServiceCallContext asked,
        SignOnFinishRequest request
    )
    {
        (AuthIssuer? issuer, Problem? unusable) = await FindAsync(request.Issuer);
        if (issuer is null)
        {
            return (null, unusable);
        }

        try
        {
            if (Interlocked.Increment(ref _exchanges) > MaxExchanges)
            {
                return (
                    null,
                    new Problem(ProblemType.Overloaded, "Too many people are signing on at once. Try again.")
                );
            }

            (JsonElement[] claims, Problem? refused) = await RedeemAsync(asked, issuer, request);
            return refused is null ? await LogInAsync(asked, issuer, claims) : (null, refused);
        }
        catch (IssuerException failure)
        {
            return (
                null,
                new Problem(ProblemType.Unauthenticated, $"The sign-on at {issuer.Name} has failed: {failure.Message}.")
            );
        }
        finally
        {
            Interlocked.Decrement(ref _exchanges);
        }
    }

    /// <summary>
    /// Chooses the name of a new person's account. People can often choose their own names. So a name always shows its
    /// issuer, and never belongs to two accounts.
    /// </summary>
    private static string NameFor(AuthView rules, AuthIssuer issuer, JsonElement[] claims)
    {
        string given = NameClaims
            .SelectMany(claim => claims.Select(set => set.Text(claim)))
            .First(text => !string.IsNullOrEmpty(text))!;
        string shown = string.Concat(
            given.EnumerateRunes().Where(letter => !Rune.IsControl(letter)).Take(MaxNameLength)
        );

        // A name such as a/../b could not be deleted, because no URL can have it.
        shown = shown.Replace('/', '_');
        string name = $"{shown} ({issuer.Name})";
        for (int number = 2; (rules.FindPerson(name) ?? rules.FindUser(name)) is not null; number++)
        {
            name = $"{shown} ({issuer.Name} {number})";
        }

        return name;
    }

    private static string[] RolesFor(AuthIssuer issuer, JsonElement[] claims) =>
        [
            .. issuer
                .Rules.Where(rule => rule.Claims.All(pattern => Jwt.Matches(pattern, claims)))
                .SelectMany(rule => rule.Roles)
                .Distinct(),
        ];

    /// <summary>
    /// A claim that a rule needs, but that the issuer only points to (OpenID Connect Core 1.0 §5.6.2); otherwise null.
    /// Entra ID does that above 200 groups.
    /// </summary>
    private static string? FindWithheldClaim(AuthIssuer issuer, JsonElement[] claims) =>
        issuer
            .Rules.SelectMany(rule => rule.Claims)
            .Select(pattern => pattern.Path.Split('/')[1])
            .FirstOrDefault(name => claims.Any(set => set.Member("_claim_names").Text(name) is not null));

    private string NewSecret()
    {
        Span<byte> secret = stackalloc byte[32];
        host.Machine.FillRandom(secret);
        return Base64Url.EncodeToString(secret);
    }

    /// <summary>
    /// Finds an issuer at which people can sign on. Fetches its endpoints first if they are not known yet.
    /// </summary>
    private async ValueTask<(AuthIssuer? Issuer, Problem? Problem)> FindAsync(string name)
    {
        if (permissions.Rules?.FindIssuer(name) is { ClientId.Length: > 0, Endpoints.Token: "" })
        {
            await keys.SearchAsync(name);
        }

        return permissions.Rules?.FindIssuer(name) switch
        {
            null or { ClientId: "" } => (
                null,
                new Problem(ProblemType.IssuerNotFound, $"Nobody signs on at an issuer {UntrustedJson.Quote(name)}.")
            ),
            { Endpoints.Token: "" } => (
                null,
                new Problem(ProblemType.NotReady, $"The issuer {name} has not been reached yet. kvctl status says why.")
            ),
            var issuer => (issuer, null),
        };
    }

    /// <returns>
    /// The claims of the ID token, and then those of the user info endpoint. Many issuers send the groups only there.
    /// </returns>
    /// <exception cref="IssuerException">
    /// The issuer has refused the code, or its response does not belong to this sign-on.
    /// </exception>
    private async Task<(JsonElement[] Claims, Problem? Problem)> RedeemAsync(
        ServiceCallContext asked,
        AuthIssuer issuer,
        SignOnFinishRequest request
    )
    {
        Dictionary<string, string> form = new()
        {
            ["grant_type"] = "authorization_code",
            ["client_id"] = issuer.ClientId,
            ["redirect_uri"] = request.RedirectUri,
            ["code"] = request.Code,
            ["code_verifier"] = request.Verifier,
        };
        byte[] body = await transport.SendAsync(
            new IssuerRequest(issuer.Endpoints.Token, issuer.Authorities, Form: form)
        );
        JsonElement? tokens = UntrustedJson.ParseObject(body);
        string idToken = tokens?.Text("id_token") ?? throw new IssuerException("its response has no ID token");
        (VerifiedJwt? verified, Problem? refused) = await jwts.VerifyAsync(idToken, isIdToken: true, asked.Caller.From);
        if (verified?.Token is not { } token)
        {
            return ([], refused);
        }

        if (
            token.Issuer != issuer.Url
            || token.Claims.Text("nonce") != request.Nonce
            || (token.Claims.Text("azp") ?? issuer.ClientId) != issuer.ClientId
        )
        {
            throw new IssuerException("its ID token belongs to another sign-on");
        }

        if (token.Subject is not { Length: > 0 and <= MaxSubjectLength })
        {
            throw new IssuerException($"its ID token has no subject of at most {MaxSubjectLength} characters");
        }

        if (issuer.Endpoints.UserInfo.Length == 0 || tokens.Value.Text("access_token") is not { } accessToken)
        {
            return ([token.Claims], null);
        }

        body = await transport.SendAsync(new IssuerRequest(issuer.Endpoints.UserInfo, issuer.Authorities, accessToken));
        if (UntrustedJson.ParseObject(body) is not { } userInfo || userInfo.Text("sub") != token.Subject)
        {
            throw new IssuerException("its user info is not a JSON object about the same person");
        }

        return ([token.Claims, userInfo], null);
    }

    private async Task<(NewTokenResponse? Login, Problem? Problem)> LogInAsync(
        ServiceCallContext asked,
        AuthIssuer issuer,
        JsonElement[] claims
    )
    {
        // The first set of claims is the ID token's.
        string subject = claims[0].Text("sub")!;

        // A person has no password. The account's secret holds the issuer and the subject, which identify it.
        string secret = AuthAccount.SecretOf(issuer, subject);
        asked.Audit?.Jwt = (issuer.Url, subject);
        ServiceCallContext call = new(Caller.Cluster, RequiredPermission.Authenticated) { Audit = asked.Audit };
        AuthAccount? person = null;
        Problem? refused = await auth.ChangeAsync(call, rules =>
        {
            if (
                rules.FindIssuer(issuer.Name) is not { } current
                || current.Url != issuer.Url
                || current.ClientId != issuer.ClientId
            )
            {
                return AuthChangeResult.Refuse(
                    ProblemType.AuthConflict,
                    "The issuer has just been changed. Sign on again."
                );
            }

            AuthAccount? old = rules.Accounts.FirstOrDefault(account => account.IsPerson && account.Secret == secret);
            person = old
                ?? AuthService.NewAccount(rules, NameFor(rules, issuer, claims), isToken: false) with
                {
                    IsPerson = true,
                    Secret = secret,
                };
            person = person with { Roles = RolesFor(current, claims) };
            if (person.Roles.Count == 0)
            {
                // The person may still have a role, so the earlier logins stay.
                if (FindWithheldClaim(current, claims) is { } withheld)
                {
                    return AuthChangeResult.Refuse(
                        ProblemType.Forbidden,
                        $"The issuer has left out your claim '{withheld}', usually because it is too long. Have it send only this application's groups."
                    );
                }

                // This also ends the logins from the time when the person had a role.
                return old is null ? default : AuthChangeResult.Remove(rules, old);
            }

            return person.HasSameContentAs(old) ? default : AuthChangeResult.Put(rules, person);
        });
        asked.Audit?.NoteAbout(person?.Name);
        if (refused is not null || person is not { Roles.Count: > 0 })
        {
            return (
                null,
                refused
                    ?? new Problem(
                        ProblemType.Forbidden,
                        $"You have signed on as {person!.Name}, but no rule gives you a role here."
                    )
            );
        }

        (NewToken? made, refused) = await auth.IssueLoginAsync(call, person.Number, person.SecretRevision);
        return made is null
            ? (null, refused)
            : (
                new NewTokenResponse(made.Token, DateTimeOffset.FromUnixTimeMilliseconds(made.ExpiresMs), person.Name),
                null
            );
    }
}
