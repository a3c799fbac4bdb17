using Medallion.Threading;
using Medallion.Threading.Redis;
using RaftStore.Testing.Network;
using RaftStore.TestKit.Processes;
using StackExchange.Redis;

namespace RaftStore.DistributedLock.Tests;

/// <summary>The reference: DistributedLock.Redis.</summary>
[Trait("Category", "Extended")]
public sealed class RedisLockContractTests : LockContractTests, IAsyncLifetime
{
    private readonly Stack<IDisposable> _resources = new();
    private RedisServer _redis = null!;

    /// <summary>
    /// This provider gives up only after the lock's whole TTL has passed, so a rival can already hold the lock.
    /// </summary>
    protected override bool ReportsLossBeforeTakeover => false;

    public async ValueTask InitializeAsync() => _resources.Push(_redis = await RedisServer.StartAsync());

    public ValueTask DisposeAsync()
    {
        while (_resources.TryPop(out IDisposable? resource))
        {
            resource.Dispose();
        }

        return ValueTask.CompletedTask;
    }

    protected override Task<IDistributedLockProvider> ConnectAsync() =>
        ConnectAsync(_redis.ConnectionString, TimeSpan.FromMinutes(10));

    protected override async Task<(IDistributedLockProvider Provider, Action Cut)> ConnectThroughLinkAsync(TimeSpan ttl)
    {
        RelayLink link = new();
        TcpRelay relay = new(port: 0, _redis.Port, link);
        _resources.Push(relay);
        return (await ConnectAsync(relay.Address.ToString(), ttl), link.Cut);
    }

    private async Task<IDistributedLockProvider> ConnectAsync(string address, TimeSpan ttl)
    {
        ConnectionMultiplexer connection = await ConnectionMultiplexer.ConnectAsync(
            $"{address},connectTimeout=60000,syncTimeout=60000"
        );
        _resources.Push(new Disconnect(connection));
        return new RedisDistributedSynchronizationProvider(connection.GetDatabase(), options =>
            options.Expiry(ttl).BusyWaitSleepTime(TimeSpan.FromMilliseconds(10), TimeSpan.FromMilliseconds(30))
        );
    }

    /// <summary>Closes a connection without waiting for responses, which never come after a cut.</summary>
    private sealed class Disconnect(ConnectionMultiplexer connection) : IDisposable
    {
        public void Dispose() => connection.Close(allowCommandsToComplete: false);
    }
}
