using System.Text.Json;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Admin;

public sealed class StatusCommandTests
{
    [Fact]
    public async Task Status_AllHealthy_IsATableSortedByName()
    {
        using ScriptedServer two = Node("n2", "follower", "n1", applied: 98);
        using ScriptedServer one = Node("n1", "leader", "n1", applied: 100, members: () =>
            [("n2", two.Endpoint), ("n1", null)]
        );

        Shell.Ran ran = await Shell.RunAsync([two.Endpoint, one.Endpoint], "status", "--wide");

        string[] lines = [.. ran.Text.Split('\n').Where(line => line.Trim().Length > 0)];
        Assert.Equal("cluster 000000000000000c, leader n1, term 4", lines[0]);
        lines = lines[1..];
        Assert.Equal(
            [
                "member",
                "address",
                "role",
                "term",
                "leader",
                "commit",
                "applied",
                "lag",
                "revision",
                "keys",
                "state",
                "hash",
                "version",
                "health",
            ],
            Words(lines[0])
        );
        Assert.Equal(
            [
                "n1",
                one.Endpoint.Authority,
                "leader",
                "4",
                "n1",
                "100",
                "100",
                "0",
                "50",
                "7",
                "0011aabb",
                "@1000",
                "healthy",
            ],
            Words(lines[2])
        );
        Assert.Equal(
            [
                "n2",
                two.Endpoint.Authority,
                "follower",
                "4",
                "n1",
                "100",
                "98",
                "2",
                "50",
                "7",
                "0011aabb",
                "@1000",
                "healthy",
            ],
            Words(lines[3])
        );
        Assert.Equal((0, ""), (ran.Code, ran.Error));
    }

    [Fact]
    public async Task Status_MemberNotInEndpoints_IsQueriedToo()
    {
        using ScriptedServer two = Node("n2", "follower", "n1", applied: 98);
        using ScriptedServer one = Node("n1", "leader", "n1", applied: 100, members: () =>
            [("n1", null), ("n2", two.Endpoint)]
        );

        Shell.Ran ran = await Shell.RunAsync(one, "status", "-o", "json");

        JsonElement members = JsonElement.Parse(ran.Text).GetProperty("members");
        Assert.Equal(["n1", "n2"], members.EnumerateArray().Select(member => member.Text("name")));
        Assert.All(members.EnumerateArray(), member => Assert.True(member.GetProperty("reachable").GetBoolean()));
    }

    [Fact]
    public async Task Status_EveryNodeMissesTheShortTimeout_AsksAgain()
    {
        int requests = 0;
        using ScriptedServer slow = new(_ =>
            Interlocked.Increment(ref requests) == 1
                ? Reply.Silence
                : Reply.Json(200, """{"id":"1","name":"n1","role":"leader","term":4,"leader":"n1","members":[]}""")
        );

        Shell.Ran ran = await Shell.RunAsync(slow, "status", "--timeout", "30s");

        Assert.Contains("leader n1, term 4", ran.Text);
    }

    [Fact]
    public async Task Status_DetailsAndMemory_AreShownOnlyOnRequest()
    {
        using ScriptedServer one = new(
            Reply.Json(
                200,
                """
                {"id":"1","name":"n1","role":"leader","leader":"n1","members":[],"memory":{"usedBytes":1,"limitBytes":9,"parts":{"state":1}}}
                """
            )
        );

        Assert.DoesNotMatch("state hash|memory", (await Shell.RunAsync(one, "status")).Text);
        Assert.Matches("(?s)state hash.*memory of n1", (await Shell.RunAsync(one, "status", "--wide")).Text);
    }

    [Fact]
    public async Task Status_ElectionDuringTheWaitForAFrozenNode_ShowsTheNewLeader()
    {
        const string Candidate = """{"id":"1","name":"n1","role":"candidate","term":5}""";
        const string Leader = """{"id":"1","name":"n1","role":"leader","term":5,"leader":"n1","members":[]}""";
        using ScriptedServer frozen = new(Reply.Silence);
        using ScriptedServer one = new((_, before) => Reply.Json(200, before == 0 ? Candidate : Leader));

        Shell.Ran ran = await Shell.RunAsync([one.Endpoint, frozen.Endpoint], "status", "--timeout", "30s");

        Assert.Contains(", leader n1, term 5", ran.Text);
        Assert.Contains("unreachable", ran.Text);
    }

    [Fact]
    public async Task Status_MemberDown_IsUnreachable()
    {
        Uri gone = ScriptedServer.RefusingEndpoint();
        using ScriptedServer one = Node("n1", "leader", "n1", applied: 100, members: () =>
            [("n1", null), ("n2", gone)]
        );

        Shell.Ran ran = await Shell.RunAsync([one.Endpoint, gone], "status", "-o", "json");

        JsonElement json = JsonElement.Parse(ran.Text);
        JsonElement other = json.GetProperty("members")[1];
        Assert.Equal(2, json.GetProperty("members").GetArrayLength());
        Assert.Equal(
            ("n2", gone.Authority, false, "unreachable"),
            (
                other.Text("name"),
                other.Text("address"),
                other.GetProperty("reachable").GetBoolean(),
                other.Text("health")
            )
        );
        Assert.Equal(0, ran.Code);
    }

    [Fact]
    public async Task Status_NoLeader_ExitsWith4()
    {
        using ScriptedServer one = Node("n1", "candidate", null, applied: 100, members: () => [("n1", null)]);

        Shell.Ran ran = await Shell.RunAsync(one, "status");

        ran.AssertReports(4, "The cluster has no leader, so it serves only stale reads.");
        Assert.Contains("no leader", ran.Text);
    }

    [Fact]
    public async Task Status_Bootstrapping_SaysSo()
    {
        using var server = new ScriptedServer(request =>
            request.Target == "/v1/status"
                ? Reply.Json(200, """{"name":"n1","phase":"forming","version":"0.1.0"}""")
                : Reply.Problem(503, "forming", null)
        );

        Shell.Ran ran = await Shell.RunAsync(server, "status", "-o", "json");

        Assert.Equal("forming", JsonElement.Parse(ran.Text).GetProperty("members")[0].Text("health"));
        Assert.Equal(4, ran.Code);
    }

    [Fact]
    public async Task Status_LeaderUnreachable_IgnoresHealthFromFollowers()
    {
        using ScriptedServer two = Node(
            "n2",
            "follower",
            "n1",
            applied: 98,
            members: () => [("n1", ScriptedServer.RefusingEndpoint()), ("n2", null)],
            healthy: false
        );

        Shell.Ran ran = await Shell.RunAsync(two, "status", "-o", "json");

        Assert.Equal(
            ["down", "healthy"],
            JsonElement.Parse(ran.Text).Items("members").Select(member => member.Text("health"))
        );
    }

    [Fact]
    public async Task Status_MemberCutOffFromLeader_IsShown()
    {
        using ScriptedServer two = Node("n2", "follower", "n1", applied: 98);
        using ScriptedServer one = Node(
            "n1",
            "leader",
            "n1",
            applied: 100,
            members: () => [("n2", two.Endpoint)],
            healthy: false
        );

        Shell.Ran ran = await Shell.RunAsync(one, "status", "-o", "json");

        Assert.Contains("cut off from leader", ran.Text);
    }

    // The leader counts a member as healthy until an election timeout after their last contact.
    [Fact]
    public async Task Status_MemberCampaignsButTheLeaderHasNotNoticed_IsNotHealthy()
    {
        using ScriptedServer two = Node("n2", "pre-candidate", null, applied: 98);
        using ScriptedServer one = Node("n1", "leader", "n1", applied: 100, members: () => [("n2", two.Endpoint)]);

        Assert.Contains("has no leader", (await Shell.RunAsync(one, "status", "-o", "json")).Text);
    }

    [Fact]
    public async Task Status_NoNodeResponds_ExitsWith4AndNamesThem()
    {
        Uri gone = ScriptedServer.RefusingEndpoint();

        Shell.Ran text = await Shell.RunAsync([gone], "status");
        Shell.Ran json = await Shell.RunAsync([gone], "status", "-o", "json");

        text.AssertExit(4, "");
        Assert.Contains(gone.Authority, text.Error);
        Assert.Equal(
            (4, JsonValueKind.Null),
            (json.Code, JsonElement.Parse(json.Text).GetProperty("leader").ValueKind)
        );
    }

    [Fact]
    public async Task Status_StateHashesDiffer_ExitsWith6()
    {
        using ScriptedServer two = Node("n2", "follower", "n1", applied: 98, hash: "ffff0000");
        using ScriptedServer one = Node("n1", "leader", "n1", applied: 100, members: () =>
            [("n1", null), ("n2", two.Endpoint)]
        );

        Shell.Ran ran = await Shell.RunAsync(one, "status");

        ran.AssertReports(6, "The states of n1 and n2 differ at applied index 1000");
    }

    [Fact]
    public async Task Status_HealthCheckFails_NamesTheMemberAndTheRemedy()
    {
        using ScriptedServer one = new(request =>
            request.Target == "/v1/status"
                ? Reply.Json(
                    200,
                    """
                    {"id":"1","name":"n1","role":"leader","term":4,"leader":"n1",
                     "problems":[{"check":"backups","impact":"warning","message":"Backups fail.","remedy":"Mend them."}]}
                    """
                )
                : Reply.Problem(503, "no-leader", null)
        );

        Shell.Ran text = await Shell.RunAsync(one, "status");
        Shell.Ran json = await Shell.RunAsync(one, "status", "-o", "json");

        Assert.Equal((0, "kvctl: backups on n1: Backups fail. Mend them."), (text.Code, text.Error.TrimEnd()));
        Assert.Contains("warning: backups", text.Text);
        Assert.Equal(
            "backups",
            JsonElement.Parse(json.Text).GetProperty("members")[0].GetProperty("problems")[0].Text("check")
        );
    }

    [Fact]
    public async Task Status_On80Columns_ShowsWholeWordsAndHealth()
    {
        using ScriptedServer one = Node("n1", "leader", "n1", applied: 100, members: () =>
            [("n1", null), ("n2", ScriptedServer.RefusingEndpoint())]
        );

        Shell.Ran ran = await Shell.RunAsync(
            ["status", "--endpoints", one.Endpoint.ToString()],
            [],
            isTerminal: true,
            _ => null
        );

        string[] lines = ran.Text.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        Assert.All(lines, line => Assert.InRange(line.Length, 1, 80));
        Assert.Equal(["member", "address", "role", "lag", "version", "health"], Words(lines[1]));
        Assert.EndsWith("healthy", lines[3]);
        Assert.EndsWith("unreachable", lines[4]);
    }

    [Fact]
    public async Task Status_DeadNode_HasNoLag()
    {
        using ScriptedServer one = new(request =>
            request.Target == "/v1/status"
                ? Reply.Json(
                    200,
                    """{"id":"1","name":"n1","role":"leader","term":4,"leader":"n1","commitIndex":100,"appliedIndex":100}"""
                )
                : Reply.Json(
                    200,
                    $$"""
                    {"clusterId":"000000000000000c","leader":"n1","term":4,"commitIndex":100,"members":[{"id":"1","name":"n1","healthy":true,"lag":0},
                    {"id":"2","name":"n2","healthy":false,"lag":987654321,"client":"{{ScriptedServer.RefusingEndpoint()}}"}]}
                    """
                )
        );

        Shell.Ran status = await Shell.RunAsync(one, "status", "-o", "json");
        Shell.Ran members = await Shell.RunAsync(one, "member", "list");

        JsonElement dead = JsonElement.Parse(status.Text).GetProperty("members")[1];
        Assert.False(dead.TryGetProperty("lag", out _), status.Text);
        Assert.DoesNotContain("987654321", members.Text);
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(90, 10)]
    public async Task Status_Lag_ComesFromTheLeaderOnlyOnceItKnowsTheMembersLog(int matchIndex, int lag)
    {
        using ScriptedServer two = Node("n2", "follower", leader: null, applied: 99);
        using ScriptedServer one = new(request =>
            request.Target == "/v1/status"
                ? Reply.Json(
                    200,
                    """{"id":"1","name":"n1","clusterId":"000000000000000c","role":"leader","term":4,"leader":"n1","commitIndex":100}"""
                )
                : Reply.Json(
                    200,
                    $$"""
                    {"clusterId":"000000000000000c","leader":"n1","term":4,"commitIndex":100,"members":[{"id":"1","name":"n1","healthy":true},
                    {"id":"2","name":"n2","healthy":false,"matchIndex":{{matchIndex}},"lag":{{100
                        - matchIndex}},"client":"{{two.Endpoint}}"}]}
                    """
                )
        );

        Shell.Ran status = await Shell.RunAsync(one, "status", "-o", "json");

        Assert.Equal(lag, JsonElement.Parse(status.Text).GetProperty("members")[1].GetProperty("lag").GetInt32());
    }

    [Fact]
    public async Task Status_EndpointsOfTwoClusters_SaysSoAndExitsWith2()
    {
        using ScriptedServer one = Node("n1", "leader", "n1", applied: 100, members: () => [("n1", null)]);
        using ScriptedServer two = new(
            Reply.Json(200, """{"id":"1","name":"n1","clusterId":"other","role":"leader","term":9,"leader":"n1"}""")
        );
        using ScriptedServer three = Node("n2", "follower", "n1", applied: 100);

        Shell.Ran ran = await Shell.RunAsync([two.Endpoint, one.Endpoint, three.Endpoint], "status");
        Shell.Ran named = await Shell.RunAsync(
            [two.Endpoint, one.Endpoint],
            "status",
            "--cluster-id",
            "000000000000000c"
        );

        Assert.Equal((2, 0), (ran.Code, named.Code));
        Assert.StartsWith("cluster 000000000000000c, leader n1, term 4\n", ran.Text);
        Assert.Contains($"{two.Endpoint.Authority} belongs to another cluster, other. ", ran.Error);
    }

    [Fact]
    public async Task MemberList_WithoutALeader_ShowsHealthAsUnknown()
    {
        using ScriptedServer one = new(_ =>
            Reply.Json(
                200,
                """
                {"clusterId":"000000000000000c","leader":null,"term":4,"commitIndex":1,"members":[{"id":"1","name":"n1","role":"voter","healthy":false}]}
                """
            )
        );

        Shell.Ran ran = await Shell.RunAsync(one, "member", "list");

        Assert.Contains("unknown", ran.Text);
        Assert.DoesNotContain("down", ran.Text);
        Assert.Contains("no leader responds", ran.Error);
    }

    // Defect: the row of the dead member had the state of its replacement.
    [Fact]
    public async Task Status_ReplacementSharesTheName_ShowsBoth()
    {
        using ScriptedServer replacement = Node("n2", "follower", "n1", applied: 98, id: 4);
        using ScriptedServer one = new(request =>
            request.Target == "/v1/status"
                ? Reply.Json(
                    200,
                    """{"id":"1","name":"n1","clusterId":"000000000000000c","role":"leader","term":4,"leader":"n1","commitIndex":100}"""
                )
                : Reply.Json(
                    200,
                    $$"""
                    {"clusterId":"000000000000000c","leader":"n1","term":4,"commitIndex":100,"members":[{"id":"1","name":"n1","role":"voter","healthy":true},
                    {"id":"2","name":"n2","role":"voter","healthy":false,"client":"{{ScriptedServer.RefusingEndpoint()}}"},
                    {"id":"4","name":"n2","role":"learner","healthy":true,"client":"{{replacement.Endpoint}}"}]}
                    """
                )
        );

        Shell.Ran json = await Shell.RunAsync([one.Endpoint, replacement.Endpoint], "status", "-o", "json");
        Shell.Ran table = await Shell.RunAsync(one, "status");

        Assert.Equal(
            [("1", "healthy"), ("2", "down"), ("4", "healthy")],
            JsonElement.Parse(json.Text).Items("members").Select(member => (member.Text("id"), member.Text("health")))
        );
        Assert.All(["n2 (id 2)", "n2 (id 4)"], name => Assert.Contains(name, table.Text));
        Assert.DoesNotContain("n1 (id", table.Text);
    }

    // Defect: the member was called healthy.
    [Theory]
    [InlineData("status")]
    [InlineData("member", "list")]
    public async Task Members_OneReceivesASnapshot_IsShown(params string[] command)
    {
        using ScriptedServer two = Node("n2", "follower", "n1", applied: 0);
        using ScriptedServer one = new(request =>
            request.Target == "/v1/status"
                ? Reply.Json(
                    200,
                    """{"id":"1","name":"n1","clusterId":"000000000000000c","role":"leader","term":4,"leader":"n1","commitIndex":100}"""
                )
                : Reply.Json(
                    200,
                    $$"""
                    {"clusterId":"000000000000000c","leader":"n1","term":4,"commitIndex":100,"members":[{"id":"1","name":"n1","role":"voter","healthy":true},
                    {"id":"2","name":"n2","role":"voter","healthy":true,"client":"{{two.Endpoint}}","snapshot":{"heldBytes":35,"bytes":100} }]}
                    """
                )
        );

        Shell.Ran ran = await Shell.RunAsync(one, command);

        string row = ran.Text.Split('\n').Single(line => line.Contains("n2 "));
        Assert.EndsWith("receiving snapshot, 35 %", row.TrimEnd());
    }

    private static string[] Words(string line) => line.Split(' ', StringSplitOptions.RemoveEmptyEntries);

    private static ScriptedServer Node(
        string name,
        string role,
        string? leader,
        long applied,
        Func<(string Name, Uri? Client)[]>? members = null,
        string hash = "0011aabbccddeeff",
        bool healthy = true,
        int? id = null
    )
    {
        string leaderJson = leader is null ? "null" : $"\"{leader}\"";
        string status =
            $$$"""{"id":"{{{id?.ToString() ?? name[1..]}}}","name":"{{{name}}}","clusterId":"000000000000000c","role":"{{{role}}}","term":4,"leader":{{{leaderJson}}},"commitIndex":100,"appliedIndex":{{{applied}}},"revision":50,"keys":7,"stateHash":{"index":1000,"hash":"{{{hash}}}"}}""";
        return new ScriptedServer(request =>
        {
            if (request.Target == "/v1/status")
            {
                return Reply.Json(200, status);
            }

            if (members is null)
            {
                return Reply.Problem(503, "no-leader", null);
            }

            IEnumerable<string> listed = members()
                .Select(member =>
                    $$"""{"id":"{{member.Name[1..]}}","name":"{{member.Name}}","role":"voter","healthy":{{(healthy ? "true" : "false")}},"client":{{(member.Client is null ? "null" : $"\"{member.Client}\"")}}}"""
                );
            return Reply.Json(
                200,
                $$"""{"clusterId":"000000000000000c","leader":{{leaderJson}},"term":4,"commitIndex":100,"members":[{{string.Join(',', listed)}}]}"""
            );
        });
    }
}
