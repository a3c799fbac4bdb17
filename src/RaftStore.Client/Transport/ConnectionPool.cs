namespace RaftStore.Client;

/// <summary>One HTTP handler, and the number of watches and lock waits that use it.</summary>
internal sealed class ConnectionPool : IDisposable
{
    /// <summary>The limit of long-running requests per pool. A node accepts at most 448 long-running requests per connection. This constant must stay below the
    /// node's limit, because the HTTP handler opens no second connection when that limit is reached.</summary>
    private const int MaxLongRunning = 256;

    private int _longRunning;

    /// <param name="maxConnections">The maximum number of HTTP/1.1 connections to each node.</param>
    public ConnectionPool(RaftStoreClientOptions options, int maxConnections)
    {
        SocketsHttpHandler handler = DirectHandler.Create(options.Tls);
        handler.ConnectTimeout = options.ConnectTimeout;
        handler.MaxConnectionsPerServer = maxConnections;
        handler.PooledConnectionIdleTimeout = TimeSpan.FromSeconds(60);
        handler.EnableMultipleHttp2Connections = true;

        // Behind a load balancer, HTTP/2 pings are the only way to detect that a shared connection leads to a frozen node.
        handler.KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests;
        handler.KeepAlivePingDelay = TimeSpan.FromSeconds(1);
        handler.KeepAlivePingTimeout = TimeSpan.FromSeconds(2);

        // Disable the HTTP handler's own tracing, because its spans would contain key names and would include every probe. HttpTransport adds the trace
        // headers to each request.
        handler.ActivityHeadersPropagator = null;
        Http = new HttpMessageInvoker(options.ConfigureHandler?.Invoke(handler) ?? handler);
    }

    public HttpMessageInvoker Http { get; }

    /// <summary>Reserves a slot for a long-running request; returns false if the pool is full.</summary>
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
