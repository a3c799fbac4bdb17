using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Cluster.Tls;
using RaftStore.Node;
using RaftStore.Raft.Membership;
using RaftStore.Testing;

namespace RaftStore.Cluster.Tests.Transport;

/// <summary>The evidence that the transport gives of a peer's death.</summary>
public sealed class DeadPeerTests : IDisposable
{
    private readonly RaftStoreTestCertificates _ca = new();
    private readonly Configuration _members = PeerNodeHarness.Members(2);
    private readonly List<PeerNodeHarness> _nodes = [];

    public void Dispose()
    {
        _nodes.ForEach(node => node.Dispose());
        _ca.Dispose();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Peer_Ends_IsReportedDown(bool hasTls)
    {
        (PeerNodeHarness one, PeerNodeHarness two) = Connect(hasTls);

        two.Dispose();

        Eventually.True(() => one.CountEvents("down") == 1, "the peer is reported down");
        Assert.Equal(1, one.CountEvents("disconnected"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Peer_ClosesItsConnectionsButResponds_IsNotReportedDown(bool hasTls)
    {
        (PeerNodeHarness one, PeerNodeHarness two) = Connect(hasTls);

        two.Disconnect();

        Eventually.True(() => one.CountEvents("disconnected") == 1, "the peer is reported disconnected");
        int connected = one.CountEvents("connected");
        Eventually.True(() => one.CountEvents("connected") > connected + 6, "the probe has had time");
        Assert.Equal(0, one.CountEvents("down"));
    }

    [Fact]
    public void Peer_ReplacedBeforeAProbeFails_IsReportedDown()
    {
        (PeerNodeHarness one, PeerNodeHarness two) = Connect(hasTls: false);

        PeerNodeHarness next = Start(2, hasTls: false);
        two.Incarnation = next.Incarnation;
        two.Disconnect();
        next.Dial();

        Eventually.True(() => one.CountEvents("down") == 1, "the new process is noticed");
    }

    private (PeerNodeHarness One, PeerNodeHarness Two) Connect(bool hasTls)
    {
        (PeerNodeHarness one, PeerNodeHarness two) = (Start(1, hasTls), Start(2, hasTls));
        one.Dial();
        two.Dial();
        foreach (PeerChannel channel in Enum.GetValues<PeerChannel>())
        {
            Eventually.True(
                () => two.Transport.Send(one.Transport.Self.Id, channel, TestFrames.Whole(100, 2)),
                "the channel is connected"
            );
        }

        Eventually.True(
            () => one.Received.Count == 3 && one.CountEvents("connected") >= 3,
            "both directions are connected"
        );
        return (one, two);
    }

    private PeerNodeHarness Start(uint id, bool hasTls)
    {
        PeerNodeHarness node = PeerNodeHarness.Listen(
            _members,
            id,
            addressOf: member => $"127.0.0.1:{PortOf(member)}",
            certificates: hasTls
                ? new TlsFiles(
                    _ca.IssueFiles($"n{id}", $"n{id}"),
                    "nodes",
                    (_, _) => [],
                    Supervisors.Strict(),
                    NullLogger.Instance
                )
                : null
        );
        lock (_nodes)
        {
            _nodes.Add(node);
        }

        return node;
    }

    private int PortOf(Member member)
    {
        lock (_nodes)
        {
            return _nodes.FindLast(node => node.Transport.Self.Id == member.Id)!.Port;
        }
    }
}
