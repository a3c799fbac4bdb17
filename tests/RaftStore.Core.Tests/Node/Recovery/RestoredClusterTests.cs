using System.Text;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Node.Recovery;
using RaftStore.Raft;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Node.Tests.Recovery;

public sealed class RestoredClusterTests
{
    private const string Path = "restored";

    [Fact]
    public void RestoredCluster_Written_StartsWithOneMemberAndNoHistory()
    {
        MemoryFileSystem disk = new();
        RestoredCluster plan = new(new ClusterId(77), "r1", "127.0.0.1:7500", Index: 1020, Revision: 1021);

        plan.Write(disk, Path, Store(20), term: 5);

        using DataDirectory directory = DataDirectory.Open(disk, Path);
        NodeIdentity identity = directory.Identity!;
        Assert.Equal(
            (plan.Cluster, N1, "r1", BootstrapPhase.Formed),
            (identity.Cluster, identity.Node, identity.Name, identity.State)
        );
        RecoveredNode recovered = NodeRecovery.Recover(disk, directory, identity, new WalOptions(), nowMs: 0, () => 0);
        using WriteAheadLog log = recovered.Log;
        KvView view = recovered.Start.Store.Current;
        Assert.Equal((1021L, 1021L, 1020L), (view.CompactedRevision, view.Revision, view.AppliedIndex));
        Assert.Equal(new EntryId(1020, 5), recovered.Start.Initial.Base);
        Assert.Equal(5, recovered.Found.HardState.Term);
        Assert.Empty(recovered.Start.Initial.Batches);
        Assert.True(view.TryGet("a"u8, 1021, out StoredItem item));
        Assert.Equal(("20", 21L), (Encoding.UTF8.GetString(item.Value.Span), item.ModRevision));
    }

    [Fact]
    public void Above_ForksOfOneBackup_ContinueAboveEachOther()
    {
        DateTimeOffset first = new(2026, 12, 1, 0, 0, 0, TimeSpan.Zero);
        long once = RevisionBump.Above(2, first.ToUnixTimeMilliseconds())!.Value;

        // A minute at 100,000 writes a second.
        Assert.True(RevisionBump.Above(2, first.AddMinutes(1).ToUnixTimeMilliseconds()) > once + 6_000_000);
        Assert.Equal(1_000_000_002, RevisionBump.Above(2, unixTimeMs: 0));
        Assert.True(RevisionBump.Above(2, first.AddYears(13).ToUnixTimeMilliseconds()) < 100_000_000_000_000);
    }

    // Defect: for 83 minutes after a fork, every restore of a backup continued from the same revision.
    [Theory]
    [InlineData(5)]
    [InlineData(RevisionBump.MaxRequested)]
    public void Above_BackupOfAForkedHistory_RisesWithTheClock(long revisionsSinceFork)
    {
        long forkMs = new DateTimeOffset(2026, 12, 1, 0, 0, 0, TimeSpan.Zero).ToUnixTimeMilliseconds();
        long last = RevisionBump.Above(2, forkMs)!.Value + revisionsSinceFork;

        long first = RevisionBump.Above(last, forkMs + 1000)!.Value;

        Assert.True(first > last + 100_000);
        Assert.True(RevisionBump.Above(last, forkMs + 2000) > first + 100_000);
    }

    [Theory]
    [InlineData(2, RevisionBump.MaxRequested + 1, null)]
    [InlineData(2, 0L, 2L)]
    [InlineData(2, 5L, 7L)]
    [InlineData(2, long.MaxValue, null)]
    [InlineData(long.MaxValue, null, null)]
    public void Above_Bump_IsExactOrRefused(long last, long? bump, long? expected) =>
        Assert.Equal(expected, RevisionBump.Above(last, unixTimeMs: 0, bump));

    [Fact]
    public void RestoredCluster_DirectoryOfANode_IsRefused()
    {
        MemoryFileSystem disk = new();
        RestoredCluster plan = RestoredCluster.Create(ClusterId.None, "r1", "127.0.0.1:7500", (3, 4), unixTimeMs: 0)!;
        plan.Write(disk, Path, Store(3), term: 1);

        DataDirectoryException refusal = Assert.Throws<DataDirectoryException>(() =>
            RestoredCluster
                .Create(ClusterId.None, "r2", "127.0.0.1:7500", (3, 4), unixTimeMs: 0)!
                .Write(disk, Path, Store(3), term: 1)
        );

        Assert.Contains("r1", refusal.Message);
        Assert.NotEqual(ClusterId.None, plan.Cluster);
    }

    [Fact]
    public void Create_TwiceFromOneSource_GivesNewIdsWithTheSourcesFirstHalf()
    {
        ClusterId source = new(0x99AE_2A20_9134_E3C9);

        ClusterId[] ids =
        [
            source,
            .. Enumerable
                .Range(0, 2)
                .Select(_ => RestoredCluster.Create(source, "r1", "127.0.0.1:7500", (3, 4), 0)!.Cluster),
        ];

        Assert.Distinct(ids);
        Assert.All(ids, id => Assert.StartsWith("99ae2a20", id.ToString()));
    }

    private static KvStore Store(int writes)
    {
        KvStore store = new();
        for (int i = 1; i <= writes; i++)
        {
            store.Apply(i, clusterTimeMs: i, PutCommand.Encode("a"u8, Encoding.UTF8.GetBytes($"{i}")));
        }

        store.Publish();
        return store;
    }
}
