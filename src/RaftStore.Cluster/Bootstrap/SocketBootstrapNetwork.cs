using System.Globalization;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Contracts.Tls;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>The real network: DNS, sockets, TLS and HTTP.</summary>
/// <param name="joinTokenFile">The file with the bearer token for HTTP requests; null for none.</param>
internal sealed class SocketBootstrapNetwork(PeerSockets sockets, string? joinTokenFile) : IBootstrapNetwork
{
    /// <summary>The longest HTTP response accepted: enough for a configuration with a thousand members.</summary>
    private const int MaxResponseBytes = 4 << 20;

    private DnsServerResolver? _resolver;

    /// <inheritdoc/>
    public Task<string[]> ResolveAsync(DiscoveryTarget target) =>
        Offload.RunBlockingAsync<string[]>(() =>
        {
            if (target.Server is { } server)
            {
                _resolver ??= new DnsServerResolver(server);
            }

            IReadOnlyList<IPAddress> found = _resolver?.Resolve(target.Name) ?? Dns.GetHostAddresses(target.Name);
            return
            [
                .. found.Select(address =>
                    new IPEndPoint(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address, target.Port).ToString()
                ),
            ];
        });

    /// <inheritdoc/>
    public Task<PeerProbeResult> ProbeAsync(PeerIdentity asker, string address, int timeoutMs) =>
        Offload.RunBlockingAsync(() => PeerProbeResult.Ask(asker, address, timeoutMs, sockets));

    /// <inheritdoc/>
    public async Task<ProbedNode?> IdentifyAsync(string url, int timeoutMs)
    {
        try
        {
            using HttpClient client = CreateClient(timeoutMs);
            using HttpResponseMessage response = await client.GetAsync(new Uri($"{url.TrimEnd('/')}/livez"));
            response.Headers.NonValidated.TryGetValues("RaftStore-Node", out HeaderStringValues name);
            response.Headers.NonValidated.TryGetValues("RaftStore-Cluster", out HeaderStringValues cluster);
            if (
                NodeName.IsValid(name.ToString())
                && ulong.TryParse(cluster.ToString(), NumberStyles.AllowHexSpecifier, provider: null, out ulong id)
            )
            {
                return new ProbedNode(url, name.ToString(), new ClusterId(id));
            }

            return null;
        }
        catch (Exception e) when (e is HttpRequestException or SocketException or OperationCanceledException)
        {
            return null;
        }
    }

    /// <inheritdoc/>
    public Task<IBootstrapConnection> ConnectAsync(Member other, string address, int timeoutMs) =>
        Offload.RunBlockingAsync<IBootstrapConnection>(() =>
        {
            PeerSocket socket = sockets.Connect(address, timeoutMs);
            try
            {
                socket.CheckIsOf(other.Name, other.PeerAddress, address);
                return new Connection(socket);
            }
            catch
            {
                socket.Dispose();
                throw;
            }
        });

    /// <inheritdoc/>
    public async Task<(HttpStatusCode Status, string Body)> PostAsync(
        string url,
        byte[] json,
        int timeoutMs,
        CancellationToken cancellationToken
    )
    {
        using HttpClient client = CreateClient(timeoutMs);
        using HttpRequestMessage request = new(HttpMethod.Post, url) { Content = new ByteArrayContent(json) };
        request.Content.Headers.ContentType = new MediaTypeHeaderValue("application/json");
        request.Headers.Authorization = joinTokenFile is null
            ? null
            : new AuthenticationHeaderValue("Bearer", ReadToken(joinTokenFile));
        using HttpResponseMessage response = await client.SendAsync(request, cancellationToken);
        return (response.StatusCode, await response.Content.ReadAsStringAsync(cancellationToken));
    }

    private HttpClient CreateClient(int timeoutMs)
    {
        SocketsHttpHandler handler = new() { AllowAutoRedirect = false, UseProxy = false };
        if (sockets.Credentials is { } credentials)
        {
            handler.SslOptions.ClientCertificateContext = credentials.Certificate;
            handler.SslOptions.Trust(credentials.Authorities!);
            sockets.Revocations?.AddTo(handler.SslOptions);
        }

        return new HttpClient(handler)
        {
            Timeout = TimeSpan.FromMilliseconds(timeoutMs),
            MaxResponseContentBufferSize = MaxResponseBytes,
        };
    }

    /// <summary>
    /// Reads the token. This is done for each request, not at startup: the file may appear late or be renewed, and a
    /// node that has already joined does not need it.
    /// </summary>
    /// <exception cref="HttpRequestException">There is no token yet.</exception>
    private static string ReadToken(string path)
    {
        string token;
        try
        {
            token = File.ReadAllText(path).Trim();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new HttpRequestException($"--join-token-file cannot be read: {e.Message}");
        }

        if (token.Length == 0)
        {
            throw new HttpRequestException($"--join-token-file {path} is empty");
        }

        return token;
    }

    private sealed class Connection(PeerSocket socket) : IBootstrapConnection
    {
        public Task<byte[]?> AskAsync(byte[] message, int maxResponseBytes, int timeoutMs) =>
            Offload.RunBlockingAsync(() =>
            {
                socket.SendAll(HandshakeFrames.Encode(message), timeoutMs);
                return HandshakeFrames.Read(socket, maxResponseBytes, timeoutMs);
            });

        public void Dispose() => socket.Dispose();
    }
}
