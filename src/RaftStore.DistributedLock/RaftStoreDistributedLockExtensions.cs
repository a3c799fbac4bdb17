using Medallion.Threading;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using RaftStore.Client;
using RaftStore.DistributedLock;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers RaftStore's lock provider.</summary>
public static class RaftStoreDistributedLockExtensions
{
    /// <summary>Registers one singleton as <see cref="IDistributedLockProvider"/> and as <see cref="RaftStoreDistributedLockProvider"/>. The provider uses the
    /// registered <see cref="IRaftStoreClient"/>. The options are validated when the host starts.</summary>
    public static IServiceCollection AddRaftStoreDistributedLock(this IServiceCollection services, Action<RaftStoreDistributedLockOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        services.AddOptions<RaftStoreDistributedLockOptions>().Configure(options => configure?.Invoke(options)).ValidateOnStart();
        services.TryAddEnumerable(
            ServiceDescriptor.Singleton<IValidateOptions<RaftStoreDistributedLockOptions>, RaftStoreDistributedLockOptions.OptionsValidator>());
        services.TryAddSingleton(provider =>
        {
            RaftStoreDistributedLockOptions options = provider.GetRequiredService<IOptions<RaftStoreDistributedLockOptions>>().Value;
            return new RaftStoreDistributedLockProvider(provider.GetRaftStoreClient(options.ClientKey), options);
        });
        return services.AddSingleton<IDistributedLockProvider>(provider => provider.GetRequiredService<RaftStoreDistributedLockProvider>());
    }
}
