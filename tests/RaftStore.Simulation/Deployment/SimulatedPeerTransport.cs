using RaftStore.Cluster.Transport;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Simulation.Machines;

namespace RaftStore.Simulation.Deployment;

/// <summary>
/// Replaces the sockets and threads of <see cref="PeerTransport"/>. It dials addresses, and production code decides who
/// is accepted. A handshake takes no time, and one connection carries all three channels.
/// </summary>
internal sealed class SimulatedPeerTransport : ISimulatedTransport
{
    private const int TickMs = 50;

    private readonly DeployedCluster _cluster;
    private readonly SimulatedProcess _process;
    private readonly SortedDictionary<NodeId, Link> _links = [];
    private Action<Removal>? _onRemoved;

    public SimulatedPeerTransport(
        DeployedCluster cluster,
        SimulatedProcess process,
        PeerIdentity self,
        PeerDirectory peers
    )
    {
        (_cluster, _process, Self, Peers) = (cluster, process, self, peers);
        Duplicates = new DuplicateGuard(
            FindProcess,
            peer => Disconnect(_links[peer], isSilent: false),
            process.Node.Time,
            process.Log
        );
    }

    public PeerIdentity Self { get; }

    public PeerDirectory Peers { get; }

    public DuplicateGuard Duplicates { get; }

    public Configuration Members => _process.Node.StartedReplica.Status.AppliedConfiguration;

    public Func<bool> HasLeader => () => !_process.Node.StartedReplica.Status.Leader.IsNone;

    private DeployedNode Node => _process.Machine.Deployed!;

    /// <summary>Opens connections, keeps them alive, and notices their end, for as long as the process runs.</summary>
    public async Task RunAsync(Action<Removal> onRemoved)
    {
        _onRemoved = onRemoved;
        Follow(_process.Node.StartedReplica.Status.Configuration);
        while (true)
        {
            foreach (Link link in _links.Values)
            {
                Maintain(link);
            }

            await _process.Node.DelayAsync(TickMs);
        }
    }

    public void Follow(Configuration configuration)
    {
        foreach (Member member in configuration.Members.Where(Self.ConnectsTo))
        {
            LinkTo(member).Peer = member;
        }

        foreach (NodeId removed in _links.Keys.Where(configuration.WasRemoved).ToList())
        {
            Disconnect(_links[removed], isSilent: false);
            _links.Remove(removed);
        }
    }

    public bool Send(NodeId to, PeerChannel channel, PeerFrame frame) =>
        _links.GetValueOrDefault(to)?.Outgoing is { } connection
        && (connection.IsClosed || _cluster.World.Network.Send(Node.Key, connection.To.Key, channel, frame));

    public bool HasConnectionFrom(NodeId peer) => _links.GetValueOrDefault(peer)?.Incoming is not null;

    public string? NameOf(NodeId peer) => _links.GetValueOrDefault(peer)?.Peer.Name;

    /// <summary>Passes on a frame from a machine, if its connection is still open here.</summary>
    public void Receive(NodeId machine, PeerChannel channel, byte[] frame)
    {
        if (_links.Values.FirstOrDefault(link => link.Incoming?.From.Key == machine) is { } sender)
        {
            _cluster.OnReceived(sender.Peer.Id, Self.Id);
            Node.Machine.Receive(sender.Peer.Id, channel, frame);
        }
    }

    public void Admit(NodeId peer, PeerProcess process, string remote)
    {
        Link? link = _links.GetValueOrDefault(peer);
        try
        {
            if (link is not null)
            {
                PeerContact contact =
                    link.Incoming is not null ? PeerContact.Incoming
                    : link.Outgoing is not null ? PeerContact.Outgoing
                    : PeerContact.None;
                Duplicates.Admit(link.Peer, process, remote, contact);
            }
        }
        catch (HandshakeException refusal) when (refusal.Refusal == HandshakeRefusal.Duplicate)
        {
            _cluster.Rules.RefusedAsDuplicate(_process, process.Incarnation);
            throw;
        }

        _cluster.Rules.Admitted(_process, process.Incarnation, link?.Peer);
    }

    public void Close(bool isSilent)
    {
        foreach (Link link in _links.Values)
        {
            Disconnect(link, isSilent);
        }
    }

    private static void Disconnect(Link link, bool isSilent)
    {
        link.Incoming?.Close(isSilent);
        link.Incoming = null;
        link.Outgoing?.Close(isSilent);
    }

    private Link LinkTo(Member peer) =>
        _links.GetValueOrDefault(peer.Id)
        ?? (
            _links[peer.Id] = new Link(
                peer,
                new Backoff(_process.Limits.RedialMinMs, _process.Limits.RedialMaxMs, () =>
                    _process.Random.Below(1000) / 1000.0
                )
            )
        );

    private void Maintain(Link link)
    {
        if (link.Incoming is { } incoming && HasEnded(incoming, isReset: !incoming.IsSilent))
        {
            incoming.Close(isSilent: false);
            link.Incoming = null;
        }

        // A machine that has lost power resets the connection once it is back, and receives a keep-alive.
        if (
            link.Outgoing is { } outgoing
            && HasEnded(outgoing, isReset: !outgoing.IsSilent || outgoing.To.Process is not null)
        )
        {
            outgoing.Close(isSilent: false);
            link.Outgoing = null;
            Array.ForEach(Enum.GetValues<PeerChannel>(), channel =>
                _process.Node.StartedReplica.PeerLost(link.Peer.Id, channel)
            );
        }

        if (link.Outgoing is { IsClosed: false } open && _cluster.Reaches(Node, open.To))
        {
            open.AliveMs = _cluster.World.Events.NowMs;
        }

        if (link.Outgoing is null && _cluster.World.Events.NowMs >= link.NextDialMs)
        {
            IReadOnlyList<string> addresses = Peers.AddressesOf(link.Peer);
            string address = addresses[link.Failures % addresses.Count];
            if (!TryDial(link, address))
            {
                link.Failures++;
                link.NextDialMs =
                    _cluster.World.Events.NowMs
                    + link.Backoff.Next()
                    + (_cluster.IsSilent(Node, address) ? _process.Limits.ConnectTimeoutMs : 0);
            }
        }
    }

    private bool HasEnded(Connection connection, bool isReset) =>
        _cluster.World.Events.NowMs - connection.AliveMs > _process.Limits.SilenceTimeoutMs
        || (connection.IsClosed && isReset && _cluster.Reaches(connection.From, connection.To));

    private bool TryDial(Link link, string address)
    {
        HandshakeRequest request = HandshakeRules.CreateRequest(Self, link.Peer, PeerChannel.Control);
        if (Ask(request, address) is not var (asked, response))
        {
            return false;
        }

        Connection connection = new(Node, asked.Machine.Deployed!) { AliveMs = _cluster.World.Events.NowMs };
        connection.To.Transport!.Serve(
            connection,
            new Member(Self.Id, Self.Name, Self.PeerAddress, Self.ClientAddress)
        );
        try
        {
            Admit(link.Peer.Id, new PeerProcess(response.Incarnation, address), address);
        }
        catch (HandshakeException)
        {
            connection.Close(isSilent: false);
            return false;
        }

        if (Peers.NoteResponse(link.Peer.Id, response))
        {
            _process.Node.StartedReplica.PeerDown(link.Peer.Id);
        }

        link.Outgoing = connection;
        link.Backoff.Reset();
        Array.ForEach(Enum.GetValues<PeerChannel>(), channel =>
            _process.Node.StartedReplica.PeerConnected(link.Peer.Id, channel)
        );
        return true;
    }

    private void Serve(Connection connection, Member caller)
    {
        Link link = LinkTo(caller);
        link.Incoming?.Close(isSilent: false);
        link.Incoming = connection;
        link.NextDialMs = 0;
        Peers.NoteCaller(caller);
    }

    private PeerProcess? FindProcess(Member member, string address) =>
        Ask(HandshakeRules.CreateRequest(Self, member, default) with { Channel = HandshakeChannel.Probe }, address)
            is var (_, response)
            ? new PeerProcess(response.Incarnation, response.PeerAddress)
            : null;

    /// <returns>Null if nobody responds, or another node does, or the request is refused.</returns>
    private (SimulatedProcess Asked, HandshakeResponse Response)? Ask(HandshakeRequest request, string address)
    {
        if (_cluster.ResponderAt(Node, address) is not { } asked)
        {
            return null;
        }

        try
        {
            HandshakeResponse response = asked.Welcome(request, Node.Address);
            HandshakeRules.CheckResponse(response, request);
            return (asked, response);
        }
        catch (HandshakeException refusal)
        {
            if (refusal.Refusal == HandshakeRefusal.Duplicate)
            {
                Node.Machine.Schedule(1, () => Node.Refuse(refusal));
            }
            else if (refusal.Refusal is HandshakeRefusal.Removed or HandshakeRefusal.Evicted)
            {
                Removal removal = new(refusal.Message, IsEviction: refusal.Refusal == HandshakeRefusal.Evicted);
                Node.Machine.Schedule(1, () => _process.Call(() => _onRemoved?.Invoke(removal)));
            }

            return null;
        }
    }

    private sealed class Link(Member peer, Backoff backoff)
    {
        public Member Peer { get; set; } = peer;

        public Backoff Backoff => backoff;

        public Connection? Outgoing { get; set; }

        public Connection? Incoming { get; set; }

        /// <summary>Selects the next address to dial.</summary>
        public int Failures { get; set; }

        public long NextDialMs { get; set; }
    }

    private sealed class Connection(DeployedNode from, DeployedNode to)
    {
        public DeployedNode From => from;

        public DeployedNode To => to;

        /// <summary>When the last keep-alive arrived.</summary>
        public long AliveMs { get; set; }

        public bool IsClosed { get; private set; }

        /// <summary>True if the side that closed the connection told the other side nothing.</summary>
        public bool IsSilent { get; private set; }

        public void Close(bool isSilent) => (IsClosed, IsSilent) = (true, IsClosed ? IsSilent : isSilent);
    }
}
