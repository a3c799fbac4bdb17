using Microsoft.Extensions.Logging;

namespace RaftStore.Client;

/// <summary>The endpoints, their circuit breakers, and which of them is probably the leader.</summary>
/// <remarks>
/// <para>
/// A node's response reports its name, its leader and its term. <c>Observe</c> records such a report, and
/// <see cref="Failed"/> records a failure. From these records, <see cref="Reassess"/> derives the leader, each node's
/// health and the connection state. <see cref="First"/> and <see cref="IsUsable"/> route requests by the result.
/// </para>
/// <para>
/// A node is <i>verified</i> if the user configured it, or if it has ever responded. A verified node is
/// <i>reachable</i> while its circuit breaker is closed. A reachable node is <i>healthy</i> unless it has lost contact
/// with the leader.
/// </para>
/// <para>Thread-safe. Routing reads without the lock, because a stale value only delays a request.</para>
/// </remarks>
internal sealed class EndpointSet(ClientContext context)
{
    /// <summary>How long the client prefers other nodes after a request to a node times out.</summary>
    private static readonly TimeSpan AvoidanceTime = TimeSpan.FromSeconds(5);

    private readonly object _gate = new();

    /// <summary>Delivers the latest <see cref="StateChanged"/> event. The next event waits for this task.</summary>
    private Task _lastEvent = Task.CompletedTask;
    private NodeEndpoint? _leader;
    private NodeEndpoint? _lastServed;

    /// <summary>Counts the requests that need no leader, so that they rotate among the nodes.</summary>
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

    /// <summary>Chooses among the nearby nodes, which are those in the client's zone.</summary>
    public ZoneAwareNodeSelector Nearby { get; } = new(context);

    public RaftStoreConnectionState State { get; private set; }

    /// <summary>The term of the latest known leader; 0 before the first.</summary>
    public long LeaderTerm { get; private set; }

    /// <summary>Whether the leader is known, and has a healthy endpoint.</summary>
    public bool HasLeader => _leader is not null;

    /// <summary>False if all circuit breakers are open. If any node is reachable, at least one is healthy.</summary>
    public bool HasHealthyNode { get; private set; } = true;

    /// <summary>
    /// How each node has failed, if no node is reachable and a certificate is among the causes; otherwise null.
    /// </summary>
    public string? CertificateProblem
    {
        get
        {
            if (HasHealthyNode)
            {
                return null;
            }

            bool involvesCertificate = All.Any(node => node.IsVerified && node.HasCertificateProblem);
            return involvesCertificate ? DescribeFailures() : null;
        }
    }

    /// <summary>
    /// Why calls fail although the nodes may be up: a certificate, or another cluster at their addresses. Null if no
    /// such cause is known.
    /// </summary>
    public string? OutageCause
    {
        get
        {
            if (CertificateProblem is { } problem)
            {
                return problem;
            }

            return HasLeader ? null : Array.Find(All, node => node.OtherCluster is not null)?.OtherCluster;
        }
    }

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
        int start = StartIndex(all, request);
        TimeSpan now = context.Now;
        NodeEndpoint? fallback = null;
        for (int i = 0; i < all.Length; i++)
        {
            NodeEndpoint node = all[(start + i) % all.Length];
            if (!IsUsable(node, request))
            {
                continue;
            }

            bool isAvoided = node == request.Avoids || now < node.AvoidedUntil;
            if (!isAvoided)
            {
                return node;
            }

            // If all usable nodes are avoided, take the first one, unless that one has just failed this request.
            if (fallback is null || fallback == request.Avoids)
            {
                fallback = node;
            }
        }

        return fallback ?? all[0];
    }

    /// <summary>Whether a request may go to a node.</summary>
    public bool IsUsable(NodeEndpoint node, ApiRequest request)
    {
        if (!HasHealthyNode)
        {
            // All circuit breakers are open, so there is no better node to try.
            return node.IsVerified;
        }

        // A node that has lost contact with the leader can still serve stale reads.
        return node.IsHealthy || (node.IsReachable && !request.PrefersLeader);
    }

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

    /// <inheritdoc cref="Observe(NodeEndpoint, ApiResponse)"/>
    public void Observe(NodeEndpoint node, string? name, string? leader, long term)
    {
        bool wasDown;
        bool hasOtherLeaderOrTerm;
        lock (_gate)
        {
            node.HeardAt = context.Now;

            // A response from a proxy or from Kestrel itself has no node name, so keep the name, leader and term that
            // the node last reported.
            (string? Name, string? Leader, long Term) before = node.Report;
            (string? Name, string? Leader, long Term) report = name is null ? before : (name, leader, term);
            bool isNothingNew = node.IsReachable && node.HasResponded && report == before;
            if (isNothingNew)
            {
                return;
            }

            wasDown = node.IsVerified && !node.IsReachable;
            hasOtherLeaderOrTerm = node.HasResponded && (report.Leader != before.Leader || report.Term != before.Term);

            node.Report = report;
            node.IsVerified = true;
            node.IsReachable = true;
            node.HasResponded = true;
            node.Failure = null;
            node.HasCertificateProblem = false;
            Reassess();
        }

        if (wasDown)
        {
            ClientLog.NodeUp(context.Log, node.Origin);
        }

        if (hasOtherLeaderOrTerm)
        {
            Disturbed?.Invoke();
        }
    }

    /// <summary>Makes later requests start at this node while no leader is known.</summary>
    public void Served(NodeEndpoint node)
    {
        _lastServed = node;
        node.AvoidedUntil = TimeSpan.Zero;
    }

    /// <summary>
    /// Records that a request to this node timed out, so that other nodes are preferred for a while. A node that timed
    /// out may still respond to probes, but not to requests.
    /// </summary>
    public void TimedOut(NodeEndpoint node) => node.AvoidedUntil = context.Now + AvoidanceTime;

    /// <summary>Opens a node's circuit breaker.</summary>
    /// <param name="reason">
    /// How the node failed, as a phrase that follows the node's address in the log message.
    /// </param>
    public void Failed(NodeEndpoint node, string reason, bool isAboutCertificate = false)
    {
        bool wasReachable;
        bool isNewCertificateProblem;
        lock (_gate)
        {
            wasReachable = node.IsReachable;
            isNewCertificateProblem = node.IsVerified && reason != node.Failure && isAboutCertificate;

            node.IsReachable = false;
            node.Failure = reason;
            node.HasCertificateProblem = isAboutCertificate;
            if (wasReachable)
            {
                Reassess();
            }
        }

        // A node that was down may come back and then fail the TLS handshake. That needs another remedy, so it is
        // logged too.
        if (wasReachable || isNewCertificateProblem)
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
            IEnumerable<NodeEndpoint> kept = All.Where(node => node.IsSeed || addresses.Contains(node.Address));
            All = [.. kept, .. added];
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

    /// <summary>The index in <paramref name="all"/> at which the search for a usable node starts.</summary>
    private int StartIndex(NodeEndpoint[] all, ApiRequest request)
    {
        if (request.PrefersLeader)
        {
            int preferred = Array.IndexOf(all, _leader ?? _lastServed);
            return preferred >= 0 ? preferred : 0;
        }

        // The first stale read goes to the first endpoint, since users list the nearest node first.
        uint turn = unchecked(Interlocked.Increment(ref _turn) - 1);
        return (int)(turn % all.Length);
    }

    /// <summary>Says how the verified nodes have failed, such as "a:1, b:1 refused the connection; c:1 ...".</summary>
    private string DescribeFailures()
    {
        IEnumerable<string> failures = All.Where(node => node.IsVerified)
            .GroupBy(node => node.Failure, node => node.Address.Authority)
            .Select(group => $"{string.Join(", ", group)} {group.Key}");
        return string.Join("; ", failures);
    }

    /// <summary>
    /// Derives the leader, each node's health and the connection state from the reports of the reachable nodes. The
    /// caller holds the lock.
    /// </summary>
    private void Reassess()
    {
        NodeEndpoint[] reachable = [.. All.Where(node => node.IsReachable)];
        (string? leader, long term) = NewestLeader(reachable);
        foreach (NodeEndpoint node in All)
        {
            node.IsHealthy = node.IsReachable && !HasLostContact(node, leader, term);
        }

        // A configured endpoint may be a load balancer, which looks like the leader whenever the leader sent its last
        // response. Search from the end of the list, to prefer the addresses that the members advertise.
        _leader = leader is null ? null : reachable.LastOrDefault(node => node.IsHealthy && node.Report.Name == leader);
        Nearby.Reassess(All);
        if (leader is not null)
        {
            LeaderTerm = term;
        }

        HasHealthyNode = reachable.Length > 0;
        SetState(DeriveState(reachable, leader));
    }

    /// <summary>The reported leader with the highest term. The name is null if no node reports a leader.</summary>
    private static (string? Name, long Term) NewestLeader(NodeEndpoint[] nodes) =>
        nodes
            .Where(node => node.Report.Leader is not null)
            .Select(node => (node.Report.Leader, node.Report.Term))
            .DefaultIfEmpty()
            .MaxBy(report => report.Term);

    /// <summary>Whether a node reports no leader, or an older term, although another node knows the leader.</summary>
    private static bool HasLostContact(NodeEndpoint node, string? leader, long leaderTerm)
    {
        // Without a leader, or without the node's term, there is nothing to compare.
        if (leader is null || node.Report.Term == 0)
        {
            return false;
        }

        return node.Report.Leader is null || node.Report.Term < leaderTerm;
    }

    private RaftStoreConnectionState DeriveState(NodeEndpoint[] reachable, string? leader)
    {
        if (reachable.Length == 0)
        {
            return RaftStoreConnectionState.Disconnected;
        }

        // A configured endpoint counts as reachable before its first response, which proves nothing yet.
        NodeEndpoint[] responded = [.. reachable.Where(node => node.HasResponded)];
        if (responded.Length == 0)
        {
            return State;
        }

        // A response without a node name, such as a proxy's, does not show that there is no leader.
        bool lacksLeader = leader is null && responded.Any(node => node.Report.Name is not null);
        return lacksLeader ? RaftStoreConnectionState.NoLeader : RaftStoreConnectionState.Connected;
    }

    private void SetState(RaftStoreConnectionState state)
    {
        if (state == State)
        {
            return;
        }

        RaftStoreStateChangedEventArgs change = new(State, state);
        State = state;
        _lastEvent = ClientRuntime.After(_lastEvent, _ =>
        {
            LogLevel level = state == RaftStoreConnectionState.Connected ? LogLevel.Information : LogLevel.Warning;
            ClientLog.StateChanged(context.Log, level, state);
            StateChanged?.Invoke(change);
        });
    }
}
