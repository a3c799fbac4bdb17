using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.Caching.StackExchangeRedis;
using Microsoft.Extensions.Options;
using RaftStore.TestKit.Processes;

namespace RaftStore.Providers.Tests.Caching;

public sealed class MemoryCacheContractTests : CacheContractTests
{
    protected override IDistributedCache Cache { get; } = new MemoryDistributedCache(Options.Create(new MemoryDistributedCacheOptions()));

    protected override bool RefusesPastExpiration => false;

    protected override bool HasBufferMethods => false;
}

[Trait("Category", "Extended")]
public sealed class RedisCacheContractTests : CacheContractTests, IAsyncLifetime
{
    private RedisServer? _redis;
    private RedisCache? _cache;

    protected override IDistributedCache Cache => _cache!;

    /// <summary>So an entry with less than a second is never stored.</summary>
    protected override bool RoundsLifetimesDownToSeconds => true;

    public async ValueTask InitializeAsync()
    {
        _redis = await RedisServer.StartAsync();
        _cache = new RedisCache(new RedisCacheOptions { Configuration = $"{_redis.ConnectionString},connectTimeout=60000,syncTimeout=60000" });
        await _cache.RefreshAsync("connect");
    }

    public ValueTask DisposeAsync()
    {
        _cache?.Dispose();
        _redis?.Dispose();
        return ValueTask.CompletedTask;
    }
}
