using System.Text.Json.Serialization;

namespace RaftStore.Contracts;

/// <summary>Whether the cluster authenticates callers and checks their permissions.</summary>
public sealed record AuthStatus(bool Enabled);

/// <summary>The body of <c>POST /v1/auth/login</c>.</summary>
public sealed record LoginRequest(string User = "", string Password = "");

/// <summary>The body of <c>PUT /v1/auth/users/{name}</c>. Omitted fields keep their values.</summary>
/// <param name="Password">A new password. Setting a password revokes the user's login tokens.</param>
/// <param name="Roles">The names of all of the user's roles.</param>
public sealed record PutUserRequest(string? Password = null, IReadOnlyList<string>? Roles = null);

/// <summary>A user, without the password.</summary>
/// <param name="Roles">The names of the user's roles.</param>
/// <param name="HasPassword">
/// False if the user can only authenticate with a client certificate or a platform's token. In an access file, it is
/// also true for a user whose password is not set yet.
/// </param>
/// <param name="Issuer">For a person who has signed on, the issuer's name; otherwise absent.</param>
public sealed record UserInfo(
    string Name,
    IReadOnlyList<string> Roles,
    bool HasPassword = false,
    string? Issuer = null
);

/// <summary>The response to <c>GET /v1/auth/users</c>.</summary>
public sealed record UserList(IReadOnlyList<UserInfo> Users);

/// <summary>
/// The body of <c>PUT /v1/auth/roles/{name}</c>. The request replaces all permissions of the role; see
/// <see cref="RoleInfo"/>.
/// </summary>
public sealed record PutRoleRequest(
    IReadOnlyList<RolePermission>? Permissions = null,
    IReadOnlyList<string>? Admin = null
);

/// <summary>A role: a named set of permissions that can be granted to users and tokens.</summary>
public sealed record RoleInfo
{
    /// <summary>The name: 1 to 64 letters, digits, <c>.</c>, <c>_</c> or <c>-</c>.</summary>
    public required string Name { get; init; }

    /// <summary>The permissions on keys.</summary>
    public IReadOnlyList<RolePermission> Permissions { get; init; } = [];

    /// <summary>
    /// The permissions on the cluster: <c>members</c>, <c>settings</c>, <c>auth</c>, <c>snapshot</c>, <c>metrics</c>,
    /// <c>faults</c>.
    /// </summary>
    public IReadOnlyList<string> Admin { get; init; } = [];
}

/// <summary>
/// A permission on one key, a prefix, or a range. The fields that end in 64 take base64url, for keys that are not
/// UTF-8.
/// </summary>
/// <param name="Prefix">All keys that begin with this prefix; empty for every key.</param>
/// <param name="Start">The first key of a range.</param>
/// <param name="End">The first key after a range.</param>
public sealed record RolePermission(
    string? Key = null,
    string? Key64 = null,
    string? Prefix = null,
    string? Prefix64 = null,
    string? Start = null,
    string? Start64 = null,
    string? End = null,
    string? End64 = null
)
{
    /// <summary><c>read</c>, <c>write</c> or <c>readwrite</c>.</summary>
    public required string Access { get; init; }
}

/// <summary>The response to <c>GET /v1/auth/roles</c>.</summary>
public sealed record RoleList(IReadOnlyList<RoleInfo> Roles);

/// <summary>The body of <c>POST /v1/auth/tokens</c>.</summary>
/// <param name="Name">The token's name: 1 to 64 letters, digits, <c>.</c>, <c>_</c> or <c>-</c>.</param>
/// <param name="Roles">The names of the token's roles.</param>
/// <param name="Ttl">A duration of at most <c>87600h</c>; absent for a token that never expires.</param>
public sealed record CreateTokenRequest(string Name, IReadOnlyList<string>? Roles = null, string? Ttl = null);

/// <summary>
/// The response to a login or to the creation of a token. The token is returned only once: the cluster stores only its
/// hash.
/// </summary>
/// <param name="Token">The secret for <c>Authorization: Bearer</c>.</param>
/// <param name="Expires">Null if the token never expires.</param>
/// <param name="Name">
/// The token's name, or that of a person who has signed on; absent for a login with a password.
/// </param>
public sealed record NewTokenResponse(
    string Token,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] DateTimeOffset? Expires = null,
    [property: JsonPropertyOrder(-1)] string? Name = null
);

/// <summary>A token.</summary>
/// <param name="Name">The token's name; for a login token, the user's name.</param>
/// <param name="Roles">The names of the token's roles.</param>
/// <param name="Expires">Null if the token never expires.</param>
/// <param name="Token">The secret; set only in the client that has just created the token.</param>
public sealed record TokenInfo(
    string Name,
    IReadOnlyList<string> Roles,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] DateTimeOffset? Expires = null,
    string? Token = null
);

/// <summary>The response to <c>GET /v1/auth/tokens</c>.</summary>
public sealed record TokenList(IReadOnlyList<TokenInfo> Tokens);
