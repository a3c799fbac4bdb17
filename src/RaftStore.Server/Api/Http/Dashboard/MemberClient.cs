using System.Net.Sockets;
using System.Security.Authentication;
using RaftStore.Cluster.Diagnostics;
using RaftStore.Cluster.Tls;
using RaftStore.Contracts;
using RaftStore.Contracts.Tls;
using RaftStore.Raft.Membership;
using RaftStore.Server.Checks;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http.Dashboard;

/// <summary>
/// Sends a caller's request on to a member's client URL. Fault injection does not apply to it. Thread-safe.
/// </summary>
/// <remarks>
/// A proxied request has only the caller's permissions. The caller's <c>Authorization</c> header is forwarded to the
/// member. The proxy presents this node's peer certificate only if the client port requires a certificate. The peer
/// certificate gives the request no permissions on the target member.
/// </remarks>
internal sealed class MemberClient(
    LocalNode node,
    Authorizer permissions,
    CommonHeaders common,
    ServerSettings settings
) : IDisposable
{
    /// <summary>
    /// The size limit for a member's response: about ten times the size of the metrics, which are the largest response.
    /// </summary>
    private const int MaxResponseBytes = 1 << 20;

    /// <summary>Limits the sockets and buffers that dashboards can use, per member.</summary>
    private const int MaxConnections = 4;

    /// <summary>
    /// The timeout for a proxied request. A healthy member responds at once, or after waiting at most 500 ms for the
    /// leader.
    /// </summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private HttpClient? _client;
    private TlsCredentials? _certificates;
    private IReadOnlyDictionary<string, RevocationList>? _revocationLists;

    /// <summary>
    /// A member's client URL; null if it has none. Credentials that arrived over TLS never go on without.
    /// </summary>
    public Uri? UrlOf(string? client) =>
        Uri.TryCreate(client, UriKind.Absolute, out Uri? url)
        && (url.Scheme == Uri.UriSchemeHttps || (url.Scheme == Uri.UriSchemeHttp && settings.Tls is null))
            ? url
            : null;

    /// <returns>The member's response, which the caller disposes of, or else why there is none.</returns>
    public async Task<(HttpResponseMessage? Response, Problem? Problem)> SendAsync(
        HttpContext context,
        Member member,
        HttpMethod method,
        string path,
        HttpContent? content = null
    )
    {
        if (UrlOf(member.ClientAddress) is not { } url)
        {
            string detail =
                member.ClientAddress.Length == 0
                    ? $"{member.Name} does not respond at its peer address {member.PeerAddress}."
                    : $"{member.Name} has no client URL with TLS. Check its --advertise.";
            return (null, new Problem(ProblemType.MemberUnreachable, detail));
        }

        // A client certificate cannot be forwarded. If the caller has only a certificate, ask the caller to log in,
        // because the target member would just report missing credentials. No login is needed if authentication is
        // off, and this node has caught up enough to be sure of that.
        string? credentials = context.Request.Headers.Authorization is [{ Length: > 0 } given] ? given : null;
        if (
            credentials is null
            && settings.Tls is not null
            && (permissions.Rules is not { IsEnabled: false } || permissions.CheckCaughtUp() is not null)
        )
        {
            string detail = $"{settings.Name} cannot pass your certificate on. Log in with a password or a token.";
            return (null, new Problem(ProblemType.Unauthenticated, detail));
        }

        using HttpRequestMessage forwarded = new(method, new Uri(url, path)) { Content = content };
        forwarded.Headers.Add(CommonHeaders.ClusterHeader, common.ClusterText);
        forwarded.Headers.Add(RequestAuthenticator.ProxiedHeader, "true");
        if (credentials is not null)
        {
            forwarded.Headers.TryAddWithoutValidation("Authorization", credentials);
        }

        string address = url.GetLeftPart(UriPartial.Authority);
        try
        {
            HttpResponseMessage response = await CurrentClient().SendAsync(forwarded, context.RequestAborted);
            if (
                response.Headers.TryGetValues(CommonHeaders.NodeHeader, out IEnumerable<string>? responder)
                && responder.SequenceEqual([member.Name])
            )
            {
                return (response, null);
            }

            response.Dispose();
            return (null, Unreachable($"Another server responds at {address}. Check --advertise of {member.Name}."));
        }
        catch (HttpRequestException failure) when (failure.InnerException is AuthenticationException)
        {
            string detail =
                $"{settings.Name} has no TLS connection to {address}: {failure.GetBaseException().Message.TrimEnd('.')}. "
                + $"The --tls-cert of {member.Name} must cover that host, and come from a CA in --peer-tls-ca.";
            return (null, new Problem(ProblemType.Forbidden, detail));
        }
        catch (Exception failure)
            when (failure
                    is HttpRequestException
                        or SocketException
                        or OperationCanceledException
                        or ObjectDisposedException
            )
        {
            string reason = failure is HttpRequestException or SocketException
                ? failure.GetBaseException().Message.TrimEnd('.')
                : "timeout";
            return (null, Unreachable($"{settings.Name} cannot reach it at {address}: {reason}."));
        }
    }

    /// <summary>Reads one of a member's reports.</summary>
    public async Task<(T? Body, QueryFailure? Failure)> GetAsync<T>(HttpContext context, Member member, string path)
        where T : class
    {
        (HttpResponseMessage? sent, Problem? problem) = await SendAsync(context, member, HttpMethod.Get, path);
        using HttpResponseMessage? response = sent;
        if (response is null)
        {
            return (null, new(problem!.Detail, IsDenied: problem.Type != ProblemType.MemberUnreachable));
        }

        byte[] body = await response.Content.ReadAsByteArrayAsync(context.RequestAborted);
        try
        {
            if (response.IsSuccessStatusCode)
            {
                return (JsonSerializer.Deserialize(body, JsonBody.TypeInfo<T>()), null);
            }

            string? detail = JsonSerializer.Deserialize(body, ApiJson.Default.ProblemResponse)?.Detail;
            return (null, new($"{detail}", IsDenied: (int)response.StatusCode is 401 or 403 or 429));
        }
        catch (JsonException)
        {
            return (null, new("its response is not valid JSON", IsDenied: false));
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _client?.Dispose();

    private static Problem Unreachable(string detail) =>
        new(ProblemType.MemberUnreachable, detail) { IsOutcomeUnknown = true };

    /// <summary>
    /// Returns the HTTP client, which is recreated when the peer certificates or the revocation lists change. Like
    /// <c>--join</c>, it trusts the CAs of <c>--peer-tls-ca</c> if that flag is set, and the system's CAs otherwise.
    /// </summary>
    private HttpClient CurrentClient()
    {
        TlsCredentials? certificates = node.Machine.PeerCertificates?.Current;
        RevocationFile? revocations = node.Machine.Certificates.FirstOrDefault()?.Revocations;
        IReadOnlyDictionary<string, RevocationList>? lists = revocations?.Lists;
        lock (_gate)
        {
            if (_client is null || !ReferenceEquals(certificates, _certificates) || lists != _revocationLists)
            {
                SocketsHttpHandler handler = new()
                {
                    AllowAutoRedirect = false,
                    UseProxy = false,
                    UseCookies = false,
                    ConnectTimeout = Timeout,
                    MaxConnectionsPerServer = MaxConnections,
                };
                if (certificates is not null)
                {
                    handler.SslOptions.Trust(certificates.Authorities!);
                    handler.SslOptions.ClientCertificateContext = settings.RequiresClientCertificates
                        ? certificates.Certificate
                        : null;
                }

                revocations?.AddTo(handler.SslOptions);
                _client?.Dispose();
                _client = new HttpClient(handler)
                {
                    Timeout = Timeout,
                    MaxResponseContentBufferSize = MaxResponseBytes,
                };
                _certificates = certificates;
                _revocationLists = lists;
            }

            return _client;
        }
    }
}
