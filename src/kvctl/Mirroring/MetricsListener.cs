using System.Net;
using System.Net.Sockets;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>Responds to every HTTP request with the metrics. The listener uses raw TCP, because kvctl does not include ASP.NET Core. <see cref="HttpListener"/>
/// is unsuitable: it cannot listen on IPv6, and rejects unknown host names.</summary>
internal sealed class MetricsListener : IDisposable
{
    /// <summary>The number of requests served at the same time.</summary>
    private const int MaxConnections = 8;

    private const int MaxRequestBytes = 8 << 10;

    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(5);

    private readonly TcpListener _listener;

    /// <param name="url">The address to listen on, such as <c>http://0.0.0.0:7402</c>. <c>[::]</c> listens on IPv4 too.</param>
    /// <exception cref="UsageException">The address is invalid or in use.</exception>
    public MetricsListener(string url)
    {
        if (!Uri.TryCreate(url, UriKind.Absolute, out Uri? uri) || uri.Scheme != "http"
            || !IPAddress.TryParse(uri.Host == "localhost" ? "127.0.0.1" : uri.DnsSafeHost, out IPAddress? address))
        {
            throw new UsageException($"--metrics-listen '{url}' is not http://IP:PORT");
        }

        try
        {
            _listener = address.Equals(IPAddress.IPv6Any) ? TcpListener.Create(uri.Port) : new TcpListener(address, uri.Port);
            _listener.Start();
        }
        catch (SocketException e)
        {
            throw new UsageException($"--metrics-listen '{url}': {e.Message}");
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _listener.Dispose();

    /// <summary>Serves until cancellation.</summary>
    public Task RunAsync(Func<string> metrics, CancellationToken cancellationToken) => Task.WhenAll(Enumerable.Range(0, MaxConnections).Select(async _ =>
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            // An error ends only the current connection.
            await RespondAsync(metrics, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        }
    }));

    private async Task RespondAsync(Func<string> metrics, CancellationToken cancellationToken)
    {
        using TcpClient client = await _listener.AcceptTcpClientAsync(cancellationToken);
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(RequestTimeout);
        byte[] request = new byte[MaxRequestBytes];
        for (int length = 0; length < request.Length && request.AsSpan(0, length).IndexOf("\r\n\r\n"u8) < 0;)
        {
            length += await client.GetStream().ReadAtLeastAsync(request.AsMemory(length), 1, cancellationToken: deadline.Token);
        }

        byte[] body = Encoding.UTF8.GetBytes(metrics());
        string head = "HTTP/1.1 200 OK\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\n"
            + $"Content-Length: {body.Length}\r\nConnection: close\r\n\r\n";
        await client.GetStream().WriteAsync((byte[])[.. Encoding.ASCII.GetBytes(head), .. body], deadline.Token);
    }
}
