using RaftStore.Kvctl;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.EndToEnd.Tests;

/// <summary>Real files that vanish under running nodes. Source: bitnami/charts issue 36480.</summary>
public sealed class VanishedFilesTests
{
    public VanishedFilesTests() => Requires.Linux("a node notices a replaced file only there");

    [Fact]
    public async Task Files_RemovedUnderAnIdleNode_AreWrittenAgain()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];
        string identity = Path.Combine(node.DataPath, "identity.json");
        await cluster.PutAsync(node, "before", "1");

        Array.ForEach(Directory.GetFiles(Path.Combine(node.DataPath, "wal"), "*.wal"), File.Delete);
        await node.Server.PrintsAsync("All files are at their paths again");
        await cluster.PutAsync(node, "after", "2");

        // A stop that follows at once must not lose anything either.
        await File.WriteAllTextAsync(identity + ".new", "another file");
        File.Move(identity + ".new", identity, overwrite: true);
        Assert.Equal(0, await node.StopAsync());

        node.Start();
        Assert.Equal("1", (await cluster.GetAsync(node, "before")).Value);
        Assert.Equal("2", (await cluster.GetAsync(node, "after")).Value);
    }

    [Fact]
    public async Task Directories_GoneOnAllNodes_TheAdviceSavesTheState()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(Launchers.Any, 3);
        TestNode leader = await cluster.LeaderAsync();
        long revision = (await cluster.PutAsync(leader, "k", "kept")).Revision;

        foreach (TestNode node in cluster.Nodes)
        {
            Directory.Move(node.DataPath, node.DataPath + ".away");
        }

        string advice = "kvctl snapshot save rescue.snap --consistency stale --endpoints ";
        foreach (TestNode node in cluster.Nodes)
        {
            await node.Server.PrintsAsync(advice + node.ClientAddress);
            Assert.Equal(503, (await node.Http.PutAsync("k", "refused")).Status);
            Assert.False(await node.Http.IsReadyAsync());
        }

        string[] save =
        [
            "snapshot",
            "save",
            Path.Combine(cluster.Directory, "rescue.snap"),
            "--consistency",
            "stale",
            "--endpoints",
            leader.ClientAddress,
        ];
        Dictionary<string, string> environment = new() { ["KVCTL_TIMEOUT"] = "40s", ["KVCTL_PASSWORD"] = "secret" };
        using InProcessRun kvctl = new(run =>
            CommandRunner.RunAsync(
                [.. save, "--cacert", cluster.Certificates!.CaFile, "--user", "root"],
                new CommandIo
                {
                    Input = Stream.Null,
                    Output = run.Stream,
                    Error = run.Writer,
                    Environment = environment.GetValueOrDefault,
                },
                run.Stopping
            )
        );
        Assert.True(await kvctl.ExitCodeAsync() == 0, kvctl.Output);
        Assert.Contains($"saved revision {revision} ", kvctl.Output);

        // One node is stopped while it is out of service. The others return without a restart.
        Assert.Equal(3, await cluster.Nodes[0].StopAsync());
        Assert.Contains("stopped while its files were missing", cluster.Nodes[0].Output);
        foreach (TestNode node in cluster.Nodes)
        {
            Directory.Move(node.DataPath + ".away", node.DataPath);
        }

        cluster.Nodes[0].Start();
        await cluster.AllReadyAsync();
        Assert.Equal("kept", (await cluster.GetAsync(cluster.Nodes[0], "k")).Value);
    }
}
