using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Etcd;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.EndToEnd.Tests;

/// <summary>A retention on real processes, through all that shortens the shared history.</summary>
[Trait("Category", "Processes")]
[Trait("Category", "Extended")]
public sealed class LastingHistoryTests
{
    private const int Changes = 100;
    private const string Key = "config/limit";

    [Theory]
    [InlineData("snapshot")]
    [InlineData("backup")]
    public async Task Setting_AfterAFloodNewNodesAndARestore_HasEveryValue(string source)
    {
        using TempDirectory files = new();
        string target = files.PathOf("target");
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            3,
            ["--backup-to", target, .. LoopbackCluster.LongTimeouts]
        );
        await KvctlAsync(cluster, "settings set quotaBytes=64MiB");
        await KvctlAsync(cluster, "retention set config/ 90d");
        using (RaftStoreClient client = Connect(cluster))
        {
            for (int i = 1; i < Changes; i++)
            {
                await client.WithMessage($"commit {i}").PutAsync(Key, $"{i}");
            }

            byte[] value = Incompressible.Bytes(1 << 20);
            await Parallel.ForAsync(0, 1024, async (i, cancellationToken) =>
                await client.PutAsync($"flood/{i % 8}", value, cancellationToken)
            );
            using EtcdCaller etcd = new(cluster.Nodes[0].ClientUrl);
            await etcd.CallAsync(
                EtcdMethods.Compact,
                new CompactionRequest { Revision = await client.GetRevisionAsync() }
            );
        }

        foreach (TestNode node in cluster.Nodes)
        {
            node.Kill();
            await cluster.JoinAsync(node.Name, replaced: node);
        }

        // The last change is in no full backup.
        using RaftStoreClient replaced = Connect(cluster);
        await cluster.HoldsAsync("changes are archived", () => IsArchivedAsync(replaced), TimeSpan.FromMinutes(3));
        long last = (await replaced.WithMessage($"commit {Changes}").PutAsync(Key, $"{Changes}")).Revision;
        await cluster.HoldsAsync("the last change is archived", () => IsArchivedAsync(replaced));
        string snapshot = files.PathOf("file");
        await KvctlAsync(cluster, $"snapshot save {snapshot}");
        using LoopbackCluster restored = new(1);
        TestNode only = restored.Nodes[0];
        string from = source == "backup" ? target : snapshot;
        (
            await Shell.RunAsync(
                $"{source} restore {from} --data {only.DataPath} --name {only.Name} --peer {only.PeerAddress}".Split(
                    ' '
                ),
                []
            )
        ).AssertOk();
        only.Start();
        await restored.AllReadyAsync();

        using RaftStoreClient after = Connect(restored);
        string[][] history =
        [
            .. (await KvctlAsync(restored, $"history {Key}"))
                .TrimEnd()
                .Split('\n')
                .Reverse()
                .Select(line => line.Split('\t')),
        ];
        Assert.Equal(
            Enumerable.Range(1, Changes).Select(i => $"{i} anonymous \"commit {i}\""),
            history.Select(line => $"{line[2]} {line[4]} {line[5]}")
        );
        RaftStoreException skipped = await Assert.ThrowsAsync<RaftStoreException>(() =>
            after.GetAsync(Key, new ReadOptions { Revision = last + 1 })
        );
        Assert.Equal(RaftStoreErrorCode.Compacted, skipped.Code);
        string[] alone = history.Zip(history[1..]).First(pair => pair.First[3] != pair.Second[3]).First;
        Assert.Equal(alone[2], (await KvctlAsync(restored, $"get {Key} --at {alone[3]}")).TrimEnd());
        await KvctlAsync(restored, $"revert config/ --to {history[0][0]} --yes");
        Assert.Equal("1", await after.GetStringAsync(Key));
    }

    private static RaftStoreClient Connect(LoopbackCluster cluster) =>
        new(
            new RaftStoreClientOptions
            {
                Endpoints = [.. cluster.Nodes.Select(node => node.ClientUrl)],
                Timeout = Eventually.Deadline,
            }
        );

    private static async Task<bool> IsArchivedAsync(RaftStoreClient client)
    {
        BackupStatus status = await client.Maintenance.BackupsAsync();
        return status.ArchivedRevision == await client.GetRevisionAsync();
    }

    private static async Task<string> KvctlAsync(LoopbackCluster cluster, string line)
    {
        Shell.Ran ran = await Shell.RunAsync(
            [.. cluster.Nodes.Select(node => node.ClientUrl)],
            [.. line.Split(' '), "--timeout", "80s"]
        );
        ran.AssertOk();
        return ran.Text;
    }
}
