using System.Text.Json;

namespace RaftStore.Services.Issuers;

/// <summary>Asks an issuer for its keys and endpoints, as in OpenID Connect Discovery 1.0.</summary>
internal static class Discovery
{
    private const int MaxUrlLength = 1024;

    /// <summary>What <see cref="FetchAsync"/> may add to an issuer's record.</summary>
    public const int MaxFetchedBytes = JwkSet.MaxBytes + (3 * MaxUrlLength);

    /// <summary>
    /// True if the issuer's discovery document is needed: to find its keys, or for people to sign on.
    /// </summary>
    public static bool IsNeeded(AuthIssuer issuer) =>
        issuer is { HasFixedKeys: false, KeysUrl: "" } or { ClientId.Length: > 0 };

    /// <summary>
    /// Returns the issuer with its present keys and endpoints. Sends no request if nothing needs to be fetched.
    /// </summary>
    /// <exception cref="IssuerException">The issuer cannot be reached, or its response is unusable.</exception>
    public static async Task<AuthIssuer> FetchAsync(IIssuerTransport transport, AuthIssuer issuer)
    {
        JsonElement document = default;
        if (IsNeeded(issuer))
        {
            string url = $"{issuer.Url.TrimEnd('/')}/.well-known/openid-configuration";
            byte[] body = await transport.SendAsync(new IssuerRequest(url, issuer.Authorities));
            document = UntrustedJson.ParseObject(body) ?? throw new IssuerException($"{url} is not a JSON object");
            if (document.Text("issuer") != issuer.Url)
            {
                throw new IssuerException(
                    $"{url} names the issuer {UntrustedJson.Quote(document.Text("issuer"))}. Use exactly that URL"
                );
            }
        }

        if (!issuer.HasFixedKeys)
        {
            string url = issuer.KeysUrl.Length > 0 ? issuer.KeysUrl : UrlIn(document, "jwks_uri");
            byte[] body = await transport.SendAsync(new IssuerRequest(url, issuer.Authorities));
            issuer = issuer with { Keys = JwkSet.Read(body) };
        }

        if (issuer.ClientId.Length == 0)
        {
            return issuer with { Endpoints = SignOnEndpoints.None };
        }

        string userInfo = document.Text("userinfo_endpoint") is null ? "" : UrlIn(document, "userinfo_endpoint");
        return issuer with
        {
            Endpoints = new SignOnEndpoints(
                UrlIn(document, "authorization_endpoint"),
                UrlIn(document, "token_endpoint"),
                userInfo
            ),
        };
    }

    private static string UrlIn(JsonElement document, string field)
    {
        string? url = document.Text(field);
        if (url is not { Length: <= MaxUrlLength } || !url.All(char.IsAscii) || !HttpIssuerTransport.IsSecure(url))
        {
            throw new IssuerException(
                $"the discovery document's {field}, {UntrustedJson.Quote(url)}, is not an https:// URL"
            );
        }

        return url;
    }
}
