namespace RaftStore.Client;

/// <summary>Sends a request, and retries it if that is safe. Reads may always be retried. A write is retried only if the last attempt certainly changed
/// nothing: either the node reported "not applied", or nothing was sent.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class RequestRunner : IDisposable
{
    /// <summary>The maximum backoff between rounds, as a multiple of <see cref="RaftStoreClientOptions.RetryDelay"/>.</summary>
    private const int MaxRetryDelayGrowth = 16;

    private readonly RaftStoreClientOptions _options;
    private readonly EndpointSet _endpoints;
    private readonly HttpTransport _transport;
    private readonly ClusterIdGuard _cluster;

    public RequestRunner(RaftStoreClientOptions options)
    {
        _options = options;
        _endpoints = new EndpointSet(options.Endpoints);
        _transport = new HttpTransport(options);
        _cluster = new ClusterIdGuard(options, _transport, _endpoints);
    }

    public void Dispose() => _transport.Dispose();

    /// <summary>Retries until a node gives a final response: a success, or a refusal that a retry would not change.</summary>
    /// <exception cref="RaftStoreException">There was no final response in time, or the outcome of a write is unknown.</exception>
    /// <exception cref="OperationCanceledException"><paramref name="cancellationToken"/> was cancelled. A cancelled write may have been applied.</exception>
    public async Task<ApiResponse> RunAsync(ApiRequest call, CancellationToken cancellationToken)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(_options.Timeout + call.Wait);
        try
        {
            if (await _cluster.PrepareAsync(call, deadline.Token) is { } timedOut)
            {
                cancellationToken.ThrowIfCancellationRequested();
                var failure = new FailedAttempts();
                failure.Add(_endpoints.All[0], timedOut);
                throw failure.GiveUp(call);
            }

            EndpointSet endpoints = call.OnlyEndpoint is { } only ? new EndpointSet([only]) : _endpoints;
            return await RunAsync(call, endpoints, deadline.Token, cancellationToken);
        }
        finally
        {
            // Stops the reads that are still running on other nodes.
            await deadline.CancelAsync();
        }
    }

    /// <summary>Receives a snapshot; see <see cref="SnapshotDownload"/>.</summary>
    public Task<SnapshotResult> DownloadAsync(string target, Stream stream, IProgress<long>? progress, CancellationToken cancellationToken) =>
        new SnapshotDownload(_options, _cluster, _endpoints, target).RunAsync(stream, progress, cancellationToken);

    /// <summary>Reads a listing; see <see cref="ListStream"/>.</summary>
    public IAsyncEnumerable<ListPage> ListAsync(KeyRange range, ListOptions options, CancellationToken cancellationToken) =>
        new ListStream(_options, _cluster, _endpoints, range, options).RunAsync(cancellationToken);

    /// <summary>Reads a watch; see <see cref="Watcher"/>.</summary>
    public IAsyncEnumerable<WatchUpdate> WatchAsync(string target, long? from, CancellationToken cancellationToken) =>
        new Watcher(_options, _cluster, _endpoints, target).RunAsync(from, cancellationToken);

    /// <summary>Whether a retry is useless or unsafe.</summary>
    internal static bool IsFinal(ApiRequest call, ApiResponse response) => call.MustNotRepeat
        ? !((response.Status is 429 or 503 || response.IsOfAnotherCluster) && response.Problem.Outcome == "not-applied")
        : !(response.Status is 429 or (>= 500 and not 507) || response.IsOfAnotherCluster);

    private async Task<ApiResponse> RunAsync(ApiRequest call, EndpointSet endpoints, CancellationToken deadline, CancellationToken caller)
    {
        long startedAt = Environment.TickCount64;
        var rounds = new RoundRobin(endpoints.All.Length, endpoints.First(call.PrefersLeader));
        var hedged = new HedgedRequest();
        var failure = new FailedAttempts();
        var backoff = new Backoff(_options.RetryDelay, MaxRetryDelayGrowth);
        int unreachableRounds = 0;
        int hinted = -1;

        while (true)
        {
            bool isBackoff = rounds.IsOver;
            TimeSpan left = _options.Timeout + call.Wait - TimeSpan.FromMilliseconds(Environment.TickCount64 - startedAt);
            if (call.MustNotRepeat && !IsTimeFor(failure.SlowestRefusal, left))
            {
                throw failure.GiveUp(call);
            }

            TimeSpan timeout = call.MustNotRepeat ? Timeout.InfiniteTimeSpan : _options.HedgingDelay;
            if (isBackoff)
            {
                unreachableRounds = hedged.IsEmpty && failure.AllUnreachableThisRound ? unreachableRounds + 1 : 0;
                timeout = failure.RetryAfterThisRound ?? backoff.Next();
                if (unreachableRounds >= _options.UnreachableRounds || (timeout >= left && hedged.IsEmpty))
                {
                    throw failure.GiveUp(call);
                }
            }
            else
            {
                int next = rounds.Take(hinted);
                if (call.Wait == TimeSpan.Zero || !hedged.Includes(next))
                {
                    hedged.Add(next, _cluster.SendAsync(endpoints.All[next], call, deadline));
                }
            }

            if (await hedged.FirstAsync(timeout, caller) is { } ended)
            {
                caller.ThrowIfCancellationRequested();
                if (Evaluate(call, endpoints, ended.Endpoint, ended.Attempt, failure, out hinted) is { } response)
                {
                    return response;
                }
            }
            else if (isBackoff)
            {
                rounds.Restart();
                failure.BeginRound();
            }

            if (deadline.IsCancellationRequested)
            {
                while (!hedged.IsEmpty && await hedged.FirstAsync(Timeout.InfiniteTimeSpan, caller) is { } late)
                {
                    failure.Add(endpoints.All[late.Endpoint], late.Attempt);
                }

                caller.ThrowIfCancellationRequested();
                throw failure.GiveUp(call);
            }
        }
    }

    /// <summary>Whether there is time to retry a refused write. A node without a leader waits for a while before it refuses a write. A retry that times out
    /// during that wait would turn a definite "not applied" into "unknown".</summary>
    private bool IsTimeFor(TimeSpan? slowestRefusal, TimeSpan left) =>
        slowestRefusal is not { } slowest || left > (slowest * 1.25) + (_options.Timeout / 8);

    /// <summary>Returns the response if it is final. Otherwise returns null, and sets <paramref name="hinted"/> to the endpoint to try next.</summary>
    /// <exception cref="RaftStoreException">A node may have received a write but did not respond.</exception>
    private static ApiResponse? Evaluate(ApiRequest call, EndpointSet endpoints, int endpoint, AttemptResult attempt, FailedAttempts failure, out int hinted)
    {
        hinted = -1;
        if (attempt.Response is { IsOfAnotherCluster: false } response)
        {
            string? leader = response.Header("RaftStore-Leader");
            endpoints.Learn(endpoint, response.Header("RaftStore-Node"), leader, response.Number("RaftStore-Term"));
            hinted = endpoints.Find(leader);
            // A node with a full disk returns 507 without checking whether the write was already applied. So a 507 is not final if an earlier attempt may have
            // been applied.
            if (IsFinal(call, response) && !(response.Status == 507 && failure.MayHaveBeenReceived))
            {
                response.Attempts = failure.Attempts + 1;
                endpoints.Succeeded(endpoint);
                return response;
            }
        }
        else
        {
            endpoints.Failed(endpoint);
        }

        failure.Add(endpoints.All[endpoint], attempt);
        return call.MustNotRepeat && attempt.Response is null && attempt.MayHaveBeenSent ? throw failure.UnknownOutcome() : null;
    }
}
