using System.Net;
using System.Net.Http.Headers;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using RaftStore.Contracts.Tls;

namespace RaftStore.Services.Issuers;

/// <summary>
/// An issuer cannot be reached, or has sent something unusable. The message is a clause without secrets.
/// </summary>
internal sealed class IssuerException(string message) : Exception(message);

/// <summary>A request to an issuer: a POST if it has a form, and otherwise a GET.</summary>
/// <param name="Authorities">See <see cref="AuthIssuer.Authorities"/>.</param>
/// <param name="Bearer">A person's access token; null to send the node's own, if it has one for that server.</param>
internal sealed record IssuerRequest(
    string Url,
    string Authorities,
    string? Bearer = null,
    IReadOnlyDictionary<string, string>? Form = null
);

/// <summary>How a node reaches issuers. The simulator replaces it.</summary>
internal interface IIssuerTransport
{
    /// <returns>The body of a successful response.</returns>
    /// <exception cref="IssuerException">There is none.</exception>
    Task<byte[]> SendAsync(IssuerRequest request);
}

/// <summary>
/// Reaches issuers over HTTP. Requests are rare, so each has its own connection. Redirects are not followed.
/// </summary>
internal sealed class HttpIssuerTransport(ServerSettings settings) : IIssuerTransport
{
    private const int MaxResponseBytes = 1 << 20;

    /// <summary>
    /// True for an https:// URL, or for http:// on loopback. Whoever can change an issuer's responses can log in as any
    /// of its users.
    /// </summary>
    public static bool IsSecure(string? url) =>
        Uri.TryCreate(url, UriKind.Absolute, out Uri? parsed)
        && parsed.UserInfo.Length == 0
        && (parsed.Scheme == Uri.UriSchemeHttps || (parsed.Scheme == Uri.UriSchemeHttp && parsed.IsLoopback));

    /// <summary>Parses certificates in PEM; empty if there are none, or if one is malformed.</summary>
    public static X509Certificate2Collection ParseAuthorities(string pem)
    {
        X509Certificate2Collection authorities = [];
        try
        {
            authorities.ImportFromPem(pem);
        }
        catch (CryptographicException)
        {
            authorities.Clear();
        }

        return authorities;
    }

    /// <inheritdoc/>
    public async Task<byte[]> SendAsync(IssuerRequest request)
    {
        if (!IsSecure(request.Url))
        {
            throw new IssuerException($"{UntrustedJson.Quote(request.Url)} is not an https:// URL");
        }

        Uri url = new(request.Url);
        using HttpClient client = Connect(url, request.Authorities);
        try
        {
            // The request has no Accept header: kube-apiserver 1.34 refuses to send its keys as application/json.
            using HttpRequestMessage message = new(request.Form is null ? HttpMethod.Get : HttpMethod.Post, url);
            message.Content = request.Form is null ? null : new FormUrlEncodedContent(request.Form);
            string? bearer = request.Bearer ?? await ReadOwnTokenAsync(url);
            message.Headers.Authorization = bearer is null ? null : new AuthenticationHeaderValue("Bearer", bearer);
            message.Headers.UserAgent.ParseAdd("raftstore");
            using HttpResponseMessage response = await client.SendAsync(message);
            byte[] body = await response.Content.ReadAsByteArrayAsync();
            if (!response.IsSuccessStatusCode)
            {
                throw new IssuerException(DescribeRefusal(request, url, response.StatusCode, body));
            }

            return body;
        }
        catch (Exception failure)
            when (failure is HttpRequestException or IOException or OperationCanceledException or FormatException)
        {
            string reason =
                failure is OperationCanceledException ? "timeout" : failure.GetBaseException().Message.TrimEnd('.');
            string advice = failure is HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError }
                ? ". Check the issuer's CA"
                : "";
            throw new IssuerException($"{url} cannot be read: {reason}{advice}");
        }
    }

    private static string DescribeRefusal(IssuerRequest request, Uri url, HttpStatusCode status, byte[] body)
    {
        string refusal = $"{url} responds with status {(int)status}";
        if (request.Form is not null)
        {
            JsonElement? error = UntrustedJson.ParseObject(body);
            string description = UntrustedJson.Quote(error?.Text("error_description"), maxLength: 500);
            return $"{refusal} and the error {UntrustedJson.Quote(error?.Text("error"))}: {description}";
        }

        if (status is HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden && request.Bearer is null)
        {
            return $"{refusal}. If it needs a token, give the nodes --issuer-token-file {url.GetLeftPart(UriPartial.Authority)}=FILE";
        }

        return refusal;
    }

    private HttpClient Connect(Uri url, string authorities)
    {
        SocketsHttpHandler handler = new()
        {
            AllowAutoRedirect = false,
            UseCookies = false,
            UseProxy = !url.IsLoopback,
        };
        if (authorities.Length > 0)
        {
            handler.SslOptions.Trust(ParseAuthorities(authorities));
        }

        return new HttpClient(handler)
        {
            Timeout = TimeSpan.FromMilliseconds(settings.RequestTimeoutMs),
            MaxResponseContentBufferSize = MaxResponseBytes,
        };
    }

    /// <summary>
    /// Reads this node's token for a server; null if it has none. A token goes only to the server that its flag names,
    /// whatever an issuer's record or its discovery document says.
    /// </summary>
    private async Task<string?> ReadOwnTokenAsync(Uri url)
    {
        if (!settings.IssuerTokens.TryGetValue(url.GetLeftPart(UriPartial.Authority), out string? path))
        {
            return null;
        }

        try
        {
            string token = await File.ReadAllTextAsync(path);
            return token.Trim();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new IssuerException($"--issuer-token-file cannot be read: {failure.Message.TrimEnd('.')}");
        }
    }
}
