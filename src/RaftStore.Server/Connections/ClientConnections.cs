using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using RaftStore.Services.Limits;

namespace RaftStore.Server.Connections;

/// <summary>The connection middleware that runs before HTTP: limits, TLS, and protocol detection.</summary>
internal sealed class ClientConnections
{
    /// <summary>How long a connection may be idle.</summary>
    public static readonly TimeSpan KeepAliveTimeout = TimeSpan.FromMinutes(2);

    /// <summary>
    /// The node's memory divided by this number is how many HTTP/2 streams one connection may open, from 512 to 16,384.
    /// That many streams take a few percent of the memory. The streams of all connections together are limited by
    /// <see cref="Cluster.Limits.MemoryBudget.Streams"/>.
    /// </summary>
    private const int MemoryBytesPerStream = 512 << 10;

    /// <summary>
    /// The maximum number of connections to <c>--metrics-listen</c>. Metrics connections do not count against the limit
    /// on client connections.
    /// </summary>
    private const int MaxMetricsConnections = 32;

    private readonly NodeService _node;
    private readonly ClientLimits _clients;
    private readonly ServerSettings _settings;
    private readonly ILogger _log;
    private readonly int _maxByFiles;
    private readonly ConnectionLimiter _metricsLimiter;
    private readonly NewStreamPacer _pacer;

    /// <summary>
    /// Derives the limits from the settings, the memory, and the number of files that the process may open.
    /// </summary>
    public ClientConnections(NodeService node, ClientLimits clients, ServerSettings settings, ILoggerFactory loggers)
    {
        _node = node;
        _clients = clients;
        _settings = settings;
        _log = loggers.CreateLogger("RaftStore.Http");
        MaxStreams = (int)Math.Clamp(settings.MaxMemoryBytes / MemoryBytesPerStream, min: 512, max: 16 << 10);
        _pacer = new NewStreamPacer(MaxStreams);
        _maxByFiles = OpenFileLimit.MaxConnections(
            settings.MaxConnections,
            OpenFileLimit.Count(),
            OpenFileLimit.Limits()
        );

        // Kestrel's connection limit applies to each --listen address separately. Use one limit for all addresses
        // instead, because they share the process's memory and file descriptors.
        Limiter = new ConnectionLimiter(_log);
        _metricsLimiter = new ConnectionLimiter(_log);
        _metricsLimiter.Resize(MaxMetricsConnections, "on --metrics-listen");
        node.Budget.Resized += Resize;
        Resize();
    }

    /// <summary>Counts the connections to <c>--listen</c>.</summary>
    public ConnectionLimiter Limiter { get; }

    /// <summary>
    /// The name of the limit that <see cref="Limiter"/> enforces: <c>open-files</c>, <c>max-memory</c> or
    /// <c>connection-limit</c>.
    /// </summary>
    public string LimitedBy { get; private set; } = "";

    /// <summary>
    /// The maximum number of concurrent requests on an HTTP/2 connection. A gRPC client typically uses a single
    /// connection, so the per-connection limit is also the limit for the whole client.
    /// </summary>
    public int MaxStreams { get; }

    private Supervisor Supervisor => _node.Host.Supervisor;

    /// <summary>True if a request came to <c>--metrics-listen</c>.</summary>
    public static bool IsForMetrics(HttpContext context) => context.Features.Get<MetricsFeature>() is not null;

    /// <summary>Adds the connection middleware to a listening address.</summary>
    public void Configure(ListenOptions endpoint)
    {
        if (_settings.MetricsListen.Any(url => new Uri(url).Port == endpoint.IPEndPoint?.Port))
        {
            endpoint.Protocols = HttpProtocols.Http1;
            endpoint.Use(next =>
                connection => Supervisor.RunAsync(Job.Connection, () => ServeMetricsAsync(connection, next))
            );
            return;
        }

        endpoint.Protocols = HttpProtocols.Http1AndHttp2;
        endpoint.Use(next => connection => Supervisor.RunAsync(Job.Connection, () => AdmitAsync(connection, next)));
        if (_node.ClientCertificates is { } certificates)
        {
            new ClientTls(certificates, _node, _settings, _log).AddTo(endpoint);
        }

        endpoint.Use(next =>
            connection =>
                _node.IsServing || !Http2Detection.IsHttp2(connection)
                    ? StartHttpAsync(connection, next)
                    : StartWhenServingAsync(connection, next)
        );
    }

    private static IPAddress AddressOf(ConnectionContext connection) =>
        (connection.RemoteEndPoint as IPEndPoint)?.Address ?? IPAddress.None;

    private void Resize()
    {
        long maxByMemory = _node.ClientCertificates is null
            ? _node.Budget.MaxConnections
            : _node.Budget.MaxTlsConnections;
        int limit = (int)Math.Min(_maxByFiles, maxByMemory);
        if (limit < _maxByFiles)
        {
            LimitedBy = "max-memory";
            Limiter.Resize(limit, "--max-memory");
        }
        else if (limit < _settings.MaxConnections)
        {
            LimitedBy = "open-files";
            Limiter.Resize(limit, "the limit on open files, ulimit -n");
        }
        else
        {
            LimitedBy = "connection-limit";
            Limiter.Resize(limit, "--connection-limit");
        }
    }

    private CancellationTokenRegistration AbortOnFailure(ConnectionContext connection) =>
        _node.Failed.UnsafeRegister(static state => ((ConnectionContext)state!).Abort(), connection);

    private async Task ServeMetricsAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        using CancellationTokenRegistration abort = AbortOnFailure(connection);
        using IDisposable? slot = _metricsLimiter.TryAcquire(connection, AddressOf(connection));
        connection.Features.Set(new MetricsFeature());
        await (slot is null ? Task.CompletedTask : next(connection));
    }

    private async Task AdmitAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        // A connection needs two permits: one within its client's limit, and then one within the node's limit.
        IDisposable? clientPermit = ClientPipeWriter.Attach(
            connection,
            _node.Budget.SendBuffers,
            _clients,
            _node.Clients,
            _log
        );
        using ConnectionPermits permits = new(
            clientPermit is null ? null : Limiter.TryAcquire(connection, AddressOf(connection)),
            clientPermit,
            Supervisor
        );
        if (clientPermit is null)
        {
            Limiter.NoteLimit(
                "--client-connection-limit",
                _settings.MaxClientConnections,
                AddressOf(connection),
                _settings.MaxClientConnections
            );
        }

        if (permits.IsGranted)
        {
            using CancellationTokenRegistration abort = AbortOnFailure(connection);
            using PendingConnection opening = new(connection);
            try
            {
                if (_node.ClientCertificates is null)
                {
                    await Http2Detection.DetectAsync(connection, KeepAliveTimeout, Supervisor.Time);
                }

                await next(connection);
            }
            catch (Exception exception) when (exception is IOException or SocketException)
            {
                // The client has disconnected.
            }
        }
    }

    /// <summary>
    /// Delays HTTP until the node is serving. Until the node is serving, the server sends no HTTP/2 frames, so gRPC
    /// clients treat the connection as not ready and use other nodes.
    /// </summary>
    private async Task StartWhenServingAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        await _node
            .WaitUntilServingAsync(connection.ConnectionClosed)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await (_node.IsServing ? StartHttpAsync(connection, next) : Task.CompletedTask);
    }

    private Task StartHttpAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        // Until now, a shutdown had to abort this connection. From here on, Kestrel closes it gracefully.
        connection.Features.GetRequiredFeature<PendingConnection>().Dispose();
        if (!Http2Detection.IsHttp2(connection))
        {
            AbortWhenClientLeaves(connection);
            return next(connection);
        }

        return CoalescingWriter.ServeAsync(connection, coalescing =>
        {
            Http2FrameCountingReader.Attach(coalescing, MaxStreams, _pacer, _log);

            // Kestrel keeps ended streams for a few seconds. Release their memory charge after that time.
            RetainedStreams retained = connection.Features.GetRequiredFeature<RetainedStreams>();
            OnHeartbeat(connection, () => retained.Expire(Environment.TickCount64));
            return next(coalescing);
        });
    }

    /// <summary>
    /// Aborts a busy HTTP/1.1 connection once its client has left. Kestrel notices a closed connection only by reading.
    /// It stops reading once further requests have filled its buffer, so a request that waits, such as a watch, would
    /// outlast its client for good.
    /// </summary>
    private void AbortWhenClientLeaves(ConnectionContext connection)
    {
        Socket socket = connection.Features.GetRequiredFeature<IConnectionSocketFeature>().Socket;
        ConnectionLimiter.ConnectionSlot slot =
            connection.Features.GetRequiredFeature<ConnectionLimiter.ConnectionSlot>();
        OnHeartbeat(connection, () =>
        {
            if (slot.IsBusy && ClientSocketOptions.HasClientLeft(socket))
            {
                Supervisor.Post(Job.Connection, connection.Abort);
            }
        });
    }

    /// <summary>
    /// Runs a check once a second. One heartbeat serves all connections, so an exception would skip the timeouts of the
    /// others.
    /// </summary>
    private void OnHeartbeat(ConnectionContext connection, Action check)
    {
        Action<Exception> abort = _ => connection.Abort();
        connection
            .Features.GetRequiredFeature<IConnectionHeartbeatFeature>()
            .OnHeartbeat(_ => Supervisor.TryRun(Job.Connection, check, abort), connection);
    }

    private sealed class MetricsFeature;
}
