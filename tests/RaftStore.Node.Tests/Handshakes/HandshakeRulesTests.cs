using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Tests.Handshakes;

public sealed class HandshakeRulesTests
{
    private static readonly Configuration Members = new(
    [
        new Member(new NodeId(1), "n1", "a:1", ""), new Member(new NodeId(2), "n2", "b:1", ""), new Member(new NodeId(3), "n3", "c:1", ""),
    ]);

    private static readonly PeerIdentity One = new(new ClusterId(77), new NodeId(1), "n1", "http://one", "a:1");
    private static readonly PeerIdentity Two = new(new ClusterId(77), new NodeId(2), "n2", "http://two", "b:1");

    [Theory]
    [InlineData(PeerChannel.Control)]
    [InlineData(PeerChannel.Bulk)]
    [InlineData(PeerChannel.Snapshot)]
    public void Hello_ToTheRightMember_IsAccepted(PeerChannel channel)
    {
        HandshakeRequest hello = HandshakeRules.CreateRequest(One, Members.Find(new NodeId(2))!, channel);

        HandshakeResponse welcome = HandshakeRules.Respond(hello, Two, Members);

        Assert.Equal(HandshakeRefusal.None, welcome.Refusal);
        Assert.Equal(1u, welcome.Version);
        Assert.Equal("http://two", welcome.ClientAddress);
        Assert.Equal(channel, HandshakeRules.ToChannel(hello.Channel));
        HandshakeRules.CheckResponse(welcome, hello);
    }

    public static TheoryData<string, string> Misfits => new()
    {
        { nameof(HandshakeRefusal.Cluster), "cluster" },
        { nameof(HandshakeRefusal.Target), "target id" },
        { nameof(HandshakeRefusal.Target), "target name" },
        { nameof(HandshakeRefusal.Sender), "sender id" },
        { nameof(HandshakeRefusal.Sender), "sender name" },
        { nameof(HandshakeRefusal.Sender), "sender is receiver" },
        { nameof(HandshakeRefusal.Version), "newer version" },
        { nameof(HandshakeRefusal.Version), "older version" },
        { nameof(HandshakeRefusal.Malformed), "no name" },
        { nameof(HandshakeRefusal.Malformed), "long name" },
        { nameof(HandshakeRefusal.Malformed), "versions crossed" },
        { nameof(HandshakeRefusal.Malformed), "channel" },
    };

    [Theory]
    [MemberData(nameof(Misfits))]
    public void Hello_Wrong_IsRefusedWithReason(string refusal, string misfit)
    {
        HandshakeRequest hello = Spoil(HandshakeRules.CreateRequest(One, Members.Find(new NodeId(2))!, PeerChannel.Bulk), misfit);

        HandshakeResponse welcome = HandshakeRules.Respond(hello, Two, Members);

        Assert.Equal(refusal, welcome.Refusal.ToString());
        Assert.NotEmpty(welcome.Reason);
        Assert.Equal(0ul, welcome.ClusterId);
        HandshakeException e = Assert.Throws<HandshakeException>(() => HandshakeRules.CheckResponse(welcome, hello));
        Assert.Contains(welcome.Reason, e.Message, StringComparison.Ordinal);
    }

    // It may have been added by entries that this node does not have yet. A sender that knows the cluster's id and this node's id is probably a member.
    [Fact]
    public void Hello_OfANewMemberNotKnownYet_IsAccepted()
    {
        HandshakeRequest hello = HandshakeRules.CreateRequest(new PeerIdentity(new ClusterId(77), new NodeId(4), "n4", "", "d:1"), Members.Find(new NodeId(2))!,
            PeerChannel.Control);

        HandshakeRules.CheckResponse(HandshakeRules.Respond(hello, Two, Members), hello);
        Assert.Equal("d:1", hello.PeerAddress);
    }

    [Fact]
    public void Hello_OfARemovedMember_IsRefusedAsRemoved()
    {
        Configuration without = new([.. Members.Voters.Take(2)], [], [], new NodeId(4));
        HandshakeRequest hello = HandshakeRules.CreateRequest(new PeerIdentity(new ClusterId(77), new NodeId(3), "n3", "", "c:1"), Members.Find(new NodeId(2))!,
            PeerChannel.Control);

        Assert.Equal(HandshakeRefusal.Removed, HandshakeRules.Respond(hello, Two, without).Refusal);
    }

    [Fact]
    public void Hello_OfAMemberWhileForming_IsAskedToRetry()
    {
        HandshakeRequest hello = HandshakeRules.CreateRequest(One, Members.Find(new NodeId(2))!, PeerChannel.Bulk);

        Assert.Equal(HandshakeRefusal.Forming, HandshakeRules.Respond(hello, Two with { Cluster = ClusterId.None, Id = NodeId.None }, members: null).Refusal);
    }

    [Fact]
    public void Hello_OfAFounder_IsAcceptedBeforeAndAfterFormation()
    {
        PeerIdentity founder = One with { Cluster = ClusterId.None, Id = NodeId.None };
        HandshakeRequest hello = HandshakeRules.CreateBootstrapRequest(founder, "n2");

        HandshakeRules.CheckResponse(HandshakeRules.Respond(hello, Two, members: null), hello);
        HandshakeRules.CheckResponse(HandshakeRules.Respond(hello, Two, Members), hello);
    }

    [Fact]
    public void Versions_NeighbouringReleases_UseTheLowerOne()
    {
        HandshakeRequest newer = HandshakeRules.CreateRequest(One, Members.Find(new NodeId(2))!, PeerChannel.Control) with
        {
            MaxVersion = HandshakeRules.MaxVersion + 1,
            MinVersion = HandshakeRules.MaxVersion,
        };

        HandshakeResponse welcome = HandshakeRules.Respond(newer, Two, Members);

        Assert.Equal(HandshakeRules.MaxVersion, welcome.Version);
        HandshakeRules.CheckResponse(welcome, newer);
    }

    [Theory]
    [InlineData("name")]
    [InlineData("id")]
    [InlineData("cluster")]
    [InlineData("version")]
    public void Welcome_FromAnotherNode_IsRefused(string misfit)
    {
        HandshakeRequest hello = HandshakeRules.CreateRequest(One, Members.Find(new NodeId(2))!, PeerChannel.Control);
        HandshakeResponse welcome = HandshakeRules.Respond(hello, Two, Members);
        HandshakeResponse other = misfit switch
        {
            "name" => welcome with { Name = "n3" },
            "id" => welcome with { NodeId = 3 },
            "cluster" => welcome with { ClusterId = 78 },
            _ => welcome with { Version = HandshakeRules.MaxVersion + 1 },
        };

        Assert.Throws<HandshakeException>(() => HandshakeRules.CheckResponse(other, hello));
    }

    private static HandshakeRequest Spoil(HandshakeRequest hello, string misfit) => misfit switch
    {
        "cluster" => hello with { ClusterId = hello.ClusterId + 1 },
        "target id" => hello with { TargetId = 3 },
        "target name" => hello with { TargetName = "n3" },
        "sender id" => hello with { SenderId = 0 },
        "sender name" => hello with { SenderName = "n9" },
        "sender is receiver" => hello with { SenderId = 2, SenderName = "n2" },
        "newer version" => hello with { MinVersion = HandshakeRules.MaxVersion + 1, MaxVersion = HandshakeRules.MaxVersion + 1 },
        "older version" => hello with { MinVersion = HandshakeRules.MinVersion - 1, MaxVersion = HandshakeRules.MinVersion - 1 },
        "no name" => hello with { SenderName = "" },
        "long name" => hello with { SenderName = new string('n', 65) },
        "versions crossed" => hello with { MinVersion = hello.MaxVersion + 1 },
        "channel" => hello with { Channel = (HandshakeChannel)42 },
        _ => throw new ArgumentOutOfRangeException(nameof(misfit), misfit, "An unknown misfit."),
    };
}
