using RaftStore.Cluster.Hosting;
using RaftStore.Node.Handshakes;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Cluster.Tests.Hosting;

public sealed class AddressPublisherTests
{
    [Theory]
    [InlineData("a:1", "http://a:2", "a:1", "http://a:2", null, null)]
    [InlineData("a:1", "http://a:2", "A:1", "http://A:2", null, null)]
    [InlineData("a:1", "", "a:1", "http://a:2", null, null)]
    [InlineData("a:1", "", "b:1", "http://b:2", "b:1", "http://b:2")]
    [InlineData("a:1", "http://a:2", "b:1", "http://a:2", "b:1", null)]
    [InlineData("a:1", "http://a:2", "a:1", "http://b:2", null, "http://b:2")]
    [InlineData("a:1", "http://a:2", "a:0", "http://a:0", null, null)]
    public void FindChange_OutdatedAddresses_ContainsOnlyThose(
        string hasPeer,
        string hasClient,
        string peer,
        string client,
        string? newPeer,
        string? newClient
    )
    {
        Configuration members = new([new Member(N1, "n1", hasPeer, hasClient), new Member(N2, "n2", "c:1", "")]);

        MemberUpdate? change = AddressPublisher.FindChange(
            new PeerIdentity(new ClusterId(7), N1, "n1", client, peer),
            members
        );

        Assert.Equal((newPeer, newClient), (change?.PeerAddress, change?.ClientAddress));
        Assert.Equal(newPeer is null && newClient is null, change is null);
    }

    [Fact]
    public void FindChange_NotAMember_IsNull() =>
        Assert.Null(
            AddressPublisher.FindChange(
                new PeerIdentity(new ClusterId(7), N3, "n3", "http://c:2", "c:1"),
                new Configuration([new Member(N1, "n1", "a:1", "")])
            )
        );
}
