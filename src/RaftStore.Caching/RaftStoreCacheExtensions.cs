using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using RaftStore.Caching;
using RaftStore.Client;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers RaftStore as the distributed cache.</summary>
public static class RaftStoreCacheExtensions
{
    /// <summary>The service key of the application's original HybridCache, after it has been wrapped.</summary>
    private static readonly object InnerKey = new();

    /// <summary>Registers one singleton as <see cref="IDistributedCache"/> and as <see cref="IBufferDistributedCache"/>. The cache uses the registered
    /// <see cref="IRaftStoreClient"/>, and the registered <see cref="TimeProvider"/> if there is one. An invalid option fails when the host starts.</summary>
    /// <remarks>A failed call throws the client's exception. The failure is also logged in the category <c>RaftStore.Caching</c>, and counted in the metric
    /// <c>raftstore.cache.errors</c>. The meter has the same name as the log category. Cancelling a write ends only the wait; the write may still be
    /// applied.</remarks>
    public static IServiceCollection AddRaftStoreCache(this IServiceCollection services, Action<RaftStoreCacheOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        services.AddOptions<RaftStoreCacheOptions>().Configure(options => configure?.Invoke(options)).ValidateOnStart();
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IValidateOptions<RaftStoreCacheOptions>, RaftStoreCacheOptions.OptionsValidator>());
        services.TryAddSingleton<CacheTelemetry>();
        services.TryAddSingleton(provider =>
        {
            RaftStoreCacheOptions options = provider.GetRequiredService<IOptions<RaftStoreCacheOptions>>().Value;
            TimeProvider clock = provider.GetService<TimeProvider>() ?? TimeProvider.System;
            return new RaftStoreCache(provider.GetRaftStoreClient(options.ClientKey), options, clock, provider.GetRequiredService<CacheTelemetry>());
        });
        services.AddSingleton<IDistributedCache>(provider => provider.GetRequiredService<RaftStoreCache>());
        return services.AddSingleton<IBufferDistributedCache>(provider => provider.GetRequiredService<RaftStoreCache>());
    }

    /// <summary>Makes another instance's <c>SetAsync</c>, <c>RemoveAsync</c> and <c>RemoveByTagAsync</c> invalidate this instance's local copies. Call this
    /// after <c>AddHybridCache</c> and <see cref="AddRaftStoreCache"/>. Only the <see cref="HybridCache"/> that has no service key is affected.</summary>
    /// <remarks>The cache starts watching the store when it is first resolved. While the store cannot be reached, local copies are served until they expire.
    /// Once the store is reachable again, the cache catches up on missed invalidations.</remarks>
    /// <exception cref="InvalidOperationException"><c>AddHybridCache</c> or <see cref="AddRaftStoreCache"/> has not been called yet.</exception>
    public static IServiceCollection AddRaftStoreHybridCacheInvalidation(this IServiceCollection services)
    {
        ArgumentNullException.ThrowIfNull(services);
        if (services.Any(service => service.ServiceKey == InnerKey))
        {
            return services;
        }

        ServiceDescriptor? inner = services.LastOrDefault(service => service.ServiceType == typeof(HybridCache) && !service.IsKeyedService);
        if (inner is null || !services.Any(service => service.ServiceType == typeof(RaftStoreCache)))
        {
            throw new InvalidOperationException($"Call AddHybridCache and {nameof(AddRaftStoreCache)} before {nameof(AddRaftStoreHybridCacheInvalidation)}.");
        }

        services.Remove(inner);
        services.Add(inner switch
        {
            { ImplementationType: { } type } => ServiceDescriptor.KeyedSingleton(typeof(HybridCache), InnerKey, type),
            { ImplementationFactory: { } create } => ServiceDescriptor.KeyedSingleton(typeof(HybridCache), InnerKey, (provider, _) => create(provider)),
            _ => ServiceDescriptor.KeyedSingleton(typeof(HybridCache), InnerKey, inner.ImplementationInstance!),
        });
        return services.AddSingleton<HybridCache>(provider => new WatchedHybridCache(
            provider.GetRequiredKeyedService<HybridCache>(InnerKey),
            provider.GetRequiredService<IMemoryCache>(),
            provider.GetRequiredService<RaftStoreCache>()));
    }
}
