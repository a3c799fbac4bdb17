using System.Net;
using System.Net.Sockets;

namespace RaftStore.Testing.Tests;

/// <summary>
/// Each fault has the effect that its documentation promises. Plain HTTP observes them, because the client would hide
/// most.
/// </summary>
public sealed class TestClusterTests : IDisposable
{
    private readonly HttpClient _http = new() { Timeout = Eventually.Deadline };

    public void Dispose() => _http.Dispose();

    [Fact]
    public async Task Kill_OfTheLeaderAndThenOfAll_RefusesConnectionsAndKeepsTheData()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync();
        RaftStoreTestNode leader = await cluster.WaitForLeaderAsync();
        await PutAsync(leader, "before");
        using HttpResponseMessage watch = await _http.GetAsync(
            new Uri(leader.Endpoint, "/v1/watch?prefix=w"),
            HttpCompletionOption.ResponseHeadersRead
        );
        watch.EnsureSuccessStatusCode();

        await leader.KillAsync();

        Assert.False(leader.IsRunning);
        await Assert.ThrowsAsync<HttpRequestException>(() => watch.Content.ReadAsStringAsync());
        using TcpClient probe = new();
        SocketException refused = await Assert.ThrowsAsync<SocketException>(() =>
            probe.ConnectAsync(IPAddress.Loopback, leader.Endpoint.Port)
        );
        Assert.Equal(SocketError.ConnectionRefused, refused.SocketErrorCode);
        Assert.NotSame(leader, await cluster.WaitForLeaderAsync());

        await Task.WhenAll(cluster.Nodes.Select(node => node.KillAsync()));
        await Task.WhenAll(cluster.Nodes.Select(node => node.RestartAsync()));
        await leader.WaitUntilReadyAsync();
        Assert.Equal("before", await GetAsync(leader));
    }

    [Fact]
    public async Task Partition_OfTheLeaderAndAFollower_OutlastsARestartUntilHealed()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(5);
        RaftStoreTestNode old = await cluster.WaitForLeaderAsync();
        RaftStoreTestNode[] minority = [old, cluster.Nodes.First(node => node != old)];

        cluster.Partition(minority);
        RaftStoreTestNode leader = await cluster.WaitForLeaderAsync();
        await PutAsync(leader, "during");
        await old.RestartAsync();

        Assert.DoesNotContain(leader, minority);
        using CancellationTokenSource timeout = new(TimeSpan.FromSeconds(1));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => old.WaitUntilReadyAsync(timeout.Token));
        Assert.Equal("ok", (await _http.GetStringAsync(new Uri(minority[1].Endpoint, "/livez"))).Trim());

        cluster.Heal();
        await old.WaitUntilReadyAsync();
        Assert.Equal("during", await GetAsync(old));
    }

    [Fact]
    public async Task Freeze_OfTheLeader_AcceptsRequestsAndRespondsOnlyAfterResume()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync();
        RaftStoreTestNode old = await cluster.WaitForLeaderAsync();

        old.Freeze();
        using TcpClient probe = new();
        await probe.ConnectAsync(IPAddress.Loopback, old.Endpoint.Port);
        Task<string> alive = _http.GetStringAsync(new Uri(old.Endpoint, "/livez"));

        Assert.NotSame(old, await cluster.WaitForLeaderAsync());
        Assert.False(alive.IsCompleted);
        old.Resume();
        Assert.Equal("ok", (await alive).Trim());
        await old.WaitUntilReadyAsync();
    }

    [Fact]
    public async Task Link_Cut_CostsItsClientTheLockAndSparesOthers()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(1);
        RaftStoreTestLink link = cluster.CreateLink();
        RaftStoreClient linked = cluster.CreateClient(link.Attach);
        await using ILockHandle held = await linked.Locks.AcquireAsync(
            "job",
            new LockOptions { Ttl = TimeSpan.FromSeconds(2) }
        );

        link.Cut();
        RaftStoreClient other = cluster.CreateClient();
        await using ILockHandle next = await other.Locks.AcquireAsync("job").WaitAsync(Eventually.Deadline);
        await other.PutAsync("key", "during");

        Assert.True(held.Lost.IsCancellationRequested);
        link.Restore();
        Assert.Equal("during", await linked.GetStringAsync("key"));
    }

    [Fact]
    public async Task Stop_OfANodeWithAFlag_KeepsTheFlagAndTheData()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(
            new() { NodeCount = 1, Flags = { ["quota"] = "1MiB" } }
        );
        RaftStoreTestNode node = cluster.Nodes[0];
        await PutAsync(node, "short");

        await node.StopAsync();
        Assert.Throws<InvalidOperationException>(node.Freeze);
        await node.RestartAsync();
        await node.WaitUntilReadyAsync();

        Assert.Equal("short", await GetAsync(node));
        using HttpResponseMessage tooLong = await _http.PutAsync(
            new Uri(node.Endpoint, "/v1/kv/key"),
            new ByteArrayContent(new byte[1100 << 10])
        );
        Assert.Equal(HttpStatusCode.InsufficientStorage, tooLong.StatusCode);

        await cluster.DisposeAsync();
        await Assert.ThrowsAsync<ObjectDisposedException>(node.RestartAsync);
    }

    [Theory]
    [InlineData(2, "quota", "NodeCount")]
    [InlineData(1, "listen", "listen")]
    [InlineData(3, "no-such-flag", "no-such-flag")]
    public async Task Start_InvalidOption_NamesIt(int nodeCount, string flag, string named)
    {
        RaftStoreTestClusterOptions options = new() { NodeCount = nodeCount, Flags = { [flag] = "1" } };

        Exception error = await Assert.ThrowsAnyAsync<Exception>(() => RaftStoreTestCluster.StartAsync(options));

        Assert.Contains(named, error.Message);
    }

    /// <summary>Repeats the put, because a busy machine may cause an election at any time.</summary>
    private Task PutAsync(RaftStoreTestNode node, string value) => Eventually.HoldsAsync("the put succeeds", async () =>
        {
            using HttpResponseMessage response = await _http.PutAsync(new Uri(node.Endpoint, "/v1/kv/key"), value);
            return response.IsSuccessStatusCode;
        });

    private Task<string> GetAsync(RaftStoreTestNode node) => _http.GetStringAsync(new Uri(node.Endpoint, "/v1/kv/key"));
}
