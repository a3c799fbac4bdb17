using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Tls;
using RaftStore.Cluster.Transport;
using RaftStore.Node;
using RaftStore.Node.Codec;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage;

namespace RaftStore.Cluster.Tests.Transport;

/// <summary>
/// The peer connections of one formed node, on a loopback port. There is no node behind them; frames and events are put
/// into lists.
/// </summary>
internal sealed class PeerNodeHarness : IDisposable
{
    public static readonly ClusterId Cluster = new(0xC0FFEE);

    private readonly PeerAcceptor _reception;
    private readonly PeerListener _listener;
    private bool _isDisposed;

    private PeerNodeHarness(
        Configuration members,
        NodeId id,
        PeerLimits limits,
        Func<Member, string> addressOf,
        Func<PeerAcceptor, PeerSockets, PeerListener> listen,
        TlsFiles? certificates,
        string[] trusted
    )
    {
        PeerSockets sockets = new(Meter, certificates) { TrustedNames = trusted };
        Applied = members;
        Member me = members.Find(id)!;
        PeerIdentity self = new(Cluster, id, me.Name, $"http://{me.Name}", me.PeerAddress)
        {
            Incarnation = Incarnation,
        };
        NodeIdentity identity = new(Cluster, id, me.Name, BootstrapPhase.Formed, members);
        BootstrapClient formation = new(
            self,
            members,
            identity,
            _ => Assert.Fail("a formed node wrote its identity"),
            member => [member.PeerAddress],
            BootstrapEnvironment.OfSystem(
                new PeerNetwork(limits, sockets, NullLogger.Instance),
                Supervisors.Strict(),
                joinTokenFile: null
            )
        );
        _reception = new PeerAcceptor(
            self,
            (_, _) =>
                new()
                {
                    Name = me.Name,
                    Stage = NodeStage.Formed,
                    Incarnation = Incarnation,
                    Cluster = Cluster,
                    Id = id,
                    PeerAddress = me.PeerAddress,
                },
            limits,
            sockets,
            NullLogger.Instance
        );
        _reception.Open(formation);
        _listener = listen(_reception, sockets);
        Port = _listener.Port;
        Transport = new PeerTransport(
            self,
            () => Applied,
            member => [addressOf(member)],
            limits,
            sockets,
            Supervisors.Strict(),
            Log
        );
        _listener.Start();
    }

    /// <summary>The members as of the last applied entry.</summary>
    public Configuration Applied { get; set; }

    /// <summary>The incarnation that a probe finds at this port.</summary>
    public ulong Incarnation { get; set; } = (ulong)Random.Shared.NextInt64(1, long.MaxValue);

    /// <summary>Who reported that this node was removed.</summary>
    public ConcurrentQueue<string> Removals { get; } = new();

    public static PeerLimits Limits { get; } =
        new()
        {
            SilenceTimeoutMs = 20_000,
            RedialMinMs = 5,
            RedialMaxMs = 50,
        };

    public PeerCounterCollector Meter { get; } = new();

    /// <summary>What the connections logged.</summary>
    public LineLogger Log { get; } = new();

    public PeerTransport Transport { get; }

    /// <summary>
    /// The port that it listens on. This value stays after disposal, because others may still try to connect.
    /// </summary>
    public int Port { get; }

    public ConcurrentQueue<(NodeId From, PeerChannel Channel, ReadOnlyMemory<byte> Frame)> Received { get; } = [];

    public ConcurrentQueue<(string What, NodeId Peer, PeerChannel Channel)> Events { get; } = [];

    /// <summary>Returns what is wrong with a frame. It replaces the node's own check.</summary>
    public Func<ReadOnlyMemory<byte>, string?> Judge { get; set; } = _ => null;

    /// <summary>Makes a node that listens; see <see cref="Dial"/>.</summary>
    public static PeerNodeHarness Listen(
        Configuration members,
        uint id,
        PeerLimits? limits = null,
        int port = 0,
        Func<Member, string>? addressOf = null,
        TlsFiles? certificates = null,
        string[]? trusted = null,
        PeerLimits? listenerLimits = null
    ) =>
        new(
            members,
            new NodeId(id),
            limits ?? Limits,
            addressOf ?? (member => member.PeerAddress),
            (reception, sockets) =>
                new PeerListener(
                    $"127.0.0.1:{port}",
                    reception,
                    listenerLimits ?? Limits,
                    sockets,
                    Supervisors.Strict(),
                    NullLogger.Instance
                ),
            certificates,
            trusted ?? []
        );

    /// <summary>Members whose addresses are known only once they listen.</summary>
    public static Configuration Members(int count) =>
        new(Enumerable.Range(1, count).Select(i => new Member(new NodeId((uint)i), $"n{i}", "127.0.0.1:1", "")));

    /// <summary>Nodes that are connected to each other on all channels, both ways.</summary>
    public static PeerNodeHarness[] StartConnected(int count, PeerLimits? limits = null)
    {
        Configuration members = Members(count);
        PeerNodeHarness[] nodes = new PeerNodeHarness[count];
        for (int i = 0; i < count; i++)
        {
            nodes[i] = Listen(members, (uint)(i + 1), limits, addressOf: member =>
                $"127.0.0.1:{nodes[member.Id.Value - 1].Port}"
            );
        }

        foreach (PeerNodeHarness node in nodes)
        {
            node.Dial();
        }

        foreach (PeerNodeHarness node in nodes)
        {
            Eventually.True(() => node.CountEvents("connected") >= 3 * (count - 1), "every channel is connected");
        }

        return nodes;
    }

    /// <summary>
    /// Connects to the other members and accepts their connections. Before this call they are told to try again.
    /// </summary>
    public void Dial()
    {
        Transport.Start(
            new PeerCallbacks(
                (from, channel, frame) =>
                {
                    if (Judge(frame) is { } error)
                    {
                        return error;
                    }

                    Received.Enqueue((from, channel, frame));
                    return null;
                },
                (peer, channel) => Events.Enqueue(("connected", peer, channel)),
                (peer, channel) => Events.Enqueue(("lost", peer, channel)),
                removal => Removals.Enqueue(removal.Source)
            )
            {
                Disconnected = peer => Events.Enqueue(("disconnected", peer, default)),
                Down = peer => Events.Enqueue(("down", peer, default)),
            },
            Applied
        );
        _reception.Open(Transport);
    }

    public int CountEvents(string what) => Events.Count(happened => happened.What == what);

    public int CountEvents(string what, PeerChannel channel) =>
        Events.Count(happened => happened.What == what && happened.Channel == channel);

    /// <summary>Closes the connections, but keeps the port open.</summary>
    public void Disconnect() => Transport.Close();

    public void Dispose()
    {
        if (!_isDisposed)
        {
            _isDisposed = true;
            _listener.Dispose();
            Transport.Dispose();
        }
    }

    /// <summary>Opens a connection to this node's peer port, and sends nothing yet.</summary>
    public Socket Connect()
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp)
        {
            ReceiveTimeout = 30_000,
            NoDelay = true,
        };
        socket.Connect(new IPEndPoint(IPAddress.Loopback, Port));
        return socket;
    }

    /// <summary>The hello of a member to this node.</summary>
    public HandshakeRequest HelloFrom(uint id, PeerChannel channel)
    {
        PeerIdentity sender = new(Cluster, new NodeId(id), $"n{id}", $"http://n{id}", $"127.0.0.1:{id}");
        return HandshakeRules.CreateRequest(sender, Transport.Members.Find(Transport.Self.Id)!, channel);
    }

    /// <summary>Reads the response to a hello.</summary>
    public static HandshakeResponse ReadResponse(Socket socket)
    {
        byte[] header = new byte[HandshakeFrames.HeaderBytes];
        Fill(socket, header);
        byte[] message = new byte[BitConverter.ToInt32(header, 4)];
        Fill(socket, message);
        return ProtobufMessages.TryParse<HandshakeResponse>(message)!;
    }

    /// <summary>True once the other side has closed; anything it sent before is discarded.</summary>
    public static bool IsClosedByOtherSide(Socket socket)
    {
        byte[] buffer = new byte[4096];
        try
        {
            while (socket.Receive(buffer) > 0) { }

            return true;
        }
        catch (SocketException e)
        {
            return e.SocketErrorCode is SocketError.ConnectionReset or SocketError.Shutdown;
        }
    }

    private static void Fill(Socket socket, Span<byte> target)
    {
        while (!target.IsEmpty)
        {
            int count = socket.Receive(target);
            Assert.True(count > 0, "the connection was closed within a response");
            target = target[count..];
        }
    }
}
