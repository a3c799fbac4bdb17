namespace RaftStore.Client;

/// <summary>
/// Pins this client to one cluster. Requests carry the cluster id, unless they target a specific node. A node refuses a
/// request that carries another cluster's id. If no id is configured, the client first asks every endpoint for its
/// cluster id, because the endpoints may belong to different clusters.
/// </summary>
/// <remarks>
/// Thread-safe. One round of asking is a comparison (<see cref="CompareOnceAsync"/>). It fails if the endpoints name
/// different clusters, unless the client can follow a restore (<see cref="TryFollowRestore"/>). An endpoint that gives
/// no cluster id is silent. If at least half are silent, they may be the cluster that the user meant, so the client
/// also checks them against the responding cluster's member list.
/// </remarks>
internal sealed class ClusterIdGuard(
    ClientContext context,
    HttpTransport transport,
    EndpointSet endpoints,
    AttemptTimeoutMonitor monitor,
    RestoreFollower restores
)
{
    /// <summary>
    /// How long to wait for the other endpoints once one has responded. This timeout keeps a hung node from delaying
    /// the first request for long.
    /// </summary>
    private static readonly TimeSpan TimeoutAfterFirst = TimeSpan.FromMilliseconds(500);

    private readonly object _gate = new();

    /// <summary>The configured endpoints, without those that members advertise later.</summary>
    private readonly NodeEndpoint[] _seeds = endpoints.All;

    private volatile bool _isVerified = context.Cluster.Id is not null || endpoints.All.Length == 1;
    private Task<ClusterIdVerdict>? _comparison;

    /// <summary>
    /// The timeout of each step of a comparison. It doubles whenever it expires, so that slow nodes are checked in the
    /// end.
    /// </summary>
    private TimeSpan _timeout = context.Options.ConnectTimeout;

    /// <summary>The result of comparing the endpoints' cluster ids: which requests may be sent.</summary>
    private enum ClusterIdVerdict
    {
        /// <summary>Any request.</summary>
        All,

        /// <summary>Only reads. The nodes are too slow to be checked, or they have no leader.</summary>
        Reads,

        /// <summary>No request may be sent yet, because the nodes that respond may belong to another cluster.</summary>
        Nothing,
    }

    /// <summary>Whether requests may be sent without calling <see cref="VerifyAsync"/> first.</summary>
    public bool IsVerified => _isVerified;

    /// <summary>Waits until the cluster id is verified, or until it is clear that no node responds.</summary>
    /// <exception cref="RaftStoreException">
    /// The endpoints belong, or may belong, to more than one cluster. The request was not sent.
    /// </exception>
    public async Task VerifyAsync(ClientCall call, CancellationToken cancellationToken)
    {
        bool isAmbiguous = false;
        try
        {
            while (!_isVerified)
            {
                Task<ClusterIdVerdict> comparison;
                lock (_gate)
                {
                    // All waiting requests share one comparison of the cluster ids. If the comparison is inconclusive,
                    // the next request starts a new comparison.
                    if (_comparison is null || _comparison.IsCompleted)
                    {
                        _comparison = CompareAsync(call.Authorization);
                    }

                    comparison = _comparison;
                }

                ClusterIdVerdict allowed = await comparison.WaitAsync(cancellationToken).ConfigureAwait(false);
                if (allowed == ClusterIdVerdict.All || (allowed == ClusterIdVerdict.Reads && !call.Request.IsWrite))
                {
                    return;
                }

                isAmbiguous = true;
                await ClientRuntime
                    .Delay(context.Options.RetryDelay, context.Options.TimeProvider, cancellationToken)
                    .ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (isAmbiguous && context.Now >= call.Deadline)
        {
            string why =
                $"some nodes do not respond, and may still be starting. {_seeds[0].Address.Authority} was not asked, because "
                + "they could belong to another cluster; the option ClusterId says which one you mean";
            throw new RaftStoreException(RaftStoreErrorCode.Unreachable, WriteOutcome.NotApplied, why) { Detail = why };
        }
    }

    private async Task<ClusterIdVerdict> CompareAsync(string? authorization)
    {
        try
        {
            return await CompareOnceAsync(authorization, usesHttp1: false).ConfigureAwait(false);
        }
        catch (RaftStoreException) when (context.Options.UseHttp2)
        {
            // A superseded node is silent over HTTP/2, but can tell that the others belong to its cluster's successor.
            return await CompareOnceAsync(authorization, usesHttp1: true).ConfigureAwait(false);
        }
    }

    private async Task<ClusterIdVerdict> CompareOnceAsync(string? authorization, bool usesHttp1)
    {
        using CancellationTokenSource limit = new(_timeout + TimeoutAfterFirst, context.Options.TimeProvider);
        (Uri Endpoint, string? Id, ApiResponse? Response)[] asked = await Task.WhenAll(
                _seeds.Select(async node =>
                {
                    ApiRequest status = ApiRequest.Get("/v1/status") with { UsesHttp1 = usesHttp1 };
                    AttemptResult result = await RequestAsync(node, status, authorization, limit.Token)
                        .ConfigureAwait(false);
                    if (result.Response is { IsFromFailedProxy: false } response)
                    {
                        endpoints.Observe(node, response);
                    }
                    else if (!monitor.IsClosing)
                    {
                        endpoints.Failed(node, result.Describe(), result.IsAboutCertificate);
                    }

                    string? id = result.Response?.ClusterId;
                    if (id is not null)
                    {
                        limit.CancelAfter(TimeoutAfterFirst);
                    }

                    return (node.Address, id, result.Response);
                })
            )
            .ConfigureAwait(false);

        ILookup<string, Uri> clusters = asked
            .Where(one => one.Id is not null)
            .ToLookup(one => one.Id!, one => one.Endpoint);
        if (clusters.Count == 0)
        {
            return WithoutResponse(limit);
        }

        if (clusters.Count > 1 && TryFollowRestore(asked.Where(one => one.Id is not null).Select(one => one.Response!)))
        {
            return ClusterIdVerdict.All;
        }

        string id = context.Cluster.Id ?? clusters.First().Key;
        if (clusters.Count > 1 || !clusters.Contains(id))
        {
            string memberships = string.Join(
                "; ",
                clusters.Select(cluster =>
                    $"{Names(cluster)} {(cluster.Count() == 1 ? "belongs" : "belong")} to cluster {cluster.Key}"
                )
            );
            throw Refuse(
                clusters.Contains(id)
                    ? $"The endpoints belong to different clusters: {memberships}"
                    : $"This client has talked to cluster {id}, but {memberships}"
            );
        }

        Uri[] silent = [.. asked.Where(one => one.Id is null).Select(one => one.Endpoint)];
        bool areHalfSilent = silent.Length * 2 >= _seeds.Length;
        ClusterIdVerdict allowed =
            areHalfSilent && !context.Options.EndpointsAreGuesses
                ? await CheckSilentEndpointsAsync(silent, [.. clusters[id]], id, authorization).ConfigureAwait(false)
                : ClusterIdVerdict.All;
        if (allowed == ClusterIdVerdict.All)
        {
            context.Cluster.Learn(id);
            _isVerified = true;
        }

        return allowed;
    }

    /// <summary>
    /// Handles endpoints of which some belong to a restored cluster, and the others to its source, which has no leader.
    /// The client adopts the source, and then follows the restore as a running client would.
    /// </summary>
    private bool TryFollowRestore(IEnumerable<ApiResponse> responses)
    {
        // A restore raises the revision, so the lowest revision belongs to the source.
        ApiResponse[] oldestFirst = [.. responses.OrderBy(response => response.RevisionOrZero)];
        string? source = oldestFirst[0].ClusterId;
        if (
            !context.Cluster.MayFollow
            || !oldestFirst.All(response =>
                response.ClusterId == source
                    ? !response.HasLeader
                    : ClusterIdentity.AreRelated(response.ClusterId, source)
            )
        )
        {
            return false;
        }

        context.Cluster.Learn(source);
        Array.ForEach(oldestFirst, restores.Observe);
        _isVerified = true;
        return true;
    }

    /// <summary>
    /// Throws if the nodes that responded probably belong to the wrong cluster. The responding cluster is assumed to be
    /// the wrong one if at least half of the configured endpoints are unreachable and missing from its member list.
    /// </summary>
    private async Task<ClusterIdVerdict> CheckSilentEndpointsAsync(
        Uri[] silent,
        Uri[] responding,
        string id,
        string? authorization
    )
    {
        using CancellationTokenSource limit = new(_timeout, context.Options.TimeProvider);
        NodeEndpoint node = _seeds.First(seed => seed.Address == responding[0]);
        AttemptResult result = await RequestAsync(node, ApiRequest.Get("/v1/cluster"), authorization, limit.Token)
            .ConfigureAwait(false);
        if (result.Response is not { IsSuccess: true } response)
        {
            return WithoutResponse(limit);
        }

        ClusterStatus cluster = response.Read(ApiJson.Default.ClusterStatus);
        HashSet<string> members = [.. cluster.Members.Select(member => AddressOf(member.Client)).OfType<string>()];
        Uri[] nonMembers = [.. silent.Where(endpoint => !members.Contains(AddressOf(endpoint)))];

        // Skip the check if even a responding endpoint is missing from the member list, which happens behind a proxy.
        if (nonMembers.Length * 2 < _seeds.Length || !responding.All(endpoint => members.Contains(AddressOf(endpoint))))
        {
            return ClusterIdVerdict.All;
        }

        // An unresponsive endpoint may still belong to a member, because a node that has just started lists some
        // members without their client addresses.
        int withoutAddress = cluster.Members.Count(member => string.IsNullOrEmpty(member.Client));
        if ((nonMembers.Length - withoutAddress) * 2 < _seeds.Length)
        {
            // A majority of that cluster's members are configured endpoints.
            if (responding.Length * 2 > cluster.Members.Count)
            {
                return ClusterIdVerdict.All;
            }

            // Compare again later, when more addresses are known. Without a leader that may take long, so reads go
            // ahead meanwhile.
            return string.IsNullOrEmpty(cluster.Leader) ? ClusterIdVerdict.Reads : ClusterIdVerdict.Nothing;
        }

        string belong = responding.Length == 1 ? "belongs" : "belong";
        throw Refuse(
            $"{Names(responding)} {belong} to cluster {id}, which has no member at {Names(nonMembers)}; "
                + "no node responds there"
        );
    }

    private ValueTask<AttemptResult> RequestAsync(
        NodeEndpoint node,
        ApiRequest request,
        string? authorization,
        CancellationToken limit
    )
    {
        ClientCall call = new(request with { OnlyEndpoint = node.Address }, TimeSpan.MaxValue, limit)
        {
            Authorization = authorization,
        };
        return transport.SendAsync(node, monitor.Begin(call, node: null, call.Deadline));
    }

    /// <summary>
    /// The verdict if a step of the comparison got no usable response. After a timeout, writes wait for another
    /// comparison, because a slow node of the wrong cluster would still apply them. After any other failure, waiting
    /// would reveal nothing, so requests go ahead.
    /// </summary>
    private ClusterIdVerdict WithoutResponse(CancellationTokenSource limit)
    {
        if (!limit.IsCancellationRequested)
        {
            return ClusterIdVerdict.All;
        }

        _timeout = ClientContext.Min(_timeout * 2, context.Options.Timeout);
        return ClusterIdVerdict.Reads;
    }

    private static RaftStoreException Refuse(string why) =>
        new(RaftStoreErrorCode.WrongCluster, WriteOutcome.NotApplied, why)
        {
            Type = ErrorTypes.WrongCluster,
            Detail = why,
        };

    private static string Names(IEnumerable<Uri> endpoints) =>
        string.Join(", ", endpoints.Select(endpoint => endpoint.Authority));

    private static string? AddressOf(string? address) =>
        Uri.TryCreate(address, UriKind.Absolute, out Uri? uri) ? AddressOf(uri) : null;

    private static string AddressOf(Uri endpoint) =>
        endpoint.IsLoopback ? $"loopback:{endpoint.Port}" : endpoint.Authority;
}
