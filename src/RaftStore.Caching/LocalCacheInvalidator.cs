using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;

namespace RaftStore.Caching;

/// <summary>Invalidates the copies that a HybridCache keeps in memory, without changing the store. Thread-safe.</summary>
/// <remarks>A call may read a value just before an invalidation, and cache it just after. To detect this race, each invalidation increments a version counter
/// for the key. A cache call evicts the copy that it saved if the key's version changed during the call.</remarks>
internal sealed class LocalCacheInvalidator(HybridCache hybrid, IMemoryCache memory, RaftStoreCache cache)
{
    // Version counters, indexed by the key's hash. A hash collision costs only an extra read from the store.
    private readonly long[] _versions = new long[4096];

    public long VersionOf(string key) => Volatile.Read(ref Version(key));

    /// <summary>Evicts the local copy if the key's version has changed. Read the version before any cache operation that may save a local copy, and pass it to
    /// this method afterwards.</summary>
    /// <param name="hasFailed">Whether the call threw. If the call threw, other callers that shared its read may still cache the value, so this method
    /// increments the key's version.</param>
    public void EvictIfChanged(string key, long version, bool hasFailed)
    {
        // A long key is stored under its hash, so a watch event cannot identify it. Always evict its copy.
        if (key is null || (VersionOf(key) == version && key.Length <= CacheKeys.MaxPlainChars))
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

        // The application shares this memory cache. Remove only HybridCache's entries, whose types are defined in its assembly.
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
