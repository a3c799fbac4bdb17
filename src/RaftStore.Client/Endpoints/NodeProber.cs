namespace RaftStore.Client;

/// <summary>
/// Probes nodes with <c>GET /livez</c>, independently of the callers' requests. The response shows that the node is
/// alive, and names its term and leader. A probe without a response opens the node's circuit breaker, and a response
/// closes it.
/// </summary>
/// <remarks><see cref="Run"/> is called by one thread at a time.</remarks>
internal sealed class NodeProber(
    ClientContext context,
    EndpointSet endpoints,
    HttpTransport transport,
    AttemptTimeoutMonitor monitor
)
{
    /// <summary>
    /// A node is marked as failed if it is silent for this long after a probe, while another node responds. Twice the
    /// duration of its previous probe is added, to allow for a slow link.
    /// </summary>
    private static readonly TimeSpan SilenceTime = TimeSpan.FromMilliseconds(250);

    /// <summary>How long a probe waits for its response, even if no other node responds either.</summary>
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(2);

    /// <summary>The probe interval while the client's requests are getting no response.</summary>
    private static readonly TimeSpan UrgentInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>
    /// The time within which an election normally finishes. While no leader is known, the client probes the nodes at
    /// every timer tick, for at most this long.
    /// </summary>
    private static readonly TimeSpan ElectionTime = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The probe interval for nodes that are streaming a response to this client. It lets a watch leave a silent node
    /// within a second.
    /// </summary>
    private static readonly TimeSpan StreamInterval = 2 * UrgentInterval;

    /// <summary>The probe interval for failed nodes.</summary>
    private static readonly TimeSpan BackgroundInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The maximum probe interval for an address that a member advertises. The probe interval grows because an
    /// advertised address may be permanently unreachable from this client.
    /// </summary>
    private static readonly TimeSpan MaxInterval = TimeSpan.FromSeconds(30);

    /// <summary>Enough doublings of <see cref="BackgroundInterval"/> to reach <see cref="MaxInterval"/>.</summary>
    private const int MaxIntervalDoublings = 5;

    // When the current stall began, and whether the previous run saw a stall.
    private TimeSpan _stalledSince;
    private bool _wasStalled;

    /// <summary>Raised for each response to a probe, also from a node of another cluster.</summary>
    public event Action<ApiResponse>? Responded;

    public static ClientCall CreateProbe(NodeEndpoint node, TimeSpan now)
    {
        ApiRequest request = ApiRequest.Get("/livez") with
        {
            OnlyEndpoint = node.Address,
            Lane = CallLane.Heartbeats,
            IsBackground = true,
            IsCleanup = true,
        };
        return new ClientCall(request, now + ProbeTimeout, CancellationToken.None);
    }

    /// <summary>Marks unresponsive nodes as failed, and starts the probes that are due.</summary>
    /// <param name="isStalled">True if a request is stalled or a failure has just occurred.</param>
    /// <param name="streaming">
    /// The nodes that are streaming a response to this client. Probes are needed because an idle stream looks the same
    /// as a failed node.
    /// </param>
    public ProbeUrgency Run(TimeSpan now, bool isStalled, HashSet<NodeEndpoint> streaming)
    {
        NodeEndpoint[] nodes = endpoints.All;
        bool isProbeStalled = FailSilentNodes(nodes);
        isStalled |= isProbeStalled;
        if (!_wasStalled)
        {
            _stalledSince = now;
        }

        _wasStalled = isStalled;
        ProbeUrgency need = isStalled ? ProbeUrgency.Urgent : ProbeUrgency.None;
        foreach (NodeEndpoint node in nodes)
        {
            if (IntervalOf(node, now, isStalled, streaming) is { } interval)
            {
                if (need == ProbeUrgency.None)
                {
                    need = ProbeUrgency.Background;
                }

                // ProbedAt is negative before a node's first probe.
                if (!node.IsProbing && (node.ProbedAt < TimeSpan.Zero || now - node.ProbedAt >= interval))
                {
                    node.ProbedAt = now;
                    node.ProbeWaited = TimeSpan.Zero;
                    node.IsProbing = true;
                    _ = ProbeAsync(node);
                }
            }
        }

        return need;
    }

    /// <summary>Marks a node as failed if its probe is overdue, although another node has responded since.</summary>
    /// <returns>True if a probe is stalled.</returns>
    private bool FailSilentNodes(NodeEndpoint[] nodes)
    {
        bool isAnyStalled = false;
        IEnumerable<NodeEndpoint> silent = nodes.Where(node =>
            node is { IsProbing: true, IsReachable: true } && node.HeardAt <= node.ProbedAt
        );
        foreach (NodeEndpoint node in silent)
        {
            // Measure the wait in timer ticks, so that a pause of this process is not mistaken for an unresponsive
            // node.
            node.ProbeWaited += AttemptTimeoutMonitor.Tick;
            isAnyStalled |= node.ProbeWaited >= AttemptTimeoutMonitor.StallTime;
            if (
                node.ProbeWaited >= SilenceTime + (2 * node.ProbeTook)
                && nodes.Any(other => other.IsReachable && other.HeardAt > node.ProbedAt)
            )
            {
                endpoints.Failed(node, "does not respond");
            }
        }

        return isAnyStalled;
    }

    /// <returns>Null if the node needs no probes.</returns>
    private TimeSpan? IntervalOf(NodeEndpoint node, TimeSpan now, bool isStalled, HashSet<NodeEndpoint> streaming) =>
        node switch
        {
            // An advertised address that has never responded is not urgent while other nodes work.
            { IsVerified: false } when endpoints.HasHealthyNode => ClientContext.Min(
                BackgroundInterval * (1 << Math.Min(node.FailedProbes, MaxIntervalDoublings)),
                MaxInterval
            ),
            // During an election, probe at every tick, to find the new leader at once.
            _ when isStalled => endpoints.HasLeader || now - _stalledSince > ElectionTime
                ? UrgentInterval
                : TimeSpan.Zero,
            { IsHealthy: false } or { HasResponded: false } => BackgroundInterval,
            _ when streaming.Contains(node) => StreamInterval,
            _ => endpoints.State == RaftStoreConnectionState.NoLeader ? BackgroundInterval : null,
        };

    private async Task ProbeAsync(NodeEndpoint node)
    {
        ClientCall call = CreateProbe(node, node.ProbedAt);
        AttemptResult result = await transport
            .SendAsync(node, monitor.Begin(call, node: null, call.Deadline))
            .ConfigureAwait(false);

        if (result.Response is { } response && IsOurs(node, response) && !response.IsFromFailedProxy)
        {
            node.ProbeTook = ClientContext.Min(context.Now - node.ProbedAt, 2 * SilenceTime);
            endpoints.Observe(node, response);
        }
        else if (node.HeardAt <= node.ProbedAt && !monitor.IsClosing)
        {
            // A failed probe counts only if the node has not responded to another request meanwhile.
            node.FailedProbes++;
            endpoints.Failed(node, result.Describe(), result.IsAboutCertificate);
        }

        if (result.Response is not null)
        {
            Responded?.Invoke(result.Response);
        }

        node.OtherCluster = result.Response is { Advice: { } advice } other
            ? $"{node.Address.Authority} is in cluster {other.ClusterId}. {advice}"
            : null;
        node.IsProbing = false;
    }

    /// <summary>
    /// Whether a response comes from this cluster. Any server could be listening at an advertised address.
    /// </summary>
    private bool IsOurs(NodeEndpoint node, ApiResponse response)
    {
        if (response.ClusterId is not { } id)
        {
            return node.IsVerified;
        }

        return context.Cluster.Id is not { } ownId || id == ownId;
    }
}

/// <summary>How soon <see cref="NodeProber.Run"/> must be called again.</summary>
internal enum ProbeUrgency
{
    None,
    Background,
    Urgent,
}
