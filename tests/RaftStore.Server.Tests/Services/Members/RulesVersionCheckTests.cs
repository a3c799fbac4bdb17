using RaftStore.Kv;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Services.Members;

namespace RaftStore.Services.Tests.Members;

/// <summary>The checks that keep a build out of a cluster whose rules it lacks.</summary>
public sealed class RulesVersionCheckTests
{
    private const RulesVersion Newer = RulesVersion.Latest + 1;

    private static readonly Configuration Members = InitialCluster.Create([
        ("n1", "h:1"),
        ("n2", "h:2"),
        ("n3", "h:3"),
    ]);

    [Fact]
    public void Finalize_OneMemberIsOlderAndOneIsDown_NamesBoth()
    {
        Dictionary<NodeId, RulesVersion> supported = new()
        {
            [Members.Members[0].Id] = Newer,
            [Members.Members[1].Id] = RulesVersion.Latest,
        };

        Assert.Contains(
            $"n2 supports only version {RulesVersion.Latest:D}, and n3 does not respond",
            UpgradeService.Refusal(Members, supported, Newer)!.Detail
        );
    }

    [Fact]
    public void Finalize_AllMembersAreUpgraded_IsAllowed() =>
        Assert.Null(
            UpgradeService.Refusal(Members, Members.Members.ToDictionary(member => member.Id, _ => Newer), Newer)
        );

    [Fact]
    public void Join_BuildLacksTheActiveRules_IsRefused()
    {
        PeerInfo joining = new()
        {
            Name = "n4",
            Stage = NodeStage.Unknown,
            Incarnation = 1,
            MaxRulesVersion = RulesVersion.Latest,
        };

        Assert.Null(MemberReachability.TooOld(joining, RulesVersion.Latest));
        Assert.Contains("The build of n4 is too old", MemberReachability.TooOld(joining, Newer)!.Detail);
    }
}
