namespace RaftStore.Client;

/// <summary>
/// Manages users, roles, tokens and issuers. Thread-safe. Except for <see cref="IsEnabledAsync"/>,
/// <see cref="LogInAsync"/> and <see cref="LogOutAsync"/>, all calls need the permission <c>auth</c>.
/// </summary>
/// <remarks>
/// A change whose response is lost fails with <see cref="WriteOutcome.Unknown"/>. It is not retried, because it has no
/// idempotency key: the first attempt could arrive after the retry, and bring back a permission revoked since.
/// </remarks>
public sealed class AuthClient
{
    private const string Target = "/v1/auth";

    private readonly RequestRunner _runner;

    internal AuthClient(RequestRunner runner) => _runner = runner;

    /// <summary>Whether authentication is enabled.</summary>
    public async Task<bool> IsEnabledAsync(CancellationToken cancellationToken = default) =>
        (
            await _runner
                .RunAsync(ApiRequest.Get(Target), ApiJson.Default.AuthStatus, cancellationToken)
                .ConfigureAwait(false)
        ).Enabled;

    /// <summary>
    /// Enables or disables authentication. Enabling authentication requires a user with the role <c>root</c>.
    /// </summary>
    public Task SwitchAsync(bool isOn, CancellationToken cancellationToken = default) =>
        WriteAsync(ApiRequest.Write(HttpMethod.Post, Target + (isOn ? "/enable" : "/disable")), cancellationToken);

    /// <summary>Exchanges a user's password for a token.</summary>
    /// <exception cref="RaftStoreException">
    /// Status 401: the name or the password is wrong. Status 429: too many logins failed.
    /// </exception>
    public async Task<TokenInfo> LogInAsync(string user, string password, CancellationToken cancellationToken = default)
    {
        ApiRequest call = ApiRequest
            .Write(HttpMethod.Post, Target + "/login")
            .WithJson(new(user, password), ApiJson.Default.LoginRequest);

        // A login is safe to retry. While the client is being disposed of, it may need to log in to release its locks.
        call = call with { IsAnonymous = true, IsRepeatable = true, IsCleanup = true };
        NewTokenResponse login = await _runner
            .RunAsync(call, ApiJson.Default.NewTokenResponse, cancellationToken)
            .ConfigureAwait(false);
        return new TokenInfo(user, Roles: [], login.Expires, login.Token);
    }

    /// <summary>
    /// Ends the login whose token this client sends, on all nodes. A login that has already ended is no error.
    /// </summary>
    /// <exception cref="RaftStoreException">
    /// The login may still be valid. Status 409: the token is not a login.
    /// </exception>
    public async Task LogOutAsync(CancellationToken cancellationToken = default)
    {
        ApiRequest call = ApiRequest.Write(HttpMethod.Post, Target + "/logout") with { IsRepeatable = true };
        ApiResponse response = await _runner.RunAsync(call, cancellationToken).ConfigureAwait(false);

        // A proxy's 401 has no type, and says nothing about the login.
        if (response is not { Status: 401, Problem.Type: not null })
        {
            response.EnsureSuccess();
        }
    }

    /// <summary>Lists the users.</summary>
    public async Task<IReadOnlyList<UserInfo>> ListUsersAsync(CancellationToken cancellationToken = default) =>
        (
            await _runner
                .RunAsync(ApiRequest.Get(Target + "/users"), ApiJson.Default.UserList, cancellationToken)
                .ConfigureAwait(false)
        ).Users;

    /// <summary>Creates a user, or changes one.</summary>
    /// <param name="password">
    /// Null to keep the current password. A user without a password must authenticate with a client certificate issued
    /// to the user's name.
    /// </param>
    /// <param name="roles">Null to keep the current roles.</param>
    /// <param name="condition">An optional precondition: the user must already exist, or must not exist yet.</param>
    /// <exception cref="RaftStoreException">
    /// Status 412: the user exists. Status 404: the user does not exist.
    /// </exception>
    public Task PutUserAsync(
        string name,
        string? password,
        IReadOnlyList<string>? roles,
        WriteCondition condition = default,
        CancellationToken cancellationToken = default
    )
    {
        ApiRequest call = Change(HttpMethod.Put, "users", name)
            .WithJson(new(password, roles), ApiJson.Default.PutUserRequest);
        return WriteAsync(call with { Condition = condition.Header }, cancellationToken);
    }

    /// <summary>Deletes a user, and revokes the user's login tokens.</summary>
    /// <returns>False if the user does not exist.</returns>
    public Task<bool> DeleteUserAsync(string name, CancellationToken cancellationToken = default) =>
        DeleteAsync("users", name, cancellationToken);

    /// <summary>Lists the roles.</summary>
    public async Task<IReadOnlyList<RoleInfo>> ListRolesAsync(CancellationToken cancellationToken = default) =>
        (
            await _runner
                .RunAsync(ApiRequest.Get(Target + "/roles"), ApiJson.Default.RoleList, cancellationToken)
                .ConfigureAwait(false)
        ).Roles;

    /// <summary>Creates a role, or replaces its permissions.</summary>
    public Task PutRoleAsync(RoleInfo role, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(role);
        ApiRequest call = Change(HttpMethod.Put, "roles", role.Name)
            .WithJson(new(role.Permissions, role.Admin), ApiJson.Default.PutRoleRequest);
        return WriteAsync(call, cancellationToken);
    }

    /// <summary>Deletes a role, and removes it from all users and tokens.</summary>
    /// <returns>False if the role does not exist.</returns>
    public Task<bool> DeleteRoleAsync(string name, CancellationToken cancellationToken = default) =>
        DeleteAsync("roles", name, cancellationToken);

    /// <summary>Lists the machine tokens, without their secrets.</summary>
    public async Task<IReadOnlyList<TokenInfo>> ListTokensAsync(CancellationToken cancellationToken = default) =>
        (
            await _runner
                .RunAsync(ApiRequest.Get(Target + "/tokens"), ApiJson.Default.TokenList, cancellationToken)
                .ConfigureAwait(false)
        ).Tokens;

    /// <summary>Creates a token for a machine.</summary>
    /// <param name="ttl">The token's time to live; null if it never expires.</param>
    /// <returns>The new token. The token's secret (<see cref="TokenInfo.Token"/>) cannot be retrieved later.</returns>
    public async Task<TokenInfo> MakeTokenAsync(
        string name,
        IReadOnlyList<string> roles,
        TimeSpan? ttl = null,
        CancellationToken cancellationToken = default
    )
    {
        CreateTokenRequest body = new(name, roles, ttl is { } lifetime ? ApiDuration.Format(lifetime) : null);
        ApiRequest call = ApiRequest
            .Write(HttpMethod.Post, Target + "/tokens")
            .WithJson(body, ApiJson.Default.CreateTokenRequest);
        NewTokenResponse created = await _runner
            .RunAsync(call, ApiJson.Default.NewTokenResponse, cancellationToken)
            .ConfigureAwait(false);
        return new TokenInfo(name, roles, created.Expires, created.Token);
    }

    /// <summary>Deletes a machine token.</summary>
    /// <returns>False if the token does not exist.</returns>
    public Task<bool> DeleteTokenAsync(string name, CancellationToken cancellationToken = default) =>
        DeleteAsync("tokens", name, cancellationToken);

    /// <summary>
    /// Lists the issuers whose tokens are logins. To add or change one, use <see cref="ApplyAsync"/>.
    /// </summary>
    public Task<IssuerList> ListIssuersAsync(CancellationToken cancellationToken = default) =>
        _runner.RunAsync(ApiRequest.Get(Target + "/issuers"), ApiJson.Default.IssuerList, cancellationToken);

    /// <summary>
    /// Deletes an issuer. Its tokens stop working at once, and the people who have signed on there are deleted.
    /// </summary>
    /// <returns>False if the issuer does not exist.</returns>
    public Task<bool> DeleteIssuerAsync(string name, CancellationToken cancellationToken = default) =>
        DeleteAsync("issuers", name, cancellationToken);

    /// <summary>Reads all roles, users and issuers, without secrets.</summary>
    public Task<AccessFile> ExportAsync(CancellationToken cancellationToken = default) =>
        _runner.RunAsync(ApiRequest.Get(Target + "/access"), ApiJson.Default.AccessFile, cancellationToken);

    /// <summary>Creates or changes roles, users and issuers, in one change.</summary>
    /// <exception cref="RaftStoreException">
    /// Status 400 or 404: a record is invalid, or names a user or role that does not exist. Status 409: no
    /// administrator could log in afterwards. Status 412: the revision has changed.
    /// </exception>
    public Task<ApplyAccessResponse> ApplyAsync(
        ApplyAccessRequest request,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(request);
        ApiRequest call = ApiRequest
            .Write(HttpMethod.Post, Target + "/access")
            .WithJson(request, ApiJson.Default.ApplyAccessRequest);
        return _runner.RunAsync(
            call with
            {
                IsRepeatable = request.DryRun,
            },
            ApiJson.Default.ApplyAccessResponse,
            cancellationToken
        );
    }

    private static ApiRequest Change(HttpMethod method, string kind, string name)
    {
        if (name is "." or "..")
        {
            string detail =
                $"A URL cannot name '{name}'. If etcd's API has created it, change or delete it with etcdctl.";
            throw new RaftStoreException(RaftStoreErrorCode.InvalidRequest, WriteOutcome.NotApplied, detail)
            {
                Status = 400,
                Detail = detail,
            };
        }

        return ApiRequest.Write(method, $"{Target}/{kind}/{Uri.EscapeDataString(name)}");
    }

    private async Task WriteAsync(ApiRequest call, CancellationToken cancellationToken) =>
        (await _runner.RunAsync(call, cancellationToken).ConfigureAwait(false)).EnsureSuccess();

    private async Task<bool> DeleteAsync(string kind, string name, CancellationToken cancellationToken)
    {
        ApiResponse response = await _runner
            .RunAsync(Change(HttpMethod.Delete, kind, name), cancellationToken)
            .ConfigureAwait(false);
        if (response.Code == RaftStoreErrorCode.NotFound)
        {
            return false;
        }

        response.EnsureSuccess();
        return true;
    }
}
