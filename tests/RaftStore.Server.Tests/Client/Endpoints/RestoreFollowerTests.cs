using System.Collections.Concurrent;
using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Endpoints;

/// <summary>A client follows a cluster that was restored from its own, and no other.</summary>
public sealed class RestoreFollowerTests
{
    private const string Original = "aaaaaaaa00000001";
    private const string Restored = "aaaaaaaa00000002";
    private const string RestoredAgain = "aaaaaaaa00000003";
    private const string Unrelated = "bbbbbbbb00000001";

    [Fact]
    public async Task Put_RestoredTwice_FollowsAndOpensANewSession()
    {
        using FakeNode node = new(Original, 100);
        using RaftStoreClient client = New([node]);
        await client.PutAsync("k", "1");

        node.Become(Restored, 1000);
        await client.PutAsync("k", "2");
        node.Become(RestoredAgain, 2000);
        await client.PutAsync("k", "3");
        await client.PutAsync("k", "4");

        Assert.Equal(new ClusterPosition(RestoredAgain, 2000), client.Cluster);
        Assert.Equal([Original, Restored, RestoredAgain, RestoredAgain], node.Applied.Select(put => put.Split(' ')[0]));
        Assert.StartsWith($"{RestoredAgain} 2000.", node.Applied.Last());
    }

    [Fact]
    public async Task Put_OldClusterIsBackWithAHigherRevision_IsRefused()
    {
        using FakeNode node = new(Restored, 1000);
        using RaftStoreClient client = New([node], options =>
            (options.LastSeenCluster, options.UnreachableRounds) = (new(Original, 100), 4)
        );
        await Eventually.HoldsAsync("the client follows", async () =>
            await Record.ExceptionAsync(() => client.PutAsync("k", "v")) is null
        );

        node.Become(Original, 5000);

        await AssertRefusedAsync(client, node, "Stop its nodes");
    }

    [Theory]
    [InlineData(Unrelated, 1, null, "was not restored from")]
    [InlineData(Unrelated, 1000, null, "was not restored from")]
    [InlineData(Restored, 100, null, "--bump-revision")]
    [InlineData(Restored, 1000, Original, "ClusterId pins")]
    public async Task Put_OtherClusterMayNotBeFollowed_IsRefusedWithTheReason(
        string cluster,
        long revision,
        string? pin,
        string reason
    )
    {
        using FakeNode node = new(Original, 100);
        using RaftStoreClient client = New([node], options =>
            (options.ClusterId, options.UnreachableRounds) = (pin, 4)
        );
        await client.PutAsync("k", "v");

        node.Become(cluster, revision);

        await AssertRefusedAsync(client, node, reason);
    }

    [Fact]
    public async Task Put_CloneAtOneEndpoint_StaysUntilItsOwnClusterHasNoLeader()
    {
        using FakeNode clone = new(Restored, 1000);
        using FakeNode own = new(Original, 100);
        using RaftStoreClient client = New([clone, own], options =>
            (options.LastSeenCluster, options.RestoreDelay) = (new(Original, 100), TimeSpan.FromMilliseconds(500))
        );

        await client.PutAsync("k", "v");
        await Eventually.PassAsync(TimeSpan.FromSeconds(1));
        await client.PutAsync("k", "v");
        Assert.Equal((2, 0), (own.Applied.Count, clone.Applied.Count));

        own.Become(Original, 100, hasLeader: false);
        await client.PutAsync("k", "v");
        Assert.Equal((Restored, 1), (client.Cluster!.ClusterId, clone.Applied.Count));
    }

    [Fact]
    public async Task Put_CloneServesDuringAnElection_WaitsForItsOwnCluster()
    {
        using FakeNode clone = new(Restored, 1000);
        using FakeNode own = new(Original, 100);
        own.Become(Original, 100, hasLeader: false);
        using RaftStoreClient client = New([clone, own], options =>
            (options.LastSeenCluster, options.RestoreDelay) = (new(Original, 100), TimeSpan.MaxValue)
        );

        Task put = client.PutAsync("k", "v");
        await Eventually.PassAsync(TimeSpan.FromMilliseconds(600));
        own.Become(Original, 100);
        await put;

        Assert.Equal((Original, 1, 0), (client.Cluster!.ClusterId, own.Applied.Count, clone.Applied.Count));
    }

    [Fact]
    public async Task Put_ResponseLostInTheRestore_IsUnknownAndNotRepeated()
    {
        using FakeNode node = new(Original, 100) { RestoresDuringPut = true };
        using RaftStoreClient client = New([node]);

        RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("k", "v"));

        Assert.Equal(WriteOutcome.Unknown, failure.Outcome);
        Assert.Contains("restored", failure.Message);
        Assert.Equal([$"{Original} 100.1"], node.Applied);
    }

    [Fact]
    public async Task Clients_RecoveredNextToASurvivor_FollowWhetherRunningOrNew()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(Launchers.Any, 3);
        string connection =
            $"{string.Join(',', cluster.Nodes.Select(node => node.ClientAddress))};{cluster.RootLogin};Timeout=2m";
        await using RaftStoreClient running = new(connection);
        await using ILockHandle held = await running.Locks.AcquireAsync(
            "job",
            new LockOptions { Ttl = TimeSpan.FromHours(1) }
        );
        await running.PutAsync("k", "before");
        TestNode recovered = await cluster.LeaderAsync();
        TestNode[] followers = [.. cluster.Nodes.Where(node => node != recovered)];
        await cluster.HoldsAsync("the survivor knows the leader", followers[1].Http.HasLeaderAsync);
        followers[0].Kill();
        recovered.Kill();

        // As long as the survivor names a leader, a new client cannot tell the recovered cluster from a clone, and
        // refuses it.
        await cluster.HoldsAsync("the survivor has lost its leader", async () =>
            !await followers[1].Http.HasLeaderAsync()
        );

        using IRunningProgram recovery = cluster.Launcher.Start(["recover", "--data", recovered.DataPath]);
        Assert.Equal(0, await recovery.ExitCodeAsync());
        recovered.Start();

        await cluster.HoldsAsync("the recovered node is ready", recovered.Http.IsReadyAsync);
        await cluster.HoldsAsync("the survivor is superseded", async () =>
            (await followers[1].Http.JsonAsync("/v1/status"))?.Text("phase") == "superseded"
        );

        await using RaftStoreClient started = new(connection);
        Assert.Equal(
            ["before", "before"],
            (await Task.WhenAll(running.GetStringAsync("k"), started.GetStringAsync("k"))).Select(value => value!)
        );
        await Clients.CancelledAsync(held.Lost);

        // The recovered cluster has the lock too, until its holder releases it.
        await held.DisposeAsync();
        await using ILockHandle next = await started.Locks.AcquireAsync("job").WaitAsync(Eventually.Deadline);
        Assert.True(next.Fence.Token > held.Fence.Token);
    }

    private static async Task AssertRefusedAsync(RaftStoreClient client, FakeNode node, string reason)
    {
        (string cluster, int applied) = (client.Cluster!.ClusterId, node.Applied.Count);

        RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("k", "v"));

        Assert.Equal(
            (RaftStoreErrorCode.WrongCluster, cluster, applied),
            (failure.Code, client.Cluster.ClusterId, node.Applied.Count)
        );
        Assert.Contains(reason, failure.Message);
    }

    private static RaftStoreClient New(FakeNode[] nodes, Action<RaftStoreClientOptions>? configure = null) =>
        Clients.Default([.. nodes.Select(node => node.Endpoint)], options =>
        {
            (options.ClusterId, options.RestoreDelay) = (null, TimeSpan.Zero);
            configure?.Invoke(options);
        });

    /// <summary>A node whose cluster can change. A session's id is the revision at which it was opened.</summary>
    private sealed class FakeNode : IDisposable
    {
        private readonly ScriptedServer _server;
        private volatile NodeState _state = null!;

        public FakeNode(string cluster, long revision)
        {
            _server = new ScriptedServer(Respond);
            Become(cluster, revision);
        }

        public Uri Endpoint => _server.Endpoint;

        /// <summary>
        /// Whether the first put is applied, but the cluster is restored before the response is sent.
        /// </summary>
        public bool RestoresDuringPut { get; init; }

        /// <summary>The cluster and the idempotency key of each applied put.</summary>
        public ConcurrentQueue<string> Applied { get; } = [];

        public void Become(string cluster, long revision, bool hasLeader = true)
        {
            string[] headers =
            [
                $"RaftStore-Cluster: {cluster}",
                $"RaftStore-Revision: {revision}",
                $"RaftStore-Node: {cluster}",
                "RaftStore-Term: 1",
            ];
            _state = new NodeState(
                cluster,
                revision,
                hasLeader,
                hasLeader ? [.. headers, $"RaftStore-Leader: {cluster}"] : headers
            );
            _server.Probe = Reply.Empty(200, _state.Headers);
        }

        public void Dispose() => _server.Dispose();

        private Reply Respond(ScriptedRequest request)
        {
            (string cluster, long revision, bool hasLeader, string[] headers) = _state;
            if (request.Headers.GetValueOrDefault("RaftStore-Cluster", cluster) != cluster)
            {
                return Reply.Problem(421, "wrong-cluster", "not-applied", headers);
            }

            if (!hasLeader || request.Method != "PUT")
            {
                return hasLeader
                    ? Reply.Json(200, $$"""{"id":"{{revision}}","ttl":"10m"}""", headers)
                    : Reply.Problem(503, "no-leader", "not-applied", headers);
            }

            Applied.Enqueue($"{cluster} {request.Headers["Idempotency-Key"]}");
            if (RestoresDuringPut && cluster == Original)
            {
                Become(Restored, 1000);
                return Reply.Close;
            }

            return Reply.Json(200, $$"""{"revision":{{revision}},"version":1}""", headers);
        }

        private sealed record NodeState(string Cluster, long Revision, bool HasLeader, string[] Headers);
    }
}
