using RaftStore.Cluster.Limits;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Membership;

namespace RaftStore.Cluster.Transport;

/// <summary>Serves the connections of initial members that bootstrap a cluster.</summary>
internal interface IBootstrapHandler
{
    /// <summary>The peer address of an initial member; null for an unknown name.</summary>
    string? AddressOf(string name);

    /// <summary>Serves an initial member's connection until it ends. Blocks.</summary>
    void Serve(PeerSocket socket, string name);
}

/// <summary>Serves connections on the peer port: shakes hands, and passes them on to the formation or the running node. Any other connection is
/// closed and counted.</summary>
/// <param name="self">This node, without a cluster.</param>
/// <param name="introduce">How this node introduces itself to another one, given that node's name and peer address.</param>
/// <param name="limits">Limits and times.</param>
/// <param name="sockets">Opens and counts connections.</param>
/// <param name="log">Where to log.</param>
internal sealed class PeerAcceptor(PeerIdentity self, Func<string, string, PeerInfo> introduce, PeerLimits limits, PeerSockets sockets, ILogger log)
{
    /// <summary>Allows one log line about refusals in this many milliseconds.</summary>
    private readonly LogThrottle _refusals = new(intervalMs: 10_000);

    private PeerTransport? _transport;
    private MemberCheck? _members;
    private IBootstrapHandler? _formation;

    /// <summary>From now on that exchange serves founders. Before this call they are told to try again.</summary>
    public void Open(IBootstrapHandler formation) => Volatile.Write(ref _formation, formation);

    /// <summary>From now on founders are told to try again.</summary>
    public void CloseFormation() => Volatile.Write(ref _formation, null);

    /// <summary>From now on members are served. Before this call they are told to try again.</summary>
    public void Open(PeerTransport transport)
    {
        _members = new MemberCheck(transport, sockets, limits);
        Volatile.Write(ref _transport, transport);
    }

    /// <summary>Serves one connection until it ends. Blocks, so it runs on the connection's own thread.</summary>
    /// <param name="socket">The connection; the caller disposes of it.</param>
    /// <param name="helloTimeoutMs">How long to wait for the hello.</param>
    /// <param name="handshakeEnded">Called once it is known who the other side is.</param>
    public void Serve(PeerSocket socket, int helloTimeoutMs, Action handshakeEnded)
    {
        try
        {
            HandshakeRequest? hello = HandshakeFrames.ReadHello(socket, helloTimeoutMs);
            if (hello is null)
            {
                return;
            }

            PeerTransport? transport = Volatile.Read(ref _transport);
            IBootstrapHandler? formation = Volatile.Read(ref _formation);
            HandshakeResponse welcome = Answer(socket, hello, transport, formation);
            socket.SendAll(HandshakeFrames.Encode(welcome), limits.HandshakeTimeoutMs);
            if (welcome.Refusal == HandshakeRefusal.Forming || hello.Channel == HandshakeChannel.Probe)
            {
                return;
            }

            if (welcome.Refusal == HandshakeRefusal.Target && transport?.Members.IsMember(new NodeId(hello.SenderId)) == true)
            {
                // It is looking for the member that had this node's name or address before, and has not applied the change yet.
                sockets.Meter.CountHandshakeRefused();
                return;
            }

            if (welcome.Refusal != HandshakeRefusal.None)
            {
                NoteRefusal(socket.Remote, $"{hello.SenderName} was refused: {welcome.Reason}");
                return;
            }

            handshakeEnded();
            if (hello.Channel == HandshakeChannel.Bootstrap)
            {
                formation!.Serve(socket, hello.SenderName);
            }
            else
            {
                Member sender = new(new NodeId(hello.SenderId), hello.SenderName, hello.PeerAddress, hello.ClientAddress);
                if (!transport!.Serve(socket, sender, HandshakeRules.ToChannel(hello.Channel)))
                {
                    NoteRefusal(socket.Remote, $"{hello.SenderName} is not known as a member here, and too many such nodes are connected");
                }
            }
        }
        catch (HandshakeException e)
        {
            NoteRefusal(socket.Remote, e.Message);
        }
    }

    /// <summary>Counts a refused connection, and logs it unless such a line was logged shortly before.</summary>
    public void NoteRefusal(string remote, string why)
    {
        sockets.Meter.CountHandshakeRefused();
        if (_refusals.TryPass(Environment.TickCount64, out int unlogged))
        {
            PeerLog.Refused(log, remote, why, unlogged);
        }
    }

    /// <exception cref="HandshakeException">The certificate is not that of the sender.</exception>
    private HandshakeResponse Answer(PeerSocket socket, HandshakeRequest hello, PeerTransport? transport, IBootstrapHandler? formation)
    {
        // A founder has no id yet. Later, another member may have its name.
        Member? known = transport is null ? null : _members!.FindKnown(hello);
        string? address = hello.Channel == HandshakeChannel.Bootstrap ? formation?.AddressOf(hello.SenderName) : known?.PeerAddress;
        socket.CheckIsOf(hello.SenderName, address ?? hello.PeerAddress);
        HandshakeResponse welcome = HandshakeRules.Respond(hello, transport?.Self ?? self, transport?.Members, canBootstrap: formation is not null);
        if (welcome.Refusal != HandshakeRefusal.None || hello.Channel == HandshakeChannel.Bootstrap)
        {
            return welcome;
        }

        if (hello.Channel == HandshakeChannel.Probe)
        {
            byte[]? list = known is null ? null : ConfigurationCodec.Encode(transport!.Newest);
            return ProbeResponse.Create(introduce(hello.SenderName, hello.PeerAddress), welcome.Version) with { Members = list };
        }

        return known is not null || _members!.Admits(socket, hello) ? welcome : HandshakeRules.RefuseUnlisted(hello, self);
    }
}
