namespace RaftStore.Client;

/// <summary>Finds a node to send an answer that is too long to keep in memory.</summary>
internal sealed class StreamOpener(RaftStoreClientOptions options, ClusterPin cluster, EndpointSet endpoints)
{
    /// <summary>How far the pause between rounds grows beyond <see cref="RaftStoreClientOptions.RetryDelay"/>.</summary>
    private const int MaxRetryDelayGrowth = 16;

    private readonly FailureLog _failure = new();

    /// <summary>The media type to ask for; null for the route's default.</summary>
    public string? Accept { get; init; }

    /// <summary>Asks each endpoint in turn until one sends.</summary>
    /// <returns>An answer with status 200 whose body is still to be read.</returns>
    /// <exception cref="RaftStoreException">A node refused for good, or none sent in time.</exception>
    public async Task<HttpResponseMessage> BeginAsync(string target, CancellationToken user)
    {
        using var total = CancellationTokenSource.CreateLinkedTokenSource(user);
        total.CancelAfter(options.Timeout);
        var pauses = new Backoff(options.RetryDelay, MaxRetryDelayGrowth);
        for (int unreachableRounds = 0; unreachableRounds < options.UnreachableRounds;)
        {
            _failure.BeginRound();
            int first = endpoints.First(prefersLeader: true);
            for (int i = 0; i < endpoints.All.Length; i++)
            {
                int next = (first + i) % endpoints.All.Length;
                if (await AskAsync(next, target, total.Token) is { } begun)
                {
                    endpoints.Succeeded(next);
                    return begun;
                }

                user.ThrowIfCancellationRequested();
                if (total.IsCancellationRequested)
                {
                    throw _failure.OutOfTime();
                }
            }

            unreachableRounds = _failure.NobodyReachedThisRound ? unreachableRounds + 1 : 0;
            await Task.Delay(pauses.Next(), user);
        }

        throw _failure.OutOfTime();
    }

    /// <returns>The answer of a node that sends; null to try another one.</returns>
    private async Task<HttpResponseMessage?> AskAsync(int index, string target, CancellationToken total)
    {
        Uri endpoint = endpoints.All[index];
        var call = new ApiRequest { Method = HttpMethod.Get, Target = target, Accept = Accept };
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(total);
        if (endpoints.All.Length > 1)
        {
            // A node that hangs must not use up the time for the others.
            patience.CancelAfter(options.HedgingDelay);
        }

        (HttpResponseMessage? response, Attempt attempt) = await cluster.BeginAsync(endpoint, call, patience.Token);
        if (response is not null)
        {
            return response;
        }

        if (attempt.Response is { } answer && RequestRunner.IsFinal(call, answer))
        {
            throw answer.ToException();
        }

        _failure.Add(endpoint, attempt);
        if (attempt.Response is null)
        {
            endpoints.Failed(index);
        }

        return null;
    }
}
