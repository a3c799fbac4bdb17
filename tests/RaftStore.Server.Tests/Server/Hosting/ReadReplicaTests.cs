using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Server.Tests.Support;
using RaftStore.Storage.Files;

namespace RaftStore.Server.Tests.Hosting;

/// <summary>One voter and its read replicas, as embedded servers.</summary>
public sealed class ReadReplicaTests : IAsyncDisposable
{
    private readonly HttpClient _client = new();
    private readonly List<RaftStoreServer> _servers = [];
    private readonly MemoryFileSystem _voterDisk = new();

    private RaftStoreServer Voter => _servers[0];

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_servers.Select(server => server.DisposeAsync().AsTask()));
        _client.Dispose();
    }

    [Fact]
    public async Task ReadReplicas_JoinedAtOnce_ServeBothApisAndNeverVote()
    {
        await StartVoterAsync();
        RaftStoreServer[] replicas = [await StartAsync("r1", new()), await StartAsync("r2", new())];
        await Task.WhenAll(replicas.Select(ReadyAsync));
        using HttpClient second = new() { BaseAddress = replicas[1].ClientUrls[0] };
        (HttpWatchReader watch, _) = await HttpWatchReader.StartAsync(second, "prefix=k");
        using (watch)
        {
            Assert.Equal(
                HttpStatusCode.OK,
                (await PostAsync(replicas[0], "/v3/kv/put", """{"key":"aw==","value":"dg=="}""")).Status
            );
            Assert.Single((await watch.ReadChangeAsync()).Changes);
        }

        Assert.Equal("v", await second.GetStringAsync("/v1/kv/k"));
        Assert.Contains("dg==", (await PostAsync(replicas[1], "/v3/kv/range", """{"key":"aw=="}""")).Body);
        Assert.Equal(HttpStatusCode.OK, (await PostAsync(replicas[1], "/v3/lease/grant", """{"TTL":60}""")).Status);
        Assert.DoesNotContain("\"r1\"", await second.GetStringAsync("/v1/status"));

        Assert.Contains("read replica", (await PostAsync(Voter, "/v1/cluster/members/r1/promote", "")).Body);
        Assert.Contains("read replica", (await PostAsync(Voter, "/v3/cluster/member/promote", """{"ID":2}""")).Body);
        JsonNode listed = JsonNode.Parse((await PostAsync(Voter, "/v3/cluster/member/list", "{}")).Body)!;
        Assert.Equal(
            [false, true, true],
            listed["members"]!.AsArray().Select(member => (bool?)member!["isLearner"] == true)
        );

        // The replicas do not use up etcd's limit of one learner.
        Assert.Equal(
            HttpStatusCode.OK,
            (
                await PostAsync(
                    Voter,
                    "/v3/cluster/member/add",
                    """{"peerURLs":["http://127.0.0.1:1"],"isLearner":true}"""
                )
            ).Status
        );
    }

    // Defect: it forwarded writes, which were applied but reported as unknown.
    [Fact]
    public async Task ReadReplica_SmallerThanTheVoter_AdvisesMoreMemory()
    {
        await StartVoterAsync();

        RaftStoreServer replica = await ReadyAsync(await StartAsync("r", new(), memoryBytes: 192 << 20));

        await Eventually.HoldsAsync("the replica advises it", async () =>
            (await _client.GetStringAsync(new Uri(replica.ClientUrls[0], "/v1/status"))).Contains(
                "as much --max-memory as the voters have"
            )
        );
    }

    [Fact]
    public async Task ReadReplica_ShortOfMemory_RefusesRequestsUntilItHasMore()
    {
        await StartVoterAsync();
        MemoryFileSystem disk = new();
        RaftStoreServer small = await ReadyAsync(await StartAsync("r", disk, memoryBytes: 128 << 20));
        for (int i = 0; i < 45; i++)
        {
            using HttpResponseMessage put = await _client.PutAsync(
                new Uri(Voter.ClientUrls[0], $"/v1/kv/{i}"),
                new ByteArrayContent(new byte[1 << 20])
            );
            Assert.Equal(HttpStatusCode.OK, put.StatusCode);
        }

        await Eventually.HoldsAsync("the replica is not ready", async () =>
        {
            using HttpResponseMessage probe = await _client.GetAsync(new Uri(small.ClientUrls[0], "/readyz"));
            return (await probe.Content.ReadAsStringAsync()).Contains("--max-memory");
        });
        Assert.Equal(
            HttpStatusCode.ServiceUnavailable,
            (await PostAsync(small, "/v3/kv/put", """{"key":"aw==","value":"dg=="}""")).Status
        );
        Assert.Contains("not-applied", (await PostAsync(small, "/v1/leases", """{"ttl":"1h"}""")).Body);
        Assert.Contains("--max-memory", (await PostAsync(small, "/v1/cluster/members/r/promote", "")).Body);

        await small.StopAsync();
        RaftStoreServer large = await ReadyAsync(await StartAsync("r", disk));
        string counted = (
            await PostAsync(large, "/v3/kv/range", """{"key":"AA==","range_end":"AA==","count_only":true}""")
        ).Body;
        Assert.Equal("45", (string?)JsonNode.Parse(counted)!["count"]);
    }

    [Fact]
    public async Task ReadReplica_Restarted_KeepsItsRoleAndReplacesItself()
    {
        await StartVoterAsync();
        MemoryFileSystem disk = new();
        await (await ReadyAsync(await StartAsync("r", disk))).StopAsync();

        // Without the flag, it stays a replica.
        await (await ReadyAsync(await StartAsync("r", disk, isReadReplica: false))).StopAsync();
        Assert.Equal("2", await ReplicaIdsAsync());

        // It returns at another address with an empty directory, and leaves when it stops.
        RaftStoreServer successor = await ReadyAsync(await StartAsync("r", new(), leaves: true));
        Assert.Equal("3", await ReplicaIdsAsync());
        RaftStoreServer twin = await StartAsync("r", new());
        Assert.Contains("is alive", (await Assert.ThrowsAsync<DataDirectoryException>(() => twin.Completion)).Message);
        await successor.StopAsync();
        Assert.Equal("", await ReplicaIdsAsync());

        // The old directory learns of its removal, and is free to join again.
        RaftStoreServer removed = await StartAsync("r", disk);
        await removed.Completion.WaitAsync(Eventually.Deadline);
        Assert.True(removed.WantsToRestart);
        await ReadyAsync(await StartAsync("r", disk));
        Assert.Equal("4", await ReplicaIdsAsync());

        await Voter.StopAsync();
        DataDirectoryException refused = await Assert.ThrowsAsync<DataDirectoryException>(() =>
            StartAsync("n1", _voterDisk)
        );
        Assert.Contains("did not join as a read replica", refused.Message);
    }

    // Defect: a node noticed that it was alone only by its campaign, and a replica never campaigns.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task ReadReplica_RestartedWithoutALeader_ServesStaleReadsUnlessThereAreAccounts(bool hasAccount)
    {
        await StartVoterAsync();
        Assert.Equal(
            HttpStatusCode.OK,
            (await PostAsync(Voter, "/v3/kv/put", """{"key":"aw==","value":"dg=="}""")).Status
        );
        if (hasAccount)
        {
            Assert.Equal(
                HttpStatusCode.OK,
                (await PostAsync(Voter, "/v3/auth/user/add", """{"name":"u","options":{"no_password":true}}""")).Status
            );
        }

        MemoryFileSystem disk = new();
        await (await ReadyAsync(await StartAsync("r", disk))).StopAsync();
        await Voter.StopAsync();

        RaftStoreServer alone = await StartAsync("r", disk);

        await Eventually.HoldsAsync("it finds no leader", () =>
            alone.Host.Node is { Phase: NodePhase.Running } node
            && node.Clock.NowMs - node.Running!.StartedMs
                > alone.Services.GetRequiredService<ServerSettings>().MinElectionTimeoutMs
        );
        using HttpResponseMessage read = await _client.GetAsync(
            new Uri(alone.ClientUrls[0], "/v1/kv/k?consistency=stale")
        );
        Assert.Equal(hasAccount ? HttpStatusCode.ServiceUnavailable : HttpStatusCode.OK, read.StatusCode);
    }

    private static async Task<RaftStoreServer> ReadyAsync(RaftStoreServer server)
    {
        await server.WaitUntilReadyAsync().WaitAsync(Eventually.Deadline);
        return server;
    }

    private async Task StartVoterAsync()
    {
        _servers.Add(
            await RaftStoreServer.StartAsync(
                new()
                {
                    DataDirectory = "/data",
                    FileSystem = _voterDisk,
                    PeerListenAddress = $"127.0.0.1:{Ports.Next()}",
                    MaxMemoryBytes = 256 << 20,
                }
            )
        );
        await ReadyAsync(Voter);
    }

    private async Task<RaftStoreServer> StartAsync(
        string name,
        MemoryFileSystem disk,
        bool isReadReplica = true,
        bool leaves = false,
        long memoryBytes = 256 << 20
    )
    {
        _servers.Add(
            await RaftStoreServer.StartAsync(
                new()
                {
                    DataDirectory = "/data",
                    FileSystem = disk,
                    Name = name,
                    ListenUrl = $"http://127.0.0.1:{Ports.Next()}",
                    PeerListenAddress = $"127.0.0.1:{Ports.Next()}",
                    IsReadReplica = isReadReplica,
                    MaxMemoryBytes = memoryBytes,
                    Flags =
                    {
                        ["join"] = Voter.ClientUrls[0].GetLeftPart(UriPartial.Authority),
                        ["leave-on-stop"] = leaves ? "true" : "false",
                    },
                }
            )
        );
        return _servers[^1];
    }

    private async Task<string> ReplicaIdsAsync() =>
        string.Join(
            ' ',
            (await _client.GetFromJsonAsync<JsonNode>(new Uri(Voter.ClientUrls[0], "/v1/cluster")))!["members"]!
                .AsArray()
                .Where(member => (bool?)member!["readReplica"] == true)
                .Select(member => member!["id"])
        );

    private async Task<(HttpStatusCode Status, string Body)> PostAsync(RaftStoreServer server, string path, string json)
    {
        using StringContent content = new(json, Encoding.UTF8, "application/json");
        using HttpResponseMessage response = await _client.PostAsync(new Uri(server.ClientUrls[0], path), content);
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }
}
