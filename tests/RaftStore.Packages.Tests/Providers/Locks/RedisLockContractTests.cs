using System.Net;
using System.Net.Sockets;
using Medallion.Threading;
using Medallion.Threading.Redis;
using RaftStore.TestKit.Processes;
using StackExchange.Redis;

namespace RaftStore.Providers.Tests.Locks;

/// <summary>The reference: DistributedLock.Redis.</summary>
[Trait("Category", "Extended")]
public sealed class RedisLockContractTests : LockContractTests, IAsyncLifetime
{
    private readonly Stack<IDisposable> _resources = new();
    private RedisServer _redis = null!;

    /// <summary>This provider gives up only after the lock's whole TTL has passed, so a rival can already hold the lock.</summary>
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

    protected override Task<IDistributedLockProvider> ConnectAsync() => ConnectAsync(_redis.ConnectionString, TimeSpan.FromMinutes(10));

    protected override async Task<(IDistributedLockProvider Provider, Action Cut)> ConnectThroughLinkAsync(TimeSpan ttl)
    {
        TcpListener listener = new(IPAddress.Loopback, 0);
        CancellationTokenSource cut = new();
        _resources.Push(listener);
        _resources.Push(cut);
        listener.Start();
        _ = ForwardAsync(listener, cut.Token);
        return (await ConnectAsync(listener.LocalEndpoint.ToString()!, ttl), cut.Cancel);
    }

    private async Task<IDistributedLockProvider> ConnectAsync(string address, TimeSpan ttl)
    {
        ConnectionMultiplexer connection = await ConnectionMultiplexer.ConnectAsync($"{address},connectTimeout=60000,syncTimeout=60000");
        _resources.Push(new Disconnect(connection));
        return new RedisDistributedSynchronizationProvider(
            connection.GetDatabase(), options => options.Expiry(ttl).BusyWaitSleepTime(TimeSpan.FromMilliseconds(10), TimeSpan.FromMilliseconds(30)));
    }

    /// <summary>Forwards connections to Redis until the cut. They stay open until the listener is closed.</summary>
    private async Task ForwardAsync(TcpListener listener, CancellationToken cut)
    {
        using TcpClient near = await listener.AcceptTcpClientAsync(CancellationToken.None);
        Task others = ForwardAsync(listener, cut);
        using TcpClient far = new();
        await far.ConnectAsync(IPAddress.Loopback, _redis.Port, CancellationToken.None);
        await Task.WhenAll(near.GetStream().CopyToAsync(far.GetStream(), cut), far.GetStream().CopyToAsync(near.GetStream(), cut), others);
    }

    /// <summary>Closes a connection without waiting for responses, which never come after a cut.</summary>
    private sealed class Disconnect(ConnectionMultiplexer connection) : IDisposable
    {
        public void Dispose() => connection.Close(allowCommandsToComplete: false);
    }
}
