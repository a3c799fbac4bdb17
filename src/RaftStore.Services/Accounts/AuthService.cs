using RaftStore.Kv;
using RaftStore.Services.Audit;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;

namespace RaftStore.Services.Accounts;

/// <summary>
/// The decision on a request to change users, roles or tokens: either the change to apply, or an error.
/// </summary>
/// <param name="Change">The change; null if there is nothing to change.</param>
/// <param name="Problem">Why the change is refused; null if it is allowed.</param>
internal readonly record struct AuthChangeResult(AuthChange? Change, Problem? Problem)
{
    public static AuthChangeResult Refuse(ProblemType type, string detail) => new(null, new Problem(type, detail));

    /// <summary>Adds or replaces one record.</summary>
    public static AuthChangeResult Put(AuthView rules, AuthRecord record) =>
        new(new AuthChange(rules.Revision, rules.IsEnabled) { Puts = [record] }, null);

    /// <summary>Removes one record. A role is also revoked from every account.</summary>
    public static AuthChangeResult Remove(AuthView rules, AuthRecord record)
    {
        IEnumerable<AuthAccount> revoked = rules
            .Accounts.Where(account => record is AuthRole && account.Roles.Contains(record.Name))
            .Select(account => account with { Roles = [.. account.Roles.Where(name => name != record.Name)] });
        return new(new AuthChange(rules.Revision, rules.IsEnabled) { Removals = [record], Puts = [.. revoked] }, null);
    }
}

/// <summary>A new token.</summary>
/// <param name="Token">The secret token. The secret cannot be retrieved later.</param>
/// <param name="ExpiresMs">When the token expires, in milliseconds since 1970; 0 for never.</param>
internal sealed record NewToken(string Token, long ExpiresMs);

/// <summary>Shows and changes users, roles and tokens, for every API. Together, they are called the rules.</summary>
internal sealed class AuthService(
    LocalNode host,
    KvService store,
    Authorizer permissions,
    PasswordHashing passwords,
    Authenticator authenticator,
    ServerSettings settings
)
{
    /// <summary>True if permissions are checked, as far as this node knows.</summary>
    public bool IsEnabled => permissions.Rules is { IsEnabled: true };

    /// <summary>True if there is a user, a person or a role with that name, as far as this node knows.</summary>
    public bool Knows(string name) =>
        permissions.Rules is { } rules
        && (rules.FindUser(name) ?? rules.FindPerson(name) ?? (AuthRecord?)rules.FindRole(name)) is not null;

    private long NowMs => host.LeaderTimeMs;

    /// <summary>Performs a linearizable read of the users, roles and tokens.</summary>
    public async ValueTask<(AuthView? Rules, Problem? Problem)> ReadAsync(ServiceCallContext call)
    {
        ReadOutcome read = await store.ReadAsync(call, default);
        return (read.Problem is null ? read.View!.Table<AuthView>() : null, read.Problem);
    }

    /// <summary>Changes users, roles and tokens.</summary>
    /// <param name="decide">
    /// Decides what to change. The callback runs again if a concurrent request changes the users, roles or tokens
    /// first.
    /// </param>
    /// <returns>The error, or null on success.</returns>
    public async ValueTask<Problem?> ChangeAsync(ServiceCallContext call, Func<AuthView, AuthChangeResult> decide)
    {
        while (true)
        {
            (AuthView? rules, Problem? unread) = await ReadAsync(call);
            if (rules is null)
            {
                return unread;
            }

            AuthChangeResult decision = decide(rules);
            if (decision.Change is null)
            {
                return decision.Problem;
            }

            call.Audit?.Grants = AuditedGrants.Of(rules, decision.Change);
            if (Check(rules, decision.Change) is { } refused)
            {
                return refused;
            }

            // The change names the revision of the rules that it was decided on. If they have changed since, its
            // condition fails, and the loop decides again.
            ChangeOutcome outcome = await store.WriteAsync(call, decision.Change);
            if (outcome.Problem?.Type != ProblemType.ConditionFailed)
            {
                // Perform a linearizable read before responding, to ensure that this node has applied the change even
                // if another node proposed it.
                return outcome.Problem ?? (await ReadAsync(call with { Permission = RequiredPermission.None })).Problem;
            }
        }
    }

    /// <summary>Turns authentication on or off.</summary>
    public ValueTask<Problem?> SwitchAsync(ServiceCallContext call, bool isOn) =>
        ChangeAsync(call, rules => new AuthChangeResult(
            rules.IsEnabled == isOn ? null : new AuthChange(rules.Revision, isOn),
            null
        ));

    /// <summary>Creates a user, or changes an existing one.</summary>
    /// <param name="password">The new password; null to keep the present one.</param>
    /// <param name="roles">The names of the user's roles; null to keep the current roles.</param>
    /// <param name="condition">Whether the user must already exist, or must not exist.</param>
    public ValueTask<Problem?> PutUserAsync(
        ServiceCallContext call,
        string name,
        string? password,
        IReadOnlyList<string>? roles,
        KvConditionKind condition
    ) => PutUserAsync(call, name, roles, condition, _ => password is null ? default : passwords.HashAsync(password));

    /// <summary>Creates or changes a user, with a password hash that the caller provides.</summary>
    /// <param name="makeHash">
    /// A callback that computes the password hash, given the existing user (null for a new user). The callback returns
    /// the new hash, null to keep the current hash, or an error.
    /// </param>
    public async ValueTask<Problem?> PutUserAsync(
        ServiceCallContext call,
        string name,
        IReadOnlyList<string>? roles,
        KvConditionKind condition,
        Func<AuthAccount?, ValueTask<(string? Hash, Problem? Problem)>> makeHash
    )
    {
        call.Audit?.NoteAbout(string.Join(", role ", [name, .. roles ?? []]));

        // Refuse early, because hashing is slow.
        (AuthView? current, Problem? unread) = await ReadAsync(call);
        if ((unread ?? AuthorizeUserChange(call, current!, name, roles)) is { } refused)
        {
            return refused;
        }

        bool isAdministrator = permissions.Check(call with { Permission = RequiredPermission.Auth }, current!) is null;
        if (!isAdministrator && passwords.CountOwnChange(name) is { } tooOften)
        {
            return tooOften;
        }

        (string? hash, Problem? unusable) = await makeHash(current!.FindUser(name));

        // Users may change their own password without the permission 'auth', so the change takes the cluster's account,
        // but keeps the caller's expiry. It is applied only if the rules are still those by which AuthorizeUserChange
        // has checked the real caller.
        Caller elevated = call.Caller with { Account = AuthAccount.ClusterNumber };
        return unusable ?? await ChangeAsync(call with { Caller = elevated }, Decide);

        AuthChangeResult Decide(AuthView rules)
        {
            if (AuthorizeUserChange(call, rules, name, roles) is { } denied)
            {
                return new AuthChangeResult(null, denied);
            }

            return (condition, rules.FindUser(name)) switch
            {
                (KvConditionKind.NotExists, not null) => AuthChangeResult.Refuse(
                    ProblemType.ConditionFailed,
                    $"There is a user '{name}' already."
                ),
                (KvConditionKind.Exists, null) => AuthChangeResult.Refuse(
                    ProblemType.UserNotFound,
                    $"There is no user '{name}'."
                ),
                (KvConditionKind.ModRevisionIs, _) => AuthChangeResult.Refuse(
                    ProblemType.InvalidCondition,
                    "Users have no revisions: use '*'."
                ),
                _ => ChangeUser(rules, name, hash, roles),
            };
        }
    }

    /// <summary>Builds the change that creates or updates a user, or returns an error.</summary>
    /// <param name="hash">The hash of the new password; null to keep the current password.</param>
    /// <param name="roles">The new roles; null to keep the current roles.</param>
    public static AuthChangeResult ChangeUser(AuthView rules, string name, string? hash, IReadOnlyList<string>? roles)
    {
        if (FindMissingRole(rules, roles) is { } missing)
        {
            return new AuthChangeResult(null, missing);
        }

        if (rules.FindPerson(name) is { } person)
        {
            return AuthChangeResult.Refuse(
                ProblemType.AuthConflict,
                $"'{name}' signs on at the issuer {person.Issuer}, whose rules decide the roles. See kvctl issuer list."
            );
        }

        AuthAccount user = rules.FindUser(name) ?? NewAccount(rules, name, isToken: false);
        user = user with { Roles = roles ?? user.Roles };
        if (hash is not null)
        {
            user = user with { Secret = hash, SecretRevision = rules.Revision + 1 };
        }

        return AuthChangeResult.Put(rules, user);
    }

    /// <summary>Creates a machine token.</summary>
    /// <param name="lifeMs">The token's lifetime in milliseconds; 0 for no expiry.</param>
    public async ValueTask<(NewToken? Made, Problem? Problem)> MakeTokenAsync(
        ServiceCallContext call,
        string name,
        IReadOnlyList<string> roles,
        long lifeMs
    )
    {
        // The expiry is computed from the leader's time, which a node that has just started learns from this read.
        (_, Problem? unread) = await ReadAsync(call);
        if (unread is not null)
        {
            return (null, unread);
        }

        NewToken made = new(TokenHash.NewToken(host), lifeMs == 0 ? 0 : NowMs + lifeMs);
        Problem? refused = await ChangeAsync(call, rules => AddToken(rules, name, roles, made));
        return refused is null ? (made, null) : (null, refused);
    }

    private static AuthChangeResult AddToken(AuthView rules, string name, IReadOnlyList<string> roles, NewToken made)
    {
        if (rules.FindToken(name) is not null)
        {
            return AuthChangeResult.Refuse(
                ProblemType.AuthConflict,
                $"There is a token '{name}' already. Delete it first, or choose another name."
            );
        }

        if (FindMissingRole(rules, roles) is { } missing)
        {
            return new AuthChangeResult(null, missing);
        }

        AuthAccount account = NewAccount(rules, name, isToken: true) with
        {
            Roles = roles,
            Secret = TokenHash.Of(made.Token).ToString(),
            ExpiresMs = made.ExpiresMs,
        };
        return AuthChangeResult.Put(rules, account);
    }

    /// <summary>
    /// Checks a user's password and issues a token. A JWT that is given as the password is its own token.
    /// </summary>
    public async ValueTask<(NewToken? Made, Problem? Problem)> LogInAsync(
        ServiceCallContext asked,
        string user,
        string password,
        CancellationToken cancellationToken
    )
    {
        if (authenticator.IsJwt(user, password))
        {
            return await AcceptJwtAsync(asked, password);
        }

        asked.Audit?.NoteAbout(user);

        // Read the latest user accounts from the cluster, because this node may be behind.
        ServiceCallContext call = new(Caller.Cluster, RequiredPermission.Authenticated)
        {
            WaitsForLeader = asked.WaitsForLeader,
        };
        (AuthView? rules, Problem? unread) = await ReadAsync(call);
        if (rules is null)
        {
            return (null, unread);
        }

        (Caller caller, Problem? wrong) = await authenticator.LogInAsync(
            user,
            password,
            new Caller(Account: 0, Name: null, asked.Caller.From),
            cancellationToken
        );
        if (wrong is not null || !permissions.PermissionsOf(caller).IsAuthenticated)
        {
            return (
                null,
                wrong ?? new Problem(ProblemType.Unauthenticated, "The user or the password has just been changed.")
            );
        }

        return await IssueLoginAsync(call, caller.Account, caller.SecretRevision);
    }

    /// <summary>Issues a login token for an account whose owner has already been authenticated.</summary>
    /// <param name="call">A call of the cluster itself.</param>
    public async ValueTask<(NewToken? Made, Problem? Problem)> IssueLoginAsync(
        ServiceCallContext call,
        long account,
        long secretRevision
    )
    {
        NewToken made = new(TokenHash.NewToken(host), NowMs + settings.LoginMs);
        LoginSession login = new(TokenHash.Of(made.Token).Value, account, secretRevision, made.ExpiresMs);
        ChangeOutcome outcome = await store.WriteAsync(call, new LoginCommand(login, NowMs));
        return outcome.Problem is { } refused ? (null, refused) : (made, null);
    }

    /// <summary>Ends the caller's login on all nodes. The account's other logins stay.</summary>
    public async ValueTask<Problem?> LogOutAsync(ServiceCallContext asked)
    {
        Caller caller = asked.Caller;
        if (caller.Login == 0)
        {
            return caller.IsAuthenticated
                ? new Problem(
                    ProblemType.AuthConflict,
                    "Only a login can be logged out. Delete a machine token instead."
                )
                : Authorizer.LoginEnded();
        }

        // The last read waits until this node has applied the logout.
        ServiceCallContext call = new(Caller.Cluster, RequiredPermission.Authenticated);
        LoginSession ended = new(caller.Login, caller.Account, caller.SecretRevision, Credential.EndedMs);
        return (await ReadAsync(asked)).Problem
            ?? (await store.WriteAsync(call, LoginCommand.Extend(ended))).Problem
            ?? (await ReadAsync(call)).Problem;
    }

    private async ValueTask<(NewToken? Made, Problem? Problem)> AcceptJwtAsync(ServiceCallContext asked, string token)
    {
        (Caller caller, Problem? refused) = await authenticator.VerifyJwtAsync(token, asked.Caller);
        if (refused is not null || caller.Jwt is not { } jwt)
        {
            return (null, refused);
        }

        asked.Audit?.NoteAbout(caller.Name);
        asked.Audit?.Jwt = (jwt.Issuer, jwt.Subject);
        return (new NewToken(token, caller.ExpiresMs), null);
    }

    /// <summary>
    /// Changing a user requires the 'auth' permission, unless the user only changes their own existing password.
    /// </summary>
    private Problem? AuthorizeUserChange(
        in ServiceCallContext call,
        AuthView rules,
        string name,
        IReadOnlyList<string>? roles
    )
    {
        // A JWT must not be exchanged for a password, which would outlive it.
        if (
            rules.FindUser(name) is { Secret.Length: > 0 } user
            && user.Number == call.Caller.Account
            && call.Caller.Jwt is null
            && (roles is null || roles.SequenceEqual(user.Roles))
        )
        {
            return permissions.Check(call with { Permission = RequiredPermission.Authenticated }, rules);
        }

        return permissions.Check(call with { Permission = RequiredPermission.Auth }, rules);
    }

    /// <summary>An account without a secret or roles, with the next number.</summary>
    public static AuthAccount NewAccount(AuthView rules, string name, bool isToken) =>
        new(name, isToken, rules.NextAccountNumber, Secret: "", SecretRevision: 0, ExpiresMs: 0, Roles: []);

    /// <summary>The error if one of these roles does not exist; otherwise null.</summary>
    public static Problem? FindMissingRole(AuthView rules, IReadOnlyList<string>? roles) =>
        roles?.FirstOrDefault(role => role != AuthRole.Root && rules.FindRole(role) is null) is { } missing
            ? new Problem(ProblemType.RoleNotFound, $"There is no role '{missing}'. Create it first.")
            : null;

    /// <summary>
    /// Checks that a root user remains after the change, and that the change stays within the limits.
    /// </summary>
    /// <returns>The error, or null.</returns>
    public Problem? Check(AuthView rules, AuthChange change)
    {
        AuthView after = rules.Preview(change.Puts, change.Removals);

        // Rules that already have too many records may still change, as long as they do not grow.
        if (
            change.Puts.Any(record => record.EncodedBytes > AuthRecord.MaxBytes)
            || after.RecordCount > Math.Max(rules.RecordCount, AuthView.MaxRecords)
        )
        {
            return new Problem(
                ProblemType.AuthConflict,
                $"There may be {AuthView.MaxRecords} users, roles, tokens and issuers, of {AuthRecord.MaxBytes >> 10} KiB each."
            );
        }

        if (change.Encode().Length > HardLimits.MaxValueBytes)
        {
            return new Problem(
                ProblemType.AuthConflict,
                "This changes more accounts than fit into one log entry. Take the role from some of them first."
            );
        }

        foreach (AuthIssuer issuer in after.Issuers)
        {
            // An issuer's rule must not outlive the user or role that it names. It would apply to the next one that is
            // created with that name.
            if (
                issuer.Rules.FirstOrDefault(rule => AccessPlan.FindMissingTarget(after, rule) is not null) is { } orphan
            )
            {
                string target = orphan.IsForPeople
                    ? $"the roles '{string.Join(", ", orphan.Roles)}'"
                    : $"the user '{orphan.User}'";
                return new Problem(
                    ProblemType.AuthConflict,
                    $"A rule of the issuer {issuer.Name} names {target}. First remove it with kvctl issuer unmap."
                );
            }
        }

        if (
            !change.IsEnabled
            || after.Accounts.Any(CanLogInAsRoot)
            || after.Issuers.Any(issuer => AdmitsRoot(rules, after, issuer))
        )
        {
            return null;
        }

        return new Problem(
            ProblemType.AuthConflict,
            "With authentication, a user with the role 'root' must be able to log in: with a password, with a certificate if --tls-client-ca is given, or "
                + "by an unchanged rule that comes first in its issuer. Add one with 'kvctl user add NAME --role root'."
        );
    }

    /// <summary>
    /// True if an issuer still lets somebody log in as root after a change. The cluster cannot know which tokens exist.
    /// So a rule counts only if no other user's rule comes before it, and if this change leaves its claims and an
    /// audience as they were.
    /// </summary>
    private static bool AdmitsRoot(AuthView before, AuthView after, AuthIssuer issuer)
    {
        AuthIssuer? old = before.FindIssuerByUrl(issuer.Url);
        if (old is null || issuer.Keys.Count == 0 || !issuer.Audiences.Intersect(old.Audiences).Any())
        {
            return false;
        }

        return issuer
            .Rules.Where(rule => !rule.IsForPeople)
            .TakeWhile(rule => after.FindUser(rule.User)!.Roles.Contains(AuthRole.Root))
            .Any(rule => old.Rules.Any(rule.IsSameAs));
    }

    private bool CanLogInAsRoot(AuthAccount user) =>
        user.IsUser
        && user.Roles.Contains(AuthRole.Root)
        && (user.HasPassword || (user.Secret.Length == 0 && settings.Tls?.Authorities is not null));
}
