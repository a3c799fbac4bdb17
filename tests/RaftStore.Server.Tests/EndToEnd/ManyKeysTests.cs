using System.Text;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Raft;
using RaftStore.Raft.Protocol;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;

namespace RaftStore.EndToEnd.Tests;

/// <summary>A few small commands that touch very many keys.</summary>
/// <remarks>
/// <c>MANY_KEYS</c> (100,000) is their number. A million keep a leader busy for seconds; without the time limit on
/// applying, another node would be elected. They are written to the disks before the nodes start, because a million
/// puts would take minutes.
/// </remarks>
[Collection(ExclusiveCollection.Name)]
[Trait("Category", "Extended")]
public sealed class ManyKeysTests
{
    private const int KeysOfGroup = 10_000;

    [Fact]
    public async Task RangeDeletes_OfAllKeys_DoNotDeposeTheLeader()
    {
        int groups = int.Parse(Environment.GetEnvironmentVariable("MANY_KEYS") ?? "100000") / KeysOfGroup;
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(
            3,
            "--election-timeout-min",
            "2s",
            "--election-timeout-max",
            "3s",
            "--request-timeout",
            "2m"
        );
        foreach (TestNode node in cluster.Nodes)
        {
            Assert.Equal(0, await node.StopAsync());
        }

        KvStore store = Fill(groups);
        foreach (TestNode node in cluster.Nodes)
        {
            GiveState(node.DataPath, store.Current);
            node.Start();
        }

        await cluster.AllReadyAsync();
        TestNode leader = await cluster.LeaderAsync();
        long term = await cluster.TermAsync();
        Assert.Equal(groups * KeysOfGroup, await LoopbackCluster.StatusNumberAsync(leader, "keys"));

        using HttpClient http = new() { Timeout = TimeSpan.FromMinutes(5) };
        int[] statuses = await Concurrently.RunAsync(groups, async group =>
        {
            using HttpResponseMessage response = await http.DeleteAsync(
                $"{leader.ClientAddress}/v1/kv?prefix={PrefixOf(group)}"
            );
            return (int)response.StatusCode;
        });

        Assert.All(statuses, status => Assert.Equal(200, status));
        Assert.Equal((leader.Name, term), ((await cluster.LeaderAsync()).Name, await cluster.TermAsync()));
        foreach (TestNode node in cluster.Nodes)
        {
            await cluster.HoldsAsync(
                $"{node.Name} has no keys left",
                async () => await LoopbackCluster.StatusNumberAsync(node, "keys") == 0,
                TimeSpan.FromMinutes(2)
            );
        }
    }

    private static string PrefixOf(int group) => $"group{group:D4}-";

    private static KvStore Fill(int groups)
    {
        KvStore store = new();
        for (int i = 0; i < groups * KeysOfGroup; i++)
        {
            string key = $"{PrefixOf(i / KeysOfGroup)}{i % KeysOfGroup:D4}";
            store.Apply(i + 1, clusterTimeMs: 0, PutCommand.Encode(Encoding.ASCII.GetBytes(key), "v"u8));
        }

        store.Publish();
        return store;
    }

    /// <summary>Writes a snapshot that reaches further than the log.</summary>
    private static void GiveState(string path, KvView state)
    {
        IFileSystem files = FileSystems.Default;
        using DataDirectory directory = DataDirectory.Open(files, path);
        NodeIdentity identity = directory.Identity!;
        SnapshotStore snapshots = SnapshotStore.Open(files, directory.SnapshotPath, identity.Cluster);
        using SnapshotFileWriter writer = snapshots.Create(
            new SnapshotMetadata(
                new EntryId(state.AppliedIndex, 1),
                state.ClusterTimeMs,
                identity.InitialMembers,
                LengthBytes: 0
            )
        );
        state.WriteSnapshot(writer);
        writer.Commit();
    }
}
