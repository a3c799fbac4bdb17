using System.Text.Json;
using RaftStore.EndToEnd.Tests.Chaos;
using RaftStore.Simulation.Clients;

namespace RaftStore.EndToEnd.Tests;

/// <summary>Members that join, leave and are replaced during client traffic.</summary>
public sealed class MembershipTests
{
    [Fact]
    public async Task Voter_DownWhileANamelessMemberJoined_FormsAMajorityWithIt()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        TestNode first = cluster.Nodes[0];
        TestNode absent = cluster.Nodes[2];
        using TestNode joiner = new(cluster, "n4") { Joins = first.ClientAddress };
        await absent.Http.ExpectOkAsync(
            HttpMethod.Post,
            "/v3/cluster/member/add",
            $$"""{"peerURLs":["http://{{joiner.PeerAddress}}"]}"""
        );
        await absent.StopAsync();
        joiner.Start();
        await cluster.HoldsAsync("n4 has a vote", async () => await cluster.RoleOfAsync("n4") == "voter");
        await cluster.RemoveAsync(cluster.Nodes[1]);

        first.Kill();
        absent.Start();

        await cluster.PutAsync(absent, "k", "v");
        Assert.Equal("voter", await cluster.RoleOfAsync("n4"));
    }

    [Fact]
    public async Task Cluster_GrownReplacedAndShrunkUnderLoad_LosesNothing()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        var history = new AcknowledgedHistory();
        using var load = new ClientLoad(cluster, history, seed: 31, clients: 4, keys: 10);
        load.Start();
        await load.DoneAsync(100);

        // Grow the cluster; the leader dies while the fifth node joins.
        await cluster.JoinAsync("n4");
        TestNode leader = await cluster.LeaderAsync();
        Task<TestNode> fifth = cluster.JoinAsync("n5");
        leader.Kill();
        await fifth;
        leader.Start();
        await cluster.AllReadyAsync();
        await load.DoneAsync(100);

        // Replace a dead node that has lost its disk.
        TestNode lost = await cluster.FollowerAsync();
        lost.Kill();
        TestNode replacement = await cluster.JoinAsync(lost.Name, replaced: lost);
        await load.DoneAsync(100);

        // The new one has the old one's name, and restarts like any other.
        replacement.Kill();
        replacement.Start();
        await cluster.AllReadyAsync();
        await load.DoneAsync(100);

        // Remove the leader twice; another node dies right after.
        Assert.Equal(0, await cluster.RemoveAsync(await cluster.LeaderAsync()));
        await load.DoneAsync(100);
        Assert.Equal(0, await cluster.RemoveAsync(await cluster.LeaderAsync()));
        TestNode restarted = await cluster.FollowerAsync();
        restarted.Kill();
        restarted.Start();
        await cluster.AllReadyAsync();
        await load.DoneAsync(100);
        await load.StopAsync();

        Assert.Equal(3, cluster.Nodes.Count);
        await load.CheckAsync();
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Cluster_AllNodesReplacedUnderLoad_LosesNothing()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        var history = new AcknowledgedHistory();
        using var load = new ClientLoad(cluster, history, seed: 37, clients: 4, keys: 10);
        load.Start();
        await load.DoneAsync(100);

        foreach (string name in new[] { "n1", "n2", "n3" })
        {
            TestNode lost = cluster.Nodes.Single(node => node.Name == name);
            lost.Kill();
            TestNode replacement = await cluster.JoinAsync(name, replaced: lost);
            await load.DoneAsync(50);
            replacement.Kill();
            replacement.Start();
            await cluster.AllReadyAsync();
            await load.DoneAsync(50);
        }

        await load.StopAsync();
        JsonElement members = (await cluster.Nodes[0].Http.JsonAsync("/v1/cluster"))!.Value.GetProperty("members");
        Assert.Equal(["4", "5", "6"], members.EnumerateArray().Select(member => member.Text("id")));
        await load.CheckAsync();
    }

    [Fact]
    public async Task Member_NeverStarted_CannotBePromoted()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode asked = cluster.Nodes[0];

        await asked.Http.ExpectOkAsync(
            HttpMethod.Post,
            "/v1/cluster/members?force=true",
            """{"name":"n9","peer":"127.0.0.1:9"}"""
        );
        (int status, string body) = await asked.Http.SendJsonAsync(
            HttpMethod.Post,
            "/v1/cluster/members/n9/promote",
            null
        );

        Assert.Equal(409, status);
        Assert.Contains("does not respond", body);
        Assert.Equal("learner", await cluster.RoleOfAsync("n9"));
        await cluster.PutAsync(asked, "k", "v");
        await asked.Http.ExpectOkAsync(HttpMethod.Delete, "/v1/cluster/members/n9");
    }

    [Fact]
    public async Task Member_AtAWrongAddress_IsNotAdded()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            Launchers.Any,
            3,
            LoopbackCluster.LongTimeouts
        );
        using LoopbackCluster foreign = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        NodeClient asked = cluster.Nodes[0].Http;
        int silent = Ports.Next();

        (int status, string body) = await asked.SendJsonAsync(
            HttpMethod.Post,
            "/v1/cluster/members",
            $$"""{"name":"n4","peer":"127.0.0.1:{{silent}}"}"""
        );
        Assert.Equal(409, status);
        Assert.Contains("urn:raftstore:error:member-unreachable", body);
        Assert.Contains($"127.0.0.1:{silent}", body);

        (status, body) = await asked.SendJsonAsync(
            HttpMethod.Post,
            "/v1/cluster/members",
            $$"""{"name":"n4","peer":"{{foreign.Nodes[0].PeerAddress}}"}"""
        );
        Assert.Equal(409, status);
        Assert.Contains("of cluster ", body);

        // A member's address may be changed while it is down, but not to the address of another node.
        TestNode down = await cluster.FollowerAsync();
        asked = cluster.Nodes.First(node => node != down).Http;
        down.Kill();
        (status, body) = await asked.SendJsonAsync(
            HttpMethod.Patch,
            $"/v1/cluster/members/{down.Name}",
            $$"""{"peer":"{{foreign.Nodes[0].PeerAddress}}"}"""
        );
        Assert.Equal(409, status);
        Assert.Equal(
            200,
            (
                await asked.SendJsonAsync(
                    HttpMethod.Patch,
                    $"/v1/cluster/members/{down.Name}",
                    $$"""{"peer":"127.0.0.1:{{silent}}"}"""
                )
            ).Status
        );

        JsonElement members = (await asked.JsonAsync("/v1/cluster"))!.Value.GetProperty("members");
        Assert.Equal(3, members.GetArrayLength());
        Assert.Contains(members.EnumerateArray(), member => member.Text("peer") == $"127.0.0.1:{silent}");
    }

    [Fact]
    public async Task Replacement_RequestedTwice_HappensOnce()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            Launchers.Any,
            3,
            LoopbackCluster.LongTimeouts
        );
        TestNode asked = cluster.Nodes[0];
        const string Body = """{"name":"n3","peer":"127.0.0.1:9"}""";

        (int status, string first) = await asked.Http.SendJsonAsync(
            HttpMethod.Post,
            "/v1/cluster/members/n3/replace?force=true",
            Body
        );
        Assert.Equal(200, status);
        Assert.Equal(
            (200, first),
            await asked.Http.SendJsonAsync(HttpMethod.Post, "/v1/cluster/members/n3/replace?force=true", Body)
        );
    }

    [Fact]
    public async Task Member_OneOfTwo_IsNotRemovedWithoutForce()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            Launchers.Any,
            3,
            LoopbackCluster.LongTimeouts
        );
        Assert.Equal(0, await cluster.RemoveAsync(cluster.Nodes[2]));

        (int status, string body) = await cluster
            .Nodes[0]
            .Http.SendJsonAsync(HttpMethod.Delete, $"/v1/cluster/members/{cluster.Nodes[1].Name}", null);

        Assert.Equal(409, status);
        Assert.Contains("force=true", body);
        await cluster.PutAsync(cluster.Nodes[1], "k", "v");
    }

    [Fact]
    public async Task Member_RemovedWhileDown_ExitsWithZeroOnReturn()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        TestNode away = await cluster.FollowerAsync();
        away.Kill();
        TestNode asked = cluster.Nodes.First(node => node != away);
        await cluster.HoldsAsync("it is removed", async () =>
            (await asked.Http.SendJsonAsync(HttpMethod.Delete, $"/v1/cluster/members/{away.Name}", null)).Status
                is 200
                    or 404
        );

        away.Start();

        Assert.Equal(0, await away.Server.ExitCodeAsync());
        Assert.Contains("removed from its cluster", away.Output);
    }

    [Fact]
    public async Task Leader_AskedToStop_TransfersLeadershipFirst()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            Launchers.Any,
            3,
            LoopbackCluster.LongTimeouts
        );
        TestNode leader = await cluster.LeaderAsync();

        Assert.Equal(0, await leader.StopAsync());

        Assert.Contains("Transferring leadership before stopping: Done", leader.Output);
        await cluster.LeaderAsync(otherThan: leader);
    }

    [Fact]
    public async Task Joining_NotReachableByTheCluster_WaitsAndSaysSo()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode member = cluster.Nodes[0];
        string[] arguments =
        [
            "--name",
            "n2",
            "--data",
            Path.Combine(cluster.Directory, "n2"),
            "--listen",
            $"http://127.0.0.1:{Ports.Next()}",
            "--peer-listen",
            $"127.0.0.1:{Ports.Next()}",
            "--join",
            member.ClientAddress,
        ];
        string unreachable = $"127.0.0.1:{Ports.Next()}";

        using (IRunningProgram joining = Launchers.Any.Start([.. arguments, "--peer-advertise", unreachable]))
        {
            await cluster.HoldsAsync("it says why it waits", () =>
                Task.FromResult(joining.Output.Contains($"No node responds at {unreachable}"))
            );
            Assert.Null(await cluster.RoleOfAsync("n2"));
            Assert.False(joining.HasExited);
        }

        using IRunningProgram corrected = Launchers.Any.Start(arguments);
        await cluster.HoldsAsync("it is taken in", async () => await cluster.RoleOfAsync("n2") is not null);
    }

    [Fact]
    public async Task Rejoin_AfterLosingTheDirectoryAsVoterAndAsLearner_GetsANewId()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        (TestNode member, TestNode lost) = (cluster.Nodes[0], cluster.Nodes[2]);
        await cluster.PutAsync(member, "k", "kept");
        lost.Kill();

        // An earlier replacement lost its directory too, before it could catch up.
        string learner = $$"""{"name":"n3","peer":"{{lost.PeerAddress}}","instance":"0000000000000007"}""";
        await cluster.HoldsAsync("n3 has a replacement", async () =>
            (await member.Http.SendJsonAsync(HttpMethod.Post, "/v1/cluster/members/n3/replace", learner)).Status == 200
        );
        using IRunningProgram empty = Launchers.Any.Start([
            "--name",
            "n3",
            "--data",
            lost.DataPath + "-empty",
            "--listen",
            lost.ClientAddress,
            "--peer-listen",
            lost.PeerAddress,
            "--join",
            member.ClientAddress,
            "--rejoin",
        ]);

        await Eventually.HoldsAsync(
            "the third n3 has replaced both",
            async () =>
                await member.Http.JsonAsync("/v1/cluster") is { } status
                && status.Items("members").Select(one => $"{one.GetProperty("id")} {one.GetProperty("role")}").ToArray()
                    is ["1 voter", "2 voter", "5 voter"],
            () => empty.Output
        );
        Assert.Equal("kept", (await cluster.GetAsync(lost, "k")).Value);
    }

    [Fact]
    public async Task Rejoin_PermanentLearner_IsNotPromoted()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode member = cluster.Nodes[0];
        using TestNode lost = new(cluster, "n2") { Joins = member.ClientAddress };
        string learner =
            $$"""{"name":"n2","peer":"{{lost.PeerAddress}}","instance":"0000000000000007","promote":false}""";
        await cluster.HoldsAsync("n2 is a learner", async () =>
            (await member.Http.SendJsonAsync(HttpMethod.Post, "/v1/cluster/members?force=true", learner)).Status
                is 200
                    or 201
        );

        using IRunningProgram empty = Launchers.Any.Start([.. lost.Arguments, "--rejoin"]);

        await Eventually.HoldsAsync(
            "n2 is a permanent learner with a new id",
            async () =>
                await member.Http.JsonAsync("/v1/cluster") is { } status
                && status.Items("members").Last() is var last
                && last.Text("id") == "3"
                && last.TryGetProperty("autoPromote", out var promotes)
                && !promotes.GetBoolean(),
            () => empty.Output
        );
    }

    // --rejoin does not help, because the member has another peer address.
    [Theory]
    [InlineData]
    [InlineData("--rejoin")]
    public async Task Joining_WithATakenName_Exits3(params string[] flags)
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        using var wiped = new TestNode(cluster, "n1") { Joins = cluster.Nodes[0].ClientAddress };
        wiped.DataPath += "-empty";

        using IRunningProgram process = Launchers.Any.Start([.. wiped.Arguments, .. flags]);

        Assert.Equal(3, await process.ExitCodeAsync());
        Assert.Contains("already has that name", process.Output);
    }
}
