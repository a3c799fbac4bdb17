using System.Text;
using RaftStore.Client.Tests.Fakes;
using RaftStore.Client.Tests.Watches;

namespace RaftStore.Client.Tests.Endpoints;

/// <summary>
/// Where reads go. n1 leads in zone a. Zone b has the voter n2, the read replica n3 and the learner n4. The replica n5
/// has no zone.
/// </summary>
public sealed class ZoneTests : IDisposable
{
    private const string Cluster = """
        {"clusterId":"c1","leader":"n1","members":[{"id":"1","name":"n1","role":"voter","zone":"a","client":"-"},
         {"id":"2","name":"n2","role":"voter","zone":"b","client":"-"},{"id":"3","name":"n3","role":"learner","zone":"b","readReplica":true,"client":"-"},
         {"id":"4","name":"n4","role":"learner","zone":"b","client":"-"},{"id":"5","name":"n5","role":"learner","readReplica":true,"client":"-"}]}
        """;

    private readonly ScriptedServer[] _nodes;
    private readonly bool[] _isCutOff = new bool[6];

    public ZoneTests() =>
        _nodes = [
            .. Enumerable
                .Range(1, 5)
                .Select(number => new ScriptedServer(request => Respond(number, request))
                {
                    Cluster = Cluster,
                    Probe = Reply.Empty(200, Headers(number)),
                }),
        ];

    public void Dispose() => Array.ForEach(_nodes, node => node.Dispose());

    [Theory]
    [InlineData(ReadConsistency.Linearizable)]
    [InlineData(ReadConsistency.Stale)]
    public async Task Get_ZoneFailsAndRecovers_UsesItsReplicaThenItsVoterThenOthersAndReturns(
        ReadConsistency consistency
    )
    {
        await using RaftStoreClient client = Connect("b");
        await ServesAsync("n3");
        await client.PutAsync("k", "v");
        Assert.Contains(_nodes[0].Requests, request => request.Method == "PUT");

        SetCutOff(3, true);
        await ServesAsync("n2");
        SetCutOff(2, true);
        await Eventually.HoldsAsync("another zone serves", async () => await ReadAsync() == "n1");
        SetCutOff(2, false);
        await ServesAsync("n2");

        async Task<string?> ReadAsync() => (await client.ReadAsync("k", new() { Consistency = consistency })).Node;

        Task ServesAsync(string name) =>
            Eventually.HoldsAsync($"only {name} serves", async () =>
                (await Concurrently.RunAsync(6, _ => ReadAsync())).All(node => node == name)
            );
    }

    [Theory]
    [InlineData("b", "n3")]
    [InlineData(null, "n5")]
    public async Task Watch_ReadReplicaNearby_BeginsThere(string? zone, string replica)
    {
        await using RaftStoreClient client = Connect(zone);

        await Eventually.HoldsAsync("the replica serves a watch", async () =>
            (await client.WatchAsync("k", new WatchOptions { FromRevision = 5 }).FirstAsync()).Changes[0].Entry.Value
            == replica
        );
    }

    [Fact]
    public void Parse_Zone_IsAnOption() =>
        Assert.Equal("eu-1a", RaftStoreClientOptions.Parse("http://a:7400;zone=eu-1a").Zone);

    private string[] Headers(int number) =>
        Volatile.Read(ref _isCutOff[number])
            ? [$"RaftStore-Node: n{number}", "RaftStore-Term: 1"]
            : [$"RaftStore-Node: n{number}", "RaftStore-Term: 1", "RaftStore-Leader: n1"];

    private void SetCutOff(int number, bool isCutOff)
    {
        Volatile.Write(ref _isCutOff[number], isCutOff);
        _nodes[number - 1].Probe = Reply.Empty(200, Headers(number));
    }

    private RaftStoreClient Connect(string? zone) =>
        Clients.Default([.. _nodes.Select(node => node.Endpoint)], options =>
            (options.Zone, options.DiscoverMembers, options.ExactlyOnce) = (zone, zone is null, false)
        );

    private Reply Respond(int number, ScriptedRequest request) =>
        request switch
        {
            { Method: "PUT" } => Reply.Json(200, """{"revision":7,"version":1}""", Headers(number)),
            _ when request.Target.StartsWith("/v1/watch") => Reply.Binary(
                Encoding.UTF8.GetBytes(WatchTests.Change(5, $"n{number}")),
                Headers(number)
            ),
            _ => Reply.Value("v", 1, Headers(number)),
        };
}
