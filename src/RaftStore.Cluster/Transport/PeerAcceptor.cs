using RaftStore.Cluster.Limits;
using RaftStore.Cluster.Settings;
using RaftStore.Node.Messages;

namespace RaftStore.Cluster.Transport;

/// <summary>Serves the connections of initial members that bootstrap a cluster.</summary>
internal interface IBootstrapHandler
{
    /// <summary>The peer address of an initial member; null for an unknown name.</summary>
    string? AddressOf(string name);

    /// <summary>
    /// Handles an initial member's status, and returns this node's status. Blocks while the identity is written to
    /// disk.
    /// </summary>
    /// <exception cref="HandshakeException">
    /// The message is not a status from this sender, or this bootstrap attempt has ended.
    /// </exception>
    byte[] Respond(string sender, byte[] message);
}

/// <summary>What a handshake and the host need from the transport of a running node.</summary>
internal interface IMemberTransport
{
    PeerIdentity Self { get; }

    PeerDirectory Peers { get; }

    DuplicateGuard Duplicates { get; }

    /// <summary>The members as of the last applied entry.</summary>
    Configuration Members { get; }

    /// <summary>Tells whether the node knows a leader.</summary>
    Func<bool> HasLeader { get; }

    /// <summary>The name of a connected node, or null. A new leader may not be in the configuration yet.</summary>
    string? NameOf(NodeId peer);

    /// <summary>
    /// True if a peer has an open connection to this node. A connection closes if the peer is silent for too long.
    /// </summary>
    bool HasConnectionFrom(NodeId peer);

    /// <summary>
    /// Checks, at the end of a handshake, that no other process runs as this peer. May block; see
    /// <see cref="DuplicateGuard.Admit"/>.
    /// </summary>
    /// <exception cref="HandshakeException">The process is refused.</exception>
    void Admit(NodeId peer, PeerProcess process, string remote);
}

/// <summary>
/// Serves connections on the peer port: performs the handshake, then passes the connection to the bootstrap handler or
/// the running node. Rejected connections are closed and counted.
/// </summary>
/// <param name="self">The identity that this node uses until it belongs to a cluster.</param>
/// <param name="describe">
/// Builds this node's response to a probe. The callback receives the name of the probing node, and its peer address if
/// it searches for peers.
/// </param>
/// <param name="sockets">Opens and counts connections.</param>
internal sealed class PeerAcceptor(
    PeerIdentity self,
    Func<string, string, PeerInfo> describe,
    PeerLimits limits,
    PeerSockets sockets,
    ILogger log
)
{
    /// <summary>
    /// The maximum number of concurrent bootstrap connections, including connections from unknown nodes. Further
    /// connections are closed.
    /// </summary>
    private const int MaxBootstrapConnections = BootstrapCodec.MaxInitialMembers + 8;

    /// <summary>Limits how often refused connections are logged.</summary>
    private readonly LogThrottle _refusals = new(intervalMs: 10_000);

    private PeerTransport? _transport;
    private MemberCertificateCheck? _memberCheck;
    private IBootstrapHandler? _bootstrap;
    private int _bootstrapConnections;

    /// <summary>The handler for new bootstrap connections; null while they are refused.</summary>
    public IBootstrapHandler? Bootstrap => Volatile.Read(ref _bootstrap);

    /// <summary>
    /// Passes bootstrap connections to this handler from now on. Until this method is called, bootstrap connections are
    /// refused with a retryable error.
    /// </summary>
    public void Open(IBootstrapHandler bootstrap) => Volatile.Write(ref _bootstrap, bootstrap);

    /// <summary>Refuses bootstrap connections from now on. The refusal is retryable.</summary>
    public void CloseBootstrap() => Volatile.Write(ref _bootstrap, null);

    /// <summary>
    /// Passes the connections of members to this transport from now on. Until this method is called, members'
    /// connections are refused with a retryable error.
    /// </summary>
    public void Open(PeerTransport transport)
    {
        _memberCheck = new MemberCertificateCheck(transport, sockets, limits);
        Volatile.Write(ref _transport, transport);
    }

    /// <summary>Serves one connection until it ends. Blocks, so it runs on the connection's own thread.</summary>
    /// <param name="socket">The connection; the caller disposes of it.</param>
    /// <param name="requestTimeoutMs">How long to wait for the handshake request.</param>
    /// <param name="handshakeEnded">Called once the other side is identified.</param>
    public void Serve(PeerSocket socket, int requestTimeoutMs, Action handshakeEnded)
    {
        try
        {
            HandshakeRequest? request = HandshakeFrames.ReadRequest(socket, requestTimeoutMs);
            if (request is null)
            {
                return;
            }

            PeerTransport? transport = Volatile.Read(ref _transport);
            IBootstrapHandler? bootstrap = Bootstrap;
            HandshakeResponse response = Respond(socket, request, transport, bootstrap);
            socket.SendAll(HandshakeFrames.Encode(response), limits.HandshakeTimeoutMs);

            // A probe ends with its response. A refusal during the bootstrap is normal, so it is not counted or logged.
            if (response.Refusal == HandshakeRefusal.Forming || request.Channel == HandshakeChannel.Probe)
            {
                return;
            }

            if (
                response.Refusal == HandshakeRefusal.Target
                && transport?.Members.IsMember(new NodeId(request.SenderId)) == true
            )
            {
                // The sender has an outdated member list, and mistakes this node for a former member with the same name
                // or address. That is not worth a warning.
                sockets.Meter.CountHandshakeRefused();
                return;
            }

            if (response.Refusal != HandshakeRefusal.None)
            {
                NoteRefusal(socket.Remote, $"{request.SenderName} was refused: {response.Reason}");
                return;
            }

            handshakeEnded();
            if (request.Channel == HandshakeChannel.Bootstrap)
            {
                ServeInitialMember(socket, request.SenderName, bootstrap!);
            }
            else
            {
                Member sender = new(
                    new NodeId(request.SenderId),
                    request.SenderName,
                    request.PeerAddress,
                    request.ClientAddress
                );
                if (!transport!.Serve(socket, sender, HandshakeRules.ToChannel(request.Channel)))
                {
                    NoteRefusal(
                        socket.Remote,
                        $"{request.SenderName} is not known as a member here, and too many such nodes are connected"
                    );
                }
            }
        }
        catch (HandshakeException e)
        {
            NoteRefusal(socket.Remote, e.Message);
        }
    }

    /// <summary>
    /// Responds to a handshake request, apart from the checks that need the connection. The response to a probe
    /// describes this node.
    /// </summary>
    /// <param name="transport">The running node's transport; null if there is none.</param>
    public HandshakeResponse Welcome(HandshakeRequest request, IMemberTransport? transport, bool canBootstrap)
    {
        HandshakeResponse response = HandshakeRules.Respond(
            request,
            transport?.Self ?? self,
            transport?.Members,
            canBootstrap,
            hasLeader: transport?.HasLeader() == true
        );
        if (response.Refusal != HandshakeRefusal.None || request.Channel != HandshakeChannel.Probe)
        {
            return WithVersions(response);
        }

        // A node in discovery probes every address that it learns. So pass on the sender's address only if the sender
        // is searching too, not if it already has a cluster.
        bool isSearching = request.ClusterId == ClusterId.None.Value;
        PeerInfo described = describe(request.SenderName, isSearching ? request.PeerAddress : "");
        return WithVersions(ProbeResponse.Create(described, response.Version));
    }

    /// <summary>
    /// The last step of a member's handshake: refuses the sender if another process runs as that member.
    /// </summary>
    /// <param name="welcome">
    /// The response of <see cref="Welcome"/>, which is returned if the sender is admitted.
    /// </param>
    /// <param name="remote">Where the connection comes from.</param>
    public HandshakeResponse Admit(
        HandshakeRequest request,
        HandshakeResponse welcome,
        IMemberTransport transport,
        string remote
    )
    {
        try
        {
            transport.Admit(
                new NodeId(request.SenderId),
                new PeerProcess(request.Incarnation, request.PeerAddress),
                remote
            );
            return welcome;
        }
        catch (HandshakeException e)
        {
            return HandshakeRules.Refuse(self, e.Refusal, e.Message);
        }
    }

    /// <summary>Counts a refused connection, and logs it unless another refusal was logged recently.</summary>
    public void NoteRefusal(string remote, string why)
    {
        sockets.Meter.CountHandshakeRefused();
        if (_refusals.TryPass(Environment.TickCount64, out int unlogged))
        {
            PeerLog.Refused(log, remote, why, unlogged);
        }
    }

    /// <summary>
    /// Adds this build's versions to a response. A refused peer is not trusted, so it is not told which versions this
    /// node runs.
    /// </summary>
    private static HandshakeResponse WithVersions(HandshakeResponse response) =>
        response.Refusal != HandshakeRefusal.None
            ? response
            : response with
            {
                ProgramVersion = ServerVersion.Text,
                MaxRulesVersion = (int)Kv.RulesVersion.Latest,
            };

    private void ServeInitialMember(PeerSocket socket, string sender, IBootstrapHandler bootstrap)
    {
        try
        {
            if (Interlocked.Increment(ref _bootstrapConnections) > MaxBootstrapConnections)
            {
                throw new HandshakeException($"{MaxBootstrapConnections} initial members are connected already");
            }

            while (HandshakeFrames.Read(socket, BootstrapCodec.MaxLengthBytes, limits.SilenceTimeoutMs) is { } message)
            {
                socket.SendAll(HandshakeFrames.Encode(bootstrap.Respond(sender, message)), limits.HandshakeTimeoutMs);
            }
        }
        finally
        {
            Interlocked.Decrement(ref _bootstrapConnections);
        }
    }

    /// <summary>Runs all checks of a handshake request, including those of the sender's certificate.</summary>
    /// <exception cref="HandshakeException">The certificate does not belong to the sender.</exception>
    private HandshakeResponse Respond(
        PeerSocket socket,
        HandshakeRequest request,
        PeerTransport? transport,
        IBootstrapHandler? bootstrap
    )
    {
        // During the bootstrap, members have no ids, so look up the sender by name. Once the cluster is formed, look up
        // the sender by both id and name, because a new member can reuse a name.
        Member? known = transport is null ? null : _memberCheck!.FindKnown(request);
        string? address =
            request.Channel == HandshakeChannel.Bootstrap
                ? bootstrap?.AddressOf(request.SenderName)
                : known?.PeerAddress;
        socket.CheckIsOf(request.SenderName, address ?? request.PeerAddress);
        HandshakeResponse response = Welcome(request, transport, canBootstrap: bootstrap is not null);
        if (response.Refusal != HandshakeRefusal.None || request.Channel == HandshakeChannel.Bootstrap)
        {
            return response;
        }

        if (request.Channel == HandshakeChannel.Probe)
        {
            if (request.HasOlderCopy && known is not null && request.ClusterId == transport!.Self.Cluster.Value)
            {
                transport.NoteOlderCopy(known.Id, new PeerProcess(request.Incarnation, request.PeerAddress));
            }

            // Only a member is told the member list. It asks in order to check a peer that it does not know yet.
            return response with
            {
                Members = known is null ? null : ConfigurationCodec.Encode(transport!.Newest),
            };
        }

        // An unknown sender may have joined while this node was down, so the other members are asked about it.
        return known is null && !_memberCheck!.Admits(socket, request)
            ? HandshakeRules.RefuseUnlisted(request, self)
            : Admit(request, response, transport!, socket.Remote);
    }
}
