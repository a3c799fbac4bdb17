using System.Net;
using System.Net.Security;
using System.Net.Sockets;

namespace RaftStore.Client;

/// <summary>One HTTP handler, and the number of watches and lock waits that use it.</summary>
internal sealed class ConnectionPool : IDisposable
{
    /// <summary>
    /// The limit of long-running requests per pool. A node accepts at most 448 long-running requests per connection.
    /// This constant must stay below the node's limit, because the HTTP handler opens no second connection when that
    /// limit is reached.
    /// </summary>
    private const int MaxLongRunning = 256;

    /// <summary>
    /// A TLS handshake needs CPU time on both sides, so it is slow when they are busy. Starting it again would only
    /// make them busier.
    /// </summary>
    private static readonly TimeSpan MinHandshakeTimeout = TimeSpan.FromSeconds(10);

    private int _longRunning;

    public ConnectionPool(ClientContext context) =>
        Http = new HttpMessageInvoker(
            TlsReloadingHandler.Create(context.Options.Tls, context.Log, tls => CreateHandler(context.Options, tls))
        );

    public HttpMessageInvoker Http { get; }

    /// <summary>
    /// How long a new connection may take, including TLS. A call does not wait that long: it tries another node
    /// meanwhile.
    /// </summary>
    public static TimeSpan HandshakeTimeoutOf(RaftStoreClientOptions options) =>
        ClientContext.Max(options.ConnectTimeout, MinHandshakeTimeout);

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

    private static HttpMessageHandler CreateHandler(RaftStoreClientOptions options, SslClientAuthenticationOptions? tls)
    {
        SocketsHttpHandler handler = DirectHandler.Create(tls);
        AcceptedTlsStream.Attach(handler);
        handler.ConnectCallback = (context, cancellationToken) =>
            ConnectAsync(context.DnsEndPoint, options.ConnectTimeout, cancellationToken);
        handler.ConnectTimeout = HandshakeTimeoutOf(options);
        handler.PooledConnectionIdleTimeout = TimeSpan.FromSeconds(60);

        // A proxy may allow fewer streams per connection than a node does.
        handler.EnableMultipleHttp2Connections = true;

        // Behind a load balancer, HTTP/2 pings are the only way to detect that a shared connection leads to a frozen
        // node.
        handler.KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests;
        handler.KeepAlivePingDelay = TimeSpan.FromSeconds(1);
        handler.KeepAlivePingTimeout = ClientContext.Max(options.AttemptTimeout, TimeSpan.FromSeconds(2));

        // Disable the HTTP handler's own tracing, because its spans would contain key names and would include every
        // probe. HttpTransport adds the trace headers to each request.
        handler.ActivityHeadersPropagator = null;
        return options.ConfigureHandler?.Invoke(handler) ?? handler;
    }

    /// <summary>
    /// Opens the TCP connection with its own, short timeout. After lost packets, a new attempt succeeds sooner than
    /// TCP's retransmission.
    /// </summary>
    private static async ValueTask<Stream> ConnectAsync(
        DnsEndPoint endpoint,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(timeout);
        Socket socket = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(endpoint, limit.Token).ConfigureAwait(false);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch (Exception e)
        {
            socket.Dispose();
            if (e is OperationCanceledException && !cancellationToken.IsCancellationRequested)
            {
                throw new TimeoutException($"Connecting took longer than ConnectTimeout ({timeout}).");
            }

            throw;
        }
    }
}
