using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;

namespace RaftStore.Caching;

/// <summary>Invalidates the copies that a HybridCache keeps in memory, without changing the store. Thread-safe.</summary>
/// <remarks>An invalidation may arrive after a cache call has read a value, but before the call saves its local copy. To detect such stale copies, each
/// invalidation increments a version counter for the key. If the key's version changes during a cache call, the call evicts the local copy that it has just
/// saved.</remarks>
internal sealed class LocalCacheInvalidator(HybridCache hybrid, IMemoryCache memory, RaftStoreCache cache)
{
    // Version counters, indexed by the key's hash. A hash collision costs only an extra read from the store.
    private readonly long[] _versions = new long[4096];

    public long VersionOf(string key) => Volatile.Read(ref Version(key));

    /// <summary>Evicts the local copy if the key was invalidated during a cache call. Call <see cref="VersionOf"/> before the cache call, and pass the result
    /// to this method after the cache call.</summary>
    /// <param name="hasFailed">Whether the call threw. After a failed call, this method also increments the key's version, because concurrent callers that
    /// share the same read may still cache the stale value.</param>
    public void EvictIfChanged(string key, long version, bool hasFailed)
    {
        // Always evict the local copy of a hashed key. Watch events cannot invalidate such a copy, because they contain only the key's hash.
        if (key is null || (VersionOf(key) == version && CacheKeys.IsPlain(key)))
        {
            return;
        }

        if (hasFailed)
        {
            Interlocked.Increment(ref Version(key));
        }

        memory.Remove(key);
    }

    public void Invalidate(string key)
    {
        Interlocked.Increment(ref Version(key));
        memory.Remove(key);
    }

    /// <summary>Makes this instance ignore all existing values that have the tag, both in memory and in the store.</summary>
    public async Task InvalidateTagAsync(string tag)
    {
        cache.IsReplaying.Value = true; // Ends with this method.
        await hybrid.RemoveByTagAsync(tag).ConfigureAwait(false);
    }

    public async Task InvalidateAllAsync()
    {
        for (int i = 0; i < _versions.Length; i++)
        {
            Interlocked.Increment(ref _versions[i]);
        }

        if (memory is not MemoryCache listable)
        {
            await InvalidateTagAsync(HybridCachePayloadHeader.WildcardTag).ConfigureAwait(false);
            return;
        }

        // The application may keep its own entries in the same memory cache. Remove only the entries whose type comes from HybridCache's assembly.
        foreach (object key in listable.Keys)
        {
            if (memory.TryGetValue(key, out object? value) && value?.GetType().Assembly == hybrid.GetType().Assembly)
            {
                memory.Remove(key);
            }
        }
    }

    private ref long Version(string key) => ref _versions[string.GetHashCode(key.AsSpan()) & (_versions.Length - 1)];
}
