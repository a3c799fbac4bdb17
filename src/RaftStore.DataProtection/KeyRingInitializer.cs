using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftStore.Client;

namespace RaftStore.DataProtection;

/// <summary>Loads the key ring under a lock, before the host's other services start.</summary>
/// <remarks>
/// Without the lock, instances that start together on an empty key ring would each create a key, and could reject each
/// other's cookies for up to a day. Data Protection does reload the key ring when it sees an unknown key, but only in
/// the first two minutes after startup.
/// </remarks>
internal sealed partial class KeyRingInitializer(
    IOptions<KeyManagementOptions> options,
    IDataProtectionProvider protection,
    ILogger<KeyRingInitializer> log
) : IHostedLifecycleService
{
    /// <summary>How long to wait for the lock. The lock expires within 10 seconds if its holder dies.</summary>
    private static readonly TimeSpan LockWait = TimeSpan.FromSeconds(12);

    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        if (options.Value is not { AutoGenerateKeys: true, XmlRepository: RaftStoreXmlRepository repository })
        {
            return;
        }

        try
        {
            ILockHandle held = await repository.TryLockAsync(LockWait, cancellationToken).ConfigureAwait(false)
                ?? throw new TimeoutException("The lock of the key ring was not granted in time.");
            await using (held.ConfigureAwait(false))
            {
                // Calling Protect loads the key ring, and creates a key if the ring has no valid key.
                await Task.Run(
                        () => protection.CreateProtector(nameof(KeyRingInitializer)).Protect([]),
                        cancellationToken
                    )
                    .ConfigureAwait(false);
            }
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            // Let the host start anyway, as other key repositories do. Data Protection tries to load the ring again on
            // each use.
            NotLoaded(log, e);
        }
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    [LoggerMessage(
        300,
        LogLevel.Warning,
        "The Data Protection key ring could not be loaded from RaftStore at startup. It is loaded at its first use."
    )]
    private static partial void NotLoaded(ILogger log, Exception exception);
}
