using System.Diagnostics;
using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Keys;

/// <summary>The model is INCRBY of Redis 7 (https://redis.io/commands/incrby): a missing key is 0, the TTL stays, and a bad value or an overflow changes
/// nothing.</summary>
public sealed class IncrementTests(NodeWithUsers node) : IClassFixture<NodeWithUsers>
{
    private readonly string _key = $"app/{Guid.NewGuid():N}";

    [Fact]
    public async Task Increment_Uncontended_IsOneRequestAndKeepsTheTtl()
    {
        int requests = 0;
        await using RaftStoreClient client = Connect(send =>
        {
            Interlocked.Increment(ref requests);
            return send();
        });

        Assert.Equal(1, await client.IncrementAsync(_key, 1, new IncrementOptions { InitialTtl = TimeSpan.FromHours(1) }));
        long lease = (await node.Root.GetAsync(_key))!.Lease;
        Assert.Equal(-4, await client.IncrementAsync(_key, -5, new IncrementOptions { InitialTtl = TimeSpan.FromHours(2) }));
        Assert.Equal(-3, await client.WithPrefix("app/").IncrementAsync(_key[4..]));

        Assert.Equal(3, requests);
        Assert.NotEqual(0, lease);
        Assert.Equal(lease, (await node.Root.GetAsync<long>(_key))!.Lease);
        await node.Root.Leases.RevokeAsync(lease);
        Assert.Equal(1, await client.IncrementAsync(_key));
        await node.Root.SetTtlAsync(_key, TimeSpan.FromHours(1));
        Assert.Equal(2, await client.IncrementAsync(_key));
        Assert.NotNull(await client.GetTtlAsync(_key));
    }

    [Fact]
    public async Task Increment_ThousandsAtOnceFromThreeClients_GivesEachNumberOnceInFewWrites()
    {
        const int Count = 9000;
        await using RaftStoreClient first = Connect(), second = Connect();
        RaftStoreClient[] clients = [first, second, node.Root];
        long start = Stopwatch.GetTimestamp();

        long[] numbers = await Task.WhenAll(Enumerable.Range(0, Count).Select(i => clients[i % 3].IncrementAsync(_key)));

        long writes = (await node.Root.GetAsync(_key))!.Version;
        TestContext.Current.TestOutputHelper!.WriteLine($"{writes} writes in {Stopwatch.GetElapsedTime(start)}");
        Assert.Equal(Enumerable.Range(1, Count).Select(i => (long)i), numbers.Order());
        Assert.InRange(writes, 3, Count / 10);
    }

    [Fact]
    public async Task Increment_WhileAnotherClientNeverStops_GetsItsTurn()
    {
        await using RaftStoreClient busy = Connect(), modest = Connect();
        using CancellationTokenSource stop = new();
        Task<int[]> load = Task.WhenAll(Enumerable.Range(0, 8).Select(async _ =>
        {
            int count = 0;
            for (; !stop.IsCancellationRequested; count++)
            {
                await busy.IncrementAsync(_key);
            }

            return count;
        }));

        for (int i = 0; i < 20; i++)
        {
            await modest.IncrementAsync(_key).WaitAsync(Eventually.Deadline);
        }

        await stop.CancelAsync();
        Assert.Equal((await load).Sum() + 20, (await node.Root.GetAsync<int>(_key))!.Value);
    }

    [Fact]
    public async Task Increment_FirstConflictAfterALongWait_IsRetried()
    {
        ManualClock clock = new();
        int requests = 0;
        await using RaftStoreClient client = node.Connect(options =>
        {
            (options.Token, options.TimeProvider, options.Timeout) = (node.AppToken, clock, TimeSpan.FromSeconds(10));
            options.ConfigureHandler = handler => new Interceptor(handler, async send =>
            {
                HttpResponseMessage response = await send();
                await (Interlocked.Increment(ref requests) == 1 ? node.Root.PutAsync(_key, 10) : Task.CompletedTask);
                clock.Advance(TimeSpan.FromSeconds(6));
                return response;
            });
        });

        long[] numbers = await Task.WhenAll(client.IncrementAsync(_key), client.IncrementAsync(_key)).WaitAsync(Eventually.Deadline);

        Assert.Equal([1, 11], numbers);
    }

    [Fact]
    public async Task Increment_BadValueOrOverflow_FailsAloneAndOnlyWhileItIsTrue()
    {
        await node.Root.PutAsync(_key, "1.5");
        RaftStoreException bad = await Clients.FailsAsync(() => node.Root.IncrementAsync(_key));
        Assert.Equal((RaftStoreErrorCode.NotANumber, WriteOutcome.NotApplied), (bad.Code, bad.Outcome));

        await node.Root.PutAsync(_key, long.MaxValue - 1);
        Task<long>[] calls = [node.Root.IncrementAsync(_key, 0), node.Root.IncrementAsync(_key, 2), node.Root.IncrementAsync(_key)];
        Assert.Equal(RaftStoreErrorCode.Overflow, (await Clients.FailsAsync(() => calls[1])).Code);
        Assert.Equal(long.MaxValue, await calls[2]);

        await node.Root.PutAsync(_key, 0);
        Assert.Equal(1, await node.Root.IncrementAsync(_key));
    }

    [Fact]
    public async Task Increment_ResponseIsLost_IsAppliedOnce()
    {
        int requests = 0;
        await using RaftStoreClient client = Connect(async send =>
        {
            HttpResponseMessage response = await send();
            return Interlocked.Increment(ref requests) == 1 ? throw new HttpRequestException("lost", new IOException()) : response;
        });

        Assert.Equal(1, await client.IncrementAsync(_key));
        Assert.Equal((2, "1"), (requests, await node.Root.GetStringAsync(_key)));
    }

    [Fact]
    public async Task Increment_Cancelled_SaysWhetherItWasSent()
    {
        TaskCompletionSource gate = new();
        await using RaftStoreClient client = Connect(async send =>
        {
            await gate.Task;
            return await send();
        });
        using CancellationTokenSource cancel = new();
        Task<long> sent = client.IncrementAsync(_key, 1, cancel.Token), queued = client.IncrementAsync(_key, 10, cancel.Token);
        Task<long> patient = client.IncrementAsync(_key, 100);

        await cancel.CancelAsync();
        gate.SetResult();

        Assert.Equal(WriteOutcome.Unknown, (await Assert.ThrowsAsync<RaftStoreCanceledException>(() => sent)).Outcome);
        Assert.Equal(WriteOutcome.NotApplied, (await Assert.ThrowsAsync<RaftStoreCanceledException>(() => queued)).Outcome);
        Assert.Equal(101, await patient);
    }

    [Fact]
    public async Task Increment_WithALostFence_FailsAlone()
    {
        ILockHandle held = await node.Root.Locks.AcquireAsync(_key);
        await held.DisposeAsync();

        Task<long> plain = node.Root.IncrementAsync(_key), fenced = node.Root.IncrementAsync(_key, 10, new IncrementOptions { Fence = held.Fence });

        Assert.Equal(RaftStoreErrorCode.FenceFailed, (await Clients.FailsAsync(() => fenced)).Code);
        Assert.Equal(1, await plain);
    }

    /// <param name="onKeys">Handles the requests that read or write keys.</param>
    private RaftStoreClient Connect(Func<Func<Task<HttpResponseMessage>>, Task<HttpResponseMessage>>? onKeys = null) => node.Connect(options =>
        (options.Token, options.ConfigureHandler) = (node.AppToken, handler => onKeys is null ? handler : new Interceptor(handler, onKeys)));

    private sealed class Interceptor(HttpMessageHandler inner, Func<Func<Task<HttpResponseMessage>>, Task<HttpResponseMessage>> onKeys)
        : DelegatingHandler(inner)
    {
        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken) =>
            request.RequestUri!.Segments is [_, _, "txn" or "kv/", ..]
                ? onKeys(() => base.SendAsync(request, cancellationToken)) : base.SendAsync(request, cancellationToken);
    }
}
