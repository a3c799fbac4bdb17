using System.Text;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Node.Codec;
using RaftStore.Node.StateMachine;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;

namespace RaftStore.Node.Tests.StateMachine;

/// <summary>Slow applying, on machines whose clock advances by 50 µs for each version written or dropped.</summary>
public sealed class ApplierTests
{
    private const int UsPerStep = 50;
    private const int MaxSteps = (Applier.SliceUs / UsPerStep) + Applier.VersionsAtOnce;
    private const int Groups = 10;
    private const int KeysOfGroup = 1_000;

    [Fact]
    public void RangeDeletes_ManyAtOnce_LeaveTimeForHeartbeats()
    {
        ReplicaCluster cluster = new(3, usPerStep: UsPerStep);
        TestNode leader = cluster.RunUntilLeader();
        Fill(cluster, leader);
        long term = leader.Status.Term;
        ValueTask<ProposalOutcome>[] deletes =
        [
            .. Enumerable.Range(0, Groups).Select(group => Delete(cluster, leader, group)),
        ];

        int passes = 0;
        int heartbeats = 0;
        cluster.Filter = (from, _, _, frame) =>
        {
            heartbeats += from == leader.Id && frame[12] == (byte)FrameKind.Heartbeat ? 1 : 0;
            return true;
        };
        while (!deletes[^1].IsCompleted)
        {
            long before = leader.Replica.Store!.Steps;
            leader.Step();
            long steps = leader.Replica.Store!.Steps - before;
            Assert.InRange(steps, 0, MaxSteps);
            passes += steps > 0 ? 1 : 0;
            cluster.Elapse((int)(steps * UsPerStep / 1000));
            cluster.DeliverAll();
            foreach (TestNode follower in cluster.Followers)
            {
                follower.Step();
            }

            Assert.True(passes < 1_000, "the deletions never end");
            Assert.Equal(leader.Status.AppliedIndex, leader.Replica.View!.AppliedIndex);
        }

        // 10,000 keys take half a second, in slices of 5 to 8 ms.
        Assert.InRange(passes, 60, 110);
        Assert.True(heartbeats >= 8, $"{heartbeats} heartbeats in {passes} passes");
        foreach (ValueTask<ProposalOutcome> delete in deletes)
        {
            ProposalOutcome outcome = ReplicaCluster.Result(delete);
            Assert.Equal((WriteCertainty.Applied, KeysOfGroup), (outcome.Certainty, outcome.Result.Deleted));
        }

        cluster.Run(100);
        Assert.Equal(term, leader.Status.Term);
        Assert.All(cluster.Nodes, node =>
            Assert.Equal((0L, leader.Replica.View!.Hash), (node.Replica.View!.KeyCount, node.Replica.View!.Hash))
        );
    }

    [Fact]
    public void RangeDeletes_ManyAtOnce_CompleteOneByOne()
    {
        ReplicaCluster cluster = new(1, usPerStep: UsPerStep);
        TestNode node = cluster.RunUntilLeader();
        Fill(cluster, node);
        ValueTask<ProposalOutcome>[] deletes =
        [
            .. Enumerable.Range(0, Groups).Select(group => Delete(cluster, node, group)),
        ];

        while (!deletes[0].IsCompleted)
        {
            node.Step();
        }

        Assert.False(deletes[1].IsCompleted);
        Assert.Equal((Groups - 1) * KeysOfGroup, node.Replica.View!.KeyCount);
    }

    [Fact]
    public void Write_DeadlinePassesWhileApplying_GetsItsOutcome()
    {
        ReplicaCluster cluster = new(1, usPerStep: UsPerStep);
        TestNode node = cluster.RunUntilLeader();
        Fill(cluster, node);

        // One batch: the put comes before the range delete, and becomes visible together with it.
        ValueTask<ProposalOutcome> put = cluster.Write(node, "a", "v", timeoutMs: 20);
        ValueTask<ProposalOutcome> delete = Delete(cluster, node, group: 0);
        long before = node.Replica.Store!.Steps;
        while (node.Replica.Store!.Steps == before)
        {
            node.Step();
        }

        Assert.False(put.IsCompleted);
        cluster.Elapse(30);
        cluster.Settle();

        Assert.Equal(WriteCertainty.Applied, ReplicaCluster.Result(put).Certainty);
        Assert.Equal(WriteCertainty.Applied, ReplicaCluster.Result(delete).Certainty);
        Assert.Equal(0, node.Replica.Waiters);
    }

    [Fact]
    public void Follower_AppliesSlowly_LimitsUnappliedEntries()
    {
        const int MaxBytes = 20_000;
        const int MaxAppendBytes = 4_000;
        ReplicaCluster cluster = new(3, options => new NodeOptions
        {
            Cluster = options.Cluster,
            LogReserveBytes = options.LogReserveBytes,
            Raft = new RaftOptions
            {
                Id = options.Raft.Id,
                Seed = options.Raft.Seed,
                MaxUnappliedBytes = options.Raft.Id.Value == 1 ? MaxBytes : 64 << 20,
                MaxAppendBytes = MaxAppendBytes,
            },
        });
        TestNode leader = cluster.RunUntilLeader();
        if (leader.Id.Value == 1)
        {
            ValueTask<AdminOutcome> transfer = leader.Replica.TransferLeadershipAsync(N2, cluster.NowMs + 5_000);
            Assert.Equal(AdminResult.Done, cluster.Await(transfer).Result);
            leader = cluster.RunUntilLeader();
        }

        // It applies one entry per iteration, and gets five new ones before the next.
        TestNode slow = cluster[1];
        slow.UsPerStep = 1_000_000;
        for (int round = 0; round < 20; round++)
        {
            slow.IsPaused = true;
            ValueTask<ProposalOutcome>[] writes =
            [
                .. Enumerable.Range(0, 5).Select(i => cluster.Write(leader, $"k{i}", Incompressible.Text(1_000))),
            ];
            cluster.RunUntil(
                () => Array.TrueForAll(writes, write => write.IsCompleted),
                "the others have committed them"
            );
            slow.IsPaused = false;
            slow.Step();
            Assert.InRange(slow.Replica.Core.UnappliedBytes, 0, MaxBytes + MaxAppendBytes);
        }

        Assert.True(slow.Replica.Counters.AppendsDropped > 0);
        slow.UsPerStep = 0;
        cluster.RunUntil(() => slow.Replica.View!.Hash == leader.Replica.View!.Hash, "the follower has caught up");
    }

    private static void Fill(ReplicaCluster cluster, TestNode node)
    {
        List<ValueTask<ProposalOutcome>> puts =
        [
            .. Enumerable
                .Range(0, Groups * KeysOfGroup)
                .Select(i => cluster.Write(node, $"{i / KeysOfGroup}/{i % KeysOfGroup:D4}", "v")),
        ];
        cluster.RunUntil(() => puts.TrueForAll(put => put.IsCompleted), "the keys are written");
        cluster.Run(200);
        Assert.All(cluster.Nodes, one => Assert.Equal(Groups * KeysOfGroup, one.Replica.View!.KeyCount));
    }

    private static ValueTask<ProposalOutcome> Delete(ReplicaCluster cluster, TestNode node, int group) =>
        node.Replica.WriteAsync(
            DeleteRangeCommand.Encode(KvRange.Prefix(Encoding.ASCII.GetBytes($"{group}/"))),
            cluster.NowMs + ReplicaCluster.WriteTimeoutMs
        );
}
