using RaftStore.Node.Bootstrap;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage;

namespace RaftStore.Node.Tests.Bootstrap;

public sealed class BootstrapStateTests
{
    private static readonly Configuration Three = InitialCluster.Create([("n1", "n1:1"), ("n2", "n2:1"), ("n3", "n3:1")]);
    private static readonly PeerInfo Self = new() { Name = "n1", Stage = NodeStage.Unknown, Incarnation = 11, PeerAddress = "n1:1", ClientAddress = "http://n1" };
    private static readonly DiscoveryStep Found = new(DiscoveryAction.Bootstrap, "", Three);
    private static readonly DiscoveryStep Release = new(DiscoveryAction.Release, "", null);

    [Fact]
    public void State_EmptyNodeDiscovering_ReportsItsListAndNumber()
    {
        BootstrapState course = new(Self, Search(), identity: null, given: null);

        PeerInfo said = course.RespondToProbe("n2", "n2:1", 0);

        Assert.Equal((NodeStage.Discovering, 3, false), (said.Stage, said.Expect, said.IsFirm));
        Assert.Null(course.InitialMembers);
    }

    [Fact]
    public void State_ReleasedBeforeDurable_MayBootstrapAnotherList()
    {
        BootstrapState course = new(Self, Search(), identity: null, given: null);

        Assert.Equal(BootstrapTransition.Start, course.Handle(Found));
        Assert.Equal(BootstrapTransition.None, course.Handle(Found));
        Assert.Equal(BootstrapTransition.Abort, course.Handle(Release));
        course.BootstrapAborted();

        Assert.Null(course.InitialMembers);
        Assert.Equal(NodeStage.Discovering, course.RespondToProbe("n2", "n2:1", 0).Stage);
        Assert.Equal(BootstrapTransition.Start, course.Handle(Found));
    }

    [Fact]
    public void State_ReleasedAfterDurable_KeepsItsList()
    {
        PeerDiscovery search = Search();
        BootstrapState course = new(Self, search, identity: null, given: null);
        course.Handle(Found);
        course.IdentityWritten(Forming());
        course.Handle(Release);
        course.BootstrapAborted();

        DiscoveryStep next = search.CompleteRound([], [], "", 0);

        Assert.Equal(DiscoveryAction.Bootstrap, next.Action);
        Assert.True(InitialCluster.AreEqual(Three, next.InitialMembers!));
        Assert.Equal(BootstrapTransition.Start, course.Handle(next));
    }

    [Fact]
    public void State_DurableListAtStart_IsKept()
    {
        PeerDiscovery search = Search();
        BootstrapState course = new(Self, search, Forming(), given: null);

        PeerInfo said = course.RespondToProbe("n2", "n2:1", 0);

        Assert.Equal((NodeStage.Forming, true), (said.Stage, said.IsFirm));
        Assert.True(InitialCluster.AreEqual(Three, said.InitialMembers!));
        Assert.Equal(DiscoveryAction.Bootstrap, search.CompleteRound([], [], "", 0).Action);
    }

    [Fact]
    public void InitialMembers_BeforeFormed_AreTheConfiguredList()
    {
        Configuration other = InitialCluster.Create([("n1", "n1:1"), ("n4", "n4:1")]);

        Assert.Same(other, new BootstrapState(Self, search: null, Forming(), other).InitialMembers);
        Assert.True(InitialCluster.AreEqual(Three, new BootstrapState(Self, search: null, Forming() with { State = BootstrapPhase.Formed }, other).InitialMembers!));
    }

    [Fact]
    public void State_Joining_AsksOnceWithItsInstance()
    {
        BootstrapState course = new(Self, Search(), identity: null, given: null);
        DiscoveryStep join = new(DiscoveryAction.Join, "", null, ["http://n2"]);

        Assert.Equal(BootstrapTransition.Join, course.Handle(join));
        course.Joining(77);

        PeerInfo said = course.RespondToProbe("n2", "n2:1", 0);
        Assert.Equal((NodeStage.Joining, 77UL), (said.Stage, said.Instance));
        Assert.Equal(BootstrapTransition.None, course.Handle(join));
    }

    [Fact]
    public void State_Over_ReportsTheMember()
    {
        BootstrapState course = new(Self, Search(), Forming() with { State = BootstrapPhase.Formed }, given: null);

        course.BecameMember(new ClusterId(5), new NodeId(1));

        PeerInfo said = course.RespondToProbe("n2", "n2:1", 0);
        Assert.Equal((NodeStage.Formed, new ClusterId(5), new NodeId(1), "http://n1"), (said.Stage, said.Cluster, said.Id, said.ClientAddress));
    }

    private static PeerDiscovery Search() => new("n1", "n1:1", life: 11, expect: 3);

    private static NodeIdentity Forming() => new(new ClusterId(5), new NodeId(1), "n1", BootstrapPhase.Forming, Three);
}
