using System.Security.Cryptography;
using System.Text.RegularExpressions;

namespace RaftStore.EndToEnd.Tests;

/// <summary>A cluster that lost its majority for good, and <c>raftstore recover</c>.</summary>
public sealed class RecoverTests
{
    [Fact]
    public async Task LastMember_Recovered_IsAClusterWithAllItsData()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        TestNode left = await cluster.FollowerAsync();
        string oldCluster = await ClusterIdAsync(left.Http);
        long revision = 0;
        for (int i = 0; i < 50; i++)
        {
            revision = (await cluster.PutAsync(left, $"k{i}", $"v{i}")).Revision;
        }

        Assert.Equal((3, true), await RunAsync("another process", "--data", left.DataPath, "--dry-run"));
        foreach (TestNode node in cluster.Nodes)
        {
            node.Kill();
            if (node != left)
            {
                Directory.Delete(node.DataPath, recursive: true);
            }
        }

        string before = Describe(left.DataPath);
        Assert.Equal((0, true), await RunAsync("may be missing", "--data", left.DataPath, "--dry-run"));
        Assert.Equal(
            (0, true),
            await RunAsync("run kvctl backup list TARGET first", "--data", left.DataPath, "--dry-run")
        );
        Assert.Equal((0, true), await RunAsync($", at revision {revision};", "--data", left.DataPath, "--dry-run"));
        Assert.Equal(before, Describe(left.DataPath));

        Assert.Equal((0, true), await RunAsync("Done. Cluster ", "--data", left.DataPath, "--bump-revision", "5000"));
        using IRunningProgram process = Launchers.Any.Start([
            "--name",
            left.Name,
            "--data",
            left.DataPath,
            "--listen",
            left.ClientAddress,
            "--peer-listen",
            left.PeerAddress,
        ]);
        await cluster.HoldsAsync("the recovered node is ready", left.Http.IsReadyAsync);

        for (int i = 0; i < 50; i++)
        {
            Assert.Equal($"v{i}", (await left.Http.GetAsync($"k{i}")).Value);
        }

        Assert.Equal(revision + 5001, (await left.Http.PutAsync("k0", "after")).Revision);
        string newCluster = await ClusterIdAsync(left.Http);
        Assert.NotEqual(oldCluster, newCluster);
        Assert.Contains(
            oldCluster,
            await File.ReadAllTextAsync(Path.Combine(left.DataPath, $"before-{newCluster}", "identity.json"))
        );
    }

    // Defect: they waited for kvctl member add.
    [Fact]
    public async Task EmptyNodes_WithTheOriginalList_JoinTheRecoveredCluster()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        await cluster.PutAsync(cluster.Nodes[0], "k", "kept");
        foreach (TestNode node in cluster.Nodes)
        {
            await node.StopAsync();
        }

        Directory.Delete(cluster.Nodes[1].DataPath, recursive: true);
        Directory.Delete(cluster.Nodes[2].DataPath, recursive: true);
        Assert.Equal((0, true), await RunAsync("Done. Cluster ", "--data", cluster.Nodes[0].DataPath));

        foreach (TestNode node in cluster.Nodes)
        {
            node.Start();
        }

        foreach (TestNode node in cluster.Nodes)
        {
            Assert.Equal("kept", (await cluster.GetAsync(node, "k")).Value);
        }
    }

    // Source: https://github.com/rancher/rke2/issues/2857
    [Fact]
    public async Task OldMembers_StartAfterARecovery_AreSupersededUntilThatIsUndone()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(Launchers.Any, 3);
        TestNode recovered = cluster.Nodes[0];
        TestNode[] old = [.. cluster.Nodes.Skip(1)];
        await cluster.PutAsync(recovered, "k", "old");
        foreach (TestNode node in cluster.Nodes)
        {
            node.Kill();
        }

        Assert.Equal((0, true), await RunAsync("Done. Cluster ", "--data", recovered.DataPath));
        recovered.Start();
        await cluster.PutAsync(recovered, "k", "new");
        foreach (TestNode node in old)
        {
            string log = Describe(Path.Combine(node.DataPath, "wal"));
            node.Start();
            await AwaitPhaseAsync(cluster, node, "superseded");
            Assert.False(await node.Http.IsReadyAsync());
            Assert.Equal(Outcome.NotApplied, (await node.Http.GetAsync("k", "stale")).Outcome);
            Assert.Equal(log, Describe(Path.Combine(node.DataPath, "wal")));
        }

        await cluster.HoldsAsync("the successor warns", async () =>
            await recovered.Http.SendJsonAsync(HttpMethod.Get, "/v1/status", null) is (200, var status)
            && status.Contains("(superseded)")
        );
        Assert.True(await recovered.Http.IsReadyAsync());

        await recovered.StopAsync();
        foreach (TestNode node in old)
        {
            Assert.Equal(0, await node.StopAsync());
            Assert.Equal((0, true), await RunAsync("has none of its writes", "--data", node.DataPath, "--dry-run"));
            Assert.Equal((0, true), await RunAsync("Done.", "--data", node.DataPath, "--serve-anyway"));
            node.Start();
        }

        Assert.Equal("old", (await cluster.GetAsync(old[0], "k")).Value);
    }

    [Fact]
    public async Task OneNodeOfAHealthyCluster_IsRestored_ServesOnlyOnCommandWhileADrillServesAtOnce()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        using LoopbackCluster drill = new(Launchers.Any, 1);
        TestNode restored = cluster.Nodes[0];
        string backup = Path.Combine(cluster.Directory, "backup.snap");
        await cluster.PutAsync(restored, "k", "saved");
        Assert.Equal(
            0,
            (await InProcessKvctl.RunAsync("snapshot", "save", backup, "--endpoints", restored.ClientAddress)).Code
        );
        await restored.StopAsync();
        Directory.Delete(restored.DataPath, recursive: true);
        foreach (TestNode node in new[] { restored, drill.Nodes[0] })
        {
            string[] target = ["--data", node.DataPath, "--name", node.Name, "--peer", node.PeerAddress];
            Assert.Equal(0, (await InProcessKvctl.RunAsync(["snapshot", "restore", backup, .. target])).Code);
            node.Start();
        }

        Assert.Equal("saved", (await drill.GetAsync(drill.Nodes[0], "k")).Value);
        await AwaitPhaseAsync(cluster, restored, "held");
        await cluster.PutAsync(cluster.Nodes[1], "k", "later");
        Assert.False(await restored.Http.IsReadyAsync());

        Assert.Equal(0, await restored.StopAsync());
        Assert.Equal((0, true), await RunAsync("Done.", "--data", restored.DataPath, "--serve-anyway"));
        Assert.Equal((3, true), await RunAsync("neither superseded", "--data", restored.DataPath, "--serve-anyway"));
        restored.Start();
        foreach (TestNode node in cluster.Nodes)
        {
            await cluster.HoldsAsync($"{node.Name} warns, and is ready", async () =>
                await node.Http.SendJsonAsync(HttpMethod.Get, "/v1/status", null) is (200, var status)
                && status.Contains("both serve")
                && await node.Http.IsReadyAsync()
            );
        }
    }

    // Source: etcd-io/etcd issue 19601.
    [Fact]
    public async Task Log_OneBlockZeroed_LastGoodStateIsOffered()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            Launchers.Any,
            1,
            "--snapshot-log-size",
            "64KiB"
        );
        TestNode node = cluster.Nodes[0];
        for (int i = 0; i < 30; i++)
        {
            await cluster.PutAsync(node, $"k{i}", Incompressible.Text(4000));
        }

        await node.StopAsync();
        string segment = Path.Combine(node.DataPath, "wal", "0000000000000001.wal");
        byte[] bytes = await File.ReadAllBytesAsync(segment);
        bytes.AsSpan(bytes.AsSpan().LastIndexOfAnyExcept((byte)0) - 12_000, 4096).Clear();
        await File.WriteAllBytesAsync(segment, bytes);

        node.Start();
        Assert.Equal(3, await node.Server.ExitCodeAsync());
        Assert.Contains("raftstore recover --data DIR --dry-run", node.Server.Output);

        using IRunningProgram offer = Launchers.Any.Start(["recover", "--data", node.DataPath, "--dry-run"]);
        Assert.Equal(0, await offer.ExitCodeAsync());
        Assert.Contains("27 keys", offer.Output);
        Assert.Matches(@"(?s)Lost to the damage: .*unreadable.*k29", offer.Output);
        Assert.DoesNotContain("No acknowledged write is missing", offer.Output);
        string firstLost = Regex.Match(offer.Output, @"--before-entry (\d+)").Groups[1].Value;

        // Defect: the suggested command left out the other flags that were given.
        string suggested = $"--bump-revision 5000 --before-entry {firstLost}";
        Assert.Equal((3, true), await RunAsync(suggested, "--data", node.DataPath, "--bump-revision", "5000"));
        Assert.Equal((0, true), await RunAsync("Done. Cluster ", "--data", node.DataPath, "--before-entry", firstLost));

        node.Start();
        Assert.NotNull((await cluster.GetAsync(node, "k26")).Value);
        Assert.Null((await cluster.GetAsync(node, "k27")).Value);
    }

    [Fact]
    public async Task Log_DirectoryDeleted_SnapshotIsOffered()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            Launchers.Any,
            1,
            "--snapshot-log-size",
            "64KiB"
        );
        TestNode node = cluster.Nodes[0];
        await cluster.PutAsync(node, "large", new string('v', 100_000));
        await Eventually.HoldsAsync("there is a snapshot", () =>
            Directory.GetFiles(Path.Combine(node.DataPath, "snapshots"), "*.snap").Length > 0
        );
        await node.StopAsync();
        Directory.Delete(Path.Combine(node.DataPath, "wal"), recursive: true);
        await File.WriteAllTextAsync(Path.Combine(node.DataPath, "older-copy"), "");

        using IRunningProgram offer = Launchers.Any.Start(["recover", "--data", node.DataPath]);
        Assert.Equal(3, await offer.ExitCodeAsync());
        Assert.Matches(@"(?s)marked as an older copy.*Entries after \d+ may be lost", offer.Output);
        Assert.DoesNotContain("No acknowledged write is missing", offer.Output);
        string firstLost = Regex.Match(offer.Output, @"--before-entry (\d+)").Groups[1].Value;
        Assert.Equal((0, true), await RunAsync("Done. Cluster ", "--data", node.DataPath, "--before-entry", firstLost));

        node.Start();
        Assert.NotNull((await cluster.GetAsync(node, "large")).Value);
    }

    [Fact]
    public async Task Arguments_Wrong_ExitWith2Or3()
    {
        string missing = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());

        Assert.Equal((2, true), await RunAsync("--data is missing"));
        Assert.Equal((2, true), await RunAsync("--nonsense", "--data", missing, "--nonsense"));
        Assert.Equal((2, true), await RunAsync("--bump-revision", "--data", missing, "--bump-revision", "-1"));
        Assert.Equal((3, true), await RunAsync("no such directory", "--data", missing));
        Assert.Equal((0, true), await RunAsync("--dry-run", "--help"));
        Assert.False(Directory.Exists(missing));
    }

    private static async Task<(int Code, bool Says)> RunAsync(string says, params string[] arguments)
    {
        using IRunningProgram process = Launchers.Any.Start(["recover", .. arguments]);
        int code = await process.ExitCodeAsync();
        return (
            code,
            process.Output.Contains(says)
                ? true
                : throw new InvalidOperationException($"Not '{says}', but:\n{process.Output}")
        );
    }

    private static Task AwaitPhaseAsync(LoopbackCluster cluster, TestNode node, string phase) =>
        cluster.HoldsAsync($"{node.Name} is {phase}", async () =>
            (await node.Http.JsonAsync("/v1/status"))?.Text("phase") == phase
        );

    private static async Task<string> ClusterIdAsync(NodeClient node) =>
        (await node.JsonAsync("/v1/cluster"))!.Value.Text("clusterId")!;

    /// <summary>Every file with its length and the hash of its content.</summary>
    private static string Describe(string directory) =>
        string.Join(
            '\n',
            Directory
                .EnumerateFiles(directory, "*", SearchOption.AllDirectories)
                .Order(StringComparer.Ordinal)
                .Select(path =>
                    $"{path} {new FileInfo(path).Length} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(path)))}"
                )
        );
}
