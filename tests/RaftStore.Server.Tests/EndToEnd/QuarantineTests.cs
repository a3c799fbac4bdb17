using RaftStore.Storage;

namespace RaftStore.EndToEnd.Tests;

/// <summary>A real node whose state, loaded from its disk, differs from the others'.</summary>
public sealed class QuarantineTests
{
    [Fact]
    public async Task Node_StateCorrupt_IsQuarantinedUntilReplaced()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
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
        await cluster.HoldsAsync("it is written down", () => Task.FromResult(IsMarked(wrong)));

        // A restart does not help, with or without kill -9.
        wrong.Kill();
        using (IRunningProgram recovery = Launchers.Any.Start(["recover", "--data", wrong.DataPath, "--dry-run"]))
        {
            Assert.Equal(0, await recovery.ExitCodeAsync());
            Assert.Contains("This node's state was wrong", recovery.Output);
        }

        wrong.Start();
        await cluster.HoldsAsync("the wrong node has started", async () =>
            await PhaseAsync(wrong) is not (null or "starting")
        );
        Assert.Equal("quarantined", await PhaseAsync(wrong));
        Assert.False(await wrong.Http.IsReadyAsync());
        Assert.Equal(503, (await wrong.Http.GetAsync("k7", "stale")).Status);
        Assert.Contains("still quarantined", wrong.Server.Output);
        Assert.Equal(0, await wrong.StopAsync());
        wrong.Start();
        await cluster.HoldsAsync("the wrong node has started", async () =>
            await PhaseAsync(wrong) is not (null or "starting")
        );
        Assert.Equal("quarantined", await PhaseAsync(wrong));
        (int code, string output) = await InProcessKvctl.RunAsync("status", "--endpoints", right.ClientAddress);
        Assert.True(code == 6 && output.Contains("kvctl member replace"), $"{code}: {output}");

        wrong.Kill();
        TestNode successor = await cluster.JoinAsync(wrong.Name, replaced: wrong);

        Assert.Equal("v7", (await cluster.GetAsync(successor, "k7")).Value);
        await cluster.HoldsAsync("the status is good", async () =>
            (await InProcessKvctl.RunAsync("status", "--endpoints", right.ClientAddress)).Code == 0
        );
    }

    [Fact]
    public async Task TwoNodes_StatesDiffer_RecoveryOfOneServesAgain()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 2);
        TestNode wrong = await cluster.FollowerAsync();
        TestNode right = cluster.Nodes.Single(node => node != wrong);
        await cluster.PutAsync(wrong, "changed", "v");

        // A later entry makes the node's log say that the first is committed.
        await cluster.PutAsync(wrong, "later", "v");
        Assert.Equal(0, await wrong.StopAsync());
        DivergentState.Write(wrong.DataPath, "changed", "never written");
        wrong.Start();
        await cluster.HoldsAsync("both are quarantined", () => Task.FromResult(cluster.Nodes.All(IsMarked)));
        wrong.Kill();
        right.Kill();

        using (IRunningProgram recovery = Launchers.Any.Start(["recover", "--data", right.DataPath]))
        {
            Assert.Equal(0, await recovery.ExitCodeAsync());
            Assert.Contains("it is not known which one was right", recovery.Output);
        }

        Directory.Move(wrong.DataPath, wrong.DataPath + ".old");
        right.Start();
        wrong.Start();
        await cluster.AllReadyAsync();
        Assert.Equal("v", (await cluster.GetAsync(wrong, "changed")).Value);
    }

    private static bool IsMarked(TestNode node) => File.Exists(Path.Combine(node.DataPath, QuarantineMarker.Name));

    private static async Task<string?> PhaseAsync(TestNode node) =>
        (await node.Http.JsonAsync("/v1/status"))?.Text("phase");
}
