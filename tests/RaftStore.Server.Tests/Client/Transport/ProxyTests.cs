using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Transport;

/// <summary>What the client and the server need in order to work through a proxy or a load balancer.</summary>
public sealed class ProxyTests
{
    private const string First = """{"key":"YQ==","value":"","createRevision":1,"modRevision":1,"version":1}""";
    private const string Second = """{"key":"Yg==","value":"","createRevision":2,"modRevision":2,"version":1}""";

    // Defect: nginx, which speaks HTTP/1.0 to a node by default, ended the response normally when the node died. The
    // client returned half of the keys.
    [Theory]
    [InlineData("")]
    [InlineData("""{"key":"Y""")]
    public async Task List_EndsNormallyButTooEarly_ContinuesAfterTheLastKey(string rest)
    {
        using ScriptedServer server = new(
            (_, before) =>
                Reply.Json(
                    200,
                    before == 0 ? $"{First}\n{rest}" : $"{Second}\n",
                    "RaftStore-Revision: 9",
                    $"RaftStore-Count: {2 - before}"
                )
        );
        await using RaftStoreClient client = Clients.Default([server.Endpoint]);

        Assert.Equal(["a", "b"], (await client.ListAsync(KeyRange.All)).Entries.Select(entry => entry.Key.ToString()));
    }

    // Defect: behind a TCP load balancer, renewals, watches and lock waits stayed on their connection to a node that
    // was cut off.
    [Fact]
    public async Task Node_CountsItsListings_AndSendsClientsAwayWithoutALeader()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 2);
        using HttpClient http = new()
        {
            BaseAddress = new(cluster.Nodes[0].ClientAddress),
            Timeout = Eventually.Deadline,
        };
        await using RaftStoreClient client = Clients.Default([http.BaseAddress], options =>
            (options.ClusterId, options.ExactlyOnce) = (null, false)
        );
        await client.Txn().Put("a", "1").Put("b", "2").CommitAsync();
        http.DefaultRequestHeaders.Add("Accept", "application/x-ndjson");
        using HttpResponseMessage listing = await http.GetAsync("/v1/kv?prefix=");
        Assert.Equal(["2"], listing.Headers.GetValues("RaftStore-Count"));

        cluster.Nodes[1].Kill();

        using HttpResponseMessage wait = await http.GetAsync("/v1/locks/job?lease=1&wait=10m");
        Assert.Equal((503, true), ((int)wait.StatusCode, wait.Headers.ConnectionClose));
    }
}
