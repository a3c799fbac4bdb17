using System.Net.Sockets;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Services.Members;

namespace RaftStore.Cluster.Tests.Transport;

public sealed class ProbeClientTests
{
    private static readonly PeerIdentity Asker = new(ClusterId.None, NodeId.None, "n4", "http://n4", "127.0.0.1:4");

    [Fact]
    public void Ask_FormedNode_IdentifiesItself()
    {
        using PeerNodeHarness node = PeerNodeHarness.Listen(PeerNodeHarness.Members(2), 1);

        PeerInfo found = ProbeClient.Ask(Asker, $"127.0.0.1:{node.Port}", 10_000, new PeerSockets(node.Meter));

        Assert.Equal(
            ("n1", NodeStage.Formed, PeerNodeHarness.Cluster, N1),
            (found.Name, found.Stage, found.Cluster, found.Id)
        );
        Assert.Equal(0, node.Meter.Snapshot.HandshakesRefused);
        Assert.Empty(node.Received);
    }

    [Fact]
    public void Response_WithEveryField_RoundTrips()
    {
        PeerInfo said = new()
        {
            Name = "n2",
            Stage = NodeStage.Discovering,
            Incarnation = 5,
            PeerAddress = "127.0.0.2:7500",
            ClientAddress = "http://127.0.0.2:7400",
            Instance = 9,
            Expect = 3,
            InitialMembers = InitialCluster.Create([("n1", "a:1"), ("n2", "b:2")]),
            IsFirm = true,
            UnboundAddresses = ["fd00::2"],
            Evicted = [new NodeId(7)],
            ExpectsSender = true,
        };

        PeerInfo heard = ProbeResponse.Parse(ProbeResponse.Create(said, HandshakeRules.MaxVersion));

        Assert.True(InitialCluster.AreEqual(said.InitialMembers, heard.InitialMembers!));
        Assert.Equal(said.UnboundAddresses, heard.UnboundAddresses);
        Assert.Equal<NodeId>(said.Evicted, heard.Evicted);
        Assert.Equal(
            said,
            heard with
            {
                InitialMembers = said.InitialMembers,
                UnboundAddresses = said.UnboundAddresses,
                Evicted = said.Evicted,
            }
        );
    }

    [Fact]
    public async Task Probe_NoNodeListening_SaysWhy()
    {
        Requires.Unix("a reset discards the unread response there");
        using TcpListener web = Ports.Listen();
        Task responding = Task.Run(async () =>
        {
            using Socket socket = await web.AcceptSocketAsync();
            socket.Send("HTTP/1.1 400 Bad Request\r\n\r\n"u8);
            await socket.ReceiveAsync(new byte[1]);
        });

        PeerProbeResult wrong = await PeerProbeResult.AskAsync(
            Asker,
            web.LocalEndpoint.ToString()!,
            10_000,
            new PeerSockets(new PeerCounterCollector())
        );
        await responding;
        web.Stop();
        PeerProbeResult nobody = await PeerProbeResult.AskAsync(
            Asker,
            web.LocalEndpoint.ToString()!,
            10_000,
            new PeerSockets(new PeerCounterCollector())
        );

        Assert.Null(wrong.Node);
        Assert.Contains("not those of a RaftStore peer", wrong.Error);
        Assert.Null(nobody.Node);
        Assert.NotEmpty(nobody.Error);
    }

    [Theory]
    [InlineData("n4", NodeStage.Joining, 0UL, 7UL, null)]
    [InlineData("n4", NodeStage.Discovering, 0UL, 0UL, null)]
    [InlineData("n4", NodeStage.Joining, 0UL, 8UL, "a different n4")]
    [InlineData("n5", NodeStage.Joining, 0UL, 7UL, "n5 responds")]
    [InlineData("n4", NodeStage.Forming, 0UL, 0UL, "is bootstrapping its own cluster")]
    [InlineData("n4", NodeStage.Formed, 1UL, 0UL, "has its old data")]
    [InlineData("n4", NodeStage.Formed, 2UL, 0UL, "of cluster 0000000000000002")]
    public void JudgeNew_EachResponse_AcceptsOnlyAnEmptyNode(
        string name,
        NodeStage stage,
        ulong cluster,
        ulong instance,
        string? reason
    )
    {
        PeerInfo found = new()
        {
            Name = name,
            Stage = stage,
            Incarnation = 1,
            Cluster = new ClusterId(cluster),
            Instance = instance,
        };

        string? judged = MemberReachability.EvaluateNew(found, "n4", instance: 7, new ClusterId(1));

        Assert.Equal(reason is null, judged is null);
        Assert.Contains(reason ?? "", judged ?? "");
    }
}
