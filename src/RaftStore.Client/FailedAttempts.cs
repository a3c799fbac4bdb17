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

    /// <summary>How many attempts failed.</summary>
    public int Attempts { get; private set; }

    /// <summary>Whether no node of the cluster accepted a connection in this round.</summary>
    public bool AllUnreachableThisRound { get; private set; } = true;

    /// <summary>The longest Retry-After of a 429 in this round. On a 503 the header is ignored, because elections take less than a second.</summary>
    public TimeSpan? RetryAfterThisRound { get; private set; }

    /// <summary>The longest time that a node took to refuse the request; null before the first refusal.</summary>
    public TimeSpan? SlowestRefusal { get; private set; }

    public void BeginRound()
    {
        AllUnreachableThisRound = true;
        RetryAfterThisRound = null;
    }

    public void Add(Uri endpoint, AttemptResult attempt)
    {
        Attempts++;
        _last = attempt;
        _lastEndpoint = endpoint;
        AllUnreachableThisRound &= !attempt.MayHaveBeenSent || attempt.Response is { IsOfAnotherCluster: true };
        if (attempt.Response is not { } response)
        {
            MayHaveBeenReceived |= attempt.MayHaveBeenSent;
            _noResponse[endpoint] = attempt.Describe();
            return;
        }

        response.Attempts = Attempts;
        _lastResponse = response;
        MayHaveBeenReceived |= response.Outcome == Outcome.Unknown;
        SlowestRefusal = response.Elapsed < SlowestRefusal ? SlowestRefusal : response.Elapsed;
        if (response.Status == 429 && response.RetryAfter() is { } delay && !(RetryAfterThisRound >= delay))
        {
            RetryAfterThisRound = delay;
        }
    }

    /// <summary>Creates the exception for a write that got no response but may have reached a node.</summary>
    public RaftStoreException UnknownOutcome() => NoResponse(Outcome.Unknown);

    /// <summary>Creates the exception for a call that will not be retried. The outcome is "not applied", unless a write attempt may have succeeded.</summary>
    public RaftStoreException GiveUp(ApiRequest? call = null) => call is { IsWrite: true } && MayHaveBeenReceived ? NoResponse(Outcome.Unknown)
        : _lastResponse is { } response ? response.ToException() : NoResponse(Outcome.NotApplied);

    private RaftStoreException NoResponse(Outcome outcome)
    {
        string detail = outcome == Outcome.Unknown
            ? $"{NameOf(_lastEndpoint!)} {_last.Response?.Problem.Detail ?? _last.Describe()}"
            : string.Join("; ", _noResponse.GroupBy(one => one.Value, one => NameOf(one.Key)).Select(group => $"{string.Join(", ", group)} {group.Key}"));
        return new RaftStoreException(outcome, detail, _last.Error)
        {
            Detail = detail,
            Endpoint = _lastEndpoint,
            Attempts = Attempts,
        };
    }

    /// <summary>The endpoint's host and port. Even a default port is shown, because the caller may have forgotten to specify the port.</summary>
    private static string NameOf(Uri endpoint) => endpoint.IsDefaultPort ? $"{endpoint.Host}:{endpoint.Port}" : endpoint.Authority;
}
