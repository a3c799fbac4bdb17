using System.Buffers.Text;
using RaftStore.Contracts;
using RaftStore.Kv;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.Accounts;
using RaftStore.Services.History;

namespace RaftStore.Server.Api.Http.Auth;

/// <summary>
/// Converts users, roles and tokens between the store's types and the API's types. Secrets are never copied to the
/// API's types.
/// </summary>
internal static class AuthJson
{
    /// <summary>Ten years.</summary>
    private const long MaxTokenTtlMs = 87_600L * 60 * 60 * 1000;

    /// <summary>The names of the access levels, indexed by <see cref="KeyAccess"/>.</summary>
    private static readonly string[] AccessNames = ["", "read", "write", "readwrite"];

    /// <summary>The single admin permissions by name, without their combinations.</summary>
    private static readonly Dictionary<string, AdminPermissions> AdminByName = Enum.GetValues<AdminPermissions>()
        .Where(one => int.IsPow2((int)one))
        .ToDictionary(one => one.ToString().ToLowerInvariant());

    /// <summary>The last segment of a request's path, decoded.</summary>
    public static string NameIn(ApiRequest request)
    {
        ReadOnlySpan<char> path = request.Target.Path;
        return Uri.UnescapeDataString(path[(path.LastIndexOf('/') + 1)..]);
    }

    /// <summary>Writes a response that no browser or proxy may keep.</summary>
    /// <returns>Always null.</returns>
    public static Problem? WriteUncachedJson<T>(this CommonHeaders common, HttpResponse response, T body)
    {
        response.Headers.CacheControl = "no-store";
        return common.WriteJson(response, body);
    }

    /// <summary>
    /// A handler that reads the access rules, and responds with what <paramref name="select"/> makes of them.
    /// </summary>
    public static ApiHandler Show<T>(this AuthService auth, CommonHeaders common, Func<AuthView, T> select) =>
        async (context, request) =>
        {
            (AuthView? rules, Problem? refused) = await auth.ReadAsync(request.Call);
            return refused ?? common.WriteUncachedJson(context.Response, select(rules!));
        };

    /// <summary>Checks the name of a user, a role, a token or an issuer.</summary>
    /// <returns>The error, or null.</returns>
    public static Problem? CheckName(string name) =>
        AuthRecord.IsPlainName(name)
            ? null
            : JsonBody.Invalid(
                $"A name has 1 to {AuthRecord.MaxPlainNameLength} letters, digits, '.', '_' or '-', and not only dots; '{name}' does not."
            );

    /// <summary>Validates a request to create a token.</summary>
    /// <param name="ttlMs">The token's lifetime in milliseconds; 0 if the token never expires.</param>
    /// <returns>The error, or null.</returns>
    public static Problem? Validate(CreateTokenRequest body, out long ttlMs)
    {
        ttlMs = 0;
        return body.Ttl is null || (ApiDuration.TryParse(body.Ttl, out ttlMs) && ttlMs is > 0 and <= MaxTokenTtlMs)
            ? CheckName(body.Name)
            : JsonBody.Invalid("'ttl' must be a whole number with ms, s, m or h, such as 720h, and at most 87600h.");
    }

    /// <summary>Checks the permissions of a role.</summary>
    /// <returns>The error, or null.</returns>
    public static Problem? Validate(PutRoleRequest body, string name, out AuthRole role)
    {
        KeyPermission?[] permissions = [.. (body.Permissions ?? []).Select(ToPermission)];
        IReadOnlyList<string> admin = body.Admin ?? [];
        role = new AuthRole(
            name,
            [.. permissions.OfType<KeyPermission>()],
            admin.Aggregate(default(AdminPermissions), (all, one) => all | AdminByName.GetValueOrDefault(one))
        );
        if (role.Permissions.Count < permissions.Length)
        {
            return JsonBody.Invalid(
                "Each of the 'permissions' needs \"access\": \"read\", \"write\" or \"readwrite\", and the keys: \"key\", \"prefix\", or \"start\" and "
                    + "\"end\". The forms \"key64\", \"prefix64\", \"start64\" and \"end64\" take base64url."
            );
        }

        return admin.All(AdminByName.ContainsKey)
            ? null
            : JsonBody.Invalid($"'admin' must be a list of these: {string.Join(", ", AdminByName.Keys)}.");
    }

    public static UserInfo ToUserInfo(AuthAccount user) => new(user.Name, user.Roles, user.HasPassword, user.Issuer);

    public static UserList ToUserList(AuthView rules) =>
        new([.. rules.Accounts.Where(account => !account.IsToken).Select(ToUserInfo)]);

    public static TokenList ToTokenList(AuthView rules) =>
        new([
            .. rules
                .Accounts.Where(account => account.IsToken)
                .Select(token => new TokenInfo(token.Name, token.Roles, HistoryService.TimeOf(token.ExpiresMs))),
        ]);

    public static NewTokenResponse ToResponse(NewToken token, string? name = null) =>
        new(token.Token, HistoryService.TimeOf(token.ExpiresMs), name);

    public static RoleInfo ToRoleInfo(AuthRole role) =>
        new()
        {
            Name = role.Name,
            Permissions = [.. role.Permissions.Select(ToRolePermission)],
            Admin = NamesOf(role.Admin),
        };

    public static string[] NamesOf(AdminPermissions admin) =>
        [.. AdminByName.Where(one => admin.HasFlag(one.Value)).Select(one => one.Key)];

    private static RolePermission ToRolePermission(KeyPermission permission)
    {
        KvRange keys = permission.Keys;
        string access = AccessNames[(int)permission.Access];
        (string? start, string? start64) = JsonBody.TextOrBase64(keys.Start.Span);
        (string? end, string? end64) = keys.End is { } last ? JsonBody.TextOrBase64(last.Span) : default;
        return keys switch
        {
            _ when keys.IsSameAs(KvRange.Only(keys.Start)) => new(Key: start, Key64: start64) { Access = access },
            _ when keys.IsSameAs(KvRange.Prefix(keys.Start)) => new(Prefix: start, Prefix64: start64)
            {
                Access = access,
            },
            _ => new(Start: start, Start64: start64, End: end, End64: end64) { Access = access },
        };
    }

    /// <returns>Null if the permission is malformed.</returns>
    private static KeyPermission? ToPermission(RolePermission json)
    {
        // Each bound may be given as text or in base64. Decode, below, clears this flag if a bound is malformed.
        bool isValid = true;
        var bounds = (
            Decode(json.Key, json.Key64),
            Decode(json.Prefix, json.Prefix64),
            Decode(json.Start, json.Start64),
            Decode(json.End, json.End64)
        );
        KvRange? keys = bounds switch
        {
            ({ Length: > 0 } key, null, null, null) => KvRange.Only(key),
            (null, { } prefix, null, null) => KvRange.Prefix(prefix),
            (null, null, { } start, null) => KvRange.From(start),
            (null, null, var start, { } end) => KvRange.Between(start, end),
            _ => null,
        };
        int access = Array.IndexOf(AccessNames, json.Access);
        return isValid && access > 0 && keys is { IsEmpty: false } range
            ? new KeyPermission(range, (KeyAccess)access)
            : null;

        // Returns null if neither form is given. Clears isValid if both are given, or if the key is malformed or too
        // long.
        byte[]? Decode(string? text, string? base64)
        {
            isValid &= base64 is null || (text is null && Base64Url.IsValid(base64));
            byte[]? bytes = null;
            if (text is not null)
            {
                bytes = Encoding.UTF8.GetBytes(text);
            }
            else if (isValid && base64 is not null)
            {
                bytes = Base64Url.DecodeFromChars(base64);
            }

            isValid &= bytes is not { Length: > HardLimits.MaxKeyBytes };
            return bytes;
        }
    }
}
