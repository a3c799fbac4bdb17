using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Caching.Distributed;
using RaftStore.Client;

namespace RaftStore.Caching;

/// <summary>The distributed cache. Thread-safe.</summary>
/// <remarks>Only the asynchronous methods of <see cref="IBufferDistributedCache"/> look for a <see cref="HybridCachePayloadHeader"/>, because HybridCache calls
/// no others to read and write values.</remarks>
[SuppressMessage("Usage", "VSTHRD002", Justification = "The interface has synchronous methods. No await below them captures a synchronization context.")]
internal sealed class RaftStoreCache : IBufferDistributedCache
{
    private readonly CacheEntryStore _store;
    private readonly WriteQueue _writes;
    private readonly int _maxEntryBytes;

    public RaftStoreCache(IRaftStoreClient client, RaftStoreCacheOptions options, TimeProvider clock, CacheTelemetry telemetry)
    {
        Client = client;
        Telemetry = telemetry;
        Keys = new CacheKeys(options.KeyPrefix);
        _store = new CacheEntryStore(client, Keys, clock);
        _writes = new WriteQueue(clock);
        _maxEntryBytes = options.MaxEntryBytes;
    }

    public IRaftStoreClient Client { get; }

    public CacheTelemetry Telemetry { get; }

    public CacheKeys Keys { get; }

    /// <summary>A random id that is stored in every entry that this instance writes.</summary>
    public long WriterId { get; } = Random.Shared.NextInt64();

    /// <summary>Whether removing a key notifies other instances even if the key is not in the store. Other instances may still have a local copy.</summary>
    public bool NotifiesEveryRemoval { get; set; }

    /// <summary>True while a change made by another instance is being applied to the local HybridCache. Another instance's change must not be written back to
    /// the store, or the instances would notify each other forever.</summary>
    public AsyncLocal<bool> IsReplaying { get; } = new();

    public byte[]? Get(string key) => GetAsync(key).GetAwaiter().GetResult();

    public async Task<byte[]?> GetAsync(string key, CancellationToken token = default) =>
        (await ReadAsync("get", key, token).ConfigureAwait(false))?.Value.ToArray();

    public bool TryGet(string key, IBufferWriter<byte> destination) => TryCopy(ReadAsync("get", key, default).GetAwaiter().GetResult(), destination);

    public async ValueTask<bool> TryGetAsync(string key, IBufferWriter<byte> destination, CancellationToken token = default)
    {
        CacheEntry? entry = await ReadAsync("get", key, token).ConfigureAwait(false);
        return entry is { } found && !await IsRemovedByTagAsync(key, found, token).ConfigureAwait(false) && TryCopy(found, destination);
    }

    public void Refresh(string key) => RefreshAsync(key).GetAwaiter().GetResult();

    public Task RefreshAsync(string key, CancellationToken token = default) => ReadAsync("refresh", key, token);

    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) => SetAsync(key, value, options).GetAwaiter().GetResult();

    public Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        return WriteAsync(key, new ReadOnlySequence<byte>(value), options, mayBeHybrid: false, token);
    }

    public void Set(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options) =>
        WriteAsync(key, value, options, mayBeHybrid: false, default).GetAwaiter().GetResult();

    public ValueTask SetAsync(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options, CancellationToken token = default) =>
        new(WriteAsync(key, value, options, mayBeHybrid: true, token));

    public void Remove(string key) => RemoveAsync(key).GetAwaiter().GetResult();

    public Task RemoveAsync(string key, CancellationToken token = default)
    {
        string entryKey = Keys.Entry(key);
        return EnqueueAsync("remove", entryKey, () => _store.DeleteAsync(entryKey, NotifiesEveryRemoval), beganTicks: null, token);
    }

    private static bool TryCopy(CacheEntry? entry, IBufferWriter<byte> destination)
    {
        ArgumentNullException.ThrowIfNull(destination);
        destination.Write(entry.GetValueOrDefault().Value.Span);
        return entry is not null;
    }

    private async Task<CacheEntry?> ReadAsync(string operation, string key, CancellationToken token)
    {
        string entryKey = Keys.Entry(key);

        // Before reading, wait for this key's queued writes. HybridCache writes in the background, so its callers cannot await the writes themselves.
        await _writes.DrainAsync(entryKey, token).ConfigureAwait(false);
        try
        {
            return await _store.ReadAsync(entryKey, token).ConfigureAwait(false);
        }
        catch (Exception exception) when (!token.IsCancellationRequested)
        {
            Telemetry.Failed(operation, exception);
            throw;
        }
    }

    /// <summary>Asks the store whether any of the entry's tags has been removed. HybridCache's own check can miss a tag removal, because it fetches each tag's
    /// removal time only once. HybridCache also does not wait for the wildcard tag's removal time to arrive.</summary>
    private async Task<bool> IsRemovedByTagAsync(string key, CacheEntry entry, CancellationToken token)
    {
        if (HybridCachePayloadHeader.Parse(key, entry.Value) is not { } payload)
        {
            return false;
        }

        CacheEntry?[] removals = await Task.WhenAll(
            payload.Tags.Append(HybridCachePayloadHeader.WildcardTag)
                .Select(tag => ReadAsync("get", HybridCachePayloadHeader.TagKeyPrefix + tag, token))).ConfigureAwait(false);
        return Array.Exists(removals, removal => removal is { } found && payload.IsRemovedBy(found.Value));
    }

    private async Task WriteAsync(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options, bool mayBeHybrid, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(options);
        string entryKey = Keys.Entry(key);
        if (IsReplaying.Value)
        {
            return;
        }

        long nowTicks = _store.NowTicks;
        CacheEntryExpiration expiration = CacheEntryExpiration.Of(options, nowTicks);
        byte[] entry = CacheEntry.Encode(WriterId, expiration, value);

        // GetOrCreateAsync writes in the background, so its caller's next write may arrive first. Order the writes by the creation time that HybridCache stores
        // in each value.
        long? beganTicks = mayBeHybrid ? HybridCachePayloadHeader.Parse(key, entry.AsMemory(CacheEntry.HeaderBytes))?.CreatedTicks : null;
        bool isHybridValue = beganTicks is not null;
        if (entry.Length > _maxEntryBytes)
        {
            if (isHybridValue)
            {
                await EnqueueAsync("remove", entryKey, RemoveOldValueAsync, beganTicks, token).ConfigureAwait(false);
            }

            ArgumentException tooLarge = new(
                $"The value has {value.Length} bytes, but the limit is {_maxEntryBytes - CacheEntry.HeaderBytes}. Cache a smaller value, or raise both " +
                $"the cluster's valueBytesMax and {nameof(RaftStoreCacheOptions)}.{nameof(RaftStoreCacheOptions.MaxEntryBytes)}.", nameof(value));
            Telemetry.Failed("set", tooLarge);
            throw tooLarge;
        }

        await EnqueueAsync("set", entryKey, StoreAsync, beganTicks, token).ConfigureAwait(false);

        async Task StoreAsync()
        {
            try
            {
                await _store.WriteAsync(entryKey, entry, expiration, nowTicks).ConfigureAwait(false);
            }
            catch (RaftStoreException e) when (isHybridValue && e.Status is 413 or 507)
            {
                await RemoveOldValueAsync().ConfigureAwait(false);
                throw;
            }
        }

        // HybridCache hides a refusal, so other instances would go on serving the old value.
        Task RemoveOldValueAsync() => _store.DeleteAsync(entryKey, mustNotify: false);
    }

    private async Task EnqueueAsync(string operation, string entryKey, Func<Task> write, long? beganTicks, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        try
        {
            await _writes.EnqueueAsync(entryKey, SendAsync, beganTicks).WaitAsync(token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (token.IsCancellationRequested)
        {
            throw new RaftStoreCanceledException(WriteOutcome.Unknown, token);
        }

        async Task SendAsync()
        {
            try
            {
                await write().ConfigureAwait(false);
            }
            catch (Exception exception)
            {
                Telemetry.Failed(operation, exception);
                throw;
            }
        }
    }
}
