using System.Text.Json;
using RaftStore.Contracts;
using RaftStore.Services.Audit;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Accounts;

/// <summary>Applies an access file, which declares the wanted roles, users and issuers, in one atomic change.</summary>
internal sealed class AccessService(LocalNode host, AuthService auth, IssuerKeys keys, ServerSettings settings)
{
    /// <summary>
    /// Makes the roles, users and issuers equal to those that are wanted, and then fetches the keys of the listed
    /// issuers.
    /// </summary>
    /// <param name="isDryRun">True to make all checks, but no change.</param>
    /// <param name="revision">The revision that the rules must have; null for any.</param>
    public async ValueTask<(ApplyAccessResponse? Result, Problem? Problem)> ApplyAsync(
        ServiceCallContext call,
        WantedAccess wanted,
        bool isDryRun,
        long? revision
    )
    {
        // The callback runs again after a concurrent change. These keep what its last run has found.
        AccessChange[] changes = [];
        string[] warnings = [];
        Problem? refused = await auth.ChangeAsync(call, rules =>
        {
            if (revision is not null && revision != rules.Revision)
            {
                return AuthChangeResult.Refuse(
                    ProblemType.ConditionFailed,
                    "The users, roles or issuers have changed since they were read."
                );
            }

            AuthChangeResult plan = AccessPlan.Of(rules, wanted);
            changes = plan.Change is null ? [] : Describe(rules, plan.Change);
            warnings =
            [
                .. DescribeLocked(rules.Preview(plan.Change?.Puts ?? [], []), wanted),
                .. wanted.Issuers.SelectMany(DescribeShadowedRules),
            ];

            // A dry run returns no change, so ChangeAsync would skip the checks. Make them here.
            return isDryRun && plan.Change is not null
                ? new AuthChangeResult(null, auth.Check(rules, plan.Change))
                : plan;
        });
        if (refused is not null)
        {
            return (null, refused);
        }

        if (isDryRun)
        {
            return (new ApplyAccessResponse(changes, warnings), null);
        }

        return (new ApplyAccessResponse(changes, [.. warnings, .. await RefreshAsync(wanted.Issuers)]), null);
    }

    /// <summary>
    /// Fetches the issuers' keys, but waits for only a third of the request timeout. The change is already made, so an
    /// issuer that hangs must not make the request time out.
    /// </summary>
    /// <returns>The warnings.</returns>
    private async Task<List<string>> RefreshAsync(IReadOnlyList<AuthIssuer> issuers)
    {
        Task[] refreshes = [.. issuers.Select(issuer => keys.RefreshAsync(issuer.Name))];
        await Task.WhenAny(
            Task.WhenAll(refreshes),
            host.DelayAsync(settings.RequestTimeoutMs / 3, CancellationToken.None)
        );
        List<string> warnings = [];
        foreach ((AuthIssuer issuer, Task refresh) in issuers.Zip(refreshes))
        {
            string? failure = refresh.IsCompleted
                ? keys.FailureOf(issuer.Name)
                : $"The issuer {issuer.Name} has not responded yet.";
            if (failure is not null)
            {
                warnings.Add($"{failure} The nodes will try again.");
            }
        }

        return warnings;
    }

    private static string[] DescribeLocked(AuthView after, WantedAccess wanted) =>
        [
            .. wanted
                .Users.Where(user => after.FindUser(user.Name)?.Secret == AuthAccount.LockedSecret)
                .Select(user =>
                    $"The user {user.Name} has no password yet. Set one with kvctl user password. For a certificate without a common name, delete the user, "
                    + "and list it without hasPassword."
                ),
        ];

    /// <summary>
    /// Warns of rules that never apply. The first matching rule names a token's user, so a rule is useless if an
    /// earlier one matches whatever it does.
    /// </summary>
    private static IEnumerable<string> DescribeShadowedRules(AuthIssuer issuer)
    {
        List<IssuerRule> rules = [.. issuer.Rules];
        for (int i = 0; i < rules.Count; i++)
        {
            IssuerRule rule = rules[i];

            // A rule for a user covers itself, so for such a rule the search ends at i at the latest.
            int first = rules.FindIndex(other =>
                !other.IsForPeople && other.Claims.All(wide => rule.Claims.Any(narrow => Covers(wide, narrow)))
            );
            if (!rule.IsForPeople && first < i && rules[first].User != rule.User)
            {
                yield return $"Rule {i + 1} of the issuer {issuer.Name} never applies, because rule {first + 1} matches its tokens first, as the user "
                    + $"{rules[first].User}. Remove that rule with kvctl issuer unmap, and add it again so that it comes last.";
            }
        }

        static bool Covers(ClaimPattern wide, ClaimPattern narrow) =>
            wide == narrow
            || (
                wide.Path == narrow.Path
                && wide.Value.EndsWith('*')
                && narrow.Value.StartsWith(wide.Value[..^1], StringComparison.Ordinal)
            );
    }

    private static AccessChange[] Describe(AuthView rules, AuthChange change) =>
        [
            .. change.Puts.Select(record => Describe(rules.FindSameAs(record), record)),
            .. change.Removals.Select(record => Describe(record, after: null)),
        ];

    private static AccessChange Describe(AuthRecord? before, AuthRecord? after)
    {
        AuthRecord record = (after ?? before)!;
        string action = (before, after) switch
        {
            (null, _) => "add",
            (_, null) => "delete",
            _ => "change",
        };
        string[] old = AuditedGrants.GrantsOf(before);
        string[] now = AuditedGrants.GrantsOf(after);
        return new AccessChange(
            action,
            AuditedGrants.KindOf(record),
            record.Name,
            Parse(now.Except(old)),
            Parse(old.Except(now))
        );

        static JsonElement[] Parse(IEnumerable<string> grants) => [.. grants.Select(grant => JsonElement.Parse(grant))];
    }
}
