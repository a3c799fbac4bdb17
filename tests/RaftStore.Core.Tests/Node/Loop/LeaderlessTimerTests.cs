using RaftStore.Node.Tests.Harness;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Tests.Loop;

public sealed class LeaderlessTimerTests
{
    [Fact]
    public void Write_NoLeaderForLong_IsRefusedAtOnceUntilThereIsOne()
    {
        ReplicaCluster cluster = new(3);
        TestNode cut = cluster.RunUntilLeader();
        cluster.Isolate(cut);
        cluster.Run(3000);
        ValueTask<ProposalOutcome> waiting = cluster.Write(cut, "a", "1", timeoutMs: 60_000);
        ValueTask<RefusalReason> reading = cut.Replica.ConfirmReadAsync(cluster.NowMs + 60_000);
        cluster.Run(4000);

        Assert.Equal(
            (WriteCertainty.NotApplied, RefusalReason.NoLeader),
            cluster.Await(waiting) is var early ? (early.Certainty, early.Reason) : default
        );
        Assert.Equal(RefusalReason.NoLeader, cluster.Await(reading));
        long begun = cluster.NowMs;
        ProposalOutcome late = cluster.Await(cluster.Write(cut, "a", "2", timeoutMs: 60_000));
        Assert.Equal((WriteCertainty.NotApplied, RefusalReason.NoLeader), (late.Certainty, late.Reason));
        Assert.Equal(RefusalReason.NoLeader, cluster.Await(cut.Replica.ConfirmReadAsync(cluster.NowMs + 60_000)));
        Assert.InRange(cluster.NowMs - begun, 0, 40);
        ValueTask<AdminOutcome> change = cut.Replica.ChangeMembershipAsync(
            new MemberRemoval(cluster.Followers[0].Id, Force: false),
            cluster.NowMs + 60_000
        );
        Assert.Equal(AdminResult.NoLeader, cluster.Await(change).Result);
        Assert.InRange(cluster.NowMs - begun, 0, 200);
        Assert.Equal(0, cut.Replica.Waiters);

        cluster.Heal();
        cluster.RunUntil(() => !cut.Status.Leader.IsNone, "it hears the leader");
        cluster.Commit(cut, "a", "3");
        Assert.Equal(RefusalReason.None, cluster.Await(cluster.Read(cut)));
    }
}
