using System.Globalization;
using System.Text.Json.Nodes;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.EndToEnd.Tests.EtcdApi;

/// <summary>
/// After a restore, a recovery or an import, no number of the old history is accepted or given out again. The source of
/// the behaviour is <c>etcdutl snapshot restore --bump-revision N --mark-compacted</c> of etcd 3.5.30.
/// </summary>
public sealed class ForkTests
{
    [Fact]
    public async Task Restore_SameBackupTwice_CompactsWhatWasLostAndNeverRepeatsAToken()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];
        string backup = Path.Combine(cluster.Directory, "backup.snap");
        await cluster.PutAsync(node, "k", "old");
        await KvctlAsync("snapshot", "save", backup, "--endpoints", node.ClientAddress);
        (long Token, long Lease) last = await LockAsync(node);
        for (int round = 0; round < 2; round++)
        {
            long lost = (await cluster.PutAsync(node, "k", "lost")).Revision;
            node.Kill();
            node.DataPath = Path.Combine(cluster.Directory, $"restored{round}");
            await KvctlAsync("snapshot", "restore", backup, "--data", node.DataPath, "--peer", node.PeerAddress);
            node.Start();

            Assert.Equal("old", (await cluster.GetAsync(node, "k")).Value);
            await AssertCompactedAsync(node, lost);
            (long Token, long Lease) next = await LockAsync(node);
            Assert.True(next.Token > lost && next.Lease > last.Lease, $"{next} after {last} and revision {lost}");
            last = next;
        }
    }

    [Fact]
    public async Task Recover_Directory_CompactsEveryEarlierRevision()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];
        long last = (await cluster.PutAsync(node, "k", "v")).Revision;
        node.Kill();

        using IRunningProgram recover = Launchers.Any.Start(["recover", "--data", node.DataPath]);
        Assert.Equal(0, await recover.ExitCodeAsync());
        node.Start();

        await cluster.AllReadyAsync();
        await AssertCompactedAsync(node, last + 5);
    }

    // The command line that it prints must work, also for a host name.
    [Fact]
    public async Task Restore_PeerWithAHostName_PrintsFlagsThatStartIt()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];
        string backup = Path.Combine(cluster.Directory, "backup.snap");
        await KvctlAsync("snapshot", "save", backup, "--endpoints", node.ClientAddress);
        node.Kill();

        string printed = await KvctlAsync(
            "snapshot",
            "restore",
            backup,
            "--data",
            node.DataPath + "2",
            "--peer",
            $"n1.store.test:{node.PeerPort}"
        );

        string flags = printed.Split("start it:  raftstore ")[1].Split('\n')[0];
        using IRunningProgram process = Launchers.Any.Start([.. flags.Split(' '), "--listen", node.ClientAddress]);
        await Eventually.HoldsAsync("it is ready", node.Http.IsReadyAsync, () => process.Output);
    }

    [Fact]
    public async Task Import_IntoANewCluster_ContinuesAboveTheSource()
    {
        const long SourceRevision = 51;
        using LoopbackCluster to = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        string file = Path.Combine(to.Directory, "keys.ndjson");
        await File.WriteAllTextAsync(file, """{"key":"k","value":"49","encoding":"utf8"}""");
        using EtcdCaller early = new(to.Nodes[0].ClientUrl);
        using var watch = early.Open(EtcdMethods.Watch);
        await watch.CreateAsync(new WatchCreateRequest { Key = Bytes("deleted"), StartRevision = SourceRevision + 1 });
        Assert.True((await watch.NextAsync()).Created);

        await KvctlAsync("import", file, "--endpoints", to.Nodes[0].ClientAddress);

        Assert.True(await watch.NextAsync() is { Canceled: true } end && end.CompactRevision > SourceRevision);
        Assert.True((await to.GetAsync(to.Nodes[0], "k")).ModRevision > SourceRevision);
        await AssertCompactedAsync(to.Nodes[0], SourceRevision);
    }

    // Defect: a bump to the limit was accepted, and then no backup could be restored.
    [Fact]
    public async Task Bump_AsHighAsAccepted_StillAllowsARestore()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        TestNode node = cluster.Nodes[0];
        string backup = Path.Combine(cluster.Directory, "backup.snap");
        await cluster.PutAsync(node, "k", "v");

        Assert.Equal(
            400,
            (await node.Http.SendJsonAsync(HttpMethod.Post, "/v1/revision/bump", $$"""{"above":{{1L << 51}}}""")).Status
        );
        await node.Http.ExpectOkAsync(HttpMethod.Post, "/v1/revision/bump", $$"""{"above":{{1L << 49}}}""");

        await KvctlAsync("snapshot", "save", backup, "--endpoints", node.ClientAddress);
        await KvctlAsync("snapshot", "restore", backup, "--data", node.DataPath + "2", "--peer", node.PeerAddress);
    }

    private static async Task<string> KvctlAsync(params string[] arguments)
    {
        (int code, string output) = await InProcessKvctl.RunAsync(arguments);
        Assert.True(code == 0, output);
        return output;
    }

    private static async Task<(long Token, long Lease)> LockAsync(TestNode node)
    {
        JsonNode held = JsonNode.Parse(
            (await node.Http.SendJsonAsync(HttpMethod.Post, "/v1/locks/job", """{"ttl":"1h","wait":"0s"}""")).Body
        )!;
        return ((long)held["token"]!, long.Parse((string)held["lease"]!, CultureInfo.InvariantCulture));
    }

    private static async Task AssertCompactedAsync(TestNode node, long revision)
    {
        Assert.Equal(
            410,
            (await node.Http.SendJsonAsync(HttpMethod.Get, $"/v1/kv/k?revision={revision}", null)).Status
        );
        Assert.Equal(
            410,
            (
                await node.Http.SendJsonAsync(HttpMethod.Get, $"/v1/watch?key=k&from_revision={revision + 1}", null)
            ).Status
        );
        using EtcdCaller etcd = new(node.ClientUrl);
        using var watch = etcd.Open(EtcdMethods.Watch);
        await watch.CreateAsync(new WatchCreateRequest { Key = Bytes("k"), StartRevision = revision + 1 });
        Assert.True((await watch.NextAsync()).Created);
        Assert.True(await watch.NextAsync() is { Canceled: true } end && end.CompactRevision > revision);
    }
}
