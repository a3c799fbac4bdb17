using System.Net.Security;
using System.Net.Sockets;
using RaftStore.Client;

namespace RaftStore.Kvctl.Chaos;

/// <summary>Asks the health endpoints of nodes that may be down or frozen. They need no login.</summary>
internal sealed class NodeProbe(SslClientAuthenticationOptions? tls, CancellationToken cancellationToken) : IDisposable
{
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);

    private readonly HttpClient _http = new(DirectHandler.Create(tls)) { Timeout = TimeSpan.FromSeconds(2) };

    public void Dispose() => _http.Dispose();

    /// <summary>Returns null if no response comes in time.</summary>
    public async Task<HttpResponseMessage?> GetAsync(Uri target)
    {
        try
        {
            return await _http.GetAsync(target, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
        }
        catch (Exception e) when (e is HttpRequestException or SocketException or OperationCanceledException)
        {
            // Only the token tells Ctrl-C from a timeout. HttpClient (.NET 10) omits the inner TimeoutException if the
            // connection fails at the same time.
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
    }
}
