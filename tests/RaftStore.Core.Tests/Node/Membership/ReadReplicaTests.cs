using RaftStore.Kv.Commands;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Tests.Membership;

/// <summary>A read replica serves clients, and its troubles stay its own.</summary>
public sealed class ReadReplicaTests
{
    [Fact]
    public void ReadReplicas_AllCorruptInTheSameWay_DoNotOutvoteTheVoter()
    {
        ReplicaCluster cluster = new(1);
        TestNode voter = cluster.RunUntilLeader();
        TestNode[] replicas = [Join(cluster), Join(cluster)];
        Array.ForEach(replicas, replica => Tampering.Corrupt(cluster, replica));

        cluster.RunUntil(
            () => replicas.All(replica => replica.Status.Divergence is not null),
            "the replicas are quarantined"
        );
        cluster.Run(5000);

        Assert.Null(voter.Status.Divergence);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ReadReplica_FrozenOrShortOfMemory_HoldsBackNeitherLogNorQuota(bool isFrozen)
    {
        ReplicaCluster cluster = new(3, segmentBytes: 128 << 10, keptBytes: 1 << 30, adjust: options =>
            options with
            {
                Raft = new RaftOptions
                {
                    Id = options.Raft.Id,
                    Seed = options.Raft.Seed,
                    CatchUpBytes = 0,
                },
                SnapshotLogBytes = 512 << 10,
                MemoryQuotaBytes = options.Raft.Id.Value <= 3 ? 1 << 30 : 16 << 10,
            }
        );
        TestNode leader = cluster.RunUntilLeader();
        TestNode replica = Join(cluster);
        cluster.Commit(replica, "k", "forwarded");
        replica.IsPaused = isFrozen;
        replica.Replica.ReportMemory(!isFrozen);
        cluster.Run(1500);

        while (leader.Status.SnapshotIndex == 0)
        {
            cluster.Commit(leader, "k", new string('v', 4000));
        }

        Assert.Equal("forwarded", replica.Get("k"));
        cluster.Commit(leader, "k", "last");
        replica.IsPaused = false;
        replica.Replica.ReportMemory(false);
        cluster.RunUntil(() => replica.Status.AppliedIndex == leader.Status.AppliedIndex, "the replica has caught up");
        Assert.Equal(RefusalReason.None, cluster.Await(cluster.Read(replica)));
        Assert.Equal(
            ("last", 1, 1 << 30),
            (
                replica.Get("k"),
                replica.Replica.Counters.SnapshotsInstalled,
                leader.Replica.View!.Limits.MemoryQuotaBytes
            )
        );
    }

    // Defect: a replica that was out of memory got no entries, and so never those that deleted its data.
    [Fact]
    public void ReadReplica_OutOfMemory_GetsOneSnapshotOnceTheStoreFits()
    {
        ReplicaCluster cluster = new(1, options =>
            options with
            {
                MemoryQuotaBytes = options.Raft.Id.Value == 1 ? 1 << 30 : 16 << 10,
            }
        );
        TestNode leader = cluster.RunUntilLeader();
        cluster.Commit(leader, "k", new string('v', 20_000));
        TestNode replica = Join(cluster);
        replica.Replica.ReportMemory(isLow: true);
        cluster.Run(1000);
        cluster.Commit(leader, "k", "small");
        cluster.Run(3000);
        Assert.Equal(0, replica.Replica.Counters.SnapshotsInstalled);

        cluster.Await(
            leader.Replica.WriteAsync(CompactCommand.Encode(leader.Replica.View!.Revision), cluster.NowMs + 5000)
        );
        cluster.Run(3000);
        cluster.Commit(leader, "k", "later");
        cluster.Run(3000);

        Assert.Equal(("small", 1), (replica.Get("k"), replica.Replica.Counters.SnapshotsInstalled));
        replica.Replica.ReportMemory(isLow: false);
        cluster.RunUntilCaughtUp(replica);
    }

    private static TestNode Join(ReplicaCluster cluster)
    {
        cluster.RunUntil(() => cluster.Leader.Replica.View!.AppliedIndex > 0, "the leader has committed an entry");
        NodeId id = cluster.Leader.Status.Configuration.NextId;
        LearnerAddition addition = new($"n{id}", $"peer{id}:1", "", AutoPromote: true, NodeId.None, Instance: id.Value)
        {
            IsReadReplica = true,
        };
        Assert.Equal(
            AdminResult.Done,
            cluster.Await(cluster.Leader.Replica.ChangeMembershipAsync(addition, cluster.NowMs + 5000)).Result
        );
        TestNode replica = new(cluster, id) { JoinedWith = cluster.Leader.Status.Configuration };
        cluster.Nodes.Add(replica);
        replica.Start();
        cluster.RunUntilCaughtUp(replica);
        return replica;
    }
}
