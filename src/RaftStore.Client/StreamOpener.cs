namespace RaftStore.Client;

/// <summary>Opens a streamed response (a list, a watch or a snapshot) on the first node that sends it.</summary>
internal sealed class StreamOpener(RaftStoreClientOptions options, ClusterIdGuard cluster, EndpointSet endpoints)
{
    /// <summary>The maximum backoff between rounds, as a multiple of <see cref="RaftStoreClientOptions.RetryDelay"/>.</summary>
    private const int MaxRetryDelayGrowth = 16;

    private readonly FailedAttempts _failure = new();

    /// <summary>The value of the Accept header; null for the route's default.</summary>
    public string? Accept { get; init; }

    /// <summary>Tries each endpoint in turn until a node begins to stream its response.</summary>
    /// <returns>A response with status 200 whose body is still to be read.</returns>
    /// <exception cref="RaftStoreException">A node returned a non-retryable error, or no node responded in time.</exception>
    public async Task<HttpResponseMessage> BeginAsync(string target, CancellationToken caller)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(caller);
        deadline.CancelAfter(options.Timeout);
        var backoff = new Backoff(options.RetryDelay, MaxRetryDelayGrowth);
        for (int unreachableRounds = 0; unreachableRounds < options.UnreachableRounds;)
        {
            _failure.BeginRound();
            int first = endpoints.First(prefersLeader: true);
            for (int i = 0; i < endpoints.All.Length; i++)
            {
                int next = (first + i) % endpoints.All.Length;
                if (await RequestAsync(next, target, deadline.Token) is { } begun)
                {
                    endpoints.Succeeded(next);
                    return begun;
                }

                caller.ThrowIfCancellationRequested();
                if (deadline.IsCancellationRequested)
                {
                    throw _failure.GiveUp();
                }
            }

            unreachableRounds = _failure.AllUnreachableThisRound ? unreachableRounds + 1 : 0;
            await Task.Delay(backoff.Next(), caller);
        }

        throw _failure.GiveUp();
    }

    /// <returns>The opened response; null to try another node.</returns>
    private async Task<HttpResponseMessage?> RequestAsync(int index, string target, CancellationToken deadline)
    {
        Uri endpoint = endpoints.All[index];
        var call = new ApiRequest { Method = HttpMethod.Get, Target = target, Accept = Accept };
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(deadline);
        if (endpoints.All.Length > 1)
        {
            // A node that hangs must not use up the time needed to try the other nodes.
            timeout.CancelAfter(options.HedgingDelay);
        }

        (HttpResponseMessage? message, AttemptResult attempt) = await cluster.BeginAsync(endpoint, call, timeout.Token);
        if (message is not null)
        {
            return message;
        }

        if (attempt.Response is { } response && RequestRunner.IsFinal(call, response))
        {
            throw response.ToException();
        }

        _failure.Add(endpoint, attempt);
        if (attempt.Response is null)
        {
            endpoints.Failed(index);
        }

        return null;
    }
}
