using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Node.Tests.Handshakes;

public sealed class HandshakeRulesTests
{
    private static readonly Configuration Members = new([
        new Member(N1, "n1", "a:1", ""),
        new Member(N2, "n2", "b:1", ""),
        new Member(N3, "n3", "c:1", ""),
    ]);

    private static readonly PeerIdentity One = new(new ClusterId(77), N1, "n1", "http://one", "a:1");
    private static readonly PeerIdentity Two = new(new ClusterId(77), N2, "n2", "http://two", "b:1");

    [Theory]
    [InlineData(PeerChannel.Control)]
    [InlineData(PeerChannel.Bulk)]
    [InlineData(PeerChannel.Snapshot)]
    public void Request_ToTheRightMember_IsAccepted(PeerChannel channel)
    {
        HandshakeRequest request = HandshakeRules.CreateRequest(One, Members.Find(N2)!, channel);

        HandshakeResponse response = HandshakeRules.Respond(request, Two, Members);

        Assert.Equal(HandshakeRefusal.None, response.Refusal);
        Assert.Equal(HandshakeRules.MaxVersion, response.Version);
        Assert.Equal("http://two", response.ClientAddress);
        Assert.Equal(channel, HandshakeRules.ToChannel(request.Channel));
        HandshakeRules.CheckResponse(response, request);
    }

    [Fact]
    public void Request_FromAMemberThatWasNamedWhileThisNodeWasDown_IsAccepted()
    {
        Configuration outdated = new([new Member(N1, "a:1", "a:1", ""), Members.Find(N2)!]);
        HandshakeRequest request = HandshakeRules.CreateRequest(One, Members.Find(N2)!, PeerChannel.Control);

        Assert.Equal(HandshakeRefusal.None, HandshakeRules.Respond(request, Two, outdated).Refusal);
    }

    public static TheoryData<string, string> Misfits =>
        new()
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
    public void Request_Wrong_IsRefusedWithReason(string refusal, string misfit)
    {
        HandshakeRequest request = Spoil(
            HandshakeRules.CreateRequest(One, Members.Find(N2)!, PeerChannel.Bulk),
            misfit
        );

        HandshakeResponse response = HandshakeRules.Respond(request, Two, Members);

        Assert.Equal(refusal, response.Refusal.ToString());
        Assert.NotEmpty(response.Reason);
        Assert.Equal(0ul, response.ClusterId);
        HandshakeException e = Assert.Throws<HandshakeException>(() => HandshakeRules.CheckResponse(response, request));
        Assert.Contains(response.Reason, e.Message);
    }

    // It may have been added by entries that this node does not have yet. A sender that knows the cluster's id and this
    // node's id is probably a member.
    [Fact]
    public void Request_OfANewMemberNotKnownYet_IsAccepted()
    {
        HandshakeRequest request = HandshakeRules.CreateRequest(
            new PeerIdentity(new ClusterId(77), N4, "n4", "", "d:1"),
            Members.Find(N2)!,
            PeerChannel.Control
        );

        HandshakeRules.CheckResponse(HandshakeRules.Respond(request, Two, Members), request);
        Assert.Equal("d:1", request.PeerAddress);
    }

    // https://github.com/hashicorp/consul/issues/8118
    [Theory]
    [InlineData(true, HandshakeRefusal.Evicted)]
    [InlineData(false, HandshakeRefusal.Busy)]
    public void Request_OfAnEvictedMember_MayJoinAgainOnlyWithAQuorum(bool hasLeader, HandshakeRefusal refusal)
    {
        HandshakeRequest request = HandshakeRules.CreateRequest(One, Members.Find(Two.Id)!, PeerChannel.Control);
        Configuration without = new([Members.Find(Two.Id)!]) { Evicted = [One.Id] };

        Assert.Equal(refusal, HandshakeRules.Respond(request, Two, without, hasLeader: hasLeader).Refusal);
    }

    [Fact]
    public void Request_OfARemovedMember_IsRefusedAsRemoved()
    {
        Configuration without = new([.. Members.Voters.Take(2)], [], [], N4);
        HandshakeRequest request = HandshakeRules.CreateRequest(
            new PeerIdentity(new ClusterId(77), N3, "n3", "", "c:1"),
            Members.Find(N2)!,
            PeerChannel.Control
        );

        Assert.Equal(HandshakeRefusal.Removed, HandshakeRules.Respond(request, Two, without).Refusal);
    }

    [Fact]
    public void Request_OfAMemberWhileForming_IsAskedToRetry()
    {
        HandshakeRequest request = HandshakeRules.CreateRequest(One, Members.Find(N2)!, PeerChannel.Bulk);

        Assert.Equal(
            HandshakeRefusal.Forming,
            HandshakeRules
                .Respond(request, Two with { Cluster = ClusterId.None, Id = NodeId.None }, members: null)
                .Refusal
        );
    }

    [Fact]
    public void Request_OfAnInitialMember_IsAcceptedBeforeAndAfterBootstrap()
    {
        PeerIdentity initial = One with { Cluster = ClusterId.None, Id = NodeId.None };
        HandshakeRequest request = HandshakeRules.CreateBootstrapRequest(initial, "n2");

        HandshakeRules.CheckResponse(HandshakeRules.Respond(request, Two, members: null), request);
        HandshakeRules.CheckResponse(HandshakeRules.Respond(request, Two, Members), request);
    }

    [Fact]
    public void Versions_NeighbouringReleases_UseTheLowerOne()
    {
        HandshakeRequest newer = HandshakeRules.CreateRequest(One, Members.Find(N2)!, PeerChannel.Control) with
        {
            MaxVersion = HandshakeRules.MaxVersion + 1,
            MinVersion = HandshakeRules.MaxVersion,
        };

        HandshakeResponse response = HandshakeRules.Respond(newer, Two, Members);

        Assert.Equal(HandshakeRules.MaxVersion, response.Version);
        HandshakeRules.CheckResponse(response, newer);
    }

    [Theory]
    [InlineData("name")]
    [InlineData("id")]
    [InlineData("cluster")]
    [InlineData("version")]
    public void Response_FromAnotherNode_IsRefused(string misfit)
    {
        HandshakeRequest request = HandshakeRules.CreateRequest(One, Members.Find(N2)!, PeerChannel.Control);
        HandshakeResponse response = HandshakeRules.Respond(request, Two, Members);
        HandshakeResponse other = misfit switch
        {
            "name" => response with { Name = "n3" },
            "id" => response with { NodeId = 3 },
            "cluster" => response with { ClusterId = 78 },
            _ => response with { Version = HandshakeRules.MaxVersion + 1 },
        };

        Assert.Throws<HandshakeException>(() => HandshakeRules.CheckResponse(other, request));
    }

    private static HandshakeRequest Spoil(HandshakeRequest request, string misfit) =>
        misfit switch
        {
            "cluster" => request with { ClusterId = request.ClusterId + 1 },
            "target id" => request with { TargetId = 3 },
            "target name" => request with { TargetName = "n3" },
            "sender id" => request with { SenderId = 0 },
            "sender name" => request with { SenderName = "n9" },
            "sender is receiver" => request with { SenderId = 2, SenderName = "n2" },
            "newer version" => request with
            {
                MinVersion = HandshakeRules.MaxVersion + 1,
                MaxVersion = HandshakeRules.MaxVersion + 1,
            },
            "older version" => request with
            {
                MinVersion = HandshakeRules.MinVersion - 1,
                MaxVersion = HandshakeRules.MinVersion - 1,
            },
            "no name" => request with { SenderName = "" },
            "long name" => request with { SenderName = new string('n', 65) },
            "versions crossed" => request with { MinVersion = request.MaxVersion + 1 },
            "channel" => request with { Channel = (HandshakeChannel)42 },
            _ => throw new ArgumentOutOfRangeException(nameof(misfit), misfit, "An unknown misfit."),
        };
}
