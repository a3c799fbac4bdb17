using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Tests.Membership;

public sealed class PlacementPublisherTests
{
    [Fact]
    public void Start_WithoutPlacement_WritesNoConfiguration()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        cluster.Run(3000);

        Assert.Equal(0, cluster.Leader.Replica.Core.ConfigurationIndex);
    }

    [Fact]
    public void Restart_WithOtherFlags_ReplacesAndRemovesThePlacement()
    {
        (string Zone, int Priority) flags = ("a", -1);
        ReplicaCluster cluster = new(3, options =>
            options.Raft.Id.Value == 2 ? options with { Placement = new(flags.Zone, flags.Priority) } : options
        );
        foreach ((string, int) next in new[] { ("a", -1), ("b", -1), ("b", -2), ("", 0) })
        {
            flags = next;
            cluster[2].Kill();
            cluster[2].Start();

            cluster.RunUntil(
                () =>
                    cluster[1].Status.AppliedConfiguration.Members[1] is var listed
                    && (listed.Zone, listed.LeaderPriority) == next,
                $"{next}"
            );
        }

        Assert.Equal(1, ConfigurationCodec.Encode(cluster[1].Status.AppliedConfiguration)[0]);
    }

    [Fact]
    public void Placement_FirstRequestIsLost_IsPublishedLater()
    {
        string zone = "";
        ReplicaCluster cluster = new(3, options => options with { Placement = new(zone) });
        TestNode leader = cluster.RunUntilLeader();
        TestNode moved = cluster.Followers[0];
        zone = "b";
        moved.Kill();
        cluster.Filter = (from, _, _, _) => from != moved.Id;
        moved.Start();
        cluster.Run(10_000);
        Assert.Equal("", leader.Status.AppliedConfiguration.Find(moved.Id)!.Zone);

        cluster.Filter = null;

        cluster.RunUntil(() => leader.Status.AppliedConfiguration.Find(moved.Id)!.Zone == "b", "the zone is published");
    }

    [Fact]
    public void Change_WhileEveryNodePublishes_Succeeds()
    {
        ReplicaCluster cluster = new(7, options => options with { Placement = new("a") });
        cluster.CreepUntil(() => cluster.LeaderOrNull is { } leader && leader.Replica.Core.ConfigurationIndex > 0);
        LearnerAddition added = new("n9", "h:9", "", AutoPromote: true, NodeId.None, Instance: 0)
        {
            Placement = new("b", -3),
            IsReadReplica = true,
        };

        AdminOutcome outcome = cluster.Await(
            cluster.Followers[0].Replica.ChangeMembershipAsync(added, cluster.NowMs + 2000)
        );

        Assert.Equal(AdminResult.Done, outcome.Result);
        Assert.True(
            cluster.Leader.Status.Configuration.Find(outcome.Member)
                is { Zone: "b", LeaderPriority: -3, IsReadReplica: true, AutoPromote: false }
        );
    }
}
