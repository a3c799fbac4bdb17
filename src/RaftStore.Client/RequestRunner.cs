namespace RaftStore.Client;

/// <summary>
/// Retries a call until it has an answer, as far as that is safe. Reads may always be retried. A write is retried only if the last
/// attempt certainly changed nothing: the node said so, or no byte was sent.
/// </summary>
/// <remarks>Safe for use by many threads.</remarks>
internal sealed class RequestRunner : IDisposable
{
    /// <summary>How far the pause between rounds grows beyond <see cref="RaftStoreClientOptions.RetryDelay"/>.</summary>
    private const int MaxRetryDelayGrowth = 16;

    private readonly RaftStoreClientOptions _options;
    private readonly EndpointSet _endpoints;
    private readonly HttpTransport _transport;
    private readonly ClusterPin _cluster;

    public RequestRunner(RaftStoreClientOptions options)
    {
        _options = options;
        _endpoints = new EndpointSet(options.Endpoints);
        _transport = new HttpTransport(options);
        _cluster = new ClusterPin(options, _transport, _endpoints);
    }

    public void Dispose() => _transport.Dispose();

    /// <summary>Retries until a node gives a final answer: a success, or a refusal that a retry would not change.</summary>
    /// <exception cref="RaftStoreException">There was no final answer in time, or the outcome of a write is unknown.</exception>
    /// <exception cref="OperationCanceledException"><paramref name="cancellationToken"/> was cancelled. A running write may have been applied.</exception>
    public async Task<ApiResponse> RunAsync(ApiRequest call, CancellationToken cancellationToken)
    {
        using var total = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        total.CancelAfter(_options.Timeout + call.Wait);
        try
        {
            if (await _cluster.PrepareAsync(call, total.Token) is { } outOfTime)
            {
                cancellationToken.ThrowIfCancellationRequested();
                var failure = new FailureLog();
                failure.Add(_endpoints.All[0], outOfTime);
                throw failure.OutOfTime(call);
            }

            EndpointSet endpoints = call.OnlyEndpoint is { } only ? new EndpointSet([only]) : _endpoints;
            return await RunAsync(call, endpoints, total.Token, cancellationToken);
        }
        finally
        {
            // Stops the reads that other nodes have not answered yet.
            await total.CancelAsync();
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
    internal static bool IsFinal(ApiRequest call, ApiResponse answer) => call.MustNotRepeat
        ? !((answer.Status is 429 or 503 || answer.IsOfAnotherCluster) && answer.Problem.Outcome == "not-applied")
        : !(answer.Status is 429 or (>= 500 and not 507) || answer.IsOfAnotherCluster);

    private async Task<ApiResponse> RunAsync(ApiRequest call, EndpointSet endpoints, CancellationToken total, CancellationToken user)
    {
        long startedAt = Environment.TickCount64;
        var rounds = new RoundRobin(endpoints.All.Length, endpoints.First(call.PrefersLeader));
        var race = new HedgedRequest();
        var failure = new FailureLog();
        var pauses = new Backoff(_options.RetryDelay, MaxRetryDelayGrowth);
        int unreachableRounds = 0;
        int hinted = -1;

        while (true)
        {
            bool isPause = rounds.IsOver;
            TimeSpan left = _options.Timeout + call.Wait - TimeSpan.FromMilliseconds(Environment.TickCount64 - startedAt);
            if (call.MustNotRepeat && !IsTimeFor(failure.SlowestRefusal, left))
            {
                throw failure.OutOfTime(call);
            }

            TimeSpan patience = call.MustNotRepeat ? Timeout.InfiniteTimeSpan : _options.HedgingDelay;
            if (isPause)
            {
                unreachableRounds = race.IsEmpty && failure.NobodyReachedThisRound ? unreachableRounds + 1 : 0;
                patience = failure.RetryAfterThisRound ?? pauses.Next();
                if (unreachableRounds >= _options.UnreachableRounds || (patience >= left && race.IsEmpty))
                {
                    throw failure.OutOfTime(call);
                }
            }
            else
            {
                int next = rounds.Take(hinted);
                if (call.Wait == TimeSpan.Zero || !race.Includes(next))
                {
                    race.Enter(next, _cluster.SendAsync(endpoints.All[next], call, total));
                }
            }

            if (await race.FirstAsync(patience, user) is { } ended)
            {
                user.ThrowIfCancellationRequested();
                if (Judge(call, endpoints, ended.Endpoint, ended.Attempt, failure, out hinted) is { } answer)
                {
                    return answer;
                }
            }
            else if (isPause)
            {
                rounds.Restart();
                failure.BeginRound();
            }

            if (total.IsCancellationRequested)
            {
                while (!race.IsEmpty && await race.FirstAsync(Timeout.InfiniteTimeSpan, user) is { } late)
                {
                    failure.Add(endpoints.All[late.Endpoint], late.Attempt);
                }

                user.ThrowIfCancellationRequested();
                throw failure.OutOfTime(call);
            }
        }
    }

    /// <summary>
    /// Whether there is time to retry a refused write. A node without a leader holds a write for a while before it refuses. Timing out
    /// during that last attempt would turn a certain "not applied" into an unknown outcome.
    /// </summary>
    private bool IsTimeFor(TimeSpan? slowestRefusal, TimeSpan left) =>
        slowestRefusal is not { } slowest || left > (slowest * 1.25) + (_options.Timeout / 8);

    /// <summary>Evaluates an attempt. Returns a final answer; else null, and in <paramref name="hinted"/> which endpoint to ask next.</summary>
    /// <exception cref="RaftStoreException">A node may have received a write but did not answer.</exception>
    private static ApiResponse? Judge(ApiRequest call, EndpointSet endpoints, int endpoint, Attempt attempt, FailureLog failure, out int hinted)
    {
        hinted = -1;
        if (attempt.Response is { IsOfAnotherCluster: false } answer)
        {
            string? leader = answer.Header("RaftStore-Leader");
            endpoints.Learn(endpoint, answer.Header("RaftStore-Node"), leader, answer.Number("RaftStore-Term"));
            hinted = endpoints.Find(leader);
            // A full disk refuses a write before anybody looks whether an earlier attempt was applied.
            if (IsFinal(call, answer) && !(answer.Status == 507 && failure.MayHaveBeenReceived))
            {
                answer.Attempts = failure.Attempts + 1;
                endpoints.Succeeded(endpoint);
                return answer;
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
