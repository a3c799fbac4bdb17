using RaftStore.Node.Codec;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Tests.Membership;

/// <summary>Membership changes whose leader is lost on the way.</summary>
public sealed class AdminRouterTests
{
    private const int TimeoutMs = 30_000;

    private static readonly LearnerAddition Newcomer = new(
        "n9",
        "127.0.0.1:9",
        "",
        AutoPromote: false,
        NodeId.None,
        Instance: 0
    );

    [Fact]
    public void Change_LeaderDiesBeforeReceivingIt_IsDoneByTheNext()
    {
        ReplicaCluster cluster = new(3);
        TestNode lost = cluster.RunUntilLeader();
        TestNode asked = cluster.Followers[0];
        lost.IsPaused = true;

        ValueTask<AdminOutcome> call = asked.Replica.ChangeMembershipAsync(Newcomer, cluster.NowMs + TimeoutMs);
        cluster.Settle();
        lost.Kill();

        AdminOutcome outcome = cluster.Await(call);
        Assert.Equal(AdminResult.Done, outcome.Result);
        Assert.Equal("n9", asked.Status.Configuration.Find(outcome.Member)?.Name);
    }

    // A leader that restarts after making the change comes back in the same term without remembering it.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Request_Repeated_IsDoneOnce(bool restarts)
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode asked = cluster.Followers[0];
        (PeerChannel Channel, byte[] Frame)? request = null;
        cluster.Filter = (_, _, channel, frame) =>
        {
            request = frame[12] == (byte)FrameKind.AdminRequest ? (channel, frame.ToArray()) : request;
            return frame[12] != (byte)FrameKind.AdminResponse;
        };
        ValueTask<AdminOutcome> call = asked.Replica.ChangeMembershipAsync(Newcomer, cluster.NowMs + TimeoutMs);
        cluster.RunUntil(() => leader.Status.AppliedConfiguration.Members.Length == 4, "the change");
        long term = leader.Status.Term;
        if (restarts)
        {
            leader.Kill();
            leader.Start();
        }
        else
        {
            cluster.Run(200);
            Assert.False(call.IsCompleted);
        }

        cluster.Filter = null;
        Assert.Null(leader.Replica.Receive(asked.Id, request!.Value.Channel, request.Value.Frame));
        cluster.Settle();
        Assert.Equal((restarts ? RaftRole.Follower : RaftRole.Leader, term), (leader.Status.Role, leader.Status.Term));

        AdminOutcome outcome = cluster.Await(call);
        Assert.Equal(AdminResult.Done, outcome.Result);
        Assert.Equal("n9", asked.Status.AppliedConfiguration.Find(outcome.Member)?.Name);
    }

    public static TheoryData<string> Kinds => ["add", "remove", "replace", "update"];

    // etcd's API names a new member after its address.
    [Fact]
    public void Addition_NamelessWithALongAddress_IsDoneThroughAFollowerAndStaysNameless()
    {
        const string Address = "etcd-3.etcd-headless.my-production-namespace.svc.cluster.local:2380";
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();

        LearnerAddition addition = Newcomer with { Name = Address, PeerAddress = Address };
        AdminOutcome added = cluster.Await(
            cluster.Followers[0].Replica.ChangeMembershipAsync(addition, cluster.NowMs + TimeoutMs)
        );
        Assert.Equal(AdminResult.Done, added.Result);

        cluster.Await(
            cluster.Leader.Replica.ChangeMembershipAsync(
                new MemberUpdate(added.Member, "other:1", null, null),
                cluster.NowMs + TimeoutMs
            )
        );
        Assert.Equal("other:1", cluster.Leader.Status.Configuration.Find(added.Member)!.Name);
    }

    [Fact]
    public void Removal_RemainingVotersDiskHangs_IsRefused()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        cluster.Run(500);
        cluster.Followers[0].IsDiskStalled = true;
        for (int second = 0; second < 7; second++)
        {
            cluster.Commit(leader, "a", new string('v', 100_000));
            cluster.Run(1000);
        }

        MemberRemoval removal = new(cluster.Followers[1].Id, Force: false);

        Assert.Equal(
            AdminResult.WouldLoseQuorum,
            cluster.Await(leader.Replica.ChangeMembershipAsync(removal, cluster.NowMs + TimeoutMs)).Result
        );
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Removal_AnotherVoterHasJustFrozenOrItsDiskHangs_IsRefused(bool isDisk)
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        cluster.Commit(leader, "a", "1");
        cluster.Run(200);
        cluster.Followers[0].IsPaused = !isDisk;
        cluster.Followers[0].IsDiskStalled = isDisk;

        MemberRemoval removal = new(cluster.Followers[1].Id, Force: false);
        AdminOutcome outcome = cluster.Await(leader.Replica.ChangeMembershipAsync(removal, cluster.NowMs + TimeoutMs));

        Assert.Equal(AdminResult.WouldLoseQuorum, outcome.Result);
        cluster.Commit(leader, "b", "2");
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public void Change_LeaderDiesAfterDoingIt_IsFoundDone(string kind)
    {
        ReplicaCluster cluster = new(5);
        TestNode lost = cluster.RunUntilLeader();
        TestNode asked = cluster.Followers[0];
        TestNode other = cluster.Followers[1];
        cluster.Filter = (_, _, _, frame) => frame[12] != (byte)FrameKind.AdminResponse;
        MembershipChange change = kind switch
        {
            "add" => Newcomer,
            "remove" => new MemberRemoval(other.Id, Force: false),
            "replace" => Newcomer with { Name = asked.Status.Configuration.Find(other.Id)!.Name, Replaces = other.Id },
            _ => new MemberUpdate(other.Id, "127.0.0.1:9", ClientAddress: null, Instance: null),
        };
        Configuration before = lost.Status.AppliedConfiguration;

        ValueTask<AdminOutcome> call = asked.Replica.ChangeMembershipAsync(change, cluster.NowMs + TimeoutMs);
        cluster.RunUntil(
            () => lost.Status.AppliedConfiguration != before && !lost.Status.AppliedConfiguration.IsJoint,
            "the change"
        );
        cluster.Run(200);
        Assert.False(call.IsCompleted);
        Configuration done = lost.Status.AppliedConfiguration;
        lost.Kill();
        cluster.Filter = null;

        AdminOutcome outcome = cluster.Await(call);
        Assert.Contains(outcome.Result, new[] { AdminResult.Done, AdminResult.Unchanged });
        cluster.Run(500);
        Assert.Equal(done.Members.ToArray(), asked.Status.AppliedConfiguration.Members.ToArray());
    }

    [Fact]
    public void Change_LeaderDeposedBeforeCommitting_IsDoneByTheNext()
    {
        ReplicaCluster cluster = new(3);
        TestNode deposed = cluster.RunUntilLeader();
        cluster.Isolate(deposed);
        Configuration before = deposed.Status.Configuration;
        ValueTask<AdminOutcome> call = deposed.Replica.ChangeMembershipAsync(Newcomer, cluster.NowMs + TimeoutMs);
        cluster.Settle();
        Assert.NotSame(before, deposed.Status.Configuration);
        cluster.RunUntil(
            () => cluster.Nodes.Exists(node => node != deposed && node.Status.Role == RaftRole.Leader),
            "another leader"
        );

        cluster.Heal();

        AdminOutcome outcome = cluster.Await(call);
        Assert.Equal(AdminResult.Done, outcome.Result);
        Assert.Equal("n9", deposed.Status.Configuration.Find(outcome.Member)?.Name);
        Assert.Single(deposed.Status.Configuration.Learners);
    }

    [Fact]
    public void Change_LeaderDiesWithoutSuccessor_IsUnknown()
    {
        ReplicaCluster cluster = new(3);
        TestNode lost = cluster.RunUntilLeader();
        TestNode asked = cluster.Followers[0];
        lost.IsPaused = true;
        ValueTask<AdminOutcome> call = asked.Replica.ChangeMembershipAsync(Newcomer, cluster.NowMs + 5000);
        cluster.Settle();
        lost.Kill();
        cluster.Nodes.Single(node => node.IsUp && node != asked).Kill();

        Assert.Equal(AdminResult.Unknown, cluster.Await(call).Result);
    }
}
