using System.Collections.Concurrent;
using RaftStore.Client.Tests.Fakes;

namespace RaftStore.Client.Tests.Endpoints;

/// <summary>A client talks to one cluster, whatever its endpoints are.</summary>
public sealed class ClusterIdGuardTests
{
    private const string Written = """{"revision":7,"version":1}""";

    [Fact]
    public async Task Put_EndpointsOfTwoClusters_IsNotSent()
    {
        using ScriptedServer one = Node("aa");
        using ScriptedServer other = Node("bb");
        using RaftStoreClient client = New(one.Endpoint, other.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("k", "v"));

        Assert.Equal((WriteOutcome.NotApplied, RaftStoreErrorCode.WrongCluster), (failure.Outcome, failure.Code));
        Assert.Contains($"{one.Endpoint.Authority} belongs to cluster aa", failure.Message);
        Assert.Contains($"{other.Endpoint.Authority} belongs to cluster bb", failure.Message);
        Assert.Equal((0, 0), (Puts(one), Puts(other)));
    }

    [Theory]
    [InlineData("/v1/status")]
    [InlineData("/v1/cluster")]
    public async Task Put_CheckTimesOutOnce_IsCheckedAgainAndRefused(string slowTarget)
    {
        int requests = 0;
        TimerRecorder timers = new();
        using ScriptedServer other = new(request =>
            request.Target == slowTarget && Interlocked.Increment(ref requests) == 1 ? Reply.Silence
            : request.Target != "/v1/cluster" ? Respond(request, "bb")
            : Reply.Json(
                200,
                $$"""{"clusterId":"bb","members":[{"id":"1","name":"n1","client":"http://{{request.Headers["Host"]}}"}]}"""
            )
        );
        using RaftStoreClient client = Clients.Plain(
            new RaftStoreClientOptions
            {
                Endpoints = [ScriptedServer.RefusingEndpoint(), other.Endpoint],
                ConnectTimeout = TimeSpan.FromSeconds(5),
                Timeout = TimeSpan.FromSeconds(60),
                TimeProvider = timers,
            }
        );

        Assert.Equal(RaftStoreErrorCode.WrongCluster, (await Clients.FailsAsync(() => client.PutAsync("k", "v"))).Code);
        Assert.Equal(0, Puts(other));

        // The second check has twice the connect timeout, plus the wait for the other endpoints.
        Assert.Contains(TimeSpan.FromSeconds(10.5), timers.DueTimes);
    }

    [Fact]
    public async Task Put_SilentEndpointIsNoMember_IsRefused()
    {
        Uri silent = ScriptedServer.RefusingEndpoint();
        using ScriptedServer other = Node("bb");
        using RaftStoreClient client = New(silent, other.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("k", "v"));

        Assert.Equal((WriteOutcome.NotApplied, RaftStoreErrorCode.WrongCluster), (failure.Outcome, failure.Code));
        Assert.Contains(
            $"{other.Endpoint.Authority} belongs to cluster bb, which has no member at {silent.Authority}",
            failure.Message
        );
        Assert.Equal(0, Puts(other));
    }

    [Fact]
    public async Task Put_MemberDown_IsSentOnce()
    {
        Uri down = ScriptedServer.RefusingEndpoint();
        using ScriptedServer up = Node("aa", down);
        using RaftStoreClient client = New(down, up.Endpoint);

        Assert.True((await client.PutAsync("k", "v")).Applied);
        Assert.True((await client.PutAsync("k", "v")).Applied);

        Assert.Equal(2, Puts(up));
        Assert.Single(up.Requests, request => request.Target == "/v1/status");
    }

    [Fact]
    public async Task Put_FormerMemberInTheList_IsSent()
    {
        Uri left = ScriptedServer.RefusingEndpoint();
        using ScriptedServer one = Node("aa");
        using ScriptedServer two = Node("aa");
        using RaftStoreClient client = New(left, one.Endpoint, two.Endpoint);

        Assert.True((await client.PutAsync("k", "v")).Applied);
    }

    // A node that restarted while the others were down does not know where they serve clients.
    [Fact]
    public async Task StaleGet_LoneSurvivorKnowsNoOtherAddress_Succeeds()
    {
        ScriptedServer? node = null;
        using ScriptedServer survivor = node = new ScriptedServer(request =>
            Respond(request, "aa", "", "", node!.Endpoint.ToString())
        );
        using RaftStoreClient client = New(
            ScriptedServer.RefusingEndpoint(),
            ScriptedServer.RefusingEndpoint(),
            survivor.Endpoint
        );

        Assert.NotNull(
            (await client.ReadAsync("there", new ReadOptions { Consistency = ReadConsistency.Stale })).Entry
        );
    }

    // Defect: kvctl wrote to the other cluster, because one of its nodes was down too and had not told its address.
    [Theory]
    [InlineData("")]
    [InlineData("n9")]
    public async Task Put_OtherClusterLacksSomeAddresses_IsNotSent(string leader)
    {
        ScriptedServer? node = null;
        using ScriptedServer other = node = new ScriptedServer(request =>
            request.Target == "/v1/cluster"
                ? Reply.Json(
                    200,
                    $$"""
                    {"clusterId":"bb","leader":"{{leader}}","members":[{"id":"1","name":"n1","client":"{{node!.Endpoint}}"},{"id":"2","name":"n2","client":""}]}
                    """,
                    "RaftStore-Cluster: bb"
                )
                : Respond(request, "bb")
        );
        using var client = Clients.Plain(
            new RaftStoreClientOptions
            {
                Endpoints = [ScriptedServer.RefusingEndpoint(), other.Endpoint],
                Timeout = TimeSpan.FromSeconds(1),
                RetryDelay = TimeSpan.FromMilliseconds(10),
            }
        );

        RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("k", "v"));

        Assert.Equal((WriteOutcome.NotApplied, 0), (failure.Outcome, Puts(other)));
        Assert.Contains("ClusterId says which one you mean", failure.Message);
    }

    // Defect: scripts/kvctl names five endpoints for a cluster of three. After its leader had died young, the others
    // were mistaken for another cluster.
    [Fact]
    public async Task Put_DeadNodesAddressUnknown_IsSent()
    {
        ScriptedServer[] nodes = new ScriptedServer[2];
        Reply Serve(ScriptedRequest request) =>
            Respond(request, "aa", "", nodes[0].Endpoint.ToString(), nodes[1].Endpoint.ToString());
        using ScriptedServer one = nodes[0] = new ScriptedServer(Serve);
        using ScriptedServer two = nodes[1] = new ScriptedServer(Serve);
        using RaftStoreClient client = New(
            ScriptedServer.RefusingEndpoint(),
            one.Endpoint,
            two.Endpoint,
            ScriptedServer.RefusingEndpoint(),
            ScriptedServer.RefusingEndpoint()
        );

        Assert.True((await client.PutAsync("k", "v")).Applied);
    }

    // Defect: while one node was paused and another slow, a node that had just restarted was mistaken for one of
    // another cluster.
    [Fact]
    public async Task Get_OnlySlowNodeKnowsAllAddresses_Succeeds()
    {
        int asked = 0;
        ScriptedServer? first = null;
        using ScriptedServer slow = new(request =>
            request.Target == "/v1/status" && Interlocked.Increment(ref asked) == 1
                ? Reply.Close
                : Respond(request, "aa", "http://127.0.0.1:1", first!.Endpoint.ToString())
        );
        using ScriptedServer restarted = first = new ScriptedServer(request =>
            request.Target == "/v1/cluster"
                ? Reply.Json(
                    200,
                    $$"""
                    {"clusterId":"aa","leader":"n3","members":[{"id":"1","name":"n1","client":"{{first!.Endpoint}}"},{"id":"2","name":"n2","client":""},
                    {"id":"3","name":"n3","client":""}]}
                    """,
                    "RaftStore-Cluster: aa"
                )
                : Respond(request, "aa")
        );
        using RaftStoreClient client = New(restarted.Endpoint, ScriptedServer.RefusingEndpoint(), slow.Endpoint);

        Assert.NotNull((await client.ReadAsync("there")).Entry);
    }

    [Fact]
    public async Task Put_MembersBehindAProxy_IsSent()
    {
        using var mapped = new ScriptedServer(request => Respond(request, "aa", "http://n1:7400", "http://n2:7400"));
        using RaftStoreClient client = New(ScriptedServer.RefusingEndpoint(), mapped.Endpoint);

        Assert.True((await client.PutAsync("k", "v")).Applied);
    }

    [Fact]
    public async Task Put_DefaultEndpoints_GoesToTheOneThatResponds()
    {
        using ScriptedServer server = Node("aa");
        using var client = Clients.Plain(
            new RaftStoreClientOptions
            {
                Endpoints = [ScriptedServer.RefusingEndpoint(), ScriptedServer.RefusingEndpoint(), server.Endpoint],
                EndpointsAreGuesses = true,
            }
        );

        Assert.True((await client.PutAsync("k", "v")).Applied);
    }

    [Fact]
    public async Task Put_AddressReusedByAnotherCluster_IsRefused()
    {
        string cluster = "aa";
        using var server = new ScriptedServer(request => Respond(request, cluster));
        using RaftStoreClient client = New(server.Endpoint);
        Assert.True((await client.PutAsync("k", "v")).Applied);

        cluster = "bb";
        RaftStoreException failure = await Clients.FailsAsync(() => client.PutAsync("k", "v"));

        Assert.Equal(
            (WriteOutcome.NotApplied, 421, RaftStoreErrorCode.WrongCluster),
            (failure.Outcome, failure.Status, failure.Code)
        );
        Assert.Equal(421, (await Clients.FailsAsync(() => client.ReadAsync("k"))).Status);
        Assert.All(server.Requests.Skip(1), request => Assert.Equal("aa", request.Headers["RaftStore-Cluster"]));
    }

    [Fact]
    public async Task Put_ClusterIdGiven_SkipsOtherClusters()
    {
        using ScriptedServer other = Node("bb");
        using ScriptedServer meant = Node("aa");
        using var client = Clients.Plain(
            new RaftStoreClientOptions { Endpoints = [other.Endpoint, meant.Endpoint], ClusterId = "aa" }
        );

        Assert.True((await client.PutAsync("k", "v")).Applied);

        Assert.DoesNotContain(meant.Requests, request => request.Method == "GET");
    }

    // Defect: one cluster said "no such key" for a key of the other one.
    [Fact]
    public async Task Get_KeyMissingInOneOfTwoClusters_IsRefused()
    {
        using ScriptedServer one = Node("aa");
        using ScriptedServer other = Node("bb");
        using RaftStoreClient client = New(other.Endpoint, one.Endpoint);

        Assert.Equal(RaftStoreErrorCode.WrongCluster, (await Clients.FailsAsync(() => client.ReadAsync("k"))).Code);
    }

    // Defect: with the first endpoint down, listings, settings and members came from the other cluster.
    [Theory]
    [InlineData("get")]
    [InlineData("stale get")]
    [InlineData("list")]
    [InlineData("count")]
    [InlineData("settings")]
    [InlineData("members")]
    [InlineData("snapshot")]
    public async Task Read_OnlyAnotherClusterResponds_IsRefused(string what)
    {
        using ScriptedServer other = Node("bb");
        using RaftStoreClient client = New(ScriptedServer.RefusingEndpoint(), other.Endpoint);

        RaftStoreException failure = await Clients.FailsAsync(() =>
            what switch
            {
                "get" => client.ReadAsync("there"),
                "stale get" => client.ReadAsync("there", new ReadOptions { Consistency = ReadConsistency.Stale }),
                "list" => client.ListPageAsync(KeyRange.All),
                "count" => client.CountAsync(KeyRange.All),
                "settings" => client.Maintenance.SettingsAsync(),
                "members" => client.Maintenance.ClusterAsync(),
                _ => client.Maintenance.SnapshotAsync(Stream.Null),
            }
        );

        Assert.Equal((WriteOutcome.NotApplied, RaftStoreErrorCode.WrongCluster), (failure.Outcome, failure.Code));
    }

    [Fact]
    public async Task Status_NodeOfAnotherCluster_Succeeds()
    {
        using ScriptedServer one = Node("aa");
        using ScriptedServer other = Node("bb");
        using RaftStoreClient client = New(one.Endpoint, other.Endpoint);

        Assert.NotNull(await client.Maintenance.StatusAsync(other.Endpoint));
    }

    private static RaftStoreClient New(params Uri[] endpoints) =>
        Clients.Plain(
            new RaftStoreClientOptions
            {
                Endpoints = endpoints,
                Timeout = TimeSpan.FromSeconds(30),
                AttemptTimeout = TimeSpan.FromSeconds(30),
                ConnectTimeout = TimeSpan.FromSeconds(30),
                RetryDelay = TimeSpan.FromMilliseconds(1),
            }
        );

    /// <summary>A node whose cluster consists of it and the given others.</summary>
    private static ScriptedServer Node(string cluster, params Uri[] others)
    {
        ScriptedServer? node = null;
        node = new ScriptedServer(request =>
            Respond(request, cluster, [node!.Endpoint.ToString(), .. others.Select(other => other.ToString())])
        );
        return node;
    }

    private static int Puts(ScriptedServer node) => node.Requests.Count(request => request.Method == "PUT");

    private static Reply Respond(ScriptedRequest request, string cluster, params string[] members)
    {
        string header = $"RaftStore-Cluster: {cluster}";
        if (request.Headers.TryGetValue("RaftStore-Cluster", out string? meant) && meant != cluster)
        {
            return Reply.Problem(421, "wrong-cluster", request.Method == "PUT" ? "not-applied" : null, header);
        }

        return (request.Method, request.Target) switch
        {
            ("GET", "/v1/cluster") => Reply.Json(
                200,
                $$"""{"clusterId":"{{cluster}}","members":[{{string.Join(',', members.Select(Member))}}]}""",
                header
            ),
            ("GET", "/v1/status" or "/v1/cluster/settings") => Reply.Json(200, "{}", header),
            ("GET", "/v1/kv/there" or "/v1/kv/there?consistency=stale") => Reply.Value("v", 1, header),
            ("GET", var target) when target.StartsWith("/v1/kv?") => Reply.Json(
                200,
                """{"revision":1,"count":0}""",
                header
            ),
            ("GET", _) => Reply.NotFound(header),
            _ => Reply.Json(200, Written, header),
        };

        static string Member(string address, int id) => $$"""{"id":"{{id}}","name":"n{{id}}","client":"{{address}}"}""";
    }

    private sealed class TimerRecorder : TimeProvider
    {
        public ConcurrentQueue<TimeSpan> DueTimes { get; } = [];

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            DueTimes.Enqueue(dueTime);
            return base.CreateTimer(callback, state, dueTime, period);
        }
    }
}
