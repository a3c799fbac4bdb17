using RaftStore.Contracts;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.Accounts;

namespace RaftStore.Server.Api.Http.Auth;

/// <summary><c>/v1/auth</c>: users, roles and tokens, and whether authentication is enabled.</summary>
internal sealed class AuthEndpoints(AuthService auth, CommonHeaders common)
{
    private static Problem NoUser(string name) => new(ProblemType.UserNotFound, $"There is no user '{name}'.");

    private static Problem NoRole(string name) => new(ProblemType.RoleNotFound, $"There is no role '{name}'.");

    /// <summary>
    /// Reads the name from the path. Only new names are validated, because names created through etcd's API may have
    /// any characters.
    /// </summary>
    private Problem? NameIn(ApiRequest request, out string name)
    {
        name = AuthJson.NameIn(request);
        return auth.Knows(name) ? null : AuthJson.CheckName(name);
    }

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Auth", "auth", RequiredPermission.Auth);
        routes
            .MapGetAndHead("/v1/auth", StatusAsync)
            .RequirePermission(RequiredPermission.None)
            .Describe<AuthStatus>("Show whether authentication is enabled");
        routes
            .MapPost("/v1/auth/enable", (context, request) => SwitchAsync(context, request, isOn: true))
            .Describe<AuthStatus>("Enable authentication");
        routes
            .MapPost("/v1/auth/disable", (context, request) => SwitchAsync(context, request, isOn: false))
            .Describe<AuthStatus>("Disable authentication");
        routes
            .MapPost<LoginRequest>("/v1/auth/login", LogInAsync)
            .RequirePermission(RequiredPermission.None)
            .WithMetricName("login")
            .Describe<LoginRequest, NewTokenResponse>("Exchange a password for a token");
        routes
            .MapPost("/v1/auth/logout", LogOutAsync)
            .RequirePermission(RequiredPermission.Authenticated)
            .Describe<NameResponse>("End the caller's login");

        routes
            .MapGetAndHead("/v1/auth/users", auth.Show(common, AuthJson.ToUserList))
            .Describe<UserList>("List the users");

        // OrSelf admits every user, so that they can change their own password. The handlers for GET and DELETE demand
        // the Auth permission again.
        RouteGroupBuilder user = routes
            .MapGroup("")
            .RequirePermission(RequiredPermission.Auth | RequiredPermission.OrSelf);
        user.MapGetAndHead("/v1/auth/users/{name}", GetUserAsync).Describe<UserInfo>("Read a user");
        user.MapPut("/v1/auth/users/{name}", PutUserAsync)
            .Describe<PutUserRequest, NameResponse>(
                "Create or change a user",
                [Parameters.IfMatch, Parameters.IfNoneMatch]
            );
        user.MapDelete("/v1/auth/users/{name}", DeleteUserAsync).Describe<NameResponse>("Delete a user");

        routes
            .MapGetAndHead(
                "/v1/auth/roles",
                auth.Show(common, rules => new RoleList([.. rules.Roles.Select(AuthJson.ToRoleInfo)]))
            )
            .Describe<RoleList>("List the roles");
        routes.MapGetAndHead("/v1/auth/roles/{name}", GetRoleAsync).Describe<RoleInfo>("Read a role");
        routes
            .MapPut("/v1/auth/roles/{name}", PutRoleAsync)
            .Describe<PutRoleRequest, NameResponse>("Create or change a role");
        routes.MapDelete("/v1/auth/roles/{name}", DeleteRoleAsync).Describe<NameResponse>("Delete a role");

        routes
            .MapGetAndHead("/v1/auth/tokens", auth.Show(common, AuthJson.ToTokenList))
            .Describe<TokenList>("List the tokens");
        routes
            .MapPost<CreateTokenRequest>("/v1/auth/tokens", CreateTokenAsync)
            .Describe<CreateTokenRequest, NewTokenResponse>("Create a token for a machine");
        routes.MapDelete("/v1/auth/tokens/{name}", DeleteTokenAsync).Describe<NameResponse>("Delete a token");
    }

    /// <summary>Handles <c>GET /v1/auth</c>.</summary>
    private ValueTask<Problem?> StatusAsync(HttpContext context, ApiRequest request) =>
        new(Write(context, new AuthStatus(auth.IsEnabled)));

    /// <summary>Handles <c>POST /v1/auth/enable</c> and <c>/disable</c>.</summary>
    private async ValueTask<Problem?> SwitchAsync(HttpContext context, ApiRequest request, bool isOn) =>
        await auth.SwitchAsync(request.Call, isOn) ?? Write(context, new AuthStatus(isOn));

    /// <summary>Handles <c>POST /v1/auth/login</c>.</summary>
    private async ValueTask<Problem?> LogInAsync(HttpContext context, ApiRequest request, LoginRequest body)
    {
        (NewToken? made, Problem? refused) = await auth.LogInAsync(
            request.Call,
            body.User,
            body.Password,
            context.RequestAborted
        );
        return refused ?? Write(context, AuthJson.ToResponse(made!));
    }

    /// <summary>Handles <c>POST /v1/auth/logout</c>.</summary>
    private async ValueTask<Problem?> LogOutAsync(HttpContext context, ApiRequest request) =>
        await auth.LogOutAsync(request.Call) ?? Write(context, new NameResponse(request.Call.Caller.Name!));

    /// <summary>Handles <c>GET /v1/auth/users/{name}</c>.</summary>
    private async ValueTask<Problem?> GetUserAsync(HttpContext context, ApiRequest request)
    {
        if (NameIn(request, out string name) is { } malformed)
        {
            return await RefuseUserNameAsync(request, malformed);
        }

        ServiceCallContext call = request.Call with { Permission = RequiredPermission.Auth };
        (AuthView? rules, Problem? refused) = await auth.ReadAsync(call);
        if (refused is not null)
        {
            return refused;
        }

        return (rules!.FindUser(name) ?? rules.FindPerson(name)) is { } user
            ? Write(context, AuthJson.ToUserInfo(user))
            : NoUser(name);
    }

    /// <summary>Handles <c>PUT /v1/auth/users/{name}</c>.</summary>
    private async ValueTask<Problem?> PutUserAsync(HttpContext context, ApiRequest request)
    {
        // Check the request before the name, or its errors would reveal which names exist.
        (PutUserRequest body, Problem? invalid) = await JsonBody.ReadJsonAsync<PutUserRequest>(context, request);
        if ((EntityTags.TryParseForWrite(context.Request.Headers, out KvCondition condition) ?? invalid) is { } refused)
        {
            return refused;
        }

        if (NameIn(request, out string name) is { } malformed)
        {
            return await RefuseUserNameAsync(request, malformed);
        }

        return await auth.PutUserAsync(request.Call, name, body.Password, body.Roles, condition.Kind)
            ?? Write(context, new NameResponse(name));
    }

    /// <summary>Handles <c>DELETE /v1/auth/users/{name}</c>.</summary>
    private async ValueTask<Problem?> DeleteUserAsync(HttpContext context, ApiRequest request)
    {
        if (NameIn(request, out string name) is { } malformed)
        {
            return await RefuseUserNameAsync(request, malformed);
        }

        request = request with { Permission = RequiredPermission.Auth };
        return await RemoveAsync(
            context,
            request,
            name,
            rules => rules.FindUser(name) ?? rules.FindPerson(name),
            NoUser(name)
        );
    }

    /// <summary>
    /// The error for a malformed name reveals that there is no such user, so only a caller who may list users gets it.
    /// </summary>
    private async ValueTask<Problem?> RefuseUserNameAsync(ApiRequest request, Problem malformed) =>
        (await auth.ReadAsync(request.Call with { Permission = RequiredPermission.Auth })).Problem ?? malformed;

    /// <summary>Handles <c>GET /v1/auth/roles/{name}</c>.</summary>
    private async ValueTask<Problem?> GetRoleAsync(HttpContext context, ApiRequest request)
    {
        if (NameIn(request, out string name) is { } malformed)
        {
            return malformed;
        }

        (AuthView? rules, Problem? refused) = await auth.ReadAsync(request.Call);
        return refused
            ?? (rules!.FindRole(name) is { } role ? Write(context, AuthJson.ToRoleInfo(role)) : NoRole(name));
    }

    /// <summary>Handles <c>PUT /v1/auth/roles/{name}</c>.</summary>
    private async ValueTask<Problem?> PutRoleAsync(HttpContext context, ApiRequest request)
    {
        if (NameIn(request, out string name) is { } malformed)
        {
            return malformed;
        }

        if (name == AuthRole.Root)
        {
            return new Problem(ProblemType.AuthConflict, "The role 'root' may do everything and cannot be changed.");
        }

        (PutRoleRequest body, Problem? invalid) = await JsonBody.ReadJsonAsync<PutRoleRequest>(context, request);
        AuthRole changed = null!;
        return invalid
            ?? AuthJson.Validate(body, name, out changed)
            ?? await auth.ChangeAsync(request.Call, rules => AuthChangeResult.Put(rules, changed))
            ?? Write(context, new NameResponse(name));
    }

    /// <summary>Handles <c>DELETE /v1/auth/roles/{name}</c>.</summary>
    private async ValueTask<Problem?> DeleteRoleAsync(HttpContext context, ApiRequest request) =>
        NameIn(request, out string name)
        ?? await RemoveAsync(context, request, name, rules => rules.FindRole(name), NoRole(name));

    /// <summary>Handles <c>POST /v1/auth/tokens</c>.</summary>
    private async ValueTask<Problem?> CreateTokenAsync(HttpContext context, ApiRequest request, CreateTokenRequest body)
    {
        if (AuthJson.Validate(body, out long ttlMs) is { } malformed)
        {
            return malformed;
        }

        (NewToken? made, Problem? refused) = await auth.MakeTokenAsync(
            request.Call,
            body.Name,
            body.Roles ?? [],
            ttlMs
        );
        return refused ?? Write(context, AuthJson.ToResponse(made!, body.Name));
    }

    /// <summary>Handles <c>DELETE /v1/auth/tokens/{name}</c>.</summary>
    private async ValueTask<Problem?> DeleteTokenAsync(HttpContext context, ApiRequest request) =>
        NameIn(request, out string name)
        ?? await RemoveAsync(
            context,
            request,
            name,
            rules => rules.FindToken(name),
            new Problem(ProblemType.TokenNotFound, $"There is no token '{name}'.")
        );

    private async ValueTask<Problem?> RemoveAsync(
        HttpContext context,
        ApiRequest request,
        string name,
        Func<AuthView, AuthRecord?> find,
        Problem missing
    )
    {
        Problem? refused = await auth.ChangeAsync(request.Call, rules =>
            find(rules) is { } found ? AuthChangeResult.Remove(rules, found) : new AuthChangeResult(null, missing)
        );
        return refused ?? Write(context, new NameResponse(name));
    }

    private Problem? Write<T>(HttpContext context, T body) => common.WriteUncachedJson(context.Response, body);
}
