using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Security.Authentication;
using RaftStore.Cluster.Tls;
using RaftStore.Contracts.Tls;
using RaftStore.Server.Checks;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http.Dashboard;

/// <summary>
/// <c>/ui/proxy/MEMBER/PATH</c>: forwards a request about one member to that member's client URL, so that the browser
/// needs to reach only one node. Fault injection does not apply to proxied requests. Thread-safe.
/// </summary>
/// <remarks>
/// A proxied request has only the caller's permissions. The caller's <c>Authorization</c> header is forwarded to the
/// member. The proxy presents this node's peer certificate only if the client port requires a certificate. The peer
/// certificate gives the request no permissions on the target member.
/// </remarks>
internal sealed class MemberProxy(LocalNode node, Authorizer permissions, CommonHeaders common, ServerSettings settings)
    : IDisposable
{
    private const string Prefix = "/ui/proxy/";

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

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Dashboard", "ui", RequiredPermission.Authenticated)
            .Needs(kind: null);
        routes.MapGet("/ui/proxy/{member}/{**path}", ForwardAsync);
        routes.MapPost("/ui/proxy/{member}/{**path}", ForwardAsync);
        routes.MapDelete("/ui/proxy/{member}/{**path}", ForwardAsync);
    }

    /// <summary>Forwards a request, and responds with the member's status code and body.</summary>
    private async ValueTask<Problem?> ForwardAsync(HttpContext context, ApiRequest request)
    {
        string[] parts = request.Target.Path[Prefix.Length..].ToString().Split('/', 2);
        string id = parts[0];
        string path = parts[1];
        string method = context.Request.Method;
        bool isReport = path is "v1/status" or "v1/cluster" or "v1/events" or "v1/traffic" or "metrics";
        bool isServed = path == "v1/faults" || (isReport && method == "GET");
        if (!isServed)
        {
            return new Problem(
                ProblemType.NotFound,
                "The proxy serves v1/faults, and reads of v1/status, v1/cluster, v1/events, v1/traffic and metrics."
            );
        }

        if (node.Members?.Members.FirstOrDefault(known => known.Id.ToString() == id) is not { } member)
        {
            return new Problem(ProblemType.MemberNotFound, "No member has this id. GET /v1/cluster lists the members.");
        }

        // Credentials that arrived over TLS must not be forwarded in plain text.
        if (
            !Uri.TryCreate($"{member.ClientAddress}/{path}", UriKind.Absolute, out Uri? url)
            || !(url.Scheme == Uri.UriSchemeHttps || (url.Scheme == Uri.UriSchemeHttp && settings.Tls is null))
        )
        {
            return Unreachable($"{member.Name} has not published a usable client URL. Check its --advertise.");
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
            return new Problem(
                ProblemType.Unauthenticated,
                $"{settings.Name} cannot pass your certificate on. Log in with a password or a token."
            );
        }

        if (Parameter.CheckQuery(request.Target, []) is { } malformed)
        {
            return malformed;
        }

        using HttpRequestMessage forwarded = new(HttpMethod.Parse(method), url);
        if (HttpMethods.IsPost(method))
        {
            using BodyBuffer body = new();
            if (await BodyReader.ReadJsonAsync(context, request.Policy, body) is { } unreadable)
            {
                return unreadable;
            }

            forwarded.Content = new ByteArrayContent(body.Bytes.ToArray());
            forwarded.Content.Headers.ContentType = new MediaTypeHeaderValue(MediaTypes.Json);
        }

        forwarded.Headers.Add(CommonHeaders.ClusterHeader, common.ClusterText);
        forwarded.Headers.Add(RequestAuthenticator.ProxiedHeader, "true");
        if (credentials is not null)
        {
            forwarded.Headers.TryAddWithoutValidation("Authorization", credentials);
        }

        return await SendAsync(context, forwarded, member.Name);
    }

    /// <inheritdoc/>
    public void Dispose() => _client?.Dispose();

    private static Problem Unreachable(string detail) => new(ProblemType.MemberUnreachable, detail);

    private async Task<Problem?> SendAsync(HttpContext context, HttpRequestMessage forwarded, string name)
    {
        string address = forwarded.RequestUri!.GetLeftPart(UriPartial.Authority);
        try
        {
            using HttpResponseMessage response = await CurrentClient().SendAsync(forwarded, context.RequestAborted);
            if (
                !response.Headers.TryGetValues(CommonHeaders.NodeHeader, out IEnumerable<string>? responder)
                || !responder.SequenceEqual([name])
            )
            {
                return Unreachable($"Another server responds at {address}. Check --advertise of {name}.") with
                {
                    IsOutcomeUnknown = true,
                };
            }

            // Allow only plain text or JSON, so that a browser never renders a member's response as a page in this
            // node's origin.
            common.Apply(context.Response);
            context.Response.StatusCode = (int)response.StatusCode;
            context.Response.Headers.XContentTypeOptions = "nosniff";
            FixedLengthBody.Write(
                context.Response,
                response.Content.Headers.ContentType?.MediaType == "text/plain"
                    ? "text/plain; charset=utf-8"
                    : MediaTypes.Json,
                await response.Content.ReadAsByteArrayAsync(context.RequestAborted)
            );
            return null;
        }
        catch (HttpRequestException failure) when (failure.InnerException is AuthenticationException)
        {
            return new Problem(
                ProblemType.Forbidden,
                $"{settings.Name} has no TLS connection to {address}: {failure.GetBaseException().Message.TrimEnd('.')}. "
                    + $"The --tls-cert of {name} must cover that host, and come from a CA in --peer-tls-ca."
            );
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
            return Unreachable($"{settings.Name} cannot reach {name} at {address}: {reason}.") with
            {
                IsOutcomeUnknown = true,
            };
        }
    }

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
