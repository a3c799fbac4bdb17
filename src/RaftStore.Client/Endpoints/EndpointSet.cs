using Microsoft.Extensions.Logging;

namespace RaftStore.Client;

/// <summary>The endpoints, their circuit breakers, and which of them is probably the leader.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class EndpointSet(ClientContext context)
{
    /// <summary>How long the client prefers other nodes after a request to a node times out.</summary>
    private static readonly TimeSpan AvoidanceTime = TimeSpan.FromSeconds(5);

    private readonly object _gate = new();
    private Task _events = Task.CompletedTask;
    private NodeEndpoint? _leader;
    private NodeEndpoint? _lastGood;
    private uint _turn;

    /// <summary>
    /// Raised when the connection state changes. Handlers run on the thread pool, one event at a time.
    /// </summary>
    public event Action<RaftStoreStateChangedEventArgs>? StateChanged;

    /// <summary>Raised when a node fails, or reports another leader or term than before.</summary>
    public event Action? Disturbed;

    /// <summary>
    /// The configured endpoints, followed by the addresses that the members advertise. The array is never modified:
    /// each update creates a new array.
    /// </summary>
    public NodeEndpoint[] All { get; private set; } =
    [.. context.Options.Endpoints.Distinct().Select(address => new NodeEndpoint(address, isSeed: true))];

    public ZoneAwareNodeSelector Nearby { get; } = new(context);

    public RaftStoreConnectionState State { get; private set; }

    /// <summary>The term of the latest known leader; 0 before the first.</summary>
    public long LeaderTerm { get; private set; }

    /// <summary>Whether the leader is known, and has a healthy endpoint.</summary>
    public bool HasLeader => _leader is not null;

    public bool HasHealthyNode { get; private set; } = true;

    /// <summary>
    /// How each node has failed, if no node is reachable and a certificate is among the causes; otherwise null.
    /// </summary>
    public string? CertificateProblem =>
        HasHealthyNode || !All.Any(node => node.IsVerified && AttemptResult.IsAboutCertificate(node.Failure))
            ? null
            : string.Join(
                "; ",
                All.Where(node => node.IsVerified)
                    .GroupBy(node => node.Failure, node => node.Address.Authority)
                    .Select(group => $"{string.Join(", ", group)} {group.Key}")
            );

    /// <summary>
    /// Why calls fail although the nodes may be up: a certificate, or another cluster at their addresses. Null if no
    /// such cause is known.
    /// </summary>
    public string? OutageCause =>
        CertificateProblem ?? (HasLeader ? null : Array.Find(All, node => node.OtherCluster is not null)?.OtherCluster);

    /// <summary>
    /// Chooses the node to try first. A read of keys prefers a nearby node. Other requests that need a leader go to the
    /// leader. If no leader is known, such requests go to the node that last served a request. Stale reads rotate among
    /// the nodes.
    /// </summary>
    public NodeEndpoint First(ApiRequest request)
    {
        if (Nearby.Take(request, request.Avoids) is { } nearby)
        {
            return nearby;
        }

        NodeEndpoint[] all = All;
        NodeEndpoint? preferred = _leader ?? _lastGood;
        TimeSpan now = context.Now;

        // The first stale read goes to the first endpoint, since users list the nearest node first.
        int start = request.PrefersLeader
            ? Math.Max(0, Array.IndexOf(all, preferred))
            : (int)(unchecked(Interlocked.Increment(ref _turn) - 1) % all.Length);
        NodeEndpoint? fallback = null;
        for (int i = 0; i < all.Length; i++)
        {
            NodeEndpoint node = all[(start + i) % all.Length];
            if (IsUsable(node, request))
            {
                if (node != request.Avoids && now >= node.AvoidedUntil)
                {
                    return node;
                }

                fallback = fallback is null || fallback == request.Avoids ? node : fallback;
            }
        }

        return fallback ?? all[0];
    }

    /// <summary>
    /// Whether a request may go to a node. If all circuit breakers are open, the client may try any configured
    /// endpoint, and any endpoint that has ever responded.
    /// </summary>
    public bool IsUsable(NodeEndpoint node, ApiRequest request) =>
        HasHealthyNode ? node.IsHealthy || (node.IsReachable && !request.PrefersLeader) : node.IsVerified;

    /// <summary>
    /// Finds the best node for a retry: another nearby node, or else the leader. Returns the chosen node's index in
    /// <paramref name="nodes"/>, or -1 if there is none.
    /// </summary>
    public int IndexOfBest(NodeEndpoint[] nodes, ClientCall call) =>
        Array.IndexOf(nodes, Nearby.Take(call.Request, call.Node) ?? _leader);

    /// <summary>Closes a node's circuit breaker, and records which leader the node reported.</summary>
    public void Observe(NodeEndpoint node, ApiResponse response) =>
        Observe(
            node,
            response.Header("RaftStore-Node"),
            response.Header("RaftStore-Leader"),
            response.Number("RaftStore-Term") ?? 0
        );

    public void Observe(NodeEndpoint node, string? name, string? leader, long term)
    {
        bool wasDown,
            isChange;
        lock (_gate)
        {
            node.HeardAt = context.Now;

            // A response from a proxy or from Kestrel itself has no node name, so keep the name, leader and term that
            // the node last reported.
            (string? Name, string? Leader, long Term) report = name is null ? node.Report : (name, leader, term);
            if (node is { IsReachable: true, HasResponded: true } && report == node.Report)
            {
                return;
            }

            wasDown = node is { IsReachable: false, IsVerified: true };
            isChange = node.HasResponded && (report.Leader, report.Term) != (node.Report.Leader, node.Report.Term);
            (node.Report, node.IsVerified, node.IsReachable, node.HasResponded, node.Failure) = (
                report,
                true,
                true,
                true,
                null
            );
            Reassess();
        }

        if (wasDown)
        {
            ClientLog.NodeUp(context.Log, node.Origin);
        }

        if (isChange)
        {
            Disturbed?.Invoke();
        }
    }

    /// <summary>Makes later requests start at this node while no leader is known.</summary>
    public void Served(NodeEndpoint node) => (_lastGood, node.AvoidedUntil) = (node, TimeSpan.Zero);

    /// <summary>
    /// Records that a request to this node timed out, so that other nodes are preferred for a while. A node that timed
    /// out may still respond to probes, but not to requests.
    /// </summary>
    public void TimedOut(NodeEndpoint node) => node.AvoidedUntil = context.Now + AvoidanceTime;

    /// <summary>Opens a node's breaker.</summary>
    /// <param name="reason">
    /// How the node failed, as a phrase that follows the node's address in the log message.
    /// </param>
    public void Failed(NodeEndpoint node, string reason)
    {
        bool wasReachable,
            isNewCause;
        lock (_gate)
        {
            // A node that was down may come back and then fail the TLS handshake, which needs another remedy.
            (wasReachable, isNewCause) = (
                node.IsReachable,
                node.IsVerified && reason != node.Failure && AttemptResult.IsAboutCertificate(reason)
            );
            (node.IsReachable, node.Failure) = (false, reason);
            if (wasReachable)
            {
                Reassess();
            }
        }

        if (isNewCause || wasReachable)
        {
            ClientLog.NodeDown(context.Log, node.Origin, reason);
        }

        if (wasReachable)
        {
            RaftStoreTelemetry.BreakerTrips.Add(
                1,
                new("server.address", node.Address.Host),
                new("server.port", node.Address.Port)
            );
            Disturbed?.Invoke();
        }
    }

    /// <summary>Replaces the advertised addresses. The endpoints that the user configured are never removed.</summary>
    /// <returns>True if an address was added.</returns>
    public bool SetAdvertised(IReadOnlyCollection<Uri> addresses)
    {
        lock (_gate)
        {
            NodeEndpoint[] added =
            [
                .. addresses
                    .Except(All.Select(node => node.Address))
                    .Select(address => new NodeEndpoint(address, isSeed: false)),
            ];
            All = [.. All.Where(node => node.IsSeed || addresses.Contains(node.Address)), .. added];
            Reassess();
            return added.Length > 0;
        }
    }

    /// <inheritdoc cref="ZoneAwareNodeSelector.SetMembers"/>
    public bool SetMembers(IEnumerable<ClusterMember> members)
    {
        lock (_gate)
        {
            bool isChange = Nearby.SetMembers(members);
            Nearby.Reassess(All);
            return isChange;
        }
    }

    /// <summary>
    /// Uses the reports of the reachable nodes to update the leader, each node's health and the connection state. The
    /// highest term wins.
    /// </summary>
    private void Reassess()
    {
        NodeEndpoint[] reachable = [.. All.Where(node => node.IsReachable)];
        (_, string? leader, long term) = reachable
            .Select(node => node.Report)
            .Where(report => report.Leader is not null)
            .DefaultIfEmpty()
            .MaxBy(report => report.Term);
        foreach (NodeEndpoint node in All)
        {
            node.IsHealthy =
                node.IsReachable
                && (
                    leader is null
                    || node.Report.Term == 0
                    || (node.Report.Leader is not null && node.Report.Term >= term)
                );
        }

        // A configured endpoint may be a load balancer, which looks like the leader whenever the leader sent its last
        // response. Search from the end of the list, to prefer the addresses that the members advertise.
        _leader = leader is null ? null : reachable.LastOrDefault(node => node.IsHealthy && node.Report.Name == leader);
        Nearby.Reassess(All);
        LeaderTerm = leader is null ? LeaderTerm : term;
        HasHealthyNode = reachable.Length > 0;
        NodeEndpoint[] heard = [.. reachable.Where(node => node.HasResponded)];
        SetState(
            reachable.Length == 0 ? RaftStoreConnectionState.Disconnected
            : heard.Length == 0 ? State
            : leader is null && heard.Any(node => node.Report.Name is not null) ? RaftStoreConnectionState.NoLeader
            : RaftStoreConnectionState.Connected
        );
    }

    private void SetState(RaftStoreConnectionState state)
    {
        if (state != State)
        {
            RaftStoreStateChangedEventArgs change = new(State, state);
            State = state;
            _events = ClientRuntime.After(_events, _ =>
            {
                ClientLog.StateChanged(
                    context.Log,
                    state == RaftStoreConnectionState.Connected ? LogLevel.Information : LogLevel.Warning,
                    state
                );
                StateChanged?.Invoke(change);
            });
        }
    }
}
