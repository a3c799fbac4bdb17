using System.Text;
using RaftStore.Kvctl.Chaos;
using RaftStore.Kvctl.Terminal;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Chaos;

public sealed class ChaosCommandTests : IDisposable
{
    private const string NoFaults =
        """{"to":[],"from":[],"stallLogMs":0,"tickFactor":1,"framesDropped":0,"framesDelayed":0}""";

    private readonly ScriptedServer[] _nodes;

    public ChaosCommandTests() => _nodes = [Node(1), Node(2), Node(3)];

    public void Dispose() => Array.ForEach(_nodes, node => node.Dispose());

    [Fact]
    public async Task Partition_TwoGroups_IsSetAtBothEnds()
    {
        Shell.Ran ran = await RunAsync("partition", "1,2", "n3");

        ran.AssertExit(0, "n1, n2 | n3 are cut from each other\n", "");
        Assert.Equal("""{"to":["n3"],"from":["n3"],"drop":true,"delayMs":0}""", Asked(1));
        Assert.Equal("""{"to":["n3"],"from":["n3"],"drop":true,"delayMs":0}""", Asked(2));
        Assert.Equal("""{"to":["n1","n2"],"from":["n1","n2"],"drop":true,"delayMs":0}""", Asked(3));
    }

    [Theory]
    [InlineData("isolate leader", "n2 is cut")]
    [InlineData("partition 1,leader 3", "n1, n2 | n3")]
    [InlineData("oneway 1 leader", "from n1 to n2")]
    [InlineData("delay 10ms leader", "from n2 are")]
    [InlineData("stall leader", "log of n2")]
    [InlineData("skew leader 2", "clock of n2")]
    [InlineData("heal leader", "n2: healed")]
    public async Task EveryFault_TheWordLeader_NamesTheLeader(string line, string said) =>
        Assert.Contains(said, (await RunAsync(line.Split(' '))).Text);

    [Fact]
    public async Task Isolate_FollowersReportADeadLeader_ChangesNothing()
    {
        _nodes[1].Dispose();

        Shell.Ran ran = await RunAsync("isolate", "leader");

        ran.AssertReports(4, "No node reports a leader");
        Assert.Equal("", Asked(1));
    }

    [Fact]
    public async Task Zone_TwoNodes_AreCutOffTogether()
    {
        Assert.Equal(2, (await RunAsync("zone", "typo")).Code);
        Assert.Equal("zone z1 (n1, n3) is cut from all others\n", (await RunAsync("zone", "z1")).Text);
        Assert.Equal("""{"to":["n1","n3"],"from":["n1","n3"],"drop":true,"delayMs":0}""", Asked(2));
    }

    [Fact]
    public async Task Partition_NodeInNoGroup_ReachesBoth()
    {
        Shell.Ran ran = await RunAsync("partition", "1", "2");

        Assert.Equal(0, ran.Code);
        Assert.Equal("", Asked(3));
    }

    [Fact]
    public async Task Isolate_SilentNode_IsCutByTheOthers()
    {
        _nodes[2].Dispose();

        Shell.Ran ran = await RunAsync("isolate", "n3");

        ran.AssertExit(0, "n3 is cut from all others\n");
        Assert.Equal("""{"to":["n3"],"from":["n3"],"drop":true,"delayMs":0}""", Asked(1));
    }

    [Fact]
    public async Task Oneway_TwoNodes_CutsOneDirection()
    {
        Assert.Equal(
            (0, "messages from n1 to n2 are lost\n"),
            await RunAsync("oneway", "n1", "n2") is var ran ? (ran.Code, ran.Text) : default
        );
        Assert.Equal("""{"to":["n2"],"from":[],"drop":true,"delayMs":0}""", Asked(1));
        Assert.Equal("""{"to":[],"from":["n1"],"drop":true,"delayMs":0}""", Asked(2));
        Assert.Equal("", Asked(3));
    }

    [Fact]
    public async Task DelayStallAndSkew_AnyNode_AreSentToThatNode()
    {
        Assert.Equal(
            (0, "messages from n2 are delayed by 200 ms\n"),
            await RunAsync("delay", "200ms", "2") is var delay ? (delay.Code, delay.Text) : default
        );
        Assert.Equal("""{"to":["n1","n3"],"from":[],"drop":false,"delayMs":200}""", Asked(2));
        Assert.Equal(
            (0, "each write to the log of n1 waits 3000 ms\n"),
            await RunAsync("stall", "n1") is var stall ? (stall.Code, stall.Text) : default
        );
        Assert.Equal("""{"stallLogMs":3000}""", Asked(1));
        Assert.Equal(
            (0, "the clock of n3 runs at 1.5 times normal speed\n"),
            await RunAsync("skew", "n3", "1.5") is var skew ? (skew.Code, skew.Text) : default
        );
        Assert.Equal("""{"tickFactor":1.5}""", Asked(3));
    }

    [Fact]
    public async Task Stall_UnreachableNode_SaysSo()
    {
        _nodes[0].Dispose();

        Shell.Ran ran = await RunAsync("stall", "n1", "1s");

        ran.AssertExit(4, "");
        Assert.Contains("kvctl: n1: ", ran.Error);
        Assert.Contains("nothing was changed", ran.Error);
        Assert.DoesNotContain("in force", ran.Error);
    }

    [Fact]
    public async Task Delay_SomeNodesSilent_ReportsWhatIsInPlace()
    {
        _nodes[0].Dispose();

        Shell.Ran ran = await RunAsync("delay", "100ms");

        ran.AssertExit(4, "");
        Assert.Contains("the other faults are in place", ran.Error);
        Assert.Contains("\"delayMs\":100", Asked(3));
    }

    [Theory]
    [InlineData("FACTOR 'NaN' is not a number between 0.1 and 10", "skew", "n2", "NaN")]
    [InlineData("FACTOR 'Infinity' is not a number between 0.1 and 10", "skew", "n2", "Infinity")]
    [InlineData("FACTOR '0.09' is not a number between 0.1 and 10", "skew", "n2", "0.09")]
    [InlineData("FACTOR '10.1' is not a number between 0.1 and 10", "skew", "n2", "10.1")]
    [InlineData("FACTOR '0,5' is not a number between 0.1 and 10", "skew", "n2", "0,5")]
    [InlineData("DURATION '99s' is not between 1ms and 60s", "delay", "99s")]
    [InlineData("DURATION '11m' is not between 1ms and 10m", "stall", "n1", "11m")]
    public async Task Chaos_OutOfRange_IsRefusedBeforeSending(string said, params string[] words)
    {
        Shell.Ran ran = await RunAsync(words);

        ran.AssertExit(2, "");
        Assert.Contains(said, ran.Error);
        Assert.All(_nodes, node => Assert.Empty(node.Requests));
    }

    [Theory]
    [InlineData("there is nothing to cut it from", "isolate", "x1")]
    [InlineData("it sends messages to nobody", "delay", "10ms")]
    public async Task Chaos_SingleNode_IsRefused(string said, params string[] words)
    {
        Uri? self = null;
        using ScriptedServer alone = new(request =>
            request.Target switch
            {
                "/v1/status" => Reply.Json(
                    200,
                    """
                    {"id":"1","name":"x1","phase":"running","role":"leader","term":4,"leader":"x1",
                    "commitIndex":1,"appliedIndex":1,"revision":1,"version":"0.1.0"}
                    """
                ),
                "/v1/cluster" => Reply.Json(
                    200,
                    $$"""
                    {"clusterId":"c","leader":"x1","term":4,"commitIndex":1,
                    "members":[{"id":"1","name":"x1","role":"voter","client":"{{self!.GetLeftPart(
                        UriPartial.Authority
                    )}}"}]}
                    """
                ),
                _ => Reply.Problem(404, "not-found", null),
            }
        );
        self = alone.Endpoint;

        Shell.Ran ran = await Shell.RunAsync([alone.Endpoint], ["chaos", .. words, "--timeout", "5s"]);

        ran.AssertExit(2, "");
        Assert.Contains("x1 is the only node: " + said, ran.Error);
        Assert.DoesNotContain(alone.Requests, request => request.Method == "POST");
    }

    [Fact]
    public async Task Heal_AllOrSome_SendsDelete()
    {
        Assert.Equal((0, "n2: healed\n"), await RunAsync("heal", "2") is var one ? (one.Code, one.Text) : default);
        Assert.Equal([0, 1, 0], _nodes.Select(Deletes));
        Assert.Equal((0, "n1, n2, n3: healed\n"), await RunAsync("heal") is var all ? (all.Code, all.Text) : default);
        Assert.Equal([1, 2, 1], _nodes.Select(Deletes));
    }

    [Fact]
    public async Task Status_SomeFaults_ShowsEachNode()
    {
        Shell.Ran ran = await RunAsync("status", "-o", "json");

        ran.AssertExit(
            0,
            """{"nodes":{"n1":"none","n2":"messages lost to n1; messages 40 ms late from n3; log writes wait 9 ms; clock x 0.5","n3":"none"}}"""
                + "\n"
        );
    }

    [Theory]
    [InlineData("there is no node 'n9'", "isolate", "n9")]
    [InlineData("n1 is named twice", "partition", "1", "n1")]
    [InlineData("a group is empty", "partition", "1", ",")]
    [InlineData("oneway takes two nodes", "oneway", "1,2", "3")]
    [InlineData("DURATION '5' needs a unit, such as 5s or 5ms", "delay", "5")]
    [InlineData("NODE is missing", "isolate")]
    [InlineData("unknown command 'flood'", "flood")]
    public async Task Chaos_BadArguments_SayWhy(string said, params string[] words)
    {
        Shell.Ran ran = await RunAsync(words);

        ran.AssertExit(2, "");
        Assert.Contains(said, ran.Error);
        Assert.All([1, 2, 3], number => Assert.Equal("", Asked(number)));
    }

    // Defect: it gave the reason twice for each pair of nodes, on 21 lines of a terminal.
    [Fact]
    public async Task Isolate_InjectionOff_GivesTheReasonOnce()
    {
        Uri? self = null;
        using ScriptedServer off = new(request =>
            request.Target switch
            {
                "/v1/status" => Reply.Json(
                    200,
                    """{"id":"1","name":"n1","phase":"running","role":"leader","term":4,"leader":"n1","version":"0.1.0"}"""
                ),
                "/v1/cluster" => Reply.Json(
                    200,
                    $$"""
                    {"clusterId":"c","leader":"n1","term":4,"members":[{"id":"1","name":"n1","client":"{{self}}"},{"id":"2","name":"n2","client":"{{self}}"}]}
                    """
                ),
                _ => Reply.Json(
                    404,
                    """{"title":"There is nothing at this path","detail":"Fault injection is off."}"""
                ),
            }
        );
        self = off.Endpoint;

        Shell.Ran ran = await Shell.RunAsync([off.Endpoint], "chaos", "isolate", "n1");

        Assert.Equal((4, "kvctl: n1, n2: Fault injection is off\nkvctl: nothing was changed\n"), (ran.Code, ran.Error));
    }

    // Defect: it said "there are n1, n1".
    [Fact]
    public void Find_TwoMembersWithOneName_TellsThemApart()
    {
        ChaosNodes nodes = ChaosNodes.Of([
            new ChaosNode("n2", "2", null),
            new ChaosNode("n1", "1", null),
            new ChaosNode("n1", "4", null),
        ]);

        Assert.Equal(
            "there is no node 'n9'; there are n1 (id 1), n1 (id 4), n2",
            Assert.Throws<UsageException>(() => nodes.Find("n9")).Message
        );
        Assert.Equal("4", nodes.Find("4").Id);
    }

    private static int Deletes(ScriptedServer node) => node.Requests.Count(request => request.Method == "DELETE");

    private Task<Shell.Ran> RunAsync(params string[] words) =>
        Shell.RunAsync([.. _nodes.Select(node => node.Endpoint)], ["chaos", .. words, "--timeout", "5s"]);

    /// <summary>The last change that a node was asked for; empty if there was none.</summary>
    private string Asked(int number) =>
        _nodes[number - 1].Requests.LastOrDefault(request => request.Method == "POST") is { } request
            ? Encoding.UTF8.GetString(request.Body)
            : "";

    private ScriptedServer Node(int number) =>
        new(request =>
            request.Target switch
            {
                "/v1/status" => Reply.Json(
                    200,
                    $$"""
                    {"id":"{{number}}","name":"n{{number}}","phase":"running","role":"{{(
                        number == 2 ? "leader" : "follower"
                    )}}",
                    "term":4,"leader":"n2","commitIndex":1,"appliedIndex":1,"revision":1,"version":"0.1.0"}
                    """
                ),
                "/v1/cluster" => Reply.Json(
                    200,
                    $$"""{"clusterId":"c","leader":"n2","term":4,"commitIndex":1,"members":[{{string.Join(',', Enumerable.Range(1, 3).Select(Member))}}]}"""
                ),
                "/v1/faults" when number == 2 && request.Method == "GET" => Reply.Json(
                    200,
                    """
                    {"to":[{"peer":"n1","drop":true,"delayMs":0}],"from":[{"peer":"n3","drop":false,"delayMs":40}],
                    "stallLogMs":9,"tickFactor":0.5,"framesDropped":3,"framesDelayed":4}
                    """
                ),
                "/readyz/linearizable_read" => Reply.Empty(200, "RaftStore-Leader: n2"),
                "/v1/faults" => Reply.Json(200, NoFaults),
                _ => Reply.Problem(404, "not-found", null),
            }
        );

    private string Member(int number) =>
        $$"""{"id":"{{number}}","name":"n{{number}}","role":"voter","zone":"z{{number % 2}}","client":"{{_nodes[number - 1].Endpoint}}"}""";
}
