using System.Text.Json;
using Grpc.Core;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.EndToEnd.Tests.EtcdApi;

/// <summary>The file that <c>etcdctl snapshot save</c> gets from RaftStore, judged by etcd's own programs.</summary>
[Trait("Category", "Extended")]
public sealed class SnapshotTests
{
    /// <summary>
    /// A branch page gets up to 120 children. With a leaf for each key, this many need a second level of branches.
    /// </summary>
    private const int Keys = 124;

    [Fact]
    public async Task Save_RestoredByEtcd_HasTheSameKeysRevisionsAndLeases()
    {
        Requires.Programs("etcd", "etcdctl");
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        using EtcdCaller ours = new(cluster.Nodes[0].ClientUrl);
        long revision = await FillAsync(ours);
        string file = Path.Combine(cluster.Directory, "saved.db");
        string restored = Path.Combine(cluster.Directory, "restored");

        await EtcdctlAsync("--endpoints", cluster.Nodes[0].ClientAddress, "snapshot", "save", file);
        using JsonDocument status = JsonDocument.Parse(await EtcdctlAsync("snapshot", "status", file, "-w", "json"));
        await EtcdctlAsync("snapshot", "restore", file, "--data-dir", restored);

        Assert.Equal(revision, status.RootElement.Number("revision"));
        using RealEtcd etcd = await RealEtcd.StartAsync(restored);
        using EtcdCaller theirs = new(new Uri(etcd.Address));
        Assert.Equal(await DescribeAsync(ours), await DescribeAsync(theirs));
        LeaseTimeToLiveResponse lease = await theirs.CallAsync(
            EtcdMethods.LeaseTimeToLive,
            new LeaseTimeToLiveRequest { Id = 7, Keys = true }
        );
        Assert.Equal((600, "k/leased"), (lease.GrantedTtl, Text(Assert.Single(lease.Keys!))));

        // etcd must also be able to take the tree apart.
        await theirs.CallAsync(
            EtcdMethods.DeleteRange,
            new DeleteRangeRequest { Key = Bytes("k/"), RangeEnd = Bytes("k0") }
        );
        await theirs.CallAsync(EtcdMethods.Compact, new CompactionRequest { Revision = revision + 1, Physical = true });
        Assert.Equal(revision + 2, await theirs.PutAsync("k/after", "1"));
    }

    [Fact]
    public async Task RoundTrip_FromEtcdAndBack_KeepsKeysPasswordsAndPermissions()
    {
        Requires.Programs("etcd", "etcdctl");
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        (TestNode node, string file) = (cluster.Nodes[0], Path.Combine(cluster.Directory, "saved.db"));
        string keys;
        using (RealEtcd first = await RealEtcd.StartAsync())
        {
            using EtcdCaller caller = new(new Uri(first.Address));
            await FillAsync(caller);
            foreach (
                string line in new[]
                {
                    "user add root:pw",
                    "user grant-role root root",
                    "role add app",
                    "role grant-permission app read k/ --prefix",
                    "user add ada:hers",
                    "user grant-role ada app",
                    "auth enable",
                }
            )
            {
                await RunAsync(first.Address, "root:pw", line);
            }

            keys = await ListAsync(first.Address, "ada:hers");
            await RunAsync(first.Address, "root:pw", $"snapshot save {file}");
        }

        node.Kill();
        node.DataPath = Path.Combine(cluster.Directory, "moved");
        (int code, string output) = await InProcessKvctl.RunAsync(
            "snapshot",
            "restore",
            file,
            "--data",
            node.DataPath,
            "--peer",
            node.PeerAddress
        );
        Assert.True(code == 0, output);
        node.Start();
        await Eventually.HoldsAsync("the node serves", async () =>
            (await InProcessKvctl.RunAsync("get", "k/1", "--endpoints", node.ClientAddress)).Output.Contains(
                "Authenticate"
            )
        );
        Assert.Equal(keys, await ListAsync(node.ClientAddress, "ada:hers"));
        foreach (
            string line in new[]
            {
                "user add bob:his",
                "user grant-role bob root",
                "user grant-role bob app",
                $"snapshot save {file}",
            }
        )
        {
            await RunAsync(node.ClientAddress, "root:pw", line);
        }

        await EtcdctlAsync("snapshot", "restore", file, "--data-dir", Path.Combine(cluster.Directory, "back"));
        using RealEtcd etcd = await RealEtcd.StartAsync(Path.Combine(cluster.Directory, "back"));
        using EtcdCaller anybody = new(new Uri(etcd.Address));
        await anybody.RefusalAsync(EtcdMethods.Range, new RangeRequest { Key = Bytes("k/1") });
        Assert.Equal(keys, await ListAsync(etcd.Address, "ada:hers"));
        string token = (
            await anybody.CallAsync(
                EtcdMethods.Authenticate,
                new AuthenticateRequest { Name = "ada", Password = "hers" }
            )
        ).Token!;
        Assert.Equal(
            StatusCode.PermissionDenied,
            (
                await anybody.RefusalAsync(
                    EtcdMethods.Put,
                    new PutRequest { Key = Bytes("k/1") },
                    new() { { "token", token } }
                )
            ).Code
        );
        Assert.Equal("ada\nbob\nroot\n", await RunAsync(etcd.Address, "bob:his", "user list"));
    }

    private static Task<string> RunAsync(string address, string user, string line) =>
        EtcdctlAsync([
            "--endpoints",
            address,
            "--user",
            user,
            "--dial-timeout",
            "60s",
            "--command-timeout",
            "60s",
            .. line.Split(' '),
        ]);

    private static async Task<string> ListAsync(string address, string user)
    {
        using JsonDocument listed = JsonDocument.Parse(await RunAsync(address, user, "get k/ --prefix -w json"));
        return listed.RootElement.GetProperty("kvs").GetRawText();
    }

    private static async Task<long> FillAsync(EtcdCaller store)
    {
        await store.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = 7, Ttl = 600 });
        await store.PutAsync("k/leased", "old");
        foreach (int[] numbers in Enumerable.Range(0, Keys).Chunk(31))
        {
            await store.CallAsync(
                EtcdMethods.Txn,
                new TxnRequest
                {
                    Success =
                    [
                        .. numbers.Select(i => new RequestOp
                        {
                            RequestPut = new PutRequest
                            {
                                Key = Bytes($"k/{i}"),
                                Value = Bytes(new string('v', 33_000 + i)),
                            },
                        }),
                    ],
                }
            );
        }

        // The last revision leaves no key.
        await store.PutAsync("k/leased", new string('w', 1 << 20), lease: 7);
        return (await store.CallAsync(EtcdMethods.DeleteRange, new DeleteRangeRequest { Key = Bytes("k/5") }))
            .Header!
            .Revision;
    }

    private static async Task<string[]> DescribeAsync(EtcdCaller store) =>
        [
            .. (await store.ListAsync("k/")).Kvs!.Select(item =>
                $"{Text(item.Key)} {item.CreateRevision} {item.ModRevision} {item.Version} {item.Lease} {Text(item.Value)}"
            ),
        ];

    private static async Task<string> EtcdctlAsync(params string[] arguments)
    {
        ProgramResult ran = await ProgramResult.RunAsync("etcdctl", arguments);
        Assert.True(ran.Code == 0, ran.Printed);
        return ran.Output;
    }
}
