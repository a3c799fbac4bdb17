using System.Text.Json;

namespace RaftStore.Contracts;

/// <summary>
/// Roles, users and issuers, without any secret: the file of <c>kvctl auth export</c> and <c>kvctl auth apply</c>.
/// </summary>
/// <param name="Users">
/// A user keeps its password. A new one with <c>hasPassword</c> cannot log in until it gets one.
/// </param>
public sealed record AccessFile(
    IReadOnlyList<RoleInfo>? Roles = null,
    IReadOnlyList<UserInfo>? Users = null,
    IReadOnlyList<IssuerSettings>? Issuers = null
);

/// <summary>A platform whose JSON Web Tokens are logins.</summary>
/// <param name="Name">The name: 1 to 64 letters, digits, <c>.</c>, <c>_</c> or <c>-</c>.</param>
/// <param name="Issuer">The claim <c>iss</c> of its tokens. By default, its keys are discovered at this URL.</param>
/// <param name="Audiences">
/// A bearer token's claim <c>aud</c> must contain one of these. Only an issuer with a <c>clientId</c> may have none.
/// </param>
/// <param name="JwksUrl">Where to fetch the keys instead.</param>
/// <param name="Jwks">A fixed JSON Web Key Set, for an issuer that the nodes cannot reach.</param>
/// <param name="Ca">The CAs of the issuer's servers, in PEM; absent for the system's.</param>
/// <param name="ClientId">
/// The dashboard's id as a public OpenID Connect client; absent if people do not sign on there.
/// </param>
/// <param name="Scopes">The scopes that the dashboard asks for, besides <c>openid</c> and <c>profile</c>.</param>
/// <param name="Rules">What tokens and people may do.</param>
public sealed record IssuerSettings(
    string Name,
    string Issuer,
    IReadOnlyList<string>? Audiences = null,
    string? JwksUrl = null,
    JsonElement? Jwks = null,
    string? Ca = null,
    string? ClientId = null,
    IReadOnlyList<string>? Scopes = null,
    IReadOnlyList<ClaimRule>? Rules = null
);

/// <summary>A rule of an issuer. It has either a user or roles.</summary>
/// <param name="Claims">
/// JSON Pointers and their values, all of which must match. A value is exact, or a prefix with <c>*</c> after it.
/// </param>
/// <param name="User">The user as which a bearer token acts. The first matching rule counts.</param>
/// <param name="Roles">The roles of a person who signs on to the dashboard. All matching rules count.</param>
public sealed record ClaimRule(
    IReadOnlyDictionary<string, string> Claims,
    string? User = null,
    IReadOnlyList<string>? Roles = null
);

/// <summary>
/// An issuer, and the <c>kid</c> of each key that the cluster holds for it. A key without one has an empty id.
/// </summary>
/// <param name="Failure">Why the node that responds could not fetch the keys last time; absent if it could.</param>
public sealed record IssuerInfo(IssuerSettings Settings, IReadOnlyList<string> KeyIds, string? Failure = null);

/// <summary>The response to <c>GET /v1/auth/issuers</c>.</summary>
/// <param name="Revision">The revision of all users, roles and issuers.</param>
public sealed record IssuerList(IReadOnlyList<IssuerInfo> Issuers, long Revision);

/// <summary>The body of <c>POST /v1/auth/access</c>.</summary>
/// <param name="Prune">True to delete the roles, users and issuers that are not listed. Tokens and people stay.</param>
/// <param name="DryRun">True to change nothing, and only report.</param>
/// <param name="Revision">Refuses the change with 412 unless <see cref="IssuerList.Revision"/> is still this.</param>
public sealed record ApplyAccessRequest(
    AccessFile Access,
    bool Prune = false,
    bool DryRun = false,
    long? Revision = null
);

/// <summary>The response to <c>POST /v1/auth/access</c>.</summary>
/// <param name="Warnings">
/// Which keys could not be fetched, and which users still need a password. The change is made all the same.
/// </param>
public sealed record ApplyAccessResponse(IReadOnlyList<AccessChange> Changes, IReadOnlyList<string> Warnings);

/// <summary>The change of one record.</summary>
/// <param name="Action">One of <c>add</c>, <c>change</c> or <c>delete</c>.</param>
/// <param name="Kind">One of <c>role</c>, <c>user</c>, <c>token</c> or <c>issuer</c>.</param>
/// <param name="Granted">The new roles, permissions or rules, as in the audit log.</param>
public sealed record AccessChange(
    string Action,
    string Kind,
    string Name,
    IReadOnlyList<JsonElement> Granted,
    IReadOnlyList<JsonElement> Revoked
);

/// <summary>
/// The response to <c>GET /v1/auth/sign-on</c>: the names of the issuers at which people can sign on.
/// </summary>
public sealed record SignOnProviders(IReadOnlyList<string> Issuers);

/// <summary>The body of <c>POST /v1/auth/sign-on/start</c>.</summary>
/// <param name="Issuer">The issuer's name.</param>
/// <param name="RedirectUri">Where the issuer sends the browser back.</param>
public sealed record SignOnStartRequest(string Issuer, string RedirectUri);

/// <summary>
/// The response to <c>POST /v1/auth/sign-on/start</c>. The browser keeps it until it returns, and the node keeps
/// nothing.
/// </summary>
/// <param name="Url">Where the browser goes.</param>
/// <param name="Iss">What the parameter <c>iss</c> must be, if the browser returns with one (RFC 9207).</param>
/// <param name="State">What the parameter <c>state</c> must be when the browser returns.</param>
/// <param name="Verifier">The code verifier of PKCE (RFC 7636).</param>
public sealed record SignOnStart(string Url, string Iss, string State, string Nonce, string Verifier);

/// <summary>
/// The body of <c>POST /v1/auth/sign-on/finish</c>: the values of the start, and the code with which the browser has
/// returned.
/// </summary>
public sealed record SignOnFinishRequest(string Issuer, string RedirectUri, string Nonce, string Verifier, string Code);
