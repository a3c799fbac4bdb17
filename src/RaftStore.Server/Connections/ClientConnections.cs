using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using RaftStore.Cluster.Limits;
using RaftStore.Cluster.Overload;
using RaftStore.Node.Threads;
using RaftStore.Server.Overload;

namespace RaftStore.Server.Connections;

/// <summary>The connection middleware that runs before HTTP: limits, TLS, and protocol detection.</summary>
internal sealed class ClientConnections
{
    /// <summary>How long a connection may be idle.</summary>
    public static readonly TimeSpan KeepAliveTimeout = TimeSpan.FromMinutes(2);

    /// <summary>
    /// The maximum number of connections to <c>--metrics-listen</c>. Metrics connections do not count against the limit
    /// on client connections.
    /// </summary>
    private const int MaxMetricsConnections = 32;

    private readonly LocalNode _node;
    private readonly ServerSettings _settings;
    private readonly ILogger _log;
    private readonly int _maxByFiles;
    private readonly ConnectionLimiter _metricsLimiter;
    private readonly ActiveClientCounter _clients;
    private readonly MemoryGuard? _guard;
    private readonly LogThrottle _evictions = new(intervalMs: 10_000);

    /// <summary>
    /// Derives the limits from the settings, the memory, and the number of files that the process may open.
    /// </summary>
    public ClientConnections(SystemEnvironment machine, LocalNode node, ServerSettings settings, ILoggerFactory loggers)
    {
        _node = node;
        _clients = machine.Clients;
        _settings = settings;
        _log = loggers.CreateLogger("RaftStore.Http");
        if (machine.Tuning is { } tuning)
        {
            _guard = new MemoryGuard(node.Budget, () => Environment.WorkingSet, tuning.CollectGarbage);
        }

        _maxByFiles = OpenFileLimit.MaxConnections(
            settings.MaxConnections,
            OpenFileLimit.Count(),
            OpenFileLimit.Limits()
        );

        // Kestrel's connection limit applies to each --listen address separately. Use one limit for all addresses
        // instead, because they share the process's memory and file descriptors.
        Limiter = new ConnectionLimiter(_log, () => Limit, settings.MaxClientConnections);
        _metricsLimiter = new ConnectionLimiter(_log, () => (MaxMetricsConnections, "metrics-listen"));
    }

    /// <summary>Counts the connections to <c>--listen</c>.</summary>
    public ConnectionLimiter Limiter { get; }

    /// <summary>
    /// How many connections <see cref="Limiter"/> allows now, and why: <c>open-files</c>, <c>max-memory</c> or
    /// <c>connection-limit</c>.
    /// </summary>
    public (int Count, string Source) Limit
    {
        get
        {
            long maxByMemory = _node.Budget.Shares.MaxConnections(HasTls);
            if (maxByMemory < _maxByFiles)
            {
                return ((int)maxByMemory, "max-memory");
            }

            return (_maxByFiles, _maxByFiles < _settings.MaxConnections ? "open-files" : "connection-limit");
        }
    }

    private Supervisor Supervisor => _node.Supervisor;

    private bool HasTls => _node.Machine.ClientCertificates is not null;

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
        if (_node.Machine.ClientCertificates is { } certificates)
        {
            new ClientTls(certificates, _node, _settings, _log).AddTo(endpoint);
        }

        endpoint.Use(next =>
            connection =>
                _node.WhenRunning.IsCompleted || !Http2Detection.IsHttp2(connection)
                    ? StartHttpAsync(connection, next)
                    : StartWhenServingAsync(connection, next)
        );
    }

    private static IPAddress AddressOf(ConnectionContext connection) =>
        (connection.RemoteEndPoint as IPEndPoint)?.Address ?? IPAddress.None;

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
        using IDisposable? slot = Limiter.TryAcquire(connection, AddressOf(connection));
        if (slot is null)
        {
            return;
        }

        using CancellationTokenRegistration abort = AbortOnFailure(connection);
        using PendingConnection opening = new(connection);
        try
        {
            ClientPipeWriter.Attach(connection, OpenMemory(connection), _clients);
            if (!HasTls)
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

    /// <summary>Charges a connection's flat price until it is closed.</summary>
    private ConnectionMemory OpenMemory(ConnectionContext connection)
    {
        ClientId client = ClientId.OfAddress(AddressOf(connection));

        // The abort runs on the thread pool, because whoever evicts holds locks.
        ConnectionMemory memory = new(_node.Budget, client, () => Supervisor.Post(Job.Connection, Abort));
        connection.Features.Set(memory);
        memory.Open(MemoryShares.ConnectionPrice(HasTls));
        connection.ConnectionClosed.UnsafeRegister(static state => ((ConnectionMemory)state!).Close(), memory);
        return memory;

        void Abort()
        {
            connection.Abort();
            if (_evictions.TryPass(Environment.TickCount64, out int suppressed))
            {
                ClientLog.Evicted(_log, connection.RemoteEndPoint, suppressed);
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
            .WhenRunning.WaitAsync(connection.ConnectionClosed)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await (_node.WhenRunning.IsCompleted ? StartHttpAsync(connection, next) : Task.CompletedTask);
    }

    private Task StartHttpAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        // Until now, a shutdown had to abort this connection. From here on, Kestrel closes it gracefully.
        connection.Features.GetRequiredFeature<PendingConnection>().Dispose();
        if (!Http2Detection.IsHttp2(connection))
        {
            AbortWhenClientLeaves(connection);
            if (_guard is not null)
            {
                connection.Transport = new Http1GuardedReader(connection, connection.Transport, _guard);
            }

            return next(connection);
        }

        // Kestrel 10.0 may never finish a closed HTTP/2 connection after a flood of resets, so its slot ends earlier.
        connection.ConnectionClosed.Register(
            connection.Features.GetRequiredFeature<ConnectionLimiter.ConnectionSlot>().Dispose
        );
        connection.Features.Set(new LongRunningLimitMiddleware.StreamCount());
        connection.Transport = new LingeringCloseReader(connection.Transport, Supervisor.Time, _node.Stopping);
        Http2FrameCountingReader.Attach(connection, _node.Budget.Shares.MaxStreams, _guard, _log);
        MeteredMemoryPool buffers = MeteredMemoryPool.Attach(connection);
        return CoalescingWriter.ServeAsync(connection, () => buffers.UnsentResponses, next);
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

        // One heartbeat serves all connections, so an exception would skip the timeouts of the others.
        connection
            .Features.GetRequiredFeature<IConnectionHeartbeatFeature>()
            .OnHeartbeat(_ => Supervisor.TryRun(Job.Connection, Check, _ => connection.Abort()), connection);

        void Check()
        {
            if (slot.IsBusy && ClientSocketOptions.HasClientLeft(socket))
            {
                Supervisor.Post(Job.Connection, connection.Abort);
            }
        }
    }

    private sealed class MetricsFeature;
}
