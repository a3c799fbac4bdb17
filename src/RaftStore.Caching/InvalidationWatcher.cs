using RaftStore.Client;

namespace RaftStore.Caching;

/// <summary>Watches the cache's keys in the store, and invalidates the local copies of those that change. The watcher never writes to the store.</summary>
/// <remarks>The watch on entries omits values, so this instance cannot tell its own writes from others'. Every write therefore evicts the local copy, even a
/// write by this instance. The extra eviction costs one read from the store, but also clears any stale copy that a concurrent read has cached. The watch on
/// tags includes values, so that this instance can recognize and skip its own tag removals. Applying a tag removal a second time would wrongly invalidate the
/// entries written since the first time.</remarks>
internal sealed class InvalidationWatcher(RaftStoreCache cache, LocalCacheInvalidator copies, CancellationToken stopping)
{
    /// <summary>The delay after a watch fails. The client already retries during outages, so a watch fails only on errors that an operator must fix, such as a
    /// missing permission.</summary>
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(2);

    /// <summary>Runs both watches until the watcher is stopped or the client is disposed of. Never throws.</summary>
    public Task RunAsync() => Task.WhenAll(
        WatchAsync(cache.Keys.Range(""), keysOnly: true, OnEntryChangedAsync),
        WatchAsync(cache.Keys.Range(HybridCachePayloadHeader.TagKeyPrefix), keysOnly: false, OnTagChangedAsync));

    private async Task WatchAsync(KeyRange range, bool keysOnly, Func<StoreEntry, Task> onChanged)
    {
        long revision = 0;
        bool hasGap = true;
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                if (hasGap)
                {
                    // The watch may have missed changes, so evict all local copies. Evicting everything also covers missed tag removals, because each entry's
                    // tags are checked when it is next read from the store.
                    revision = await cache.Client.GetRevisionAsync(stopping).ConfigureAwait(false);
                    await copies.InvalidateAllAsync().ConfigureAwait(false);
                    hasGap = false;
                }

                WatchOptions options = new() { FromRevision = revision + 1, KeysOnly = keysOnly };
                await foreach (WatchUpdate update in cache.Client.WatchAsync(range, options, stopping).ConfigureAwait(false))
                {
                    foreach (KeyChange change in update.Changes)
                    {
                        await onChanged(change.Entry).ConfigureAwait(false);
                    }

                    revision = update.Revision;
                }
            }
            catch (RaftStoreException exception) when (exception.Code == RaftStoreErrorCode.Compacted)
            {
                cache.Telemetry.MissedChanges(revision);
                hasGap = true;
            }
            catch (Exception exception) when (exception is ObjectDisposedException || stopping.IsCancellationRequested)
            {
                return;
            }
            catch (Exception exception)
            {
                cache.Telemetry.Failed("watch", exception);
                await Task.Delay(RetryDelay, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private Task OnEntryChangedAsync(StoreEntry entry)
    {
        copies.Invalidate(cache.Keys.CacheKey(entry.Key));
        return Task.CompletedTask;
    }

    private Task OnTagChangedAsync(StoreEntry tag)
    {
        if (CacheEntry.Decode(tag.Value) is not { } removal || removal.Writer == cache.WriterId)
        {
            return Task.CompletedTask;
        }

        // A hash does not tell which tag was removed, so all copies go.
        string key = cache.Keys.CacheKey(tag.Key);
        return CacheKeys.IsPlain(key) ? copies.InvalidateTagAsync(key[HybridCachePayloadHeader.TagKeyPrefix.Length..]) : copies.InvalidateAllAsync();
    }
}
