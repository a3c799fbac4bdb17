using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftStore.Client;

namespace RaftStore.DataProtection;

/// <summary>Loads the key ring under a lock, before the host's other services start.</summary>
/// <remarks>Without the lock, instances that start together on an empty ring each create a key. Data Protection looks up unknown keys only during its first
/// two minutes. After that, an instance would refuse another's cookies until its next refresh, up to a day later.</remarks>
internal sealed partial class KeyRingInitializer(IOptions<KeyManagementOptions> options, IDataProtectionProvider protection, ILogger<KeyRingInitializer> log)
    : IHostedLifecycleService
{
    /// <summary>Outlasts the lock of an instance that died, which expires after 10 seconds.</summary>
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
                // Protecting anything loads the ring, and creates a key if there is no valid one.
                await Task.Run(() => protection.CreateProtector(nameof(KeyRingInitializer)).Protect([]), cancellationToken).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            // As with every other repository, the host starts, and Data Protection tries again at each use.
            NotLoaded(log, e);
        }
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    [LoggerMessage(300, LogLevel.Warning, "The Data Protection key ring could not be loaded from RaftStore at startup. It is loaded at its first use.")]
    private static partial void NotLoaded(ILogger log, Exception exception);
}
