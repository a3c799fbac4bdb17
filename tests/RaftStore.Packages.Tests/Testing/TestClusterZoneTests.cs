using System.Collections.Concurrent;
using RaftStore.Contracts;

namespace RaftStore.Testing.Tests;

/// <summary>Zones from end to end: the nodes' flags, the HTTP API and the client.</summary>
public sealed class TestClusterZoneTests
{
    [Fact]
    public async Task Zone_LostAndBack_IsReportedAndTheWatchReturnsWithoutAGap()
    {
        await using RaftStoreTestCluster cluster = await RaftStoreTestCluster.StartAsync(
            new() { Zones = { "a", "b", "c" } }
        );
        RaftStoreTestNode leader = await cluster.WaitForLeaderAsync();
        string zone = cluster.Nodes.First(node => node != leader).Zone!;
        RaftStoreTestNode near = Assert.Single(cluster.NodesIn(zone));
        ConcurrentQueue<int> watchPorts = [];
        RaftStoreClient client = cluster.CreateClient(options =>
            (options.Zone, options.Timeout, options.ConfigureHandler) = (
                zone,
                Eventually.Deadline,
                inner => new WatchRecorder(inner, watchPorts)
            )
        );
        await Eventually.HoldsAsync("the zone serves reads", async () =>
            (await client.ReadAsync("k")).Node == near.Name
        );
        Task<List<string>> watched = client
            .WatchAsync("k", new WatchOptions { FromRevision = 2 })
            .Select(update => update.Changes[0].Entry.Value.ToString())
            .Take(3)
            .ToListAsync()
            .AsTask();
        await client.PutAsync("k", "before");

        await near.KillAsync();
        await client.PutAsync("k", "during");
        Assert.Equal("during", await client.GetStringAsync("k"));
        await Eventually.HoldsAsync("the other zones are needed", async () =>
            (await client.Maintenance.ClusterAsync()).Zones!.All(status =>
                status.SurvivesLoss && status.SurvivesLossNow == (status.Name == zone)
            )
        );

        await Eventually.HoldsAsync("the watch has left", () =>
            watchPorts.LastOrDefault(near.Endpoint.Port) != near.Endpoint.Port
        );
        await near.RestartAsync();
        await Eventually.HoldsAsync("the watch is back", () => watchPorts.Last() == near.Endpoint.Port);
        await client.PutAsync("k", "after");
        Assert.Equal(["before", "during", "after"], await watched.WaitAsync(Eventually.Deadline));

        MemberChangeResponse added = await client.Members.AddAsync("n4", "127.0.0.1:9", force: true, zone: "a");
        Assert.Contains("no longer survives the loss of zone a (2 of 4 voters)", added.Warning);
        Assert.Null((await client.Members.RemoveAsync("n4")).Warning);
    }

    /// <summary>Records the port of each node that accepts a watch.</summary>
    private sealed class WatchRecorder(HttpMessageHandler inner, ConcurrentQueue<int> ports) : DelegatingHandler(inner)
    {
        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            HttpResponseMessage response = await base.SendAsync(request, cancellationToken);
            if (response.IsSuccessStatusCode && request.RequestUri!.OriginalString.Contains("/v1/watch"))
            {
                ports.Enqueue(request.RequestUri.Port);
            }

            return response;
        }
    }
}
