namespace RaftStore.EndToEnd.Tests;

/// <summary>A real disk that writes slowly.</summary>
[Collection(ExclusiveCollection.Name)]
public sealed class ThrottledDiskTests
{
    private const int DiskBytesPerSecond = 8_000_000;
    private const int ValueBytes = 1_000_000;
    private const int Values = 80;

    // Defect: the whole snapshot was synced at once. The log's syncs waited behind it, writes failed, and the leader
    // considered its disk dead.
    [Fact]
    [Trait("Category", "Extended")]
    public async Task LargeSnapshot_OnASlowDisk_DisturbsNeitherWritesNorLeader()
    {
        ThinDisk.RequireThrottling();
        using var disk = new ThinDisk();
        using var cluster = new LoopbackCluster(1);
        TestNode node = cluster.Nodes[0];
        node.DataPath = Path.Combine(disk.MountPath, node.Name);
        node.Start();
        await cluster.AllReadyAsync();
        string value = new('v', ValueBytes);
        await Task.WhenAll(
            Enumerable.Range(0, Values).Select(number => cluster.PutAsync(node, $"large{number}", value))
        );
        Assert.Equal(0, await node.StopAsync());

        disk.SlowDown(DiskBytesPerSecond);
        node.Start(["env", "RAFTSTORE_SNAPSHOT_LOG_SIZE=1MiB"]);
        await cluster.AllReadyAsync();
        long term = await cluster.TermAsync();
        int written = 0;
        for (; await LoopbackCluster.StatusNumberAsync(node, "snapshotIndex") == 0; written++)
        {
            NodeResponse response = await node.Http.PutAsync("small", $"{written}");
            Assert.True(response.Outcome == Outcome.Done, $"write {written}: {response}\n{node.Output}");
        }

        Assert.True(written > 0, "the snapshot was complete before any other write");
        Assert.Equal(term, await cluster.TermAsync());
    }
}
