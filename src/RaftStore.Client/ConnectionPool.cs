using System.Net;

namespace RaftStore.Client;

/// <summary>One HTTP handler, and the number of watches and lock waits that use it.</summary>
internal sealed class ConnectionPool : IDisposable
{
    /// <summary>The limit of long-running requests per pool. A node accepts at most 448 long-running requests per connection. The HTTP handler does not open a
    /// second connection when a node's limit is reached, so this constant must stay below 448.</summary>
    private const int MaxLongRunning = 256;

    private int _longRunning;

    /// <param name="maxConnections">The limit of HTTP/1.1 connections to each node.</param>
    public ConnectionPool(RaftStoreClientOptions options, int maxConnections)
    {
        SocketsHttpHandler handler = new()
        {
            AllowAutoRedirect = false,
            UseProxy = false,
            UseCookies = false,
            AutomaticDecompression = DecompressionMethods.None,
            ConnectTimeout = options.ConnectTimeout,
            MaxConnectionsPerServer = maxConnections,
            PooledConnectionIdleTimeout = TimeSpan.FromSeconds(60),
            EnableMultipleHttp2Connections = true,

            // Behind a load balancer, HTTP/2 pings are the only way to detect that a shared connection leads to a frozen node.
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
            KeepAlivePingDelay = TimeSpan.FromSeconds(1),
            KeepAlivePingTimeout = TimeSpan.FromSeconds(2),

            // Disable the handler's spans, which would expose keys and trace every probe. HttpTransport adds the trace headers to each request.
            ActivityHeadersPropagator = null,
        };
        handler.SslOptions = options.Tls ?? handler.SslOptions;
        Http = new HttpMessageInvoker(options.ConfigureHandler?.Invoke(handler) ?? handler);
    }

    public HttpMessageInvoker Http { get; }

    /// <summary>Counts a long-running request; false if the pool is full.</summary>
    public bool TryEnter()
    {
        if (Interlocked.Increment(ref _longRunning) <= MaxLongRunning)
        {
            return true;
        }

        Leave();
        return false;
    }

    public void Leave() => Interlocked.Decrement(ref _longRunning);

    public void Dispose() => Http.Dispose();
}
