using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;

namespace RaftStore.Caching;

/// <summary>Wraps a HybridCache, and keeps its local copies current by watching the store. Thread-safe.</summary>
internal sealed class WatchedHybridCache : HybridCache, IDisposable
{
    private readonly HybridCache _inner;
    private readonly LocalCacheInvalidator _copies;

    // This token source has no timer, so it needs no disposal.
    private readonly CancellationTokenSource _stopping = new();

    public WatchedHybridCache(HybridCache inner, IMemoryCache memory, RaftStoreCache cache)
    {
        _inner = inner;
        _copies = new LocalCacheInvalidator(inner, memory, cache);
        cache.NotifiesEveryRemoval = true;

        // The watches outlive the request that first needs the cache, so they must not keep its trace or its log scopes.
        using (ExecutionContext.SuppressFlow())
        {
            _ = Task.Run(new InvalidationWatcher(cache, _copies, _stopping.Token).RunAsync);
        }
    }

    public override async ValueTask<T> GetOrCreateAsync<TState, T>(string key, TState state, Func<TState, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null, IEnumerable<string>? tags = null, CancellationToken cancellationToken = default)
    {
        long version = _copies.VersionOf(key);
        bool hasFailed = true;
        try
        {
            T value = await _inner.GetOrCreateAsync(key, state, factory, options, tags, cancellationToken).ConfigureAwait(false);
            hasFailed = false;
            return value;
        }
        finally
        {
            _copies.EvictIfChanged(key, version, hasFailed);
        }
    }

    public override async ValueTask SetAsync<T>(
        string key, T value, HybridCacheEntryOptions? options = null, IEnumerable<string>? tags = null, CancellationToken cancellationToken = default)
    {
        long version = _copies.VersionOf(key);
        await _inner.SetAsync(key, value, options, tags, cancellationToken).ConfigureAwait(false);
        _copies.EvictIfChanged(key, version, hasFailed: false);
    }

    public override ValueTask RemoveAsync(string key, CancellationToken cancellationToken = default) => _inner.RemoveAsync(key, cancellationToken);

    public override ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default) => _inner.RemoveByTagAsync(tag, cancellationToken);

    public void Dispose() => _stopping.Cancel();
}
