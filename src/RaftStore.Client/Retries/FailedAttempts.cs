namespace RaftStore.Client;

/// <summary>Collects the failed attempts of one call, for a one-line error message.</summary>
internal sealed class FailedAttempts
{
    private readonly Dictionary<Uri, string> _noResponse = [];
    private ApiResponse? _lastResponse;
    private AttemptResult _last;
    private Uri? _lastEndpoint;

    /// <summary>Whether an earlier attempt may have reached a node and has an unknown outcome.</summary>
    public bool MayHaveBeenReceived { get; private set; }

    /// <summary>True if no node of the cluster accepted a connection in the current round of attempts.</summary>
    public bool AllUnreachableThisRound { get; private set; } = true;

    /// <summary>
    /// The longest Retry-After delay of any 429 response in the current round of attempts. The Retry-After of a 503
    /// response is ignored, because the client should retry as soon as an election ends, which takes less than a
    /// second.
    /// </summary>
    public TimeSpan? RetryAfterThisRound { get; private set; }

    /// <summary>The latency of the slowest error response; null before the first one.</summary>
    public TimeSpan? SlowestRefusal { get; private set; }

    public void BeginRound()
    {
        AllUnreachableThisRound = true;
        RetryAfterThisRound = null;
    }

    public void Add(Uri endpoint, AttemptResult attempt)
    {
        _last = attempt;
        _lastEndpoint = endpoint;
        AllUnreachableThisRound &= !attempt.MayHaveBeenSent || attempt.Response is { IsOfAnotherCluster: true };
        if (attempt.Response is not { } response)
        {
            MayHaveBeenReceived |= attempt.MayHaveBeenSent;
            _noResponse[endpoint] = attempt.Describe();
            return;
        }

        _lastResponse = response;
        MayHaveBeenReceived |= response.Outcome != WriteOutcome.NotApplied;
        if (SlowestRefusal is null || response.Elapsed > SlowestRefusal)
        {
            SlowestRefusal = response.Elapsed;
        }

        if (
            response.Status == 429
            && response.RetryAfter() is { } delay
            && (RetryAfterThisRound is null || delay > RetryAfterThisRound)
        )
        {
            RetryAfterThisRound = delay;
        }
    }

    /// <summary>
    /// Call this when the cause of the last refusal is gone. If the next attempt times out, the call must not fail with
    /// that refusal.
    /// </summary>
    public void ForgetRefusal() => _lastResponse = null;

    /// <summary>
    /// Creates the exception for a call that will not be retried. If any attempt may have changed the store, the
    /// exception reports an unknown outcome.
    /// </summary>
    public RaftStoreException GiveUp(ClientCall call)
    {
        if (call.Outcome == WriteOutcome.NotApplied && _lastResponse is { } response)
        {
            return response.ToException();
        }

        string detail =
            call.Outcome == WriteOutcome.Unknown
                ? $"{NameOf(_lastEndpoint!)} {_last.Response?.Problem.Detail ?? _last.Describe()}"
                : string.Join(
                    "; ",
                    _noResponse
                        .GroupBy(one => one.Value, one => NameOf(one.Key))
                        .Select(group => $"{string.Join(", ", group)} {group.Key}")
                );
        return new RaftStoreException(CodeOf(_last), call.Outcome, detail, _last.Error)
        {
            Detail = detail,
            Endpoint = _lastEndpoint,
            Attempts = call.Attempts,
        };
    }

    private static RaftStoreErrorCode CodeOf(AttemptResult attempt)
    {
        if (attempt.Response?.Code is { } code)
        {
            return code;
        }

        if (attempt.Error is InvalidDataException)
        {
            return RaftStoreErrorCode.ValueTooLarge;
        }

        return attempt.TimedOut ? RaftStoreErrorCode.Timeout : RaftStoreErrorCode.Unreachable;
    }

    /// <summary>
    /// The endpoint's host and port. The port is shown even if it is the scheme's default, to help a user who forgot to
    /// specify one.
    /// </summary>
    private static string NameOf(Uri endpoint) =>
        endpoint.IsDefaultPort ? $"{endpoint.Host}:{endpoint.Port}" : endpoint.Authority;
}
