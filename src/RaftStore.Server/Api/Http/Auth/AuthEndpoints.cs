using System.Text.Json;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Server.Middleware;
using RaftStore.Services.Accounts;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Api.Http.Auth;

/// <summary><c>/v1/auth</c>: users, roles and tokens, and whether rights are checked.</summary>
internal sealed class AuthEndpoints(AuthService auth, BodyReader bodies, CommonHeaders common)
{
    private static Problem NoUser(string name) => new(ProblemType.UserNotFound, $"There is no user '{name}'.");

    private static Problem NoRole(string name) => new(ProblemType.RoleNotFound, $"There is no role '{name}'.");

    /// <summary>A new name must be plain. One that was made through etcd's API may be any.</summary>
    private Problem? NameIn(ApiRequest request, out string name)
    {
        ReadOnlySpan<char> path = request.Target.Path;
        name = Uri.UnescapeDataString(path[(path.LastIndexOf('/') + 1)..]);
        return QueryReader.ParseFlag(request.Target, known: null, out _) ?? (auth.Knows(name) ? null : AuthJson.CheckName(name));
    }

    /// <summary>Handles <c>GET /v1/auth</c>.</summary>
    public ValueTask<Problem?> StatusAsync(HttpContext context, ApiRequest request) => ValueTask.FromResult(
        QueryReader.ParseFlag(request.Target, known: null, out _) ?? Write(context, json => json.WriteBoolean("enabled"u8, auth.IsEnabled)));

    /// <summary>Handles <c>POST /v1/auth/enable</c> and <c>/disable</c>.</summary>
    public async ValueTask<Problem?> SwitchAsync(HttpContext context, ApiRequest request, bool isOn) =>
        QueryReader.ParseFlag(request.Target, known: null, out _) ?? await auth.SwitchAsync(request.Call, isOn)
        ?? Write(context, json => json.WriteBoolean("enabled"u8, isOn));

    /// <summary>Handles <c>POST /v1/auth/login</c>.</summary>
    public async ValueTask<Problem?> LogInAsync(HttpContext context, ApiRequest request)
    {
        AuthBody body = new();
        if (await ReadAsync(context, request, body, "user", "password") is { } malformed)
        {
            return malformed;
        }

        (NewToken? made, Problem? refused) = await auth.LogInAsync(request.Call, body.User ?? "", body.Password ?? "");
        return refused ?? Write(context, json => AuthJson.Write(json, made!));
    }

    /// <summary>Handles <c>GET /v1/auth/users</c>.</summary>
    public async ValueTask<Problem?> ListUsersAsync(HttpContext context, ApiRequest request)
    {
        (AuthView? rules, Problem? refused) = await ReadAsync(request);
        return refused ?? Write(context, json => AuthJson.WriteAll(json, "users"u8, rules!.Accounts.Where(account => !account.IsToken)));
    }

    /// <summary>Handles <c>/v1/auth/users/{name}</c>.</summary>
    public async ValueTask<Problem?> HandleUserAsync(HttpContext context, ApiRequest request)
    {
        if (NameIn(request, out string name) is { } malformed)
        {
            return malformed;
        }

        if (HttpMethods.IsPut(context.Request.Method))
        {
            AuthBody body = new();
            return EntityTags.TryParseForWrite(context.Request.Headers, out KvCondition condition)
                ?? await ReadAsync(context, request, body, "password", "roles")
                ?? await auth.PutUserAsync(request.Call, name, body.Password, body.Roles, condition.Kind)
                ?? Write(context, json => json.WriteString("name"u8, name));
        }

        request = request with { Permission = RequiredPermission.Auth };
        if (HttpMethods.IsDelete(context.Request.Method))
        {
            return await RemoveAsync(context, request, rules => rules.FindUser(name), NoUser(name));
        }

        (AuthView? rules, Problem? refused) = await ReadAsync(request);
        return refused ?? (rules!.FindUser(name) is { } user ? Write(context, json => AuthJson.Write(json, user)) : NoUser(name));
    }

    /// <summary>Handles <c>GET /v1/auth/roles</c>.</summary>
    public async ValueTask<Problem?> ListRolesAsync(HttpContext context, ApiRequest request)
    {
        (AuthView? rules, Problem? refused) = await ReadAsync(request);
        return refused ?? Write(context, json => AuthJson.WriteAll(json, "roles"u8, rules!.Roles));
    }

    /// <summary>Handles <c>/v1/auth/roles/{name}</c>.</summary>
    public async ValueTask<Problem?> HandleRoleAsync(HttpContext context, ApiRequest request)
    {
        if (NameIn(request, out string name) is { } malformed)
        {
            return malformed;
        }

        bool isPut = HttpMethods.IsPut(context.Request.Method);
        if (name == AuthRole.Root && isPut)
        {
            return new Problem(ProblemType.AuthConflict, "The role 'root' may do everything and cannot be changed.");
        }

        if (isPut)
        {
            AuthBody body = new();
            return await ReadAsync(context, request, body, "permissions", "admin")
                ?? await auth.ChangeAsync(request.Call, rules => new AuthDecision(
                    new AuthChange(rules.Revision, rules.IsEnabled) { Puts = [new AuthRole(name, body.Permissions, body.Admin)] }, null))
                ?? Write(context, json => json.WriteString("name"u8, name));
        }

        if (HttpMethods.IsDelete(context.Request.Method))
        {
            return await auth.ChangeAsync(request.Call,
                rules => rules.FindRole(name) is { } role ? AuthService.RemoveRole(rules, role) : new AuthDecision(null, NoRole(name)))
                ?? Write(context, json => json.WriteString("name"u8, name));
        }

        (AuthView? rules, Problem? refused) = await ReadAsync(request);
        return refused ?? (rules!.FindRole(name) is { } found ? Write(context, json => AuthJson.Write(json, found)) : NoRole(name));
    }

    /// <summary>Handles <c>/v1/auth/tokens</c>.</summary>
    public async ValueTask<Problem?> HandleTokensAsync(HttpContext context, ApiRequest request)
    {
        if (!HttpMethods.IsPost(context.Request.Method))
        {
            (AuthView? rules, Problem? unread) = await ReadAsync(request);
            return unread ?? Write(context, json => AuthJson.WriteAll(json, "tokens"u8, rules!.Accounts.Where(account => account.IsToken)));
        }

        AuthBody body = new();
        if ((await ReadAsync(context, request, body, "name", "roles", "ttl") ?? AuthJson.CheckName(body.Name ?? "")) is { } malformed)
        {
            return malformed;
        }

        (NewToken? made, Problem? refused) = await auth.MakeTokenAsync(request.Call, body.Name!, body.Roles ?? [], body.LifeMs);
        return refused ?? Write(context, json =>
        {
            json.WriteString("name"u8, body.Name);
            AuthJson.Write(json, made!);
        });
    }

    /// <summary>Handles <c>DELETE /v1/auth/tokens/{name}</c>.</summary>
    public async ValueTask<Problem?> DeleteTokenAsync(HttpContext context, ApiRequest request) => NameIn(request, out string name)
        ?? await RemoveAsync(context, request, rules => rules.FindToken(name), new Problem(ProblemType.TokenNotFound, $"There is no token '{name}'."));

    private async ValueTask<Problem?> RemoveAsync(HttpContext context, ApiRequest request, Func<AuthView, AuthRecord?> find, Problem missing)
    {
        string name = "";
        return await auth.ChangeAsync(request.Call, rules =>
        {
            if (find(rules) is not { } found)
            {
                return new AuthDecision(null, missing);
            }

            name = found.Name;
            return new AuthDecision(new AuthChange(rules.Revision, rules.IsEnabled) { Removals = [found] }, null);
        }) ?? Write(context, json => json.WriteString("name"u8, name));
    }

    private async ValueTask<(AuthView? Rules, Problem? Problem)> ReadAsync(ApiRequest request) =>
        QueryReader.ParseFlag(request.Target, known: null, out _) is { } malformed ? (null, malformed) : await auth.ReadAsync(request.Call);

    /// <summary>Reads a body that may have these fields.</summary>
    private async ValueTask<Problem?> ReadAsync(HttpContext context, ApiRequest request, AuthBody into, params string[] fields)
    {
        using BodyBuffer body = bodies.NewBuffer();
        return QueryReader.ParseFlag(request.Target, known: null, out _) ?? await bodies.ReadJsonAsync(context, request.Route, body)
            ?? JsonBody.ReadObject(body.Bytes, maxDepth: 4, property => into.Take(property, fields));
    }

    private Problem? Write(HttpContext context, Action<Utf8JsonWriter> write)
    {
        common.Apply(context.Response);
        context.Response.Headers.CacheControl = "no-store";
        WholeBody.WriteJson(context.Response, write);
        return null;
    }
}
