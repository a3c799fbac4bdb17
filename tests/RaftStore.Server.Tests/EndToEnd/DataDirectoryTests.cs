using System.Text;
using System.Text.Json;

namespace RaftStore.EndToEnd.Tests;

/// <summary>Data directories that must not be used (exit code 3).</summary>
public sealed class DataDirectoryTests
{
    [Fact]
    public async Task Follower_Wiped_IsRefused()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        TestNode wiped = await cluster.FollowerAsync();
        TestNode other = cluster.Nodes.First(node => node != wiped);
        await cluster.PutAsync(other, "k", "v");
        wiped.Kill();
        Directory.Delete(wiped.DataPath, recursive: true);

        wiped.Start();

        Assert.Equal(3, await wiped.Server.ExitCodeAsync());
        string lastLine = wiped.Server.LastError;
        Assert.Contains(wiped.Name, lastLine);
        Assert.Contains("kvctl member replace", lastLine);
        Assert.Equal("v", (await cluster.GetAsync(other, "k")).Value);
        await cluster.PutAsync(other, "k", "v2");
    }

    // Only the current leader knows what it told the node. If there is another leader by the time the copy starts,
    // there is nothing to notice, and the test tries again.
    [Fact]
    public async Task Directory_RestoredFromAnOlderCopy_IsRefused()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        TestNode restored = await cluster.FollowerAsync();
        TestNode other = cluster.Nodes.First(node => node != restored);
        await cluster.HoldsAsync(
            "an older copy is noticed",
            async () =>
            {
                long term = await StartFromOlderCopyAsync(cluster, restored, other);
                await cluster.HoldsAsync("it ends, or another leads", async () =>
                    !restored.IsRunning || await cluster.TermAsync() > term
                );
                return !restored.IsRunning;
            },
            TimeSpan.FromMinutes(10)
        );

        Assert.Equal(3, await restored.Server.ExitCodeAsync());
        string lastLine = restored.Server.LastError;
        Assert.Contains(restored.DataPath, lastLine);
        Assert.Contains($"kvctl member replace {restored.Name}", lastLine);
        await cluster.PutAsync(other, "k", "v2");

        // Defect: without that leader, the next start succeeded, and the node voted.
        foreach (TestNode node in cluster.Nodes.Where(node => node != restored))
        {
            node.Kill();
        }

        restored.Start();
        Assert.Equal(3, await restored.Server.ExitCodeAsync());
        Assert.Contains($"kvctl member replace {restored.Name}", restored.Server.LastError);
    }

    [Fact]
    public async Task Directory_OfAnotherNode_IsRefused()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];
        await node.StopAsync();

        using var other = Launchers.Any.Start([
            "--name",
            "other",
            "--data",
            node.DataPath,
            "--listen",
            node.ClientAddress,
            "--peer-listen",
            node.PeerAddress,
        ]);

        Assert.Equal(3, await other.ExitCodeAsync());
        Assert.Contains(node.DataPath, other.LastError);
    }

    [Fact]
    public async Task Directory_InUse_IsRefused()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];

        using var second = Launchers.Any.Start([
            "--name",
            node.Name,
            "--data",
            node.DataPath,
            "--listen",
            $"http://127.0.0.1:{Ports.Next()}",
            "--peer-listen",
            $"127.0.0.1:{Ports.Next()}",
        ]);

        Assert.Equal(3, await second.ExitCodeAsync());
        Assert.Contains(node.DataPath, second.LastError);
        await cluster.PutAsync(node, "k", "v");
    }

    [Fact]
    public async Task Directory_WithForeignFiles_IsRefusedAndUntouched()
    {
        using var cluster = new LoopbackCluster(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];
        Directory.CreateDirectory(node.DataPath);
        await File.WriteAllTextAsync(Path.Combine(node.DataPath, "thesis.txt"), "not ours");

        node.Start();

        Assert.Equal(3, await node.Server.ExitCodeAsync());
        Assert.Equal("not ours", await File.ReadAllTextAsync(Path.Combine(node.DataPath, "thesis.txt")));
    }

    [Fact]
    public async Task Log_FlippedBitInAcknowledgedData_IsRefusedWithItsOffset()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];
        for (int i = 0; i < 20; i++)
        {
            await cluster.PutAsync(node, $"k{i}", $"needle number {i} in the log");
        }

        Assert.Equal(0, await node.StopAsync());
        (string file, long offset) = Find(Path.Combine(node.DataPath, "wal"), "needle number 10 in");
        Flip(file, offset);

        node.Start();

        Assert.Equal(3, await node.Server.ExitCodeAsync());
        string lastLine = node.Server.LastError;
        Assert.Contains(Path.GetFileName(file), lastLine);
        Assert.Matches(@"offset \d+", lastLine);
    }

    [Fact]
    public async Task Log_FlippedBitOnOneOfThree_StopsOnlyThatNode()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        TestNode damaged = await cluster.FollowerAsync();
        TestNode other = cluster.Nodes.First(node => node != damaged);
        for (int i = 0; i < 20; i++)
        {
            await cluster.PutAsync(other, $"k{i}", $"needle number {i} in the log");
        }

        await cluster.HoldsAsync($"{damaged.Name} has the last write", async () =>
            (await damaged.Http.GetAsync("k19", "stale")).Value is not null
        );
        damaged.Kill();
        (string file, long offset) = Find(Path.Combine(damaged.DataPath, "wal"), "needle number 3 in");
        Flip(file, offset);

        damaged.Start();

        Assert.Equal(3, await damaged.Server.ExitCodeAsync());
        Assert.Equal("needle number 3 in the log", (await cluster.GetAsync(other, "k3")).Value);
    }

    /// <summary>
    /// Copies a node's directory, lets the node acknowledge something that the copy does not have, and starts it from
    /// the copy.
    /// </summary>
    /// <returns>The term of the leader that received that acknowledgement, and remembers it while it leads.</returns>
    private static async Task<long> StartFromOlderCopyAsync(LoopbackCluster cluster, TestNode restored, TestNode other)
    {
        restored.Kill();
        string copy = restored.DataPath + "-copy";
        Directory.CreateDirectory(Path.Combine(copy, "wal"));
        Directory.CreateDirectory(Path.Combine(copy, "snapshots"));
        foreach (string file in Directory.EnumerateFiles(restored.DataPath, "*", SearchOption.AllDirectories))
        {
            File.Copy(file, Path.Combine(copy, Path.GetRelativePath(restored.DataPath, file)));
        }

        restored.Start();
        await cluster.AllReadyAsync();
        await cluster.PutAsync(other, "k", Guid.NewGuid().ToString());
        long? term = null;
        await cluster.HoldsAsync("the leader knows that it has the write", async () =>
            (term = await TermInWhichItIsUpToDateAsync(cluster, restored)) is not null
        );
        restored.Kill();
        Directory.Delete(restored.DataPath, recursive: true);
        Directory.Move(copy, restored.DataPath);
        restored.Start();
        return term!.Value;
    }

    private static async Task<long?> TermInWhichItIsUpToDateAsync(LoopbackCluster cluster, TestNode node)
    {
        if (await (await cluster.LeaderAsync()).Http.JsonAsync("/v1/cluster") is not { } view)
        {
            return null;
        }

        JsonElement member = view.Items("members").Single(member => member.Text("name") == node.Name);
        bool knows =
            member.TryGetProperty("matchIndex", out JsonElement match)
            && match.GetInt64() >= view.Number("commitIndex");
        return knows ? view.Number("term") : null;
    }

    private static (string File, long Offset) Find(string directory, string text)
    {
        byte[] wanted = Encoding.UTF8.GetBytes(text);
        foreach (string file in Directory.EnumerateFiles(directory).Order(StringComparer.Ordinal))
        {
            int offset = File.ReadAllBytes(file).AsSpan().IndexOf(wanted);
            if (offset >= 0)
            {
                return (file, offset);
            }
        }

        throw new InvalidOperationException($"No file in {directory} holds '{text}'.");
    }

    private static void Flip(string file, long offset)
    {
        using FileStream stream = File.Open(file, FileMode.Open);
        stream.Position = offset;
        int value = stream.ReadByte();
        stream.Position = offset;
        stream.WriteByte((byte)(value ^ 0x10));
    }
}
