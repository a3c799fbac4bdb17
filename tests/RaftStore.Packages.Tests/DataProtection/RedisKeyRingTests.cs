using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Hosting;
using RaftStore.TestKit.Processes;
using StackExchange.Redis;

namespace RaftStore.DataProtection.Tests;

/// <summary>Checks the contract itself against Microsoft's repository for Redis.</summary>
[Trait("Category", "Extended")]
public sealed class RedisKeyRingTests : KeyRingContract, IAsyncLifetime
{
    private RedisServer? _server;
    private ConnectionMultiplexer? _redis;

    public async ValueTask InitializeAsync()
    {
        _server = await RedisServer.StartAsync();
        _redis = await ConnectionMultiplexer.ConnectAsync(
            $"{_server.ConnectionString},connectTimeout=60000,syncTimeout=60000"
        );
    }

    public ValueTask DisposeAsync()
    {
        _redis?.Dispose();
        _server?.Dispose();
        return default;
    }

    protected override void Persist(HostApplicationBuilder builder, IDataProtectionBuilder protection, string ring) =>
        protection.PersistKeysToStackExchangeRedis(_redis!, ring);
}
