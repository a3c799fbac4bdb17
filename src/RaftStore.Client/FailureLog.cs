namespace RaftStore.Client;

/// <summary>Collects how the attempts of one call failed, to report that in one line.</summary>
internal sealed class FailureLog
{
    private readonly Dictionary<Uri, string> _unanswered = [];
    private ApiResponse? _lastAnswer;
    private Attempt _last;
    private Uri? _lastEndpoint;

    /// <summary>Whether a node may have received an attempt whose outcome is unknown.</summary>
    public bool MayHaveBeenReceived { get; private set; }

    /// <summary>How many attempts failed.</summary>
    public int Attempts { get; private set; }

    /// <summary>Whether no node of the cluster accepted a connection in this round.</summary>
    public bool NobodyReachedThisRound { get; private set; } = true;

    /// <summary>The longest pause that a 429 asked for in this round. The pause of a 503 is ignored: it is in whole seconds, and an election is
    /// over sooner.</summary>
    public TimeSpan? RetryAfterThisRound { get; private set; }

    /// <summary>The longest time until a refusal; null before the first one.</summary>
    public TimeSpan? SlowestRefusal { get; private set; }

    public void BeginRound()
    {
        NobodyReachedThisRound = true;
        RetryAfterThisRound = null;
    }

    public void Add(Uri endpoint, Attempt attempt)
    {
        Attempts++;
        _last = attempt;
        _lastEndpoint = endpoint;
        NobodyReachedThisRound &= !attempt.MayHaveBeenSent || attempt.Response is { IsOfAnotherCluster: true };
        if (attempt.Response is not { } answer)
        {
            MayHaveBeenReceived |= attempt.MayHaveBeenSent;
            _unanswered[endpoint] = attempt.Describe();
            return;
        }

        answer.Attempts = Attempts;
        _lastAnswer = answer;
        MayHaveBeenReceived |= answer.Outcome == Outcome.Unknown;
        SlowestRefusal = answer.Took < SlowestRefusal ? SlowestRefusal : answer.Took;
        if (answer.Status == 429 && answer.RetryAfter() is { } pause && !(RetryAfterThisRound >= pause))
        {
            RetryAfterThisRound = pause;
        }
    }

    /// <summary>The exception for a write that a node may have received but did not answer.</summary>
    public RaftStoreException UnknownOutcome() => Unanswered(Outcome.Unknown);

    /// <summary>The exception for a call that will not be retried. It changed nothing, unless a repeatable write was received and not answered.</summary>
    public RaftStoreException OutOfTime(ApiRequest? call = null) => call is { IsWrite: true } && MayHaveBeenReceived ? Unanswered(Outcome.Unknown)
        : _lastAnswer is { } answer ? answer.ToException() : Unanswered(Outcome.NotApplied);

    private RaftStoreException Unanswered(Outcome outcome)
    {
        string detail = outcome == Outcome.Unknown
            ? $"{NameOf(_lastEndpoint!)} {_last.Response?.Problem.Detail ?? _last.Describe()}"
            : string.Join("; ", _unanswered.GroupBy(one => one.Value, one => NameOf(one.Key)).Select(group => $"{string.Join(", ", group)} {group.Key}"));
        return new RaftStoreException(outcome, detail, _last.Error)
        {
            Detail = detail,
            Endpoint = _lastEndpoint,
            Attempts = Attempts,
        };
    }

    /// <summary>The endpoint with its port, even if that is the default one: the caller may have forgotten it.</summary>
    private static string NameOf(Uri endpoint) => endpoint.IsDefaultPort ? $"{endpoint.Host}:{endpoint.Port}" : endpoint.Authority;
}
