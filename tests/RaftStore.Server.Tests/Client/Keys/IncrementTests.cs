using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Keys;

/// <summary>
/// The model is INCRBY of Redis 7 (https://redis.io/commands/incrby): a missing key is 0, the TTL stays, and a bad
/// value or an overflow changes nothing.
/// </summary>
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

        Assert.Equal(
            1,
            await client.IncrementAsync(_key, 1, new IncrementOptions { InitialTtl = TimeSpan.FromHours(1) })
        );
        long lease = (await node.Root.GetAsync(_key))!.Lease;
        Assert.Equal(
            -4,
            await client.IncrementAsync(_key, -5, new IncrementOptions { InitialTtl = TimeSpan.FromHours(2) })
        );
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
    public async Task Increment_HundredsAtOnceFromThreeClients_GivesEachNumberOnce()
    {
        const int Count = 900;
        await using RaftStoreClient first = Connect(),
            second = Connect();
        RaftStoreClient[] clients = [first, second, node.Root];

        long[] numbers = await Concurrently.RunAsync(Count, i => clients[i % 3].IncrementAsync(_key));

        Assert.Equal(Enumerable.Range(1, Count).Select(i => (long)i), numbers.Order());
    }

    [Fact]
    public async Task Increment_BadValueOrOverflow_ChangesNothing()
    {
        await node.Root.PutAsync(_key, "1.5");
        RaftStoreException bad = await Clients.FailsAsync(() => node.Root.IncrementAsync(_key));
        Assert.Equal((RaftStoreErrorCode.NotANumber, WriteOutcome.NotApplied), (bad.Code, bad.Outcome));

        await node.Root.PutAsync(_key, long.MaxValue - 1);
        Assert.Equal(
            RaftStoreErrorCode.Overflow,
            (await Clients.FailsAsync(() => node.Root.IncrementAsync(_key, 2))).Code
        );
        Assert.Equal(long.MaxValue, await node.Root.IncrementAsync(_key));
        Assert.Equal(-1, await node.Root.IncrementAsync(_key, long.MinValue));

        await node.Root.PutAsync(_key, "0\n");
        Assert.Equal(1, await node.Root.IncrementAsync(_key));
    }

    [Fact]
    public async Task Increment_ResponseIsLost_IsAppliedOnce()
    {
        int requests = 0;
        await using RaftStoreClient client = Connect(async send =>
        {
            HttpResponseMessage response = await send();
            return Interlocked.Increment(ref requests) == 1
                ? throw new HttpRequestException("lost", new IOException())
                : response;
        });

        Assert.Equal(1, await client.IncrementAsync(_key));
        Assert.Equal((2, "1"), (requests, await node.Root.GetStringAsync(_key)));
    }

    [Fact]
    public async Task Increment_WithALostFence_FailsAlone()
    {
        ILockHandle held = await node.Root.Locks.AcquireAsync(_key);
        await held.DisposeAsync();

        Task<long> plain = node.Root.IncrementAsync(_key),
            fenced = node.Root.IncrementAsync(_key, 10, new IncrementOptions { Fence = held.Fence });

        Assert.Equal(RaftStoreErrorCode.FenceFailed, (await Clients.FailsAsync(() => fenced)).Code);
        Assert.Equal(1, await plain);
    }

    /// <param name="onKeys">Handles the increments.</param>
    private RaftStoreClient Connect(Func<Func<Task<HttpResponseMessage>>, Task<HttpResponseMessage>>? onKeys = null) =>
        node.Connect(options =>
            (options.Token, options.ConfigureHandler) = (node.AppToken, handler =>
                onKeys is null ? handler : new Interceptor(handler, onKeys)
            )
        );

    private sealed class Interceptor(
        HttpMessageHandler inner,
        Func<Func<Task<HttpResponseMessage>>, Task<HttpResponseMessage>> onKeys
    ) : DelegatingHandler(inner)
    {
        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        ) =>
            request.RequestUri!.Segments is [_, _, "increment", ..]
                ? onKeys(() => base.SendAsync(request, cancellationToken))
                : base.SendAsync(request, cancellationToken);
    }
}
