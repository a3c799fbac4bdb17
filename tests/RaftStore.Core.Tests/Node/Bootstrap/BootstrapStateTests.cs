using RaftStore.Node.Bootstrap;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage;

namespace RaftStore.Node.Tests.Bootstrap;

public sealed class BootstrapStateTests
{
    private static readonly Configuration Three = InitialCluster.Create([
        ("n1", "n1:1"),
        ("n2", "n2:1"),
        ("n3", "n3:1"),
    ]);
    private static readonly PeerInfo Self = new()
    {
        Name = "n1",
        Stage = NodeStage.Unknown,
        Incarnation = 11,
        PeerAddress = "n1:1",
        ClientAddress = "http://n1",
    };
    private static readonly DiscoveryStep Found = new(DiscoveryAction.Bootstrap, "", Three);
    private static readonly DiscoveryStep Release = new(DiscoveryAction.Release, "", null);

    [Fact]
    public void State_EmptyNodeDiscovering_ReportsItsListAndNumber()
    {
        BootstrapState state = new(Self, Discovery(), identity: null, configured: null);

        PeerInfo said = state.RespondToProbe("n2", "n2:1", 0);

        Assert.Equal((NodeStage.Discovering, 3, false), (said.Stage, said.Expect, said.IsFirm));
        Assert.Null(state.InitialMembers);
    }

    [Fact]
    public void State_ReleasedBeforeDurable_MayBootstrapAnotherList()
    {
        BootstrapState state = new(Self, Discovery(), identity: null, configured: null);

        Assert.Equal(BootstrapTransition.Start, state.Handle(Found));
        Assert.Equal(BootstrapTransition.None, state.Handle(Found));
        Assert.Equal(BootstrapTransition.Abort, state.Handle(Release));
        state.BootstrapAborted();

        Assert.Null(state.InitialMembers);
        Assert.Equal(NodeStage.Discovering, state.RespondToProbe("n2", "n2:1", 0).Stage);
        Assert.Equal(BootstrapTransition.Start, state.Handle(Found));
    }

    [Fact]
    public void State_ReleasedAfterDurable_KeepsItsList()
    {
        PeerDiscovery discovery = Discovery();
        BootstrapState state = new(Self, discovery, identity: null, configured: null);
        state.Handle(Found);
        state.IdentityWritten(Forming());
        state.Handle(Release);
        state.BootstrapAborted();

        DiscoveryStep next = discovery.CompleteRound([], [], "", 0);

        Assert.Equal(DiscoveryAction.Bootstrap, next.Action);
        Assert.True(InitialCluster.AreEqual(Three, next.InitialMembers!));
        Assert.Equal(BootstrapTransition.Start, state.Handle(next));
    }

    [Fact]
    public void State_DurableListAtStart_IsKept()
    {
        PeerDiscovery discovery = Discovery();
        BootstrapState state = new(Self, discovery, Forming(), configured: null);

        PeerInfo said = state.RespondToProbe("n2", "n2:1", 0);

        Assert.Equal((NodeStage.Forming, true), (said.Stage, said.IsFirm));
        Assert.True(InitialCluster.AreEqual(Three, said.InitialMembers!));
        Assert.Equal(DiscoveryAction.Bootstrap, discovery.CompleteRound([], [], "", 0).Action);
    }

    [Fact]
    public void InitialMembers_BeforeFormed_AreTheConfiguredList()
    {
        Configuration other = InitialCluster.Create([("n1", "n1:1"), ("n4", "n4:1")]);

        Assert.Same(other, new BootstrapState(Self, discovery: null, Forming(), other).InitialMembers);
        Assert.True(
            InitialCluster.AreEqual(
                Three,
                new BootstrapState(
                    Self,
                    discovery: null,
                    Forming() with
                    {
                        State = BootstrapPhase.Formed,
                    },
                    other
                ).InitialMembers!
            )
        );
    }

    [Fact]
    public void State_Joining_AsksOnceWithItsInstance()
    {
        BootstrapState state = new(Self, Discovery(), identity: null, configured: null);
        DiscoveryStep join = new(DiscoveryAction.Join, "", null, ["http://n2"]);

        Assert.Equal(BootstrapTransition.Join, state.Handle(join));
        state.Joining(77);

        PeerInfo said = state.RespondToProbe("n2", "n2:1", 0);
        Assert.Equal((NodeStage.Joining, 77UL), (said.Stage, said.Instance));
        Assert.Equal(BootstrapTransition.None, state.Handle(join));
    }

    [Fact]
    public void State_Over_ReportsTheMember()
    {
        BootstrapState state = new(
            Self,
            Discovery(),
            Forming() with
            {
                State = BootstrapPhase.Formed,
            },
            configured: null
        );

        state.BecameMember(new ClusterId(5), N1);

        PeerInfo said = state.RespondToProbe("n2", "n2:1", 0);
        Assert.Equal(
            (NodeStage.Formed, new ClusterId(5), N1, "http://n1"),
            (said.Stage, said.Cluster, said.Id, said.ClientAddress)
        );
    }

    private static PeerDiscovery Discovery() => new("n1", "n1:1", incarnation: 11, expect: 3);

    private static NodeIdentity Forming() => new(new ClusterId(5), N1, "n1", BootstrapPhase.Forming, Three);
}
