using RaftStore.Contracts;

namespace RaftStore.Client;

/// <summary>
/// Keeps this client on one cluster: every request that any node may answer goes through here. It names the cluster's id, and nodes of other
/// clusters refuse it. If the id was not given, the client first asks every endpoint for its own, because the list may hold nodes of two clusters.
/// </summary>
/// <remarks>Safe for use by many threads.</remarks>
internal sealed class ClusterPin(RaftStoreClientOptions options, HttpTransport transport, EndpointSet endpoints)
{
    /// <summary>How long to wait for the other endpoints once one has answered. Limits the delay that a hanging node adds to the first request.</summary>
    private static readonly TimeSpan PatienceAfterFirst = TimeSpan.FromMilliseconds(500);

    private readonly Lock _gate = new();
    private volatile bool _isSure = options.ClusterId is not null || options.Endpoints.Count == 1;
    private Task<Permission>? _comparison;

    /// <summary>Which requests may be sent after the endpoints were compared.</summary>
    private enum Permission
    {
        /// <summary>Any request.</summary>
        All,

        /// <summary>Reads. The nodes that answer have no leader, so only stale ones succeed.</summary>
        Reads,

        /// <summary>Nothing yet: the nodes that answer may be of another cluster.</summary>
        Nothing,
    }

    /// <summary>Asks all endpoints once, so that the first request does not go to one that hangs.</summary>
    /// <returns>Null; or how the call ended if it was cancelled meanwhile.</returns>
    public ValueTask<Attempt?> PrepareAsync(ApiRequest call, CancellationToken cancellationToken) =>
        call.OnlyEndpoint is null ? MakeSureAsync(call.IsWrite, cancellationToken) : default;

    /// <summary>Sends the call once, if the endpoints belong to one cluster. Connection errors are in the result, not thrown.</summary>
    /// <exception cref="RaftStoreException">The endpoints belong to more than one cluster; nothing was sent.</exception>
    public async Task<Attempt> SendAsync(Uri endpoint, ApiRequest call, CancellationToken cancellationToken)
    {
        if (call.OnlyEndpoint is not null)
        {
            return await transport.SendAsync(endpoint, call, cancellationToken);
        }

        if (await MakeSureAsync(call.IsWrite, cancellationToken) is { } outOfTime)
        {
            return outOfTime;
        }

        Attempt attempt = await transport.SendAsync(endpoint, call, cancellationToken);
        if (attempt.Response is { IsOfAnotherCluster: false, ClusterId: { Length: > 0 } id })
        {
            Learn(id);
        }

        return attempt;
    }

    /// <summary>Does the same, but leaves the body of a 200 to the caller; see <see cref="HttpTransport.BeginAsync"/>.</summary>
    /// <exception cref="RaftStoreException">The endpoints belong to more than one cluster; nothing was sent.</exception>
    public async Task<(HttpResponseMessage? Response, Attempt Attempt)> BeginAsync(Uri endpoint, ApiRequest call, CancellationToken cancellationToken) =>
        await MakeSureAsync(call.IsWrite, cancellationToken) is { } outOfTime
            ? (null, outOfTime) : await transport.BeginAsync(endpoint, call, cancellationToken);

    /// <summary>Waits until a request can only reach the right cluster, or until it is clear that no node answers.</summary>
    /// <returns>Null; or how the attempt ended if it was cancelled meanwhile.</returns>
    private async ValueTask<Attempt?> MakeSureAsync(bool isWrite, CancellationToken cancellationToken)
    {
        Exception? unclear = null;
        while (!_isSure)
        {
            Task<Permission> comparison;
            lock (_gate)
            {
                // All waiting requests share one comparison. If it gave no result, the next request starts another one.
                comparison = _comparison = _comparison is { IsCompleted: false } running ? running : CompareAsync();
            }

            try
            {
                Permission permission = await comparison.WaitAsync(cancellationToken);
                if (permission == Permission.All || (permission == Permission.Reads && !isWrite))
                {
                    return null;
                }

                unclear = new RaftStoreException(
                    Outcome.NotApplied, "was not asked: the nodes that do not answer may belong to another cluster; --cluster-id says which one you mean");
                await Task.Delay(options.RetryDelay, cancellationToken);
            }
            catch (OperationCanceledException e)
            {
                return new Attempt(unclear ?? e, mayHaveBeenSent: false, timedOut: true);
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

    private async Task<Permission> CompareAsync()
    {
        using var limit = new CancellationTokenSource(options.ConnectTimeout + PatienceAfterFirst);
        (Uri Endpoint, string? Id)[] asked = await Task.WhenAll(options.Endpoints.Select(async endpoint =>
        {
            ApiResponse? answer = await AskAsync(endpoint, "/v1/status", limit.Token);
            endpoints.Note(endpoint, answer);
            string? id = answer?.ClusterId;
            if (id is not null)
            {
                limit.CancelAfter(PatienceAfterFirst);
            }

            return (endpoint, id);
        }));

        ILookup<string, Uri> clusters = asked.Where(one => one.Id is not null).ToLookup(one => one.Id!, one => one.Endpoint);
        if (clusters.Count == 0)
        {
            return Permission.All;
        }

        string id = transport.ClusterId ?? clusters.First().Key;
        if (clusters.Count > 1 || !clusters.Contains(id))
        {
            string belongings = string.Join("; ",
                clusters.Select(cluster => $"{Names(cluster)} {(cluster.Count() == 1 ? "belongs" : "belong")} to cluster {cluster.Key}"));
            throw Refuse(clusters.Contains(id)
                ? $"The endpoints belong to different clusters: {belongings}" : $"This client has talked to cluster {id}, but {belongings}");
        }

        Uri[] silent = [.. asked.Where(one => one.Id is null).Select(one => one.Endpoint)];
        Permission permission = silent.Length > 0 && !options.EndpointsAreGuesses ? await PlaceAsync(silent, [.. clusters[id]], id) : Permission.All;
        if (permission == Permission.All)
        {
            Learn(id);
            _isSure = true;
        }

        return permission;
    }

    /// <summary>Refuses if half of the endpoints or more do not answer and are not members of the cluster that does: the caller probably means another
    /// one.</summary>
    private async Task<Permission> PlaceAsync(Uri[] silent, Uri[] answering, string id)
    {
        using var limit = new CancellationTokenSource(options.ConnectTimeout);
        if (await AskAsync(answering[0], "/v1/cluster", limit.Token) is not { IsSuccess: true } answer)
        {
            return Permission.All;
        }

        ClusterStatus cluster = answer.Read(ApiJson.Default.ClusterStatus);
        HashSet<string> members = [.. cluster.Members.Select(member => PlaceOf(member.Client)).OfType<string>()];
        Uri[] strangers = [.. silent.Where(endpoint => !members.Contains(PlaceOf(endpoint)))];

        // If the nodes that answer have different addresses here and in their own cluster, for example behind a proxy, addresses prove nothing.
        if (strangers.Length * 2 < options.Endpoints.Count || !answering.All(endpoint => members.Contains(PlaceOf(endpoint))))
        {
            return Permission.All;
        }

        // Soon after its start, a node does not know the client addresses of all members yet: some silent endpoints may be theirs.
        int nowhere = cluster.Members.Count(member => string.IsNullOrEmpty(member.Client));
        if ((strangers.Length - nowhere) * 2 < options.Endpoints.Count)
        {
            return answering.Length * 2 > cluster.Members.Count ? Permission.All
                : string.IsNullOrEmpty(cluster.Leader) ? Permission.Reads : Permission.Nothing;
        }

        throw Refuse(
            $"{Names(answering)} {(answering.Length == 1 ? "belongs" : "belong")} to cluster {id}, which has no member at {Names(strangers)}; "
            + $"no node answers there");
    }

    private async Task<ApiResponse?> AskAsync(Uri endpoint, string target, CancellationToken cancellationToken) =>
        (await transport.SendAsync(endpoint, new ApiRequest { Method = HttpMethod.Get, Target = target, OnlyEndpoint = endpoint }, cancellationToken)).Response;

    private static RaftStoreException Refuse(string why) => new(Outcome.NotApplied, why) { Type = RaftStoreException.WrongCluster, Detail = why };

    private static string Names(IEnumerable<Uri> endpoints) => string.Join(", ", endpoints.Select(endpoint => endpoint.Authority));

    private static string? PlaceOf(string? address) => Uri.TryCreate(address, UriKind.Absolute, out Uri? uri) ? PlaceOf(uri) : null;

    private static string PlaceOf(Uri endpoint) => endpoint.IsLoopback ? $"loopback:{endpoint.Port}" : endpoint.Authority;
}
