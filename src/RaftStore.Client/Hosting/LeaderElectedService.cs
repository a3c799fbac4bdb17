using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace RaftStore.Client.Hosting;

/// <summary>
/// Campaigns for leadership, and runs a new instance of the application's service each time it wins. This class never
/// resigns or campaigns while the application's service may still be running.
/// </summary>
internal sealed class LeaderElectedService(
    string name,
    LeaderElectionOptions options,
    IServiceProvider services,
    Func<IServiceProvider, IHostedService> createService
) : BackgroundService
{
    /// <summary>The interval between log messages about a service that fails to stop.</summary>
    private static readonly TimeSpan OverdueInterval = TimeSpan.FromSeconds(5);

    // The client outlives this service, because it is created first and the DI container disposes of services in
    // reverse order.
    private readonly IRaftStoreClient _client = services.GetRaftStoreClient(options.ClientKey);
    private readonly ILogger _log = services.GetRequiredService<ILogger<LeaderElectedService>>();
    private readonly TimeProvider _time = services.GetService<TimeProvider>() ?? TimeProvider.System;

    /// <summary>
    /// Cancelled when the host stops waiting for the service to stop. This token source is never disposed of, because
    /// the application's service may outlive this object.
    /// </summary>
    private readonly CancellationTokenSource _hostGaveUp = new();

    /// <summary>The current leadership; set only while the application's service may be running.</summary>
    private ILeadership? _active;

    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        // If the host stops waiting first, the service may still be running, and its lease must not be revoked.
        await base.StopAsync(cancellationToken).ConfigureAwait(false);
        GiveUp();
    }

    public override void Dispose()
    {
        base.Dispose();
        GiveUp();
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        LockOptions campaign = new() { Ttl = options.Ttl, Owner = options.Identity };
        while (!stoppingToken.IsCancellationRequested)
        {
            bool hasFailed = true;
            try
            {
                ILeadership leadership = await _client
                    .Elections.CampaignAsync(name, options.Identity, campaign, stoppingToken)
                    .ConfigureAwait(false);
                await using (leadership.ConfigureAwait(false))
                {
                    hasFailed = !await LeadAsync(leadership, stoppingToken).ConfigureAwait(false);
                }
            }
            catch (Exception e)
            {
                if (!stoppingToken.IsCancellationRequested)
                {
                    LeaderLog.CampaignFailed(_log, name, e);
                }
            }

            await Task.Delay(hasFailed ? options.RetryDelay : TimeSpan.Zero, _time, stoppingToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Runs one term. Returns only when the service has stopped and is disposed of.</summary>
    /// <returns>False if the service failed.</returns>
    private async Task<bool> LeadAsync(ILeadership leadership, CancellationToken shutdown)
    {
        LeaderLog.Elected(_log, name, leadership.Fence.Token);
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(
            leadership.Lost,
            shutdown
        );

        // A BackgroundService cancels its stopping token when the token passed to StartAsync is cancelled. StartAsync
        // gets the token below, so that losing leadership stops the service at once. A shutdown cancels this token only
        // during the start; a running service is stopped by StopAsync.
        using CancellationTokenSource abort = CancellationTokenSource.CreateLinkedTokenSource(leadership.Lost);

        // From the end of the term until this method returns, log periodically that the service has not stopped.
        using ITimer overdue = _time.CreateTimer(
            _ => LeaderLog.StopOverdue(_log, name),
            null,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan
        );
        using CancellationTokenRegistration arming = ended.Token.Register(() =>
            overdue.Change(OverdueInterval, OverdueInterval)
        );
        AsyncServiceScope scope = services.CreateAsyncScope();
        IHostedService? service = null;
        Exception? failure = null;

        // Check the source tokens too, because a linked token is cancelled slightly later than its sources.
        bool HasTermEnded() =>
            ended.IsCancellationRequested
            || shutdown.IsCancellationRequested
            || leadership.Lost.IsCancellationRequested;

        // Runs one step of starting or stopping the service; a failure does not prevent later steps. Steps run on the
        // thread pool, so application code never blocks the thread that signals lost leadership.
        async Task StepAsync(Func<Task?> step)
        {
            try
            {
                await Task.Run(() => step() ?? Task.CompletedTask, CancellationToken.None).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (HasTermEnded())
            {
                // A service normally stops by throwing OperationCanceledException.
            }
            catch (Exception e)
            {
                // Several steps await the same task of the service, so they may see the same exception.
                if (e != failure)
                {
                    failure = e;
                    LeaderLog.ServiceFailed(_log, name, e);
                }
            }
        }

        Interlocked.Exchange(ref _active, leadership);

        await StepAsync(async () =>
            {
                shutdown.ThrowIfCancellationRequested();
                leadership.Lost.ThrowIfCancellationRequested();
                scope.ServiceProvider.GetRequiredService<LeaderTerm>().Begin(leadership);
                service = createService(scope.ServiceProvider);
                using (shutdown.Register(abort.Cancel))
                {
                    await StartServiceAsync(service, abort.Token).ConfigureAwait(false);
                }

                await WaitForEndAsync(service, ended.Token).ConfigureAwait(false);
            })
            .ConfigureAwait(false);

        if (leadership.Lost.IsCancellationRequested && !shutdown.IsCancellationRequested)
        {
            LeaderLog.Lost(_log, name);
        }

        // Stop the service in the order in which a host would, and wait until its work has really ended.
        await StepAsync(ended.CancelAsync).ConfigureAwait(false);
        await StepAsync(() => (service as IHostedLifecycleService)?.StoppingAsync(_hostGaveUp.Token))
            .ConfigureAwait(false);
        await StepAsync(() => service?.StopAsync(_hostGaveUp.Token)).ConfigureAwait(false);
        await StepAsync(abort.CancelAsync).ConfigureAwait(false);
        await StepAsync(() => (service as BackgroundService)?.ExecuteTask).ConfigureAwait(false);
        await StepAsync(() => (service as IHostedLifecycleService)?.StoppedAsync(_hostGaveUp.Token))
            .ConfigureAwait(false);
        await StepAsync(() => scope.DisposeAsync().AsTask()).ConfigureAwait(false);
        Interlocked.Exchange(ref _active, null);
        LeaderLog.TermEnded(_log, name);
        return failure is null;
    }

    private static async Task StartServiceAsync(IHostedService service, CancellationToken abort)
    {
        await ((service as IHostedLifecycleService)?.StartingAsync(abort) ?? Task.CompletedTask).ConfigureAwait(false);
        abort.ThrowIfCancellationRequested();
        await service.StartAsync(abort).ConfigureAwait(false);
        await ((service as IHostedLifecycleService)?.StartedAsync(abort) ?? Task.CompletedTask).ConfigureAwait(false);
    }

    private async Task WaitForEndAsync(IHostedService service, CancellationToken ended)
    {
        if (service is BackgroundService { ExecuteTask: { } work })
        {
            await work.WaitAsync(ended).ConfigureAwait(false);
            if (Volatile.Read(ref _active) is { Lost.IsCancellationRequested: false } && !ended.IsCancellationRequested)
            {
                LeaderLog.ServiceFinished(_log, name);
            }
        }

        // This instance stays the leader even if the service has finished its work.
        await Task.Delay(Timeout.Infinite, ended).ConfigureAwait(false);
    }

    /// <summary>
    /// Abandons the lease: stops renewing it, but does not revoke it. The process then has one TTL to exit before
    /// another instance is elected. Revoking the lease, as disposing of the client normally does, would give up
    /// leadership while the service is still running.
    /// </summary>
    private void GiveUp()
    {
        if (Interlocked.Exchange(ref _active, null) is { } leadership)
        {
            LeaderLog.Abandoned(_log, name);
            (leadership as ILeaseBackedHandle)?.Abandon();
        }

        _hostGaveUp.Cancel();
    }
}
