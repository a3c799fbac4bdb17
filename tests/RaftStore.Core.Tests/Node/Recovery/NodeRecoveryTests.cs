using System.Buffers;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Node.Recovery;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Storage.Files;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Tests.Recovery;

public sealed class NodeRecoveryTests
{
    // Defect: a start kept the snapshot's state and every batch since then, and a node that filled two thirds of its
    // memory could not start again.
    [Fact]
    public void Recover_UsedNode_AppliesCommittedEntriesBeforeItRuns()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        for (int i = 0; i < 40; i++)
        {
            cluster.Commit(leader, $"k{i}", "v");
        }

        string hash = leader.Replica.View!.Hash;
        long applied = leader.Replica.View!.AppliedIndex;
        leader.Kill();
        leader.Start();

        // Only entries that nothing later in the log confirms still wait for the leader.
        Assert.InRange(leader.Replica.View!.AppliedIndex, applied - 2, applied);
        Assert.Equal(leader.Replica.View!.AppliedIndex, leader.Replica.Core.AppliedIndex);
        Assert.Equal(leader.Replica.Core.CommitIndex, leader.Replica.Core.AppliedIndex);
        cluster.RunUntil(
            () => leader.Replica.View!.AppliedIndex > applied,
            "the node that started again has caught up"
        );
        cluster.Commit(leader, "k0", "v");
        Assert.NotEqual(hash, leader.Replica.View!.Hash);
    }

    // Followers that are behind may need what a start keeps of the log.
    [Fact]
    public void Replay_LongLog_KnowsMembersAndTimeAtItsBase()
    {
        MemoryFileSystem disk = new();
        Configuration initialMembers = new([new Member(N1, "n1", "h:1", "u")]);
        Configuration grown = new([.. initialMembers.Voters, new Member(N2, "n2", "h:2", "u")]);
        ReadOnlyMemory<byte> put = PutCommand.Encode("a"u8, new byte[60]);
        EntryBatch[] batches =
        [
            EntryBatch.Seal(
                new EntryId(1, 1),
                clusterTimeMs: 10,
                EntryKind.Command,
                [new UpgradeRulesCommand(RulesVersion.Latest).Encode()]
            ),
            EntryBatch.Seal(
                new EntryId(2, 1),
                clusterTimeMs: 20,
                EntryKind.Configuration,
                [ConfigurationCodec.Encode(grown)]
            ),
            EntryBatch.Seal(new EntryId(3, 2), clusterTimeMs: 30, EntryKind.Command, [put]),
            EntryBatch.Seal(new EntryId(4, 2), clusterTimeMs: 40, EntryKind.Command, [put]),
        ];
        StateReplay replay = new(
            SnapshotStore.Open(disk, "snapshots", new ClusterId(7)),
            initialMembers,
            maxKeptBytes: batches[2].LengthBytes + batches[3].LengthBytes
        );

        replay.Apply(batches[0]);
        Assert.Equal(
            (EntryId.Zero, 0L, initialMembers),
            (replay.Base, replay.BaseClusterTimeMs, replay.BaseConfiguration)
        );
        Array.ForEach(batches[1..], replay.Apply);

        Assert.Equal((new EntryId(2, 1), 20L), (replay.Base, replay.BaseClusterTimeMs));
        Assert.Equal(2, replay.BaseConfiguration.Voters.Length);
        Assert.Equal(new EntryId(4, 2), replay.Applied);
        Assert.Equal([3L, 4L], replay.Kept.Select(batch => batch.FirstIndex));
    }

    // All checksums are right, so a bug wrote this, not a failing disk. The message must still name the file.
    [Fact]
    public void LoadSnapshot_ValidChecksumsButInvalidContent_IsRefused()
    {
        MemoryFileSystem disk = new();
        disk.CreateDirectory("data");
        SnapshotStore snapshots = SnapshotStore.Open(disk, "data/snapshots", new ClusterId(77));
        Configuration members = new([new Member(N1, "n1", "h:1", "u")]);
        using (
            SnapshotFileWriter writer = snapshots.Create(
                new SnapshotMetadata(new EntryId(42, 3), 777, members, LengthBytes: 0)
            )
        )
        {
            BuffersExtensions.Write(writer, new byte[500]);
            writer.Commit();
        }

        DataDirectoryException refusal = Assert.Throws<DataDirectoryException>(() =>
            NodeRecovery.LoadSnapshot(snapshots, snapshots.Latest!)
        );

        Assert.Equal("data/snapshots/000000000000002a-0000000000000003.snap", refusal.Path);
        Assert.StartsWith(refusal.Path, refusal.Message);
    }
}
