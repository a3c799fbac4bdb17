using System.Security.Cryptography;
using System.Text;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Node.Recovery;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.State;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Node.Tests.Recovery;

public sealed class QuorumLossRecoveryTests
{
    [Fact]
    public void QuorumLossRecovery_OfAFollower_HasAcknowledgedWrites()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        for (int i = 1; i <= 30; i++)
        {
            cluster.Commit(cluster.Leader, "a", $"{i}");
        }

        cluster.Run(1000);
        TestNode follower = cluster.Followers[0];
        long lastIndex = follower.Status.DurableIndex;
        foreach (TestNode node in cluster.Nodes)
        {
            node.Kill();
        }

        string[] before = Contents(follower.Disk);
        using DataDirectory directory = DataDirectory.Open(follower.Disk, "data");
        QuorumLossRecovery state = QuorumLossRecovery.Read(follower.Disk, directory);

        Assert.Equal(before, Contents(follower.Disk));
        Assert.Equal((follower.Id, lastIndex, 3), (state.Identity.Node, state.Last.Index, state.Members.Voters.Length));
        Assert.InRange(state.CommitIndex, 1, state.Last.Index);
        KvView view = state.Store.Current;
        Assert.Equal((31L, lastIndex), (view.Revision, view.AppliedIndex));
        Assert.InRange(state.CommittedRevision, 0, view.Revision);
        Assert.True(view.TryGet("a"u8, 31, out StoredItem item));
        Assert.Equal("30", Encoding.UTF8.GetString(item.Value.Span));
    }

    [Fact]
    public void QuorumLossRecovery_OfACutOffLeader_KeepsUncertainWrites()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        cluster.Commit(leader, "a", "acknowledged");
        cluster.Isolate(leader);
        ValueTask<ProposalOutcome> write = cluster.Write(leader, "a", "never acknowledged");
        cluster.Run(200);
        Assert.False(write.IsCompleted);
        leader.Kill();

        using DataDirectory directory = DataDirectory.Open(leader.Disk, "data");
        QuorumLossRecovery state = QuorumLossRecovery.Read(leader.Disk, directory);

        Assert.True(state.CommitIndex < state.Last.Index);
        Assert.Equal((3L, true), (state.Store.Current.Revision, state.CommittedRevision <= 2));
    }

    [Fact]
    public void QuorumLossRecovery_ConfigurationInTheLog_IsUsed()
    {
        MemoryFileSystem disk = new();
        ClusterId id = new(7);
        Member initial = new(N1, "n1", "127.0.0.1:7501", "");
        using DataDirectory directory = DataDirectory.Open(disk, "grown");
        directory.WriteIdentity(
            new NodeIdentity(id, initial.Id, initial.Name, BootstrapPhase.Formed, new Configuration([initial]))
        );
        Configuration grown = new(
            [initial, new Member(N2, "n2", "127.0.0.1:7502", "")],
            [],
            [new Member(N3, "n3", "127.0.0.1:7503", "")],
            NodeId.None
        );
        using (
            WriteAheadLog log = WriteAheadLog.Open(
                disk,
                directory.WalPath,
                id,
                new WalOptions { SegmentBytes = 64 << 10 },
                EntryId.Zero,
                out _
            )
        )
        {
            EntryBatch[] batches =
            [
                EntryBatch.Seal(
                    new EntryId(1, 1),
                    clusterTimeMs: 0,
                    EntryKind.Configuration,
                    [ConfigurationCodec.Encode(grown)]
                ),
                EntryBatch.Seal(
                    new EntryId(2, 1),
                    clusterTimeMs: 0,
                    EntryKind.Command,
                    [new UpgradeRulesCommand(RulesVersion.Latest).Encode()]
                ),
                EntryBatch.Seal(
                    new EntryId(3, 1),
                    clusterTimeMs: 5,
                    EntryKind.Command,
                    [PutCommand.Encode("a"u8, "1"u8)]
                ),
            ];
            log.Append(
                new PersistRequest
                {
                    Token = new PersistToken(1),
                    HardState = new HardState(1, initial.Id),
                    Batches = batches,
                    CommitIndex = 1,
                }
            );
            log.Sync();
        }

        QuorumLossRecovery state = QuorumLossRecovery.Read(disk, directory);

        Assert.Equal(["n1", "n2", "n3"], state.Members.Members.Select(member => member.Name));
        Assert.False(state.Members.IsSoleVoter(initial.Id));
        Assert.Equal(
            (new EntryId(3, 1), 1L, 1L, 2L),
            (state.Last, state.CommitIndex, state.CommittedRevision, state.Store.Current.Revision)
        );
    }

    [Fact]
    public void QuorumLossRecovery_NeverFormed_IsRefused()
    {
        MemoryFileSystem disk = new();
        using DataDirectory directory = DataDirectory.Open(disk, "empty");

        Assert.Throws<DataDirectoryException>(() => QuorumLossRecovery.Read(disk, directory));
    }

    private static string[] Contents(MemoryFileSystem disk) =>
        [
            .. disk
                .Paths.Where(path => !path.EndsWith("LOCK"))
                .Select(path =>
                {
                    using IFile file = disk.Open(path, FileOpenMode.Read);
                    byte[] bytes = new byte[file.LengthBytes];
                    file.Read(0, bytes);
                    return $"{path} {Convert.ToHexString(SHA256.HashData(bytes))}";
                }),
        ];
}
