namespace RaftStore.Client;

/// <summary>Pins this client to one cluster. Requests carry the cluster id, unless they target a specific node. Nodes refuse a mismatched id. If no id is
/// configured, the client first asks every endpoint for its cluster id, because the endpoints may belong to different clusters.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ClusterIdGuard(RaftStoreClientOptions options, HttpTransport transport, EndpointSet endpoints)
{
    /// <summary>How long to wait for the other endpoints once one has responded. Limits the delay that a hanging node adds to the first request.</summary>
    private static readonly TimeSpan TimeoutAfterFirst = TimeSpan.FromMilliseconds(500);

    private readonly Lock _gate = new();
    private volatile bool _isVerified = options.ClusterId is not null || options.Endpoints.Count == 1;
    private Task<AllowedRequests>? _comparison;

    /// <summary>The result of comparing the endpoints' cluster ids: which requests may be sent.</summary>
    private enum AllowedRequests
    {
        /// <summary>Any request.</summary>
        All,

        /// <summary>Only reads. The nodes that respond have no leader, so only stale reads succeed.</summary>
        Reads,

        /// <summary>No requests yet, because the nodes that respond may belong to another cluster.</summary>
        Nothing,
    }

    /// <summary>Probes all endpoints once, so that the first request does not go to a hanging node.</summary>
    /// <returns>Null if the request may be sent; a failed attempt if the wait was cancelled.</returns>
    public ValueTask<AttemptResult?> PrepareAsync(ApiRequest call, CancellationToken cancellationToken) =>
        call.OnlyEndpoint is null ? VerifyClusterAsync(call.IsWrite, cancellationToken) : default;

    /// <summary>Verifies that the endpoints belong to one cluster, then sends the request once. Connection errors are returned, not thrown.</summary>
    /// <exception cref="RaftStoreException">The endpoints belong to more than one cluster; nothing was sent.</exception>
    public async Task<AttemptResult> SendAsync(Uri endpoint, ApiRequest call, CancellationToken cancellationToken)
    {
        if (call.OnlyEndpoint is not null)
        {
            return await transport.SendAsync(endpoint, call, cancellationToken);
        }

        if (await VerifyClusterAsync(call.IsWrite, cancellationToken) is { } timedOut)
        {
            return timedOut;
        }

        AttemptResult attempt = await transport.SendAsync(endpoint, call, cancellationToken);
        if (attempt.Response is { IsOfAnotherCluster: false, ClusterId: { Length: > 0 } id })
        {
            Learn(id);
        }

        return attempt;
    }

    /// <summary>Sends the request like <see cref="SendAsync"/>, but the caller reads the body of a 200 response; see
    /// <see cref="HttpTransport.BeginAsync"/>.</summary>
    /// <exception cref="RaftStoreException">The endpoints belong to more than one cluster; nothing was sent.</exception>
    public async Task<(HttpResponseMessage? Message, AttemptResult Attempt)> BeginAsync(Uri endpoint, ApiRequest call, CancellationToken cancellationToken) =>
        await VerifyClusterAsync(call.IsWrite, cancellationToken) is { } timedOut
            ? (null, timedOut) : await transport.BeginAsync(endpoint, call, cancellationToken);

    /// <summary>Waits until the cluster id is verified, or until it is clear that no node responds.</summary>
    /// <returns>Null if the request may be sent; a failed attempt if the wait was cancelled.</returns>
    private async ValueTask<AttemptResult?> VerifyClusterAsync(bool isWrite, CancellationToken cancellationToken)
    {
        Exception? ambiguous = null;
        while (!_isVerified)
        {
            Task<AllowedRequests> comparison;
            lock (_gate)
            {
                // All waiting requests share one comparison of the cluster ids. If the comparison is inconclusive, the next request starts a new one.
                comparison = _comparison = _comparison is { IsCompleted: false } running ? running : CompareAsync();
            }

            try
            {
                AllowedRequests allowed = await comparison.WaitAsync(cancellationToken);
                if (allowed == AllowedRequests.All || (allowed == AllowedRequests.Reads && !isWrite))
                {
                    return null;
                }

                ambiguous = new RaftStoreException(
                    Outcome.NotApplied, "was not asked: the nodes that do not respond may belong to another cluster; --cluster-id says which one you mean");
                await Task.Delay(options.RetryDelay, cancellationToken);
            }
            catch (OperationCanceledException e)
            {
                return new AttemptResult(ambiguous ?? e, mayHaveBeenSent: false, timedOut: true);
            }
        }

        return null;
    }

    private void Learn(string id)
    {
        lock (_gate)
        {
            transport.ClusterId ??= id;
        }
    }

    private async Task<AllowedRequests> CompareAsync()
    {
        using var limit = new CancellationTokenSource(options.ConnectTimeout + TimeoutAfterFirst);
        (Uri Endpoint, string? Id)[] asked = await Task.WhenAll(options.Endpoints.Select(async endpoint =>
        {
            ApiResponse? response = await RequestAsync(endpoint, "/v1/status", limit.Token);
            endpoints.Observe(endpoint, response);
            string? id = response?.ClusterId;
            if (id is not null)
            {
                limit.CancelAfter(TimeoutAfterFirst);
            }

            return (endpoint, id);
        }));

        ILookup<string, Uri> clusters = asked.Where(one => one.Id is not null).ToLookup(one => one.Id!, one => one.Endpoint);
        if (clusters.Count == 0)
        {
            return AllowedRequests.All;
        }

        string id = transport.ClusterId ?? clusters.First().Key;
        if (clusters.Count > 1 || !clusters.Contains(id))
        {
            string memberships = string.Join("; ",
                clusters.Select(cluster => $"{Names(cluster)} {(cluster.Count() == 1 ? "belongs" : "belong")} to cluster {cluster.Key}"));
            throw Refuse(clusters.Contains(id)
                ? $"The endpoints belong to different clusters: {memberships}" : $"This client has talked to cluster {id}, but {memberships}");
        }

        Uri[] silent = [.. asked.Where(one => one.Id is null).Select(one => one.Endpoint)];
        AllowedRequests allowed = silent.Length > 0 && !options.EndpointsAreGuesses
            ? await CheckSilentEndpointsAsync(silent, [.. clusters[id]], id) : AllowedRequests.All;
        if (allowed == AllowedRequests.All)
        {
            Learn(id);
            _isVerified = true;
        }

        return allowed;
    }

    /// <summary>Throws if at least half of the endpoints neither respond nor appear in the member list. Such a mismatch suggests that the responding nodes
    /// belong to the wrong cluster.</summary>
    private async Task<AllowedRequests> CheckSilentEndpointsAsync(Uri[] silent, Uri[] responding, string id)
    {
        using var limit = new CancellationTokenSource(options.ConnectTimeout);
        if (await RequestAsync(responding[0], "/v1/cluster", limit.Token) is not { IsSuccess: true } response)
        {
            return AllowedRequests.All;
        }

        ClusterStatus cluster = response.Read(ApiJson.Default.ClusterStatus);
        HashSet<string> members = [.. cluster.Members.Select(member => AddressOf(member.Client)).OfType<string>()];
        Uri[] nonMembers = [.. silent.Where(endpoint => !members.Contains(AddressOf(endpoint)))];

        // Skip the check if the endpoints differ from the addresses in the member list, as they do behind a proxy.
        if (nonMembers.Length * 2 < options.Endpoints.Count || !responding.All(endpoint => members.Contains(AddressOf(endpoint))))
        {
            return AllowedRequests.All;
        }

        // A node that has just started does not know all members' client addresses yet, so some unresponsive endpoints may belong to members.
        int withoutAddress = cluster.Members.Count(member => string.IsNullOrEmpty(member.Client));
        if ((nonMembers.Length - withoutAddress) * 2 < options.Endpoints.Count)
        {
            return responding.Length * 2 > cluster.Members.Count ? AllowedRequests.All
                : string.IsNullOrEmpty(cluster.Leader) ? AllowedRequests.Reads : AllowedRequests.Nothing;
        }

        throw Refuse(
            $"{Names(responding)} {(responding.Length == 1 ? "belongs" : "belong")} to cluster {id}, which has no member at {Names(nonMembers)}; "
            + "no node responds there");
    }

    private async Task<ApiResponse?> RequestAsync(Uri endpoint, string target, CancellationToken cancellationToken) =>
        (await transport.SendAsync(endpoint, new ApiRequest { Method = HttpMethod.Get, Target = target, OnlyEndpoint = endpoint }, cancellationToken)).Response;

    private static RaftStoreException Refuse(string why) => new(Outcome.NotApplied, why) { Type = RaftStoreException.WrongCluster, Detail = why };

    private static string Names(IEnumerable<Uri> endpoints) => string.Join(", ", endpoints.Select(endpoint => endpoint.Authority));

    private static string? AddressOf(string? address) => Uri.TryCreate(address, UriKind.Absolute, out Uri? uri) ? AddressOf(uri) : null;

    private static string AddressOf(Uri endpoint) => endpoint.IsLoopback ? $"loopback:{endpoint.Port}" : endpoint.Authority;
}
