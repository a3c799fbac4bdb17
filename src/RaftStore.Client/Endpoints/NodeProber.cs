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
    /// The base timeout of a probe. The actual timeout is the base timeout plus twice the duration of the previous
    /// probe. A node is marked as failed if its probe times out while other nodes respond.
    /// </summary>
    private static readonly TimeSpan SilenceTime = TimeSpan.FromMilliseconds(250);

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
        IEnumerable<NodeEndpoint> silent = nodes.Where(node =>
            node is { IsProbing: true, IsReachable: true } && node.HeardAt <= node.ProbedAt
        );
        foreach (NodeEndpoint node in silent)
        {
            // Measure the wait in timer ticks, so that a pause of this process is not mistaken for an unresponsive
            // node.
            node.ProbeWaited += AttemptTimeoutMonitor.Tick;
            isStalled |= node.ProbeWaited >= AttemptTimeoutMonitor.StallTime;
            if (
                node.ProbeWaited >= SilenceTime + (2 * node.ProbeTook)
                && nodes.Any(other => other.IsReachable && other.HeardAt > node.ProbedAt)
            )
            {
                endpoints.Failed(node, "does not respond");
            }
        }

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

    /// <returns>Null if the node needs no probes.</returns>
    private TimeSpan? IntervalOf(NodeEndpoint node, TimeSpan now, bool isStalled, HashSet<NodeEndpoint> streaming) =>
        node switch
        {
            { IsVerified: false } when endpoints.HasHealthyNode => ClientContext.Min(
                BackgroundInterval * (1 << Math.Min(node.FailedProbes, MaxIntervalDoublings)),
                MaxInterval
            ),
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

        // Any server could be listening at an advertised address, so check that the response comes from this cluster.
        bool isOurs =
            result.Response is { } response
            && (response.ClusterId is { } id ? context.Cluster.Id is not { } ownId || id == ownId : node.IsVerified);
        if (isOurs && !result.Response!.IsFromFailedProxy)
        {
            node.ProbeTook = ClientContext.Min(context.Now - node.ProbedAt, 2 * SilenceTime);
            endpoints.Observe(node, result.Response);
        }
        else if (node.HeardAt <= node.ProbedAt && !monitor.IsClosing)
        {
            node.FailedProbes++;
            endpoints.Failed(node, result.Describe());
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
}

/// <summary>How soon <see cref="NodeProber.Run"/> must be called again.</summary>
internal enum ProbeUrgency
{
    None,
    Background,
    Urgent,
}
