using RaftStore.Storage;

namespace RaftStore.Cluster.Tests;

/// <summary>A real process whose state, loaded from its disk, differs from the others'.</summary>
public sealed class RepairTests
{
    [Fact]
    public async Task Node_StateCorrupt_IsQuarantinedUntilRepaired()
    {
        // A repair is one request, and on a busy machine it takes long.
        using TestCluster cluster = await TestCluster.StartAsync(Launchers.Any, 3, "--request-timeout", "2m");
        IReadOnlyList<TestNode> followers = await cluster.FollowersAsync();
        (TestNode wrong, TestNode right) = (followers[0], followers[1]);
        for (int i = 0; i < 20; i++)
        {
            await cluster.PutAsync(right, $"k{i}", $"v{i}");
        }

        wrong.Kill();
        DivergentState.Write(wrong.DataPath, "k7", "never written");
        wrong.Start();
        await cluster.HoldsAsync("the wrong node is quarantined", async () => await PhaseAsync(wrong) == "quarantined");
        await cluster.HoldsAsync("it is written down", () => Task.FromResult(File.Exists(Path.Combine(wrong.DataPath, QuarantineMarker.Name))));

        // A restart does not help, with or without kill -9.
        wrong.Kill();
        using (IRunningProgram recovery = Launchers.Any.Start(["recover", "--data", wrong.DataPath, "--dry-run"]))
        {
            Assert.Equal(0, await recovery.ExitCodeAsync());
            Assert.Contains("This node's state was wrong", recovery.Output);
        }

        wrong.Start();
        await cluster.HoldsAsync("the wrong node has started", async () => await PhaseAsync(wrong) is not (null or "starting"));
        Assert.Equal("quarantined", await PhaseAsync(wrong));
        Assert.False(await wrong.Http.IsReadyAsync());
        Assert.Equal(503, (await wrong.Http.GetAsync("k7", "stale")).Status);
        Assert.Contains("still quarantined", wrong.Server.Output);
        Assert.Equal(0, await wrong.StopAsync());
        wrong.Start();
        await cluster.HoldsAsync("the wrong node has started", async () => await PhaseAsync(wrong) is not (null or "starting"));
        Assert.Equal("quarantined", await PhaseAsync(wrong));
        (int code, string output) = await InProcessKvctl.RunAsync("status", "--endpoints", right.ClientAddress);
        Assert.True(code == 6 && output.Contains($"kvctl member repair {wrong.Name}"), $"{code}: {output}");

        (code, output) = await InProcessKvctl.RunAsync("member", "repair", wrong.Name, "--endpoints", right.ClientAddress, "--timeout", "2m");

        Assert.True(code == 0 && output.Contains($"{wrong.Name} serves again"), $"{code}: {output}");
        await cluster.HoldsAsync("the repaired node is ready", wrong.Http.IsReadyAsync);
        Assert.Equal("v7", (await cluster.GetAsync(wrong, "k7")).Value);
        Assert.Equal("v7", (await wrong.Http.GetAsync("k7", "stale")).Value);
        await cluster.PutAsync(wrong, "k7", "after");
        wrong.Kill();
        wrong.Start();
        await cluster.HoldsAsync("the repaired node is ready again", wrong.Http.IsReadyAsync);
        Assert.Equal("after", (await cluster.GetAsync(wrong, "k7")).Value);
        (code, output) = await InProcessKvctl.RunAsync("member", "repair", wrong.Name, "--endpoints", right.ClientAddress);
        Assert.True(code == 3 && output.Contains("not quarantined"), $"{code}: {output}");
        await cluster.HoldsAsync("the status is good", async () => (await InProcessKvctl.RunAsync("status", "--endpoints", right.ClientAddress)).Code == 0);
    }

    private static async Task<string?> PhaseAsync(TestNode node) => (await node.Http.JsonAsync("/v1/status"))?.Text("phase");
}
