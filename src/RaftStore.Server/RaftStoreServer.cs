using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using RaftStore.Cluster.Tls;
using RaftStore.Node;
using RaftStore.Server.Hosting;
using RaftStore.Services.Backup;
using RaftStore.Services.Health;
using RaftStore.Services.Limits;
using RaftStore.Storage.Files;

namespace RaftStore.Server;

/// <summary>
/// One RaftStore node inside this process, with the HTTP API and etcd's API. Several servers can share a process.
/// Thread-safe.
/// </summary>
/// <remarks>A server handles no signals, forces no garbage collections, and never ends the process.</remarks>
/// <example>
/// <code>
/// await using var server = await RaftStoreServer.StartAsync(new() { DataDirectory = path });
/// </code>
/// </example>
public sealed class RaftStoreServer : IAsyncDisposable
{
    private readonly ServerSettings _settings;
    private readonly SystemEnvironment _machine;
    private readonly NodeHost _host;
    private readonly WebApplication _app;
    private readonly ILogger _log;
    private readonly Action<Exception>? _onFatal;
    private volatile Exception? _failure;

    private RaftStoreServer(
        ServerSettings settings,
        ILoggerFactory loggers,
        IFileSystem files,
        IProcessTuning? tuning,
        Action<Exception>? onFatal,
        Action<IWebHostBuilder>? web
    )
    {
        _settings = settings;
        _onFatal = onFatal;
        _log = loggers.CreateLogger("RaftStore.Host");
        _machine = new SystemEnvironment(settings, loggers, files) { Tuning = tuning };
        _host = new NodeHost(settings, _machine, OnFatal) { Drain = DrainAsync };
        try
        {
            _app = ServerApp.Build(settings, Node, _machine, loggers, web);
        }
        catch
        {
            _machine.Dispose();
            throw;
        }

        _machine.Observer = Services.GetService<INodeObserver>();
        if (settings.BackupTarget is not null)
        {
            _host.FindBootstrapObstacle = new EarlierBackupFinder(Node, settings, _log).FindObstacle;
        }
    }

    /// <summary>The bound URLs for clients, with their actual ports; at least one.</summary>
    public IReadOnlyList<Uri> ClientUrls { get; private set; } = [];

    /// <summary>The bound address for the other nodes, as <c>ADDRESS:PORT</c>.</summary>
    public string PeerAddress => _machine.PeerAddress;

    /// <summary>Cancelled when the server begins to stop, for any reason.</summary>
    public CancellationToken Stopping => Node.Stopping;

    /// <summary>
    /// Completes when the server has stopped and has released its ports and its data directory. The server stops after
    /// <see cref="StopAsync"/>, or after the cluster has removed this node.
    /// </summary>
    /// <remarks>
    /// After a fatal error, such as a <see cref="StorageIoException"/>, the task faults with that error. When the task
    /// faults, the node has already stopped responding to clients and peers, and no acknowledged write is lost. If the
    /// disk hangs, the data directory stays locked until the process ends.
    /// </remarks>
    public Task Completion { get; private set; } = Task.CompletedTask;

    internal NodeHost Host => _host;

    private LocalNode Node => _host.Node;

    /// <summary>The server's services.</summary>
    internal IServiceProvider Services => _app.Services;

    /// <inheritdoc cref="LocalNode.Supervisor"/>
    internal Supervisor Supervisor => Node.Supervisor;

    /// <inheritdoc cref="NodeHost.WantsToRestart"/>
    internal bool WantsToRestart => _host.WantsToRestart;

    /// <summary>
    /// Binds the ports, loads the data directory and starts the node. Bootstrapping or joining a cluster continues in
    /// the background; see <see cref="WaitUntilReadyAsync"/>.
    /// </summary>
    /// <param name="options">The node's directory, addresses and limits.</param>
    /// <param name="cancellationToken">
    /// Cancels the startup. Starting a node with a large store can take minutes.
    /// </param>
    /// <exception cref="SettingsException">An option is invalid, or a port for clients cannot be bound.</exception>
    /// <exception cref="IOException">The port for peers cannot be bound.</exception>
    /// <exception cref="StorageException">
    /// The data directory is in use, is damaged, belongs to another node, or is on a failed disk.
    /// </exception>
    public static Task<RaftStoreServer> StartAsync(
        RaftStoreServerOptions options,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(options);

        // Start on the thread pool, so that the server's background work does not capture the caller's synchronization
        // context.
        return Offload.RunAsync(() =>
        {
            cancellationToken.ThrowIfCancellationRequested();
            IFileSystem files = options.FileSystem ?? FileSystems.Default;
            GuardedLoggerFactory loggers = new(options.LoggerFactory);
            return StartAsync(
                options.ToSettings(),
                loggers,
                files,
                tuning: null,
                onFatal: null,
                cancellationToken,
                options.ConfigureWebHost
            );
        });
    }

    /// <summary>
    /// Waits until the node has confirmed a linearizable read: the cluster has a leader, and this node has caught up.
    /// </summary>
    /// <exception cref="InvalidOperationException">
    /// The server stopped first. If a fatal error stopped the server, the inner exception is that error.
    /// </exception>
    public async Task WaitUntilReadyAsync(CancellationToken cancellationToken = default)
    {
        using CancellationTokenSource end = CancellationTokenSource.CreateLinkedTokenSource(
            cancellationToken,
            Stopping
        );
        try
        {
            end.Token.ThrowIfCancellationRequested();

            // The services resume on their caller's synchronization context, so keep the application's away from them.
            await Offload.RunAsync(() => Node.WaitUntilReadyAsync(end.Token)).ConfigureAwait(false);

            // Leave the thread that completes the node's reads. If the application blocked it, the node might never
            // begin to serve HTTP/2.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new InvalidOperationException("The server stopped before it was ready.", _failure);
        }
    }

    /// <summary>
    /// Reloads the certificate files now. The server also reloads certificate files automatically when they change. An
    /// invalid file is logged and ignored.
    /// </summary>
    public void ReloadCertificates()
    {
        foreach (TlsFiles files in _machine.Certificates)
        {
            Supervisor.TryRun(Job.CertificateReload, files.Reload);
        }
    }

    /// <summary>Transfers leadership, finishes the open requests, syncs the log and stops.</summary>
    /// <param name="cancellationToken">Cancels only the wait; the shutdown continues.</param>
    /// <returns>A task with the same result as <see cref="Completion"/>.</returns>
    public Task StopAsync(CancellationToken cancellationToken = default)
    {
        _host.BeginShutdown();
        return Completion.WaitAsync(cancellationToken);
    }

    /// <summary>Like <see cref="StopAsync"/>, but does not rethrow a fatal error.</summary>
    public async ValueTask DisposeAsync() => await StopAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>Like <see cref="StopAsync"/>, but does not wait.</summary>
    internal void BeginShutdown() => _host.BeginShutdown();

    /// <summary>Starts a standalone server, which does not share its process with a host application.</summary>
    /// <param name="onFatal">
    /// Called on the failing thread before anything is cleaned up, so the callback also works when memory has run out.
    /// </param>
    internal static async Task<RaftStoreServer> StartAsync(
        ServerSettings settings,
        ILoggerFactory loggers,
        IFileSystem files,
        IProcessTuning? tuning,
        Action<Exception>? onFatal,
        CancellationToken cancellation,
        Action<IWebHostBuilder>? web = null
    )
    {
        RaftStoreServer server = new(settings, loggers, files, tuning, onFatal, web);
        try
        {
            using CancellationTokenRegistration abandon = cancellation.Register(server._host.BeginShutdown);
            await server.ListenAndLoadAsync();
            cancellation.ThrowIfCancellationRequested();
        }
        catch (Exception exception)
        {
            ServerLog.StartFailed(server._log, exception);
            server._host.BeginShutdown();
            await server.CloseAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }

        server.Supervisor.Start(Job.Startup, server.StartJobsAsync);
        server.Completion = server.RunAsync();
        return server;
    }

    /// <summary>
    /// Binds the client ports before the node starts, so that nothing is written to disk if a port is in use.
    /// </summary>
    private async Task ListenAndLoadAsync()
    {
        ServerLog.Starting(_log, ServerVersion.Text, _settings.Name, _settings.DataPath);
        string flags = _settings.MetricsListen.IsEmpty ? "--listen" : "--listen or --metrics-listen";
        try
        {
            await _app.StartAsync();
        }
        catch (IOException exception) when (exception.InnerException is AddressInUseException)
        {
            throw new SettingsException(
                $"{exception.Message.TrimEnd('.')}. Stop the program that uses it, or choose another address with {flags}."
                    + (
                        _settings.Listen.Length > 1
                            ? " Its addresses must not overlap: [::] includes 0.0.0.0, which includes every IPv4 address."
                            : ""
                    )
            );
        }
        catch (SocketException exception)
        {
            throw new SettingsException(
                $"{flags} {string.Join(',', _settings.Listen.Concat(_settings.MetricsListen))} cannot be bound: {exception.Message.TrimEnd('.')}. Use an "
                    + "address of this machine, and a port that this user may open."
            );
        }

        // The addresses of --listen come first; the rest are those of --metrics-listen.
        ClientUrls = [.. _app.Urls.Take(_settings.Listen.Length).Select(url => new Uri(url))];
        _host.UseBoundUrl(_app.Urls.First());
        await _host.StartAsync();
        ServerLog.Listening(_log, string.Join(", ", _app.Urls));
        if (_settings.IsInsecure)
        {
            ServerLog.Insecure(_log);
        }

        if (_machine.Files is not PosixFileSystem)
        {
            ServerLog.NotForProduction(_log, _machine.Files.GetType().Name);
        }
    }

    /// <summary>Starts the background jobs, most of them once the node has caught up.</summary>
    private async Task StartJobsAsync()
    {
        NodeQuota quota = Services.GetRequiredService<NodeQuota>();
        BackupScheduler? backups = Services.GetService<BackupScheduler>();
        IssuerKeys issuers = Services.GetRequiredService<IssuerKeys>();
        if (Services.GetService<KeyFileMonitor>() is { } keyFiles)
        {
            Supervisor.Start(Job.KeyFileCheck, () => keyFiles.RunAsync(Stopping));
        }

        await Node.WhenRunning.WaitAsync(Stopping);
        backups?.Start();
        Supervisor.Start(Job.Quota, () => quota.RunAsync(Stopping));
        Supervisor.Start(Job.IssuerRefresh, () => issuers.RunAsync(Stopping));
    }

    private async Task RunAsync()
    {
        Stopping.Register(() => ServerLog.Stopping(_log));
        await CloseAsync();
        ServerLog.Stopped(_log, Node.StatusOrNull?.Term ?? 0, Node.StatusOrNull?.AppliedIndex ?? 0);
    }

    /// <summary>Waits until the node has stopped, and releases the rest.</summary>
    private async Task CloseAsync()
    {
        await _host.Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _machine.Dispose();
        await _app.DisposeAsync();
        await _host.Completion;
    }

    /// <summary>After a fatal error, the open requests are aborted.</summary>
    private async Task DrainAsync(Task transfer)
    {
        bool hasFailed = _failure is not null;
        await _app.StopAsync(new CancellationToken(canceled: hasFailed));
        await transfer;
        await (Services.GetService<BackupScheduler>()?.StopAsync(isUrgent: hasFailed) ?? Task.CompletedTask);
    }

    private void OnFatal(Exception failure)
    {
        _onFatal?.Invoke(failure);
        _failure = failure;
    }
}
