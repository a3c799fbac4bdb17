using RaftStore.Cluster.Hosting;

namespace RaftStore.Server.Hosting;

/// <summary>Starts the node once the client ports are bound, so that a port in use leaves nothing on disk, and stops it after the last request
/// is answered.</summary>
internal sealed class NodeHostService(NodeHost host, IHostApplicationLifetime lifetime, ILoggerFactory loggers) : IHostedLifecycleService
{
    /// <summary>Time limit for stopping the node. Nothing is lost if it is exceeded.</summary>
    private static readonly TimeSpan StopLimit = TimeSpan.FromSeconds(10);

    private readonly ILogger _logger = loggers.CreateLogger("RaftStore.Host");
    private int _isStopped;

    /// <inheritdoc/>
    public Task StartingAsync(CancellationToken cancellationToken)
    {
        lifetime.ApplicationStopping.Register(() =>
        {
            ServerLog.Stopping(_logger);

            // Another node takes over while the last requests are answered, so that clients of the other nodes hardly notice.
            _ = host.TransferLeadershipAsync();
            host.BeginShutdown();
        });
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public Task StartedAsync(CancellationToken cancellationToken) => host.StartAsync(cancellationToken);

    /// <inheritdoc/>
    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _isStopped, 1) != 0)
        {
            return;
        }

        await host.TransferLeadershipAsync();
        await host.StopAsync(StopLimit);
        ServerLog.Stopped(_logger, host.Replica?.Status.Term ?? 0, host.Replica?.Status.AppliedIndex ?? 0);
    }

    /// <inheritdoc/>
    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
