using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Transport;

/// <summary>Many calls at once, against servers with TLS and users.</summary>
public sealed class BurstTests(NodeProcessWithUsers node) : IClassFixture<NodeProcessWithUsers>
{
    /// <summary>A get with options is never batched.</summary>
    private static readonly ReadOptions Alone = new();

    // Defect: each call opened its own HTTP/1.1 connection, and the handshakes timed out. 200 calls opened 1,291
    // connections.
    [Theory]
    [InlineData(true, 2)]
    [InlineData(false, 80)]
    public async Task Burst_FromIdle_OpensFewConnections(bool usesHttp2, int maxConnections)
    {
        CountedConnections connections = new();
        await using RaftStoreClient client = Connect(connections, options =>
            (options.UseHttp2, options.DiscoverMembers) = (usesHttp2, true)
        );

        await Task.WhenAll(
            Enumerable
                .Range(0, 200)
                .SelectMany(n =>
                    new Task[] { client.GetAsync("app/idle", Alone), client.PutAsync($"app/idle/{n}", "v") }
                )
        );

        Assert.InRange(connections.MostToOneNode, 1, maxConnections);
    }

    [Fact]
    public async Task Burst_HandshakeOutlastsTheAttempts_IsNotStartedAgain()
    {
        TaskCompletionSource handshake = new(TaskCreationOptions.RunContinuationsAsynchronously);
        CountedConnections connections = new() { Gate = handshake.Task };
        LineLogger log = new();
        await using RaftStoreClient client = Connect(connections, options =>
            (options.AttemptTimeout, options.ConnectTimeout, options.LoggerFactory) = (
                TimeSpan.FromMilliseconds(50),
                Eventually.Deadline,
                log
            )
        );
        Task gets = Concurrently.RunAsync(200, _ => client.GetAsync("app/slow", Alone));

        await Eventually.HoldsAsync("calls have retried", () => log.Lines.Any(line => line.StartsWith("Attempt 3")));

        Assert.Equal(1, connections.MostToOneNode);
        handshake.SetResult();
        await gets;
    }

    [Fact]
    public async Task Get_NodeIsStarting_HearsSoWithoutWaitingForTheHandshakeTimeout()
    {
        using TestNode starting = node.CreateStuckNode();
        starting.Start();
        LineLogger log = new();
        await using RaftStoreClient client = node.Connect(options =>
            (options.Endpoints, options.AttemptTimeout, options.ConnectTimeout, options.LoggerFactory) = (
                [new(starting.ClientAddress)],
                TimeSpan.FromSeconds(1),
                TimeSpan.FromHours(1),
                log
            )
        );

        _ = client.GetAsync("k");

        await Eventually.HoldsAsync("the node responds", () => log.Lines.Any(line => line.Contains("returned 503")));
    }

    [Fact]
    public async Task Burst_OfGetsWithOneForbiddenKey_RefusesOnlyThatGet()
    {
        await node.Root.PutAsync("secret", "v");
        await using RaftStoreClient client = Connect(new CountedConnections());

        Task[] gets = [.. Enumerable.Range(0, 40).Select(n => client.GetAsync(n == 20 ? "secret" : "app/none"))];

        Assert.Equal(RaftStoreErrorCode.Forbidden, (await Clients.FailsAsync(() => gets[20])).Code);
        await Task.WhenAll(gets.Where(get => get != gets[20]));
    }

    [Fact]
    public Task Burst_OfAllKinds_Completes() => MixedBurstAsync(calls: 2000);

    [Fact]
    [Trait("Category", "Extended")]
    public Task Burst_Of20000Calls_Completes() => MixedBurstAsync(calls: 20_000);

    [Fact]
    public async Task Burst_ValueTooLarge_FailsOnlyThatCall()
    {
        await using RaftStoreClient client = Connect(new CountedConnections(), options => options.ExactlyOnce = false);
        Task tooLarge = client.PutAsync("app/huge", new byte[3 << 20]);

        await Concurrently.RunAsync(50, _ => client.PutAsync("app/small", "v"));

        RaftStoreException failure = await Clients.FailsAsync(() => tooLarge);
        Assert.Equal((RaftStoreErrorCode.ValueTooLarge, WriteOutcome.NotApplied), (failure.Code, failure.Outcome));
    }

    [Fact]
    public async Task Burst_LeaderIsKilled_EveryWriteIsAppliedOnce()
    {
        const int Puts = 3000;
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(Launchers.Any, 3);
        TestNode leader = await cluster.LeaderAsync();
        await using RaftStoreClient client = new(
            $"{string.Join(',', cluster.Nodes.Select(one => one.ClientAddress))};{cluster.RootLogin};Timeout=2m"
        );
        await client.PutAsync("n", "0");
        Task<PutResult>[] puts = [.. Enumerable.Range(0, Puts).Select(_ => client.PutAsync("n", "1"))];

        await puts[Puts / 10];
        leader.Kill();

        Assert.Equal(Enumerable.Range(2, Puts), (await Task.WhenAll(puts)).Select(put => (int)put.Version).Order());
    }

    private RaftStoreClient Connect(CountedConnections connections, Action<RaftStoreClientOptions>? configure = null) =>
        node.Connect(options =>
        {
            options.Token = node.AppToken;
            connections.Attach(options);
            configure?.Invoke(options);
        });

    private async Task MixedBurstAsync(int calls)
    {
        CountedConnections connections = new();
        await using RaftStoreClient client = Connect(connections);
        (string key, byte[] large) = ($"app/mixed/{calls}", new byte[512 << 10]);
        await client.PutAsync($"{key}/large", large);
        await using ILockHandle held = await client.Locks.AcquireAsync(
            $"{key}/lock",
            new LockOptions { Ttl = TimeSpan.FromHours(1) }
        );

        await Concurrently.RunAsync(calls, n => (n % 200, n % 4) switch
            {
                (0, _) => client.PutAsync($"{key}/large", large),
                (1, _) => client.GetAsync($"{key}/large", Alone),
                (2, _) => client.WatchAsync(key).FirstAsync().AsTask(),
                (3, _) => client.ListAsync($"{key}/none/"),
                (_, 0) => client.GetAsync(key),
                (_, 1) => client.GetAsync(key, Alone),
                (_, 2) => client.DeleteAsync($"{key}/none"),
                _ => (Task)client.PutAsync(key, "v"),
            });

        Assert.Equal((calls / 4) - (calls / 200), (await client.GetAsync(key))!.Version);
        Assert.InRange(connections.MostToOneNode, 1, 3);
    }
}
