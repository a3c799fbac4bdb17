using System.Diagnostics;
using System.Text.Json;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Cluster.Tests.EtcdApi;

/// <summary>The file that <c>etcdctl snapshot save</c> gets from RaftStore, judged by etcd's own programs.</summary>
[Trait("Category", "Extended")]
public sealed class SnapshotTests
{
    /// <summary>A branch page of bbolt has room for 123 children. With a page for each key, this many leave a single one for the last branch.</summary>
    private const int Keys = 124;

    [Fact]
    public async Task Save_RestoredByEtcd_HasTheSameKeysRevisionsAndLeases()
    {
        Requires.Programs("etcd", "etcdctl");
        using TestCluster cluster = await TestCluster.StartAsync(Launchers.Any, 1);
        using EtcdCaller ours = new(new Uri(cluster.Nodes[0].ClientAddress));
        long revision = await FillAsync(ours);
        string file = Path.Combine(cluster.Directory, "saved.db");
        string restored = Path.Combine(cluster.Directory, "restored");

        await EtcdctlAsync("--endpoints", cluster.Nodes[0].ClientAddress, "snapshot", "save", file);
        using JsonDocument status = JsonDocument.Parse(await EtcdctlAsync("snapshot", "status", file, "-w", "json"));
        await EtcdctlAsync("snapshot", "restore", file, "--data-dir", restored);

        Assert.Equal(revision, status.RootElement.GetProperty("revision").GetInt64());
        using RealEtcd etcd = await RealEtcd.StartAsync(restored);
        using EtcdCaller theirs = new(new Uri(etcd.Address));
        Assert.Equal(await DescribeAsync(ours), await DescribeAsync(theirs));
        LeaseTimeToLiveResponse lease = await theirs.CallAsync(EtcdMethods.LeaseTimeToLive, new LeaseTimeToLiveRequest { Id = 7, Keys = true });
        Assert.Equal((600, "k/leased"), (lease.GrantedTtl, Text(Assert.Single(lease.Keys!))));

        // etcd must also be able to take the tree apart.
        await theirs.CallAsync(EtcdMethods.DeleteRange, new DeleteRangeRequest { Key = Bytes("k/"), RangeEnd = Bytes("k0") });
        await theirs.CallAsync(EtcdMethods.Compact, new CompactionRequest { Revision = revision + 1, Physical = true });
        Assert.Equal(revision + 2, await theirs.PutAsync("k/after", "1"));
    }

    private static async Task<long> FillAsync(EtcdCaller store)
    {
        await store.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = 7, Ttl = 600 });
        await store.PutAsync("k/leased", "old");
        await store.CallAsync(EtcdMethods.Txn, new TxnRequest
        {
            Success = [.. Enumerable.Range(0, Keys).Select(i => new RequestOp
            {
                RequestPut = new PutRequest { Key = Bytes($"k/{i}"), Value = Bytes(new string('v', 4000 + i)) },
            })],
        });
        await store.CallAsync(EtcdMethods.DeleteRange, new DeleteRangeRequest { Key = Bytes("k/5") });
        return await store.PutAsync("k/leased", new string('w', 1 << 20), lease: 7);
    }

    private static async Task<string[]> DescribeAsync(EtcdCaller store) => [.. (await store.ListAsync("k/")).Kvs!
        .Select(item => $"{Text(item.Key)} {item.CreateRevision} {item.ModRevision} {item.Version} {item.Lease} {Text(item.Value)}")];

    private static async Task<string> EtcdctlAsync(params string[] arguments)
    {
        using Process etcdctl = Process.Start(new ProcessStartInfo("etcdctl", arguments) { RedirectStandardError = true, RedirectStandardOutput = true })!;
        Task<string> errors = etcdctl.StandardError.ReadToEndAsync();
        string printed = await etcdctl.StandardOutput.ReadToEndAsync();
        await etcdctl.WaitForExitAsync();
        Assert.True(etcdctl.ExitCode == 0, printed + await errors);
        return printed;
    }
}
