using System.Text.Json;

namespace RaftStore.EndToEnd.Tests;

/// <summary>A backup taken under load, and restored.</summary>
public sealed class SnapshotTests
{
    [Fact]
    public async Task Backup_SavedUnderLoad_RestoresItsExactRevision()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 3);
        string file = Path.Combine(cluster.Directory, "backup.snap");
        string data = Path.Combine(cluster.Directory, "restored");
        TestNode leader = await cluster.LeaderAsync();
        TestNode follower = await cluster.FollowerAsync();
        List<long> revisions = [(await cluster.PutAsync(leader, "k", "0")).Revision];
        using var enough = new CancellationTokenSource();
        Task writing = Task.Run(async () =>
        {
            while (!enough.IsCancellationRequested)
            {
                revisions.Add((await cluster.PutAsync(leader, "k", revisions.Count.ToString())).Revision);
            }
        });

        (int code, string output) = await InProcessKvctl.RunAsync(
            "snapshot",
            "save",
            file,
            "-o",
            "json",
            "--endpoints",
            follower.ClientAddress
        );
        await enough.CancelAsync();
        await writing;
        Assert.True(code == 0, output);
        JsonElement saved = JsonSerializer.Deserialize<JsonElement>(output);
        long revision = saved.Number("revision");
        string oldCluster = saved.Text("clusterId")!;

        (code, output) = await InProcessKvctl.RunAsync("snapshot", "restore", file, "--data", data, "--name", "r1");
        Assert.True(code == 0, output);
        using var node = new NodeClient($"http://127.0.0.1:{Ports.Next()}");
        using IRunningProgram process = Launchers.Any.Start([
            "--name",
            "r1",
            "--data",
            data,
            "--listen",
            node.Address,
            "--peer-listen",
            $"127.0.0.1:{Ports.Next()}",
        ]);
        await cluster.HoldsAsync("the restored node is ready", node.IsReadyAsync);

        NodeResponse read = await node.GetAsync("k");
        Assert.Equal(revisions.FindLast(one => one <= revision), read.ModRevision);
        Assert.Equal(revisions.IndexOf(read.ModRevision).ToString(), read.Value);
        Assert.InRange(read.Revision, revision + 1_000_000_000, long.MaxValue);
        Assert.Equal(read.Revision + 1, (await node.PutAsync("k", "after")).Revision);
        JsonElement members = (await node.JsonAsync("/v1/cluster"))!.Value;
        Assert.NotEqual(oldCluster, members.Text("clusterId"));
        Assert.Equal("r1", members.Items("members").Single().Text("name"));
    }
}
