using RaftStore.Contracts;
using RaftStore.Services.Accounts;
using RaftStore.Services.Issuers;

namespace RaftStore.Server.Api.Http.Auth;

/// <summary>
/// Converts between the access file and the store's records. The file lists roles, users and issuers (external identity
/// providers). A "person" is an account that is created by single sign-on at an issuer.
/// </summary>
internal static class AccessJson
{
    /// <summary>
    /// The maximum size of an issuer's settings and rules. The rest of its record is kept free for what is fetched from
    /// the issuer later, so that a new key always fits.
    /// </summary>
    private const int MaxSettingsBytes = AuthRecord.MaxBytes - Discovery.MaxFetchedBytes;

    private const string SecureUrl = "an https:// URL, or http:// on loopback";

    /// <summary>Leaves out tokens, people and the role root, which a file cannot change.</summary>
    public static AccessFile ToFile(AuthView rules) =>
        new(
            [.. rules.Roles.Where(role => role.Name != AuthRole.Root).Select(AuthJson.ToRoleInfo)],
            [
                .. rules
                    .Accounts.Where(account => account.IsUser)
                    .Select(user => new UserInfo(user.Name, user.Roles, HasPassword: user.Secret.Length > 0)),
            ],
            [.. rules.Issuers.Select(ToSettings)]
        );

    public static IssuerInfo ToIssuerInfo(AuthIssuer issuer, string? failure) =>
        new(ToSettings(issuer), [.. issuer.Keys.Select(JwkSet.IdOf)], failure);

    /// <summary>
    /// Checks each record of a file by itself. Names need not be plain, because an export has those that were created
    /// through etcd's API.
    /// </summary>
    /// <returns>An error that names the record, or null.</returns>
    public static Problem? Validate(ApplyAccessRequest request, out WantedAccess wanted)
    {
        AccessFile file = request.Access;
        List<AuthRole> roles = [];
        List<AuthIssuer> issuers = [];
        wanted = new WantedAccess(roles, file.Users ?? [], issuers, request.Prune);
        foreach (RoleInfo info in file.Roles ?? [])
        {
            if (info.Name == AuthRole.Root)
            {
                return JsonBody.Invalid("The role 'root' may do everything and cannot be changed. Leave it out.");
            }

            if (
                AuthJson.Validate(new PutRoleRequest(info.Permissions, info.Admin), info.Name, out AuthRole role) is
                { } invalid
            )
            {
                return JsonBody.Invalid($"The role '{JsonBody.Truncate(info.Name)}': {invalid.Detail}");
            }

            roles.Add(role);
        }

        foreach (IssuerSettings settings in file.Issuers ?? [])
        {
            if (Validate(settings, out AuthIssuer issuer) is { } fault)
            {
                return JsonBody.Invalid($"The issuer '{JsonBody.Truncate(settings.Name)}': {fault}.");
            }

            issuers.Add(issuer);
        }

        if (wanted.Users.FirstOrDefault(user => user.Issuer is not null) is { } person)
        {
            return JsonBody.Invalid(
                $"'{JsonBody.Truncate(person.Name)}' is a person, whose account comes from signing on. Leave it out."
            );
        }

        return CheckNames("role", roles.Select(role => role.Name))
            ?? CheckNames("user", wanted.Users.Select(user => user.Name))
            ?? CheckNames("issuer", issuers.Select(issuer => issuer.Name));
    }

    private static Problem? CheckNames(string kind, IEnumerable<string> names)
    {
        HashSet<string> seen = [];
        foreach (string name in names)
        {
            if (!AuthRecord.IsName(name))
            {
                return JsonBody.Invalid($"The name of a {kind} has 1 to {AuthRecord.MaxNameLength} characters.");
            }

            if (!seen.Add(name))
            {
                return JsonBody.Invalid($"The {kind} '{JsonBody.Truncate(name)}' is listed twice.");
            }
        }

        return null;
    }

    /// <returns>What is wrong, as a clause; null if nothing is.</returns>
    private static string? Validate(IssuerSettings settings, out AuthIssuer issuer)
    {
        issuer = new AuthIssuer(settings.Name, settings.Issuer)
        {
            Audiences = settings.Audiences ?? [],
            KeysUrl = settings.JwksUrl ?? "",
            HasFixedKeys = settings.Jwks is not null,
            Authorities = settings.Ca ?? "",
            ClientId = settings.ClientId ?? "",
            Scopes = settings.Scopes ?? [],
            Rules = [.. (settings.Rules ?? []).Select(ToRule)],
        };
        if (FindFault(issuer) is { } fault)
        {
            return fault;
        }

        if (settings.Jwks is not { } jwks)
        {
            return null;
        }

        try
        {
            issuer = issuer with { Keys = JwkSet.Read(Encoding.UTF8.GetBytes(jwks.GetRawText())) };
            return issuer.Keys.Count > 0
                ? null
                : "the key set has no RSA key of at least 2,048 bits, and no key on P-256, P-384 or P-521";
        }
        catch (IssuerException unusable)
        {
            return unusable.Message;
        }
    }

    private static string? FindFault(AuthIssuer issuer) =>
        issuer switch
        {
            _ when !AuthRecord.IsPlainName(issuer.Name) =>
                $"a name has 1 to {AuthRecord.MaxPlainNameLength} letters, digits, '.', '_' or '-'",
            { Url: "" } => "'issuer' must be the claim iss of its tokens",
            _ when Discovery.IsNeeded(issuer) && !HttpIssuerTransport.IsSecure(issuer.Url) =>
                $"'issuer' must be {SecureUrl}, unless the keys are given",
            { HasFixedKeys: true, KeysUrl.Length: > 0 } => "give either 'jwksUrl' or 'jwks'",
            { KeysUrl.Length: > 0 } when !HttpIssuerTransport.IsSecure(issuer.KeysUrl) =>
                $"'jwksUrl' must be {SecureUrl}",
            _ when issuer.Audiences.Contains("")
                    || (
                        issuer.Audiences.Count == 0
                        && (issuer.ClientId == "" || issuer.Rules.Any(rule => !rule.IsForPeople))
                    ) =>
                "it needs an audience that is not empty. Otherwise any service that gets one of its tokens could log in here with it",
            { Authorities.Length: > 0 }
                when HttpIssuerTransport.ParseAuthorities(issuer.Authorities).Count == 0
                    || issuer.Authorities.Contains("PRIVATE KEY") =>
                "'ca' must be certificates in PEM, without a private key",
            { EncodedBytes: > MaxSettingsBytes } =>
                $"its settings and rules may take {MaxSettingsBytes >> 10} KiB. A value that ends in * can replace many rules",
            _ => issuer.Rules.Select(rule => FindFault(issuer, rule)).OfType<string>().FirstOrDefault(),
        };

    private static string? FindFault(AuthIssuer issuer, IssuerRule rule) =>
        rule switch
        {
            { Claims.Count: 0 } => "each rule needs a claim, or it would admit every token of the issuer",
            _ when rule.Claims.Any(claim => !claim.Path.StartsWith('/')) =>
                "a claim is named by a JSON Pointer, which begins with /, such as /sub",
            _ when rule.Claims.Any(claim => claim.Value.Length == 0 || claim.Value.AsSpan(..^1).Contains('*')) =>
                "a claim's value must not be empty, and a * can only be at its end",
            { IsForPeople: true, Roles.Count: 0 } or { IsForPeople: false, Roles.Count: > 0 } =>
                "each rule needs either a user or roles",
            { IsForPeople: true } when issuer.ClientId == "" =>
                "a rule with roles is for people, who need the issuer's client id. For tokens, name a user",
            _ => null,
        };

    private static IssuerRule ToRule(ClaimRule rule) =>
        new(
            [
                .. rule
                    .Claims.OrderBy(claim => claim.Key, StringComparer.Ordinal)
                    .Select(claim => new ClaimPattern(claim.Key, claim.Value)),
            ],
            rule.User ?? "",
            rule.Roles ?? []
        );

    private static ClaimRule ToClaimRule(IssuerRule rule) =>
        new(
            rule.Claims.ToDictionary(claim => claim.Path, claim => claim.Value),
            rule.User.NullIfEmpty(),
            rule.Roles.NullIfEmpty()
        );

    private static IssuerSettings ToSettings(AuthIssuer issuer) =>
        new(
            issuer.Name,
            issuer.Url,
            issuer.Audiences.NullIfEmpty(),
            issuer.KeysUrl.NullIfEmpty(),
            issuer.HasFixedKeys ? JwkSet.Write(issuer.Keys) : null,
            issuer.Authorities.NullIfEmpty(),
            issuer.ClientId.NullIfEmpty(),
            issuer.Scopes.NullIfEmpty(),
            [.. issuer.Rules.Select(ToClaimRule)]
        );
}
