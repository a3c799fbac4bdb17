using RaftStore.Contracts;
using RaftStore.Services.Errors;
using RaftStore.Services.Issuers;

namespace RaftStore.Services.Accounts;

/// <summary>The roles, users and issuers of an access file, each valid by itself.</summary>
/// <param name="Issuers">They have keys only if those are fixed.</param>
/// <param name="Prunes">True to delete the roles, users and issuers that are not listed.</param>
internal sealed record WantedAccess(
    IReadOnlyList<AuthRole> Roles,
    IReadOnlyList<UserInfo> Users,
    IReadOnlyList<AuthIssuer> Issuers,
    bool Prunes
);

/// <summary>
/// Computes the one change that makes the cluster's rules equal to an access file. Passwords, tokens and fetched keys
/// stay as they are.
/// </summary>
/// <remarks>
/// An issuer is an OpenID Connect provider, and its people are the accounts that single sign-on has created. The
/// cluster's rules are all its roles, accounts and issuers. An issuer's own rules map claims to a user or to roles.
/// </remarks>
internal static class AccessPlan
{
    /// <summary>
    /// Returns the change, no change if nothing differs, or an error if the result would be inconsistent.
    /// </summary>
    public static AuthChangeResult Of(AuthView rules, WantedAccess wanted)
    {
        AuthIssuer[] issuers = [.. wanted.Issuers.Select(issuer => KeepFetched(rules.FindIssuer(issuer.Name), issuer))];
        AuthRecord[] listed = [.. wanted.Roles, .. UsersOf(rules, wanted.Users), .. issuers];
        List<AuthRecord> removals = wanted.Prunes ? FindUnlisted(rules, listed) : [];
        AuthView after = rules.Preview(listed, removals);
        if (FindInconsistency(rules, after, wanted) is { } problem)
        {
            return new AuthChangeResult(null, problem);
        }

        // The change also affects accounts that the file does not list: people whose issuer may now grant less are
        // deleted, and the remaining accounts lose the roles that no longer exist.
        removals.AddRange(FindSignedOff(rules, after));
        after = rules.Preview(listed, removals);
        AuthRecord[] puts =
        [
            .. listed.Where(record => !record.HasSameContentAs(rules.FindSameAs(record))),
            .. RevokeMissingRoles(after),
        ];
        if (puts.Length == 0 && removals.Count == 0)
        {
            return default;
        }

        return new AuthChangeResult(
            new AuthChange(rules.Revision, rules.IsEnabled) { Puts = puts, Removals = removals },
            null
        );
    }

    /// <summary>Builds the change that deletes an issuer and its people.</summary>
    public static AuthChangeResult RemoveIssuer(AuthView rules, AuthIssuer issuer) =>
        new(
            new AuthChange(rules.Revision, rules.IsEnabled)
            {
                Removals = [issuer, .. FindSignedOff(rules, rules.Preview([], [issuer]))],
            },
            null
        );

    /// <summary>
    /// The wanted issuer, with the old one's fetched keys and endpoints if they still come from the same place.
    /// </summary>
    private static AuthIssuer KeepFetched(AuthIssuer? old, AuthIssuer wanted)
    {
        if (
            old is null
            || old.Url != wanted.Url
            || old.KeysUrl != wanted.KeysUrl
            || old.HasFixedKeys != wanted.HasFixedKeys
        )
        {
            return wanted;
        }

        return wanted with
        {
            Keys = wanted.HasFixedKeys ? wanted.Keys : old.Keys,
            Endpoints = old.Endpoints,
        };
    }

    private static IEnumerable<AuthAccount> UsersOf(AuthView rules, IReadOnlyList<UserInfo> users)
    {
        long number = rules.NextAccountNumber;
        foreach (UserInfo user in users)
        {
            AuthAccount account = rules.FindUser(user.Name)
                ?? AuthService.NewAccount(rules, user.Name, isToken: false) with
                {
                    Number = number++,
                };

            // A user without a password accepts more certificates, so one that should have a password is locked until
            // it gets one.
            if (user.HasPassword && account.Secret.Length == 0)
            {
                account = account with { Secret = AuthAccount.LockedSecret, SecretRevision = rules.Revision + 1 };
            }

            yield return account with
            {
                Roles = user.Roles,
            };
        }
    }

    private static List<AuthRecord> FindUnlisted(AuthView rules, AuthRecord[] listed)
    {
        // Whatever would remain after removing the listed records is unlisted.
        AuthView rest = rules.Preview([], listed);
        return
        [
            .. rest.Roles.Where(role => role.Name != AuthRole.Root),
            .. rest.Accounts.Where(account => account.IsUser),
            .. rest.Issuers,
        ];
    }

    /// <summary>
    /// The single sign-on accounts that may have lost a role. The cluster does not keep their claims, so the accounts
    /// are deleted, and their owners sign on again.
    /// </summary>
    private static IEnumerable<AuthAccount> FindSignedOff(AuthView rules, AuthView after)
    {
        HashSet<string> narrowed =
        [
            .. rules.Issuers.Where(old => !GrantsAsMuch(after.FindIssuer(old.Name), old)).Select(old => old.Name),
        ];
        return rules.Accounts.Where(account => account.Issuer is { } issuer && narrowed.Contains(issuer));

        static bool GrantsAsMuch(AuthIssuer? issuer, AuthIssuer old) =>
            issuer is not null
            && issuer.Url == old.Url
            && issuer.ClientId == old.ClientId
            && old.Rules.Where(rule => rule.IsForPeople).All(rule => issuer.Rules.Any(rule.IsSameAs));
    }

    private static IEnumerable<AuthAccount> RevokeMissingRoles(AuthView after)
    {
        foreach (
            AuthAccount account in after.Accounts.Where(account =>
                AuthService.FindMissingRole(after, account.Roles) is not null
            )
        )
        {
            yield return account with
            {
                Roles = [.. account.Roles.Where(role => AuthService.FindMissingRole(after, [role]) is null)],
            };
        }
    }

    private static Problem? FindInconsistency(AuthView rules, AuthView after, WantedAccess wanted)
    {
        foreach (UserInfo user in wanted.Users)
        {
            if (AuthService.FindMissingRole(after, user.Roles) is { } missing)
            {
                return missing;
            }
        }

        if (wanted.Users.FirstOrDefault(user => rules.FindPerson(user.Name) is not null) is { } taken)
        {
            return new Problem(
                ProblemType.AuthConflict,
                $"'{taken.Name}' is the name of a person who signs on at an issuer. Choose another."
            );
        }

        foreach (AuthIssuer issuer in wanted.Issuers)
        {
            if (after.Issuers.FirstOrDefault(other => other.Url == issuer.Url && other.Name != issuer.Name) is { } twin)
            {
                return new Problem(
                    ProblemType.AuthConflict,
                    $"The issuers {issuer.Name} and {twin.Name} have the same URL. Give one of them all rules."
                );
            }

            foreach (IssuerRule rule in issuer.Rules)
            {
                if (FindMissingTarget(after, rule) is { } dangling)
                {
                    return dangling;
                }
            }
        }

        return null;
    }

    /// <summary>The error if the user or a role of a rule does not exist; otherwise null.</summary>
    public static Problem? FindMissingTarget(AuthView rules, IssuerRule rule)
    {
        if (!rule.IsForPeople && rules.FindUser(rule.User) is null)
        {
            return new Problem(
                ProblemType.UserNotFound,
                $"A rule names the user {UntrustedJson.Quote(rule.User)}, which does not exist. List it, or create it: kvctl user add NAME --no-password."
            );
        }

        return AuthService.FindMissingRole(rules, rule.Roles);
    }
}
