namespace RaftStore.EndToEnd.Tests;

/// <summary>
/// A real kernel after a failed write: it marks the pages as clean, and returns them until it drops them.
/// </summary>
[Trait("Category", "Extended")]
public sealed class FailedWritebackTests
{
    [Fact]
    public Task FailedSync_RestartAndMoreWrites_KeepsAcknowledgedWrites()
    {
        Requires.LoopDevices();
        return FailAndRestartAsync(dropsCache: false);
    }

    [Fact]
    public Task FailedSync_CacheDroppedBeforeRestart_KeepsAcknowledgedWrites()
    {
        Requires.LoopDevices();
        return FailAndRestartAsync(dropsCache: true);
    }

    private static async Task FailAndRestartAsync(bool dropsCache)
    {
        using var disk = new ThinDisk();
        using var cluster = new LoopbackCluster(1);
        TestNode node = cluster.Nodes[0];
        node.DataPath = Path.Combine(disk.MountPath, node.Name);
        node.Start();
        await cluster.AllReadyAsync();
        var acknowledged = new Dictionary<string, string>();
        await PutAsync("before");
        await cluster.HoldsAsync(
            "the next segment of the log is ready, so that the node changes no directory on the full disk",
            () => Task.FromResult(Directory.GetFiles(Path.Combine(node.DataPath, "wal"), "*.wal").Length >= 2)
        );

        disk.UseUp();
        for (int i = 0; i < 100 && await PutAsync($"full{i}"); i++) { }

        Assert.Equal(4, await node.Process.ExitCodeAsync());
        Assert.Contains("fdatasync", node.Process.LastError);

        disk.FreeSpace();
        if (dropsCache)
        {
            disk.MountAnew();
        }

        node.Start();
        await cluster.AllReadyAsync();
        Assert.True(await PutAsync("after") && await PutAsync("last"), node.Output);
        node.Kill();
        await node.Process.ExitCodeAsync();

        disk.MountAnew();
        node.Start();
        await cluster.AllReadyAsync();
        foreach ((string key, string value) in acknowledged)
        {
            Assert.Equal(value, (await cluster.GetAsync(node, key)).Value);
        }

        async Task<bool> PutAsync(string key)
        {
            string value = key + new string('v', 50_000);
            bool isDone = (await node.Http.PutAsync(key, value)).Outcome == Outcome.Done;
            if (isDone)
            {
                acknowledged.Add(key, value);
            }

            return isDone;
        }
    }
}
