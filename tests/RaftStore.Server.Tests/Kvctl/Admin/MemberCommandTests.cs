using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Admin;

/// <summary>
/// <c>member list</c>, <c>retain</c> and <c>replace</c>. A replacement has the name of the member that it replaces.
/// </summary>
public sealed class MemberCommandTests
{
    private const string Cluster = """
        {"clusterId":"000000000000000c","leader":"n1","term":4,"commitIndex":9,"members":[
         {"id":"1","name":"n1","role":"voter","peer":"h:1","client":"http://h:11","healthy":true},
         {"id":"2","name":"n2","role":"voter","peer":"h:2","client":"http://h:12","healthy":true},
         {"id":"4","name":"n1","role":"learner","peer":"h:4","client":"","healthy":false}]}
        """;

    [Fact]
    public async Task List_ReplacementWithTheLeadersName_ShowsOneLeader()
    {
        using var server = new ScriptedServer(Reply.Json(200, Cluster));

        Shell.Ran ran = await Shell.RunAsync(server, "member", "list");

        Assert.Equal(0, ran.Code);
        string leader = Assert.Single(ran.Text.Split('\n'), line => line.Contains("leader"));
        Assert.Contains("h:11", leader);
    }

    [Theory]
    [InlineData("member list")]
    [InlineData("status")]
    public async Task List_MembersWithPlacement_ShowsItAndTheSummary(string command)
    {
        const string Placed = """
            {"leader":"n1","zones":[{"name":"eu","voters":1,"survivesLoss":false}],"zoneSummary":"It does not survive the loss of zone eu.","members":[
             {"id":"1","name":"n1","role":"voter","healthy":true,"zone":"eu","leaderPriority":7},
             {"id":"2","name":"n2","role":"learner","healthy":true,"caughtUp":true,"zone":"us","readReplica":true}]}
            """;
        const string Status = """{"id":"1","name":"n1","role":"leader","leader":"n1"}""";
        using var server = new ScriptedServer(request =>
            Reply.Json(200, request.Target == "/v1/status" ? Status : Placed)
        );

        Assert.Matches(
            @"(?s)role +zone +priority .*leader +eu +7 .*read replica +us +0 .*\n.*not survive the loss of zone eu",
            (await Shell.RunAsync(server, command.Split(' '))).Text
        );
        Assert.Matches(
            "\"survivesLoss\":false.*\"leaderPriority\":7.*\"readReplica\":true",
            (await Shell.RunAsync(server, [.. command.Split(' '), "-o", "json"])).Text
        );
        Assert.Matches(
            "n2 +read replica ",
            (await Shell.RunAsync(server, "top", "--count", "1", "--interval", "1ms")).Text
        );
    }

    [Fact]
    public async Task Remove_ResponseWithAWarning_SucceedsAndPrintsIt()
    {
        using var server = new ScriptedServer(Reply.Json(200, """{"id":"2","warning":"Zone a is needed."}"""));

        Shell.Ran ran = await Shell.RunAsync(server, "member", "remove", "n2");

        ran.AssertExit(0, "n2 was removed\n", "kvctl: warning: Zone a is needed.\n");
    }

    [Theory]
    [InlineData("a b", 0, "5 4 3")]
    [InlineData("a b c d e f", 0, "")]
    [InlineData("a b e", 3, "")]
    [InlineData("a b typo", 3, "")]
    [InlineData("a", 3, "")]
    [InlineData("a --force", 0, "5 2 4 3?force=true")]
    [InlineData("a b --force", 0, "5 4 3")]
    [InlineData("e --force", 3, "")]
    public async Task Retain_NamedMembers_RemovesTheOthersOnlyIfThatIsSafe(string names, int code, string removedIds)
    {
        const string Five = """
            {"leader":"c","members":[{"id":"1","name":"a","role":"voter","healthy":true},{"id":"2","name":"b","role":"voter","healthy":true},
             {"id":"3","name":"c","role":"voter","healthy":true},{"id":"4","name":"d","role":"voter","healthy":true},
             {"id":"5","name":"e","role":"voter","healthy":false}]}
            """;
        using var server = new ScriptedServer(request =>
            Reply.Json(200, request.Method == "DELETE" ? """{"id":"0"}""" : Five)
        );

        Shell.Ran ran = await Shell.RunAsync(server, ["member", "retain", .. names.Split(' ')]);

        IEnumerable<string> removed = server
            .Requests.Where(request => request.Method == "DELETE")
            .Select(request => request.Target.Split('/')[^1]);
        Assert.Equal((code, removedIds), (ran.Code, string.Join(' ', removed)));
    }

    [Fact]
    public async Task Replace_EndpointOfTheOldMember_AdvisesToJoinAtAnother()
    {
        Uri other = ScriptedServer.RefusingEndpoint();
        using ScriptedServer server = Node(
            """{"id":"1","name":"n1"}""",
            """{"enabled":false}""",
            $"http://{other.Authority}"
        );

        Shell.Ran ran = await Shell.RunAsync(server, "member", "replace", "n1", "--peer", "h:4");

        Assert.Equal((0, ""), (ran.Code, ran.Error));
        Assert.Contains(
            $"DIRECTORY --listen http://ADDRESS:PORT --join http://{other.Authority} --peer-listen 0.0.0.0:4 --peer-advertise h:4 --insecure\n",
            ran.Text
        );
    }

    [Theory]
    [InlineData("member replace n1 --peer h:4")]
    [InlineData("member replace n1 --peer 127.0.0.1:4")]
    [InlineData("member add n4 --peer h:4 --force")]
    public async Task NewMember_ProtectedCluster_GetsEveryFlag(string line)
    {
        const string Status =
            """{"id":"1","name":"n1","certificates":[{"for":"nodes","notAfter":"2030-01-01T00:00:00Z"}],"dataKeys":{"current":"0a"}}""";
        using ScriptedServer server = Node(
            Status,
            """{"enabled":true}""",
            $"https://{ScriptedServer.RefusingEndpoint().Authority}"
        );

        Shell.Ran ran = await Shell.RunAsync(server, line.Split(' '));

        Assert.All(
            ["tls-cert", "tls-key", "peer-tls-cert", "peer-tls-key", "peer-tls-ca", "data-key-file", "join-token-file"],
            flag => Assert.Contains($" --{flag} FILE", ran.Text)
        );
        Assert.DoesNotContain("--insecure", ran.Text);
    }

    /// <summary>Node n1, in a cluster whose n2 has the given client address.</summary>
    private static ScriptedServer Node(string status, string auth, string client) =>
        new(request =>
            Reply.Json(
                200,
                request.Target switch
                {
                    "/v1/status" => status,
                    "/v1/auth" => auth,
                    "/v1/cluster" => Cluster.Replace("http://h:11", "https://h:11").Replace("http://h:12", client),
                    _ => """{"id":"4","name":"n1","members":[]}""",
                }
            )
        );
}
