using RaftStore.Kv.Reads;
using RaftStore.Node.Snapshots;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;
using RaftStore.Raft.Protocol;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Tests.Snapshots;

public sealed class SnapshotSaverTests
{
    // Defect: if a wait took longer than planned, the extra time was lost. On a busy machine, a snapshot took ten times
    // as long as its rate allows. Values of 50 kB are compressed, and count with their full length.
    [Theory]
    [InlineData(0, 100_000)]
    [InlineData(25, 100_000)]
    [InlineData(0, 50_000)]
    public void Save_WaitsThatTakeTooLong_KeepsItsRate(int tooLongMs, int valueBytes)
    {
        ReplicaCluster cluster = new(1);
        TestNode node = cluster.RunUntilLeader();
        for (int i = 0; i < 10_000_000 / valueBytes; i++)
        {
            cluster.Commit(node, $"k{i}", new string('x', valueBytes));
        }

        KvReader reader = node.Replica.OpenReader()!;
        SnapshotMetadata metadata = new(new EntryId(1, 1), 0, cluster.InitialMembers, LengthBytes: 0);
        long nowMs = 1000;
        int waits = 0;
        SnapshotSaver saver = new(
            SnapshotStore.Open(new MemoryFileSystem(), "snapshots", ReplicaCluster.ClusterId),
            new SnapshotRateLimiter(10_000_000)
        )
        {
            WaitUntil = timeMs =>
            {
                waits++;
                return nowMs = Math.Max(nowMs, timeMs) + tooLongMs;
            },
        };

        Assert.NotNull(saver.Save(new SaveSnapshotJob(reader, metadata, new SnapshotSpaceEstimator(0, 0)), nowMs));

        Assert.InRange(nowMs, 1900, 2100);
        Assert.InRange(waits, 10, 50);
    }

    [Fact]
    public void Save_AnyState_HasZerosForItsSha256AndOpensAsABackup()
    {
        ReplicaCluster cluster = new(1);
        TestNode node = cluster.RunUntilLeader();
        cluster.Commit(node, "k", "v");
        MemoryFileSystem disk = new();
        SnapshotStore store = SnapshotStore.Open(disk, "snapshots", ReplicaCluster.ClusterId);
        SnapshotMetadata metadata = new(new EntryId(1, 1), 0, cluster.InitialMembers, LengthBytes: 0);
        SaveSnapshotJob job = new(node.Replica.OpenReader()!, metadata, new SnapshotSpaceEstimator(0, 0));

        SnapshotFile saved = new SnapshotSaver(store, new SnapshotRateLimiter(10_000_000)).Save(job, nowMs: 0)!;

        IFile file = disk.Open(store.PathOf(saved), FileOpenMode.Read);
        byte[] bytes = new byte[saved.Metadata.LengthBytes];
        Assert.Equal(bytes.Length, file.Read(0, bytes));
        Assert.Equal(new byte[32], bytes[^40..^8]);
        using SnapshotFileReader backup = SnapshotFileReader.OpenBackup(file, saved.FileName);
        Assert.False(backup.ReadBlock().IsEmpty);
        Assert.True(backup.ReadBlock().IsEmpty);
    }
}
