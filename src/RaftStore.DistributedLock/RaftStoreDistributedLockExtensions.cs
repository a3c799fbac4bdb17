using Medallion.Threading;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using RaftStore.Client;
using RaftStore.DistributedLock;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers RaftStore's lock provider.</summary>
public static class RaftStoreDistributedLockExtensions
{
    /// <summary>
    /// Registers one singleton as <see cref="RaftStoreDistributedLockProvider"/>, and as DistributedLock's providers of
    /// locks, semaphores and reader-writer locks. The provider uses the registered <see cref="IRaftStoreClient"/>. The
    /// options are validated when the host starts.
    /// </summary>
    public static IServiceCollection AddRaftStoreDistributedLock(
        this IServiceCollection services,
        Action<RaftStoreDistributedLockOptions>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(services);
        services
            .AddOptions<RaftStoreDistributedLockOptions>()
            .Configure(options => configure?.Invoke(options))
            .ValidateOnStart();
        services.TryAddEnumerable(
            ServiceDescriptor.Singleton<
                IValidateOptions<RaftStoreDistributedLockOptions>,
                RaftStoreDistributedLockOptions.OptionsValidator
            >()
        );
        services.TryAddSingleton(provider =>
        {
            RaftStoreDistributedLockOptions options = provider
                .GetRequiredService<IOptions<RaftStoreDistributedLockOptions>>()
                .Value;
            options.TimeProvider ??= provider.GetService<TimeProvider>();
            return new RaftStoreDistributedLockProvider(provider.GetRaftStoreClient(options.ClientKey), options);
        });
        return services
            .AddSingleton<IDistributedLockProvider>(Resolve)
            .AddSingleton<IDistributedSemaphoreProvider>(Resolve)
            .AddSingleton<IDistributedReaderWriterLockProvider>(Resolve)
            .AddSingleton<IDistributedUpgradeableReaderWriterLockProvider>(Resolve);

        static RaftStoreDistributedLockProvider Resolve(IServiceProvider provider) =>
            provider.GetRequiredService<RaftStoreDistributedLockProvider>();
    }
}
