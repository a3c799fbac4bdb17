using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Endpoints;

/// <summary>Leader hints save hops and cannot do harm.</summary>
public sealed class LeaderTrackingTests
{
    private const string Written = """{"revision":7,"version":1,"count":0}""";

    private static readonly ApiRequest Read = ApiRequest.Get("/");

    [Fact]
    public async Task Put_LeaderKnownByName_GoesThereFirst()
    {
        using var follower = new ScriptedServer(
            Reply.Json(200, Written, "RaftStore-Node: n1", "RaftStore-Leader: n2", "RaftStore-Term: 4")
        );
        using var leader = new ScriptedServer(
            Reply.Json(200, Written, "RaftStore-Node: n2", "RaftStore-Leader: n2", "RaftStore-Term: 4")
        );
        using RaftStoreClient client = Clients.WithLongTimeouts(follower.Endpoint, leader.Endpoint);

        await client.PutAsync("k", "1");
        await ReadStaleAsync(client, times: 2);
        Assert.Single(follower.Requests, request => request.Method == "PUT");

        await client.PutAsync("k", "2");
        await client.PutAsync("k", "3");

        Assert.Equal(2, leader.Requests.Count(request => request.Method == "PUT"));
    }

    [Fact]
    public async Task Put_RefusedWithALeaderHint_AsksTheLeaderNext()
    {
        using var first = new ScriptedServer(_ =>
            Reply.Problem(
                503,
                "no-leader",
                "not-applied",
                "RaftStore-Node: n1",
                "RaftStore-Leader: n3",
                "RaftStore-Term: 4"
            )
        );
        using var second = new ScriptedServer(Reply.Json(200, Written, "RaftStore-Node: n2"));
        using var third = new ScriptedServer(Reply.Json(200, Written, "RaftStore-Node: n3"));
        using RaftStoreClient client = Clients.WithLongTimeouts(first.Endpoint, second.Endpoint, third.Endpoint);
        await ReadStaleAsync(client, times: 3, ignoreFailures: true);
        int secondBefore = second.Requests.Count;
        int thirdBefore = third.Requests.Count;

        await client.PutAsync("k", "v");

        Assert.Equal(secondBefore, second.Requests.Count);
        Assert.Equal(thirdBefore + 1, third.Requests.Count);
    }

    [Fact]
    public async Task Put_HintsInACircle_AskEachNodeOncePerRound()
    {
        using var one = new ScriptedServer(_ =>
            Reply.Problem(
                503,
                "no-leader",
                "not-applied",
                "RaftStore-Node: n1",
                "RaftStore-Leader: n2",
                "RaftStore-Term: 4"
            )
        );
        using var two = new ScriptedServer(_ =>
            Reply.Problem(
                503,
                "no-leader",
                "not-applied",
                "RaftStore-Node: n2",
                "RaftStore-Leader: n1",
                "RaftStore-Term: 4"
            )
        );
        using var three = new ScriptedServer(
            (_, before) =>
                before < 2
                    ? Reply.Problem(
                        503,
                        "no-leader",
                        "not-applied",
                        "RaftStore-Node: n3",
                        "RaftStore-Leader: n1",
                        "RaftStore-Term: 4"
                    )
                    : Reply.Json(200, Written, "RaftStore-Node: n3")
        );
        using RaftStoreClient client = Clients.WithLongTimeouts(one.Endpoint, two.Endpoint, three.Endpoint);

        Assert.True((await client.PutAsync("k", "v")).Applied);

        Assert.Equal(3, three.Requests.Count);
        Assert.InRange(one.Requests.Count, 2, 3);
        Assert.InRange(two.Requests.Count, 2, 3);
    }

    [Fact]
    public async Task Put_LeaderDown_TriesTheNextNode()
    {
        Requires.Unix("its closed listener may still accept a connection");
        using var one = new ScriptedServer(
            Reply.Json(200, Written, "RaftStore-Node: n1", "RaftStore-Leader: n2", "RaftStore-Term: 4")
        );
        var two = new ScriptedServer(_ => new Reply(
            Reply
                .Json(
                    200,
                    Written,
                    "RaftStore-Node: n2",
                    "RaftStore-Leader: n2",
                    "RaftStore-Term: 4",
                    "Connection: close"
                )
                .Bytes,
            ThenClose: true
        ));
        using RaftStoreClient client = Clients.WithLongTimeouts(two.Endpoint, one.Endpoint);
        await client.PutAsync("k", "1");
        two.Dispose();

        await client.PutAsync("k", "2");
        await client.PutAsync("k", "3");

        Assert.Equal(2, one.Requests.Count);
        Assert.Single(two.Requests);
    }

    [Fact]
    public void Endpoints_HintOfAnOlderTerm_IsDroppedWithItsNode()
    {
        (EndpointSet endpoints, NodeEndpoint[] nodes) = Endpoints(3);
        endpoints.Observe(nodes[0], "n1", "n2", 5);
        endpoints.Observe(nodes[1], "n2", "n2", 5);
        endpoints.Observe(nodes[2], "n3", "n3", 4);

        Assert.Equal((nodes[1], false), (endpoints.First(Read), endpoints.IsUsable(nodes[2], Read)));

        endpoints.Observe(nodes[2], "n3", "n3", 6);
        Assert.Same(nodes[2], endpoints.First(Read));
    }

    [Fact]
    public void Endpoints_NodeMovedToAnotherAddress_IsFoundThere()
    {
        (EndpointSet endpoints, NodeEndpoint[] nodes) = Endpoints(2);
        endpoints.Observe(nodes[0], "n1", "n1", 1);
        endpoints.Observe(nodes[1], "n1", "n1", 2);

        Assert.Same(nodes[1], endpoints.First(Read));
    }

    [Fact]
    public void Endpoints_StaleReads_TakeTurnsAndSkipAnOpenBreaker()
    {
        (EndpointSet endpoints, NodeEndpoint[] nodes) = Endpoints(2);
        ApiRequest stale = Read with { PrefersLeader = false };
        Assert.Equal([nodes[0], nodes[1], nodes[0]], Enumerable.Range(0, 3).Select(_ => endpoints.First(stale)));

        endpoints.Failed(nodes[0], "is down");
        Assert.Equal([nodes[1], nodes[1]], Enumerable.Range(0, 2).Select(_ => endpoints.First(stale)));
    }

    [Fact]
    public void RoundRobin_AnyHints_VisitEachEndpointOncePerRound()
    {
        var random = new Random(17);
        for (int run = 0; run < 500; run++)
        {
            int count = random.Next(1, 8);
            var rounds = new RoundRobin(count, random.Next(count));
            var seen = new List<int>();
            while (!rounds.IsOver)
            {
                seen.Add(rounds.Take(random.Next(-1, count)));
            }

            Assert.Equal(Enumerable.Range(0, count), seen.Order());
        }
    }

    [Fact]
    public void RoundRobin_NoHints_GoInOrder()
    {
        var rounds = new RoundRobin(3, first: 2);

        Assert.Equal("2 0 1", string.Join(' ', Enumerable.Range(0, 3).Select(_ => rounds.Take(-1).ToString())));
    }

    private static (EndpointSet, NodeEndpoint[]) Endpoints(int count)
    {
        EndpointSet endpoints = new(
            new ClientContext(
                new() { Endpoints = [.. Enumerable.Range(1, count).Select(port => new Uri($"http://a:{port}"))] }
            )
        );
        return (endpoints, endpoints.All);
    }

    private static async Task ReadStaleAsync(RaftStoreClient client, int times, bool ignoreFailures = false)
    {
        for (int i = 0; i < times; i++)
        {
            try
            {
                await client.CountAsync(KeyRange.All, new ListOptions { Consistency = ReadConsistency.Stale });
            }
            catch (RaftStoreException) when (ignoreFailures) { }
        }
    }
}
