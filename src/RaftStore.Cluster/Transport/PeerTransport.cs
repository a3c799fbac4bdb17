using System.Collections.Immutable;
using System.Net.Sockets;
using RaftStore.Node;
using RaftStore.Node.Messages;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// The network of one running node: three channels to every other member, and the connections that other members open.
/// This class and the types that its connections share are thread-safe.
/// </summary>
/// <remarks>
/// A connection carries frames in one direction only, from the node that opened it. Two nodes that dial each other
/// therefore keep both connections, one for each direction. The incoming and the outgoing connection can fail
/// independently. The transport takes its member list from the Raft configuration. A removed member stays connected for
/// a while, so that it learns of its removal. The transport also accepts an unknown node of the same cluster, which may
/// be a new member that is not in this node's log yet (see <see cref="MemberCertificateCheck"/>). Such a node is called
/// a non-member. A <see cref="PeerLink"/> holds all connections with one peer: for each channel (control, bulk and
/// snapshot), an outgoing and an incoming one.
/// </remarks>
internal sealed class PeerTransport : IPeerTransport, IMemberTransport, IDisposable
{
    private const int Channels = 3;

    /// <summary>
    /// The maximum number of non-members to serve. A member that joined while this node was down counts as a non-member
    /// until this node catches up.
    /// </summary>
    private const int MaxNonMembers = 16;

    private readonly Lock _gate = new();

    /// <summary>
    /// The connections that wait for <see cref="Flush"/>, possibly several times each. Event loop only.
    /// </summary>
    private readonly List<OutgoingConnection> _unflushed = [];

    private readonly Func<Configuration> _members;
    private readonly PeerLimits _limits;
    private readonly PeerSockets _sockets;
    private readonly PeerCounterCollector _meter;
    private readonly ILogger _log;
    private readonly Supervisor _supervisor;
    private readonly ITimer _lingerTimer;
    private readonly FrameMemoryLimit _nonMemberMemory = new(PeerLimits.MaxNonMemberFrameBytes);
    private readonly ManualResetEvent _stopped = new(initialState: false);
    private ImmutableSortedDictionary<NodeId, PeerLink> _links = ImmutableSortedDictionary<NodeId, PeerLink>.Empty;
    private volatile Configuration? _newest;

    /// <summary>Null until <see cref="Start"/> is called.</summary>
    private OutgoingConnectionOptions? _options;

    private bool _isStopped;

    /// <summary>
    /// Creates the transport. The transport opens no connections until <see cref="Start"/> is called.
    /// </summary>
    /// <param name="members">Returns the members as of the last applied entry; called from any thread.</param>
    /// <param name="addressesOf">
    /// Addresses to try for a member, the most likely first; at least one. Called before every attempt.
    /// </param>
    public PeerTransport(
        PeerIdentity self,
        Func<Configuration> members,
        Func<Member, IReadOnlyList<string>> addressesOf,
        PeerLimits limits,
        PeerSockets sockets,
        Supervisor supervisor,
        ILogger log
    )
    {
        Self = self;
        _members = members;
        _limits = limits;
        _sockets = sockets;
        _meter = sockets.Meter;
        _supervisor = supervisor;
        _log = log;
        Duplicates = new DuplicateGuard(
            FindProcess,
            peer => Links.GetValueOrDefault(peer)?.Reset(),
            supervisor.Time,
            log
        );
        Peers = new PeerDirectory(self, addressesOf);
        TimeSpan lingerCheck = TimeSpan.FromMilliseconds(limits.LingerCheckMs);
        _lingerTimer = supervisor.StartTimer(Job.PeerCleanup, CloseUnneededLinks, lingerCheck, lingerCheck);
    }

    public PeerIdentity Self { get; }

    public DuplicateGuard Duplicates { get; }

    public PeerDirectory Peers { get; }

    /// <inheritdoc/>
    public Configuration Members => _members();

    /// <inheritdoc/>
    public Func<bool> HasLeader { get; init; } = () => true;

    /// <summary>The members as of the last entry in the log.</summary>
    public Configuration Newest => _newest ?? Members;

    private ImmutableSortedDictionary<NodeId, PeerLink> Links => Volatile.Read(ref _links);

    /// <summary>Starts connecting and accepting connections.</summary>
    /// <param name="events">The node's callbacks.</param>
    /// <param name="configuration">The current configuration.</param>
    public void Start(PeerCallbacks events, Configuration configuration)
    {
        lock (_gate)
        {
            _options = new OutgoingConnectionOptions(_limits, _sockets, events, Admit, LearnFrom, _supervisor, _log);
        }

        Follow(configuration);
    }

    /// <inheritdoc/>
    public void Follow(Configuration configuration)
    {
        lock (_gate)
        {
            if (_options is null || _isStopped)
            {
                return;
            }

            _newest = configuration;
            foreach (Member member in configuration.Members)
            {
                if (Self.ConnectsTo(member))
                {
                    OpenChannels(member, isNonMember: false);
                }
            }

            foreach (PeerLink link in _links.Values)
            {
                if (configuration.IsMember(link.Peer.Id))
                {
                    // A removed peer can become a member again if a new leader overwrites the uncommitted removal
                    // entry.
                    link.LeftMs = -1;
                }
                else if (!link.IsNonMember && link.LeftMs < 0)
                {
                    // The peer was removed. CloseUnneededLinks closes its link once it has lingered long enough.
                    link.LeftMs = Environment.TickCount64;
                }
            }
        }
    }

    /// <inheritdoc/>
    public string? NameOf(NodeId peer) => Links.GetValueOrDefault(peer)?.Peer.Name;

    /// <inheritdoc/>
    public bool HasConnectionFrom(NodeId peer) =>
        Links.GetValueOrDefault(peer)?.Incoming[(int)PeerChannel.Control] is not null;

    /// <inheritdoc/>
    public bool Send(NodeId to, PeerChannel channel, PeerFrame frame)
    {
        if (Links.TryGetValue(to, out PeerLink? link))
        {
            return link.Outgoing[(int)channel].Send(frame);
        }

        _meter.CountFramesDropped(1);
        return false;
    }

    /// <inheritdoc/>
    public bool Enqueue(NodeId to, PeerChannel channel, PeerFrame frame)
    {
        if (!Links.TryGetValue(to, out PeerLink? link))
        {
            _meter.CountFramesDropped(1);
            return false;
        }

        OutgoingConnection connection = link.Outgoing[(int)channel];
        _unflushed.Add(connection);
        return connection.Enqueue(frame);
    }

    /// <inheritdoc/>
    public void Flush()
    {
        foreach (OutgoingConnection connection in _unflushed)
        {
            connection.Flush();
        }

        _unflushed.Clear();
    }

    /// <inheritdoc/>
    public void Admit(NodeId peer, PeerProcess process, string remote)
    {
        if (Links.TryGetValue(peer, out PeerLink? link))
        {
            Duplicates.Admit(link.Peer, process, remote, link.Contact);
        }
    }

    /// <summary>
    /// Records a peer's report that its directory is refused; see <see cref="DuplicateGuard.NoteOlderCopy"/>.
    /// </summary>
    public void NoteOlderCopy(NodeId peer, PeerProcess sender)
    {
        if (Links.TryGetValue(peer, out PeerLink? link))
        {
            Duplicates.NoteOlderCopy(link.Peer, sender, link.Contact);
        }
    }

    /// <summary>
    /// Reads frames from an accepted connection until it ends. Blocks, so it runs on the connection's own thread.
    /// </summary>
    /// <returns>False if the sender is a non-member and the limit on non-members has been reached.</returns>
    public bool Serve(PeerSocket socket, Member from, PeerChannel channel)
    {
        PeerCallbacks events;
        bool isNonMember;
        lock (_gate)
        {
            if (_isStopped || _options is null)
            {
                return true;
            }

            if (!_links.ContainsKey(from.Id) && !TryAddNonMember(from))
            {
                return false;
            }

            // A member that etcd's API has added has no name in the configuration until it joins. Take it from the
            // handshake.
            if (_links[from.Id] is { Peer.IsNameless: true } nameless)
            {
                OpenChannels(nameless.Peer with { Name = from.Name }, nameless.IsNonMember);
            }

            // A peer that reconnects has abandoned its previous connection, even if this node has not noticed yet.
            isNonMember = _links[from.Id].IsNonMember;
            PeerSocket?[] incoming = _links[from.Id].Incoming;
            incoming[(int)channel]?.Dispose();
            incoming[(int)channel] = socket;
            events = _options.Events;
        }

        try
        {
            ReceiveAll(socket, from, channel, events, isNonMember);
        }
        finally
        {
            // If the peer's process ended, the outgoing connection is dead too. Check the outgoing connection now,
            // before a request has to wait for it.
            CheckOutgoing(from.Id);
            socket.Dispose();
            if (Forget(socket, from.Id, channel, events) is { } silent)
            {
                ReportIfDown(silent, events);
            }
        }

        return true;
    }

    private void ReceiveAll(PeerSocket socket, Member from, PeerChannel channel, PeerCallbacks events, bool isNonMember)
    {
        Peers.NoteCaller(from);

        // The peer is alive, and may have restarted. So reconnect to it now, without waiting for a backoff.
        CheckOutgoing(from.Id);
        PeerLog.Accepted(_log, from.Name, from.Id, StatusOf(from.Id), channel, socket.Remote);
        NonMemberThrottle throttle = new();

        string? Receive(ReadOnlyMemory<byte> frame)
        {
            throttle.Count();
            return events.Receive(from.Id, channel, frame);
        }

        void ThrottleNonMember()
        {
            // Look the link up each time, because a non-member may turn out to be a member.
            int waitMs = throttle.WaitMs(Environment.TickCount64);
            if (waitMs > 0 && Links.GetValueOrDefault(from.Id) is { IsNonMember: true })
            {
                _stopped.WaitOne(waitMs);
            }
        }

        using FrameSplitter splitter = new(
            Receive,
            PeerLimits.MaxFrameBytes(channel),
            isNonMember ? _nonMemberMemory : null
        );
        string? error = ReadFrames(socket, splitter, ThrottleNonMember, out string why);
        if (error is not null)
        {
            _meter.CountFrameRefused();
            PeerLog.BadFrame(_log, from.Name, from.Id, StatusOf(from.Id), channel, error);
        }
        else
        {
            PeerLog.Ended(_log, from.Name, from.Id, StatusOf(from.Id), channel, why);
        }
    }

    /// <summary>
    /// Closes the connections with the named peers, for fault injection. The closed connections are reopened as usual.
    /// </summary>
    public void Reset(IReadOnlyCollection<string> names)
    {
        foreach (PeerLink link in Links.Values.Where(link => names.Contains(link.Peer.Name)))
        {
            link.Reset();
        }
    }

    /// <summary>Closes every connection, without waiting for its thread.</summary>
    public void Close()
    {
        _lingerTimer.Dispose();
        _stopped.Set();
        lock (_gate)
        {
            _isStopped = true;
        }

        foreach (PeerLink link in Links.Values)
        {
            link.Close();
        }
    }

    /// <summary>Closes everything and waits for the sending threads.</summary>
    public void Dispose()
    {
        Close();
        foreach (PeerLink link in Links.Values)
        {
            foreach (OutgoingConnection connection in link.Outgoing)
            {
                connection.Join(TimeSpan.FromSeconds(1));
            }
        }
    }

    /// <summary>Removes an incoming connection that has ended.</summary>
    /// <returns>The member's link if the member has no incoming connections left; otherwise null.</returns>
    private PeerLink? Forget(PeerSocket socket, NodeId peer, PeerChannel channel, PeerCallbacks events)
    {
        lock (_gate)
        {
            if (!_links.TryGetValue(peer, out PeerLink? link) || link.Incoming[(int)channel] != socket)
            {
                return null;
            }

            link.Incoming[(int)channel] = null;
            if (_isStopped || link.IsNonMember || link.HasIncoming)
            {
                return null;
            }

            events.Disconnected(peer);
            return link;
        }
    }

    /// <summary>
    /// Probes a member after its last connection ends. If the member's process is dead, the connection is refused. If
    /// the process is exiting, or a proxy is in front of the dead process, the connection is accepted and then closed.
    /// The probe goes to the last known IP address, so that it does not wait for DNS.
    /// </summary>
    private void ReportIfDown(PeerLink link, PeerCallbacks events)
    {
        if (link.Outgoing[(int)PeerChannel.Control].LastAddress is not { } address || !link.TryBeginProbe())
        {
            return;
        }

        bool responds =
            ProbeClient.TryAskMember(Self, link.Peer, address, _limits.ConnectTimeoutMs, _sockets) is not null;
        link.EndProbe();
        lock (_gate)
        {
            // Hold the lock while reporting the member as down, so that it cannot reconnect and deliver a frame in the
            // meantime.
            if (responds || _isStopped || link.HasIncoming)
            {
                return;
            }

            events.Down(link.Peer.Id);
        }

        PeerLog.Down(_log, link.Peer.Name, link.Peer.Id, address);
    }

    /// <summary>Asks which process runs as a member at an address; null if none responds.</summary>
    private PeerProcess? FindProcess(Member member, string address) =>
        ProbeClient.TryAskMember(Self, member, address, _limits.ConnectTimeoutMs, _sockets) is { } response
            ? new PeerProcess(response.Incarnation, response.PeerAddress)
            : null;

    /// <summary>
    /// Opens the channels to a node, or opens them again if its name has changed, because their handshakes name the
    /// peer.
    /// </summary>
    private void OpenChannels(Member peer, bool isNonMember)
    {
        PeerLink? old = _links.GetValueOrDefault(peer.Id);
        if (peer.IsNameless && old is { Peer.IsNameless: false })
        {
            // This node's log lacks the entry with the name, which the member has told it in a handshake.
            peer = peer with { Name = old.Peer.Name };
        }

        if (old is not null && old.Peer.Name == peer.Name)
        {
            UpdateLink(old, peer, isNonMember);
            return;
        }

        OutgoingConnection[] outgoing = new OutgoingConnection[Channels];
        for (int channel = 0; channel < Channels; channel++)
        {
            outgoing[channel] = new OutgoingConnection(
                Self,
                peer,
                (PeerChannel)channel,
                () => Peers.AddressesOf(Links.GetValueOrDefault(peer.Id)?.Peer ?? peer),
                StatusOf,
                _options!
            );
        }

        PeerLink link = new(peer, isNonMember, outgoing) { Incoming = old?.Incoming ?? new PeerSocket?[Channels] };
        Volatile.Write(ref _links, _links.SetItem(peer.Id, link));
        foreach (OutgoingConnection connection in old?.Outgoing ?? [])
        {
            connection.Dispose();
        }

        foreach (OutgoingConnection connection in outgoing)
        {
            connection.Start();
        }
    }

    /// <summary>
    /// Updates a node's description. An open connection is kept even if the address has changed, so that no frames are
    /// lost. The handshake has already verified the peer. A changed peer address takes effect at the next reconnect.
    /// </summary>
    private void UpdateLink(PeerLink link, Member peer, bool isNonMember)
    {
        if (link.Peer.PeerAddress == peer.PeerAddress && link.IsNonMember == isNonMember)
        {
            return;
        }

        Volatile.Write(
            ref _links,
            _links.SetItem(
                peer.Id,
                new PeerLink(peer, isNonMember, link.Outgoing) { Incoming = link.Incoming, LeftMs = link.LeftMs }
            )
        );
        link.ProbeOutgoing();
    }

    /// <summary>A suffix for log messages that marks a peer as a non-member; empty for a member.</summary>
    private string StatusOf(NodeId peer) =>
        Links.GetValueOrDefault(peer) is { IsNonMember: true } ? ", not a known member" : "";

    private bool TryAddNonMember(Member sender)
    {
        if (sender.PeerAddress.Length == 0 || _links.Values.Count(link => link.IsNonMember) >= MaxNonMembers)
        {
            return false;
        }

        OpenChannels(sender, isNonMember: true);
        return true;
    }

    /// <summary>
    /// Closes the channels to members that were removed long ago, and to non-members that have no incoming connection.
    /// </summary>
    private void CloseUnneededLinks()
    {
        List<PeerLink> closed = [];
        lock (_gate)
        {
            foreach (PeerLink link in _links.Values)
            {
                bool isSilentNonMember = link.IsNonMember && !link.HasIncoming;
                bool hasLeft = link.LeftMs >= 0 && Environment.TickCount64 - link.LeftMs >= _limits.LingerMs;
                if (isSilentNonMember || hasLeft)
                {
                    closed.Add(link);
                    Volatile.Write(ref _links, _links.Remove(link.Peer.Id));
                    Peers.Forget(link.Peer.Id);
                    Duplicates.Forget(link.Peer.Id);
                }
            }
        }

        closed.ForEach(link => link.Close());
    }

    /// <param name="why">Why the reading ended, for the log.</param>
    /// <returns>An error message if the bytes are invalid, or null if the connection ended.</returns>
    private string? ReadFrames(PeerSocket socket, FrameSplitter splitter, Action afterRead, out string why)
    {
        try
        {
            while (true)
            {
                int count = socket.Receive(splitter.GetBuffer(), _limits.SilenceTimeoutMs);
                if (count <= 0)
                {
                    why =
                        count == 0 ? "the other side closed it" : $"nothing arrived for {_limits.SilenceTimeoutMs} ms";
                    return null;
                }

                if (splitter.Advance(count) is { } error)
                {
                    why = error;
                    return error;
                }

                afterRead();
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            why = socket.IsClosed ? "this side closed it" : e.Message;
            return null;
        }
    }

    private void CheckOutgoing(NodeId peer) => Links.GetValueOrDefault(peer)?.ProbeOutgoing();

    private void LearnFrom(NodeId peer, HandshakeResponse response)
    {
        lock (_gate)
        {
            bool hasRestarted = Peers.NoteResponse(peer, response);
            if (hasRestarted)
            {
                // The previous process has ended. If it was the leader, a failover can begin at once.
                _options!.Events.Down(peer);
            }
        }
    }
}

/// <summary>The news that this node was removed from its cluster.</summary>
/// <param name="Source">How the node has learned of it, for the log.</param>
/// <param name="IsEviction">True if the leader removed it because it stayed dead; false if an operator did.</param>
internal sealed record Removal(string Source, bool IsEviction);

/// <summary>The callbacks from the transport to the node.</summary>
/// <param name="Receive">
/// Called for each received frame. Returns an error message for an invalid frame, or null.
/// </param>
/// <param name="Connected">A channel to a peer is ready to send.</param>
/// <param name="Lost">A channel to a peer has failed, and its queued frames are lost.</param>
/// <param name="Removed">A member reports that this node was removed from the cluster.</param>
internal sealed record PeerCallbacks(
    Func<NodeId, PeerChannel, ReadOnlyMemory<byte>, string?> Receive,
    Action<NodeId, PeerChannel> Connected,
    Action<NodeId, PeerChannel> Lost,
    Action<Removal> Removed
)
{
    /// <summary>All connections from a member have ended. Must not block.</summary>
    public Action<NodeId> Disconnected { get; init; } = _ => { };

    /// <summary>
    /// A member has refused this process, because another one runs under its identity. This is fatal. Must not wait for
    /// the transport.
    /// </summary>
    public Action<HandshakeException> RefusedAsDuplicate { get; init; } = _ => { };

    /// <summary>
    /// A member's process has probably ended: it was disconnected and failed a probe, or a new process has replaced it.
    /// Must not block.
    /// </summary>
    public Action<NodeId> Down { get; init; } = _ => { };
}
