using System.Net.Sockets;
using System.Text;
using RaftStore.Cluster.Transport;
using RaftStore.Node;
using RaftStore.Node.Messages;

namespace RaftStore.Cluster.Tests.Transport;

/// <summary>What non-members and damaged peers can do on the peer port: nothing.</summary>
public sealed class PeerAcceptorTests
{
    private static readonly PeerLimits Hasty = PeerNodeHarness.Limits with { AcceptTimeoutMs = 200 };

    [Fact]
    public void Port_HelloOfAMember_IsAcceptedAndFramesDelivered()
    {
        using PeerNodeHarness node = Start();
        using Socket socket = node.Connect();

        socket.Send(HandshakeFrames.Encode(node.HelloFrom(2, PeerChannel.Bulk)));
        Assert.Equal(HandshakeRefusal.None, PeerNodeHarness.ReadResponse(socket).Refusal);
        socket.Send(TestFrames.Make(100, 1));

        Eventually.True(() => node.Received.Count == 1, "the frame is delivered");
        Assert.Equal("http://n2", node.Transport.Peers.ClientAddresses[new(2)]);
        Assert.Equal(0, node.Meter.Snapshot.HandshakesRefused);
    }

    [Fact]
    public void Port_HelloCutAtEveryByte_IsClosedAndChangesNothing()
    {
        using PeerNodeHarness node = Start();
        byte[] hello = HandshakeFrames.Encode(node.HelloFrom(2, PeerChannel.Control));
        for (int cut = 0; cut < hello.Length; cut++)
        {
            using Socket socket = node.Connect();
            socket.Send(hello.AsSpan(0, cut));
            socket.Shutdown(SocketShutdown.Send);
            Assert.True(PeerNodeHarness.IsClosedByOtherSide(socket), $"a hello cut after {cut} bytes");
        }

        // A connection without a single byte is a port check, and is not counted.
        Eventually.True(() => node.Meter.Snapshot.HandshakesRefused == hello.Length - 1, "every cut hello is counted");
        AssertUnchanged(node);
    }

    [Fact]
    public void Port_AnyFlippedByteInAHello_IsRefused()
    {
        using PeerNodeHarness node = Start();
        byte[] hello = HandshakeFrames.Encode(node.HelloFrom(2, PeerChannel.Control));
        for (int i = 0; i < hello.Length; i++)
        {
            byte[] damaged = (byte[])hello.Clone();
            damaged[i] ^= 0x5A;
            using Socket socket = node.Connect();
            socket.Send(damaged);
            socket.Shutdown(SocketShutdown.Send);
            Assert.True(PeerNodeHarness.IsClosedByOtherSide(socket), $"byte {i} flipped");
        }

        Eventually.True(() => node.Meter.Snapshot.HandshakesRefused == hello.Length, "every damaged hello is counted");
        AssertUnchanged(node);
    }

    [Theory]
    [InlineData("GET /v1/status HTTP/1.1\r\nHost: x\r\n\r\n")]
    [InlineData("DELETE /v1/kv/a HTTP/1.1\r\nHost: x\r\n\r\n")]
    public void Port_HttpRequest_IsToldTheRightPort(string request)
    {
        using PeerNodeHarness node = Start();
        using Socket socket = node.Connect();

        socket.Send(Encoding.ASCII.GetBytes(request));
        using StreamReader reader = new(new NetworkStream(socket));
        string response = reader.ReadToEnd();

        Assert.StartsWith("HTTP/1.1 400 ", response);
        Assert.Contains("--listen", response);
    }

    [Fact]
    public void Port_RandomBytesAndForeignProtocols_AreClosedAndCounted()
    {
        using PeerNodeHarness node = Start();
        Random random = new(1);
        byte[] noise = new byte[10_000];
        random.NextBytes(noise);
        byte[][] nonMembers =
        [
            noise,
            [0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00, 0x01, 0xFC, 0x03, 0x03, 0x00],
            TestFrames.Make(1000, 1),
            Announce(length: uint.MaxValue),
            Announce(length: HandshakeFrames.MaxRequestBytes + 1),
        ];
        foreach (byte[] nonMember in nonMembers)
        {
            using Socket socket = node.Connect();
            socket.Send(nonMember);
            Assert.True(PeerNodeHarness.IsClosedByOtherSide(socket));
        }

        Eventually.True(
            () => node.Meter.Snapshot.HandshakesRefused == nonMembers.Length,
            "every non-member is counted"
        );
        AssertUnchanged(node);
    }

    [Theory]
    [InlineData("cluster", HandshakeRefusal.Cluster)]
    [InlineData("target", HandshakeRefusal.Target)]
    [InlineData("sender", HandshakeRefusal.Sender)]
    public void Port_WrongHello_IsRefusedWithReason(string misfit, HandshakeRefusal refusal)
    {
        Requires.Unix("a reset discards the unread response there");
        using PeerNodeHarness node = Start();
        HandshakeRequest fitting = node.HelloFrom(2, PeerChannel.Control);
        HandshakeRequest hello = misfit switch
        {
            "cluster" => fitting with { ClusterId = fitting.ClusterId + 1 },
            "target" => fitting with { TargetName = "n3" },
            "sender" => fitting with { SenderName = "n3" },
            _ => fitting,
        };
        using Socket socket = node.Connect();

        socket.Send([.. HandshakeFrames.Encode(hello), .. TestFrames.Make(64, 1)]);

        Assert.Equal(refusal, PeerNodeHarness.ReadResponse(socket).Refusal);
        Assert.True(PeerNodeHarness.IsClosedByOtherSide(socket));
        Eventually.True(() => node.Meter.Snapshot.HandshakesRefused == 1, "the refusal is counted");
        AssertUnchanged(node);
    }

    [Fact]
    public void Port_HelloTooSlow_IsClosedAtTheDeadline()
    {
        using PeerNodeHarness node = Start(Hasty);
        byte[] hello = HandshakeFrames.Encode(node.HelloFrom(2, PeerChannel.Control));
        using Socket socket = node.Connect();
        int sent = 0;

        // One byte at a time, with short pauses, and never the last one: only a deadline for the whole hello ends this.
        Eventually.True(
            () =>
            {
                if (sent < hello.Length - 1)
                {
                    socket.Send(hello.AsSpan(sent++, 1));
                }

                return node.Meter.Snapshot.HandshakesRefused == 1;
            },
            "the trickle is cut off"
        );
        Assert.True(PeerNodeHarness.IsClosedByOtherSide(socket));
        AssertUnchanged(node);
    }

    [Fact]
    public void Port_FullOfSilentNonMembers_StillAcceptsAMember()
    {
        using PeerNodeHarness node = Start();
        List<Socket> silent = [];
        try
        {
            for (int i = 0; i < PeerLimits.MaxHandshakes; i++)
            {
                silent.Add(node.Connect());
            }

            Eventually.True(
                () => node.Meter.Snapshot.ConnectionsOpen == PeerLimits.MaxHandshakes,
                "all allowed handshakes are open"
            );
            using Socket member = Welcomed(node, PeerChannel.Control);

            Assert.True(PeerNodeHarness.IsClosedByOtherSide(silent[0]));
            Eventually.True(() => node.Meter.Snapshot.HandshakesRefused == 1, "the oldest is counted, and no other");
            Assert.Equal(PeerLimits.MaxHandshakes, node.Meter.Snapshot.ConnectionsOpen);
        }
        finally
        {
            silent.ForEach(socket => socket.Dispose());
        }

        Eventually.True(() => node.Meter.Snapshot.ConnectionsOpen == 0, "nothing is left open");
    }

    [Fact]
    public void Port_SecondConnectionForAChannel_ReplacesTheFirst()
    {
        using PeerNodeHarness node = Start();
        using Socket first = Welcomed(node, PeerChannel.Control);
        using Socket other = Welcomed(node, PeerChannel.Bulk);
        using Socket second = Welcomed(node, PeerChannel.Control);

        Assert.True(PeerNodeHarness.IsClosedByOtherSide(first));
        second.Send(TestFrames.Make(50, 1));
        other.Send(TestFrames.Make(50, 2));
        Eventually.True(() => node.Received.Count == 2, "the channels that stand deliver");
    }

    // Only a time that is too short is a failure: one buffer of the connection holds about a thousand of these frames.
    [Fact]
    public void Port_FramesFromANonMember_AreSlowedDown()
    {
        const int frames = 5 * NonMemberThrottle.MaxFrames;
        using PeerNodeHarness node = Start();
        using Socket socket = node.Connect();
        HandshakeRequest hello = node.HelloFrom(2, PeerChannel.Control) with
        {
            SenderId = 77,
            SenderName = "nobody",
            PeerAddress = "127.0.0.1:1",
        };
        socket.Send(HandshakeFrames.Encode(hello));
        Assert.Equal(HandshakeRefusal.None, PeerNodeHarness.ReadResponse(socket).Refusal);
        long beganMs = Environment.TickCount64;

        socket.Send((byte[])[.. Enumerable.Range(0, frames).SelectMany(i => TestFrames.Make(64, i))]);

        Eventually.True(() => node.Received.Count == frames, "all of them come through");
        Assert.InRange(Environment.TickCount64 - beganMs, 1000, long.MaxValue);
    }

    // Defect: the log showed it like a member.
    [Fact]
    public void Port_ConnectionFromANonMember_IsLoggedAsSuch()
    {
        using PeerNodeHarness node = Start();
        using Socket member = Welcomed(node, PeerChannel.Control);
        using Socket socket = node.Connect();
        HandshakeRequest hello = node.HelloFrom(2, PeerChannel.Control) with
        {
            SenderId = 77,
            SenderName = "nobody",
            PeerAddress = "127.0.0.1:1",
        };
        socket.Send(HandshakeFrames.Encode(hello));

        Eventually.True(
            () => Has("nobody (id 77, not a known member) connected for Control"),
            "the connection is logged"
        );
        Eventually.True(() => Has("Cannot reach nobody (id 77, not a known member)"), "so is the failed way back");
        Eventually.True(() => Has("n2 (id 2) connected for Control"), "a member stays a member");

        bool Has(string text) => node.Log.Lines.Any(line => line.Contains(text));
    }

    [Fact]
    public void Port_SilentMember_IsClosed()
    {
        using PeerNodeHarness node = Start(PeerNodeHarness.Limits with { SilenceTimeoutMs = 150 });
        using Socket socket = Welcomed(node, PeerChannel.Control);

        Assert.True(PeerNodeHarness.IsClosedByOtherSide(socket), "half open");
        Assert.Equal(0, node.Meter.Snapshot.FramesRefused);
    }

    [Fact]
    public void Port_MalformedFrameFromAMember_ClosesTheConnection()
    {
        using PeerNodeHarness node = Start();
        using Socket socket = Welcomed(node, PeerChannel.Bulk);

        socket.Send(TestFrames.Make(64, 1));
        socket.Send([0xFF, 0xFF, 0xFF, 0xFF]);

        Assert.True(PeerNodeHarness.IsClosedByOtherSide(socket));
        Eventually.True(() => node.Meter.Snapshot.FramesRefused == 1, "it is counted");
        Assert.Equal(1, TestFrames.MarkOf(Assert.Single(node.Received).Frame));
    }

    private static PeerNodeHarness Start(PeerLimits? limits = null)
    {
        PeerNodeHarness node = PeerNodeHarness.Listen(PeerNodeHarness.Members(3), id: 1, limits, addressOf: _ =>
            "127.0.0.1:1"
        );
        node.Dial();
        return node;
    }

    private static Socket Welcomed(PeerNodeHarness node, PeerChannel channel)
    {
        int before = CountConnections();
        Socket socket = node.Connect();
        socket.Send(HandshakeFrames.Encode(node.HelloFrom(2, channel)));
        Assert.Equal(HandshakeRefusal.None, PeerNodeHarness.ReadResponse(socket).Refusal);

        // The node responds before it registers the connection, so a later one could overtake this one.
        Eventually.True(() => CountConnections() > before, "the connection is registered");
        return socket;

        int CountConnections() => node.Log.Lines.Count(line => line.Contains($"connected for {channel} from"));
    }

    private static byte[] Announce(uint length)
    {
        byte[] bytes = HandshakeFrames.Encode(new byte[8]);
        BitConverter.GetBytes(length).CopyTo(bytes, 4);
        return bytes;
    }

    private static void AssertUnchanged(PeerNodeHarness node)
    {
        Assert.Empty(node.Received);
        Assert.Single(node.Transport.Peers.ClientAddresses);
        Eventually.True(() => node.Meter.Snapshot.ConnectionsOpen == 0, "nothing is left open");
    }
}
