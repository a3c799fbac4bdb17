namespace RaftStore.Client;

/// <summary>
/// Chooses the node and the delay for each retry of one call. Retries run in rounds, with a backoff between them. Each
/// round tries every usable node once, in order of preference.
/// </summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class RetrySchedule(ClientContext context, EndpointSet endpoints, RetryBudget budget, ClientCall call)
{
    /// <summary>
    /// The maximum backoff, as a multiple of <see cref="RaftStoreClientOptions.RetryDelay"/>. With the default options,
    /// the maximum backoff is 320 ms.
    /// </summary>
    private const int MaxRetryDelayGrowth = 8;

    private readonly Backoff _backoff = new(context.Options.RetryDelay, MaxRetryDelayGrowth);
    private NodeEndpoint[] _nodes = [];
    private RoundRobin? _round;
    private int _unreachableRounds;

    /// <summary>How many attempts have timed out.</summary>
    public int Timeouts { get; set; }

    /// <summary>Whether the call has already asked for new credentials.</summary>
    public bool HasRefreshedCredentials { get; set; }

    /// <summary>Whether the call has already replaced its session.</summary>
    public bool HasReplacedSession { get; set; }

    /// <summary>Whether the call has taken a token from the <see cref="RetryBudget"/>.</summary>
    public bool HasUsedBudget { get; private set; }

    /// <summary>Chooses the next node and delay after a failed attempt.</summary>
    /// <param name="isMoved">
    /// True if the attempt was cancelled because another node is now a better choice. A new round then begins at once.
    /// </param>
    /// <returns>The next node to try, and the delay. The node is null if a new round of retries begins.</returns>
    /// <exception cref="RaftStoreException">The call gives up.</exception>
    public (NodeEndpoint? Node, TimeSpan Delay) Next(FailedAttempts failures, bool isMoved)
    {
        TimeSpan left = TimeLeft(failures);
        if (!isMoved && call.Request.OnlyEndpoint is null && TakeNext() is { } node)
        {
            return (node, TimeSpan.Zero);
        }

        // This round is over.
        _unreachableRounds = failures.AllUnreachableThisRound ? _unreachableRounds + 1 : 0;
        TimeSpan delay = isMoved ? TimeSpan.Zero : failures.RetryAfterThisRound ?? _backoff.Next();
        if ((context.Options.UnreachableRounds is { } maxRounds && _unreachableRounds >= maxRounds) || delay >= left)
        {
            throw failures.GiveUp(call);
        }

        _round = null;
        failures.BeginRound();
        return (null, delay);
    }

    /// <summary>
    /// Takes a token for the next attempt. Renewals, lock waits and the like need none, because a lock depends on them.
    /// </summary>
    /// <returns>Null if the attempt may begin; otherwise how long to wait before asking again.</returns>
    /// <exception cref="RaftStoreException">The call gives up.</exception>
    public TimeSpan? Throttle(FailedAttempts failures)
    {
        TimeSpan left = TimeLeft(failures);
        if (call.Request.Lane is CallLane.None or CallLane.Heartbeats or CallLane.Housekeeping)
        {
            return null;
        }

        if (!budget.TryTake())
        {
            return ClientContext.Min(_backoff.Next(), left);
        }

        HasUsedBudget = true;
        return null;
    }

    /// <exception cref="RaftStoreException">There is no time for another attempt.</exception>
    private TimeSpan TimeLeft(FailedAttempts failures)
    {
        TimeSpan left = call.Deadline - context.Now;
        if (call.Request.IsWrite && !failures.MayHaveBeenReceived)
        {
            // A long write's extra time is only for learning its outcome, so it does not count while nodes refuse the
            // write.
            left -= call.Request.Wait;
        }

        if (left <= TimeSpan.Zero || (call.MustNotRepeat && !IsTimeFor(failures.SlowestRefusal, left)))
        {
            throw failures.GiveUp(call);
        }

        return left;
    }

    private NodeEndpoint? TakeNext()
    {
        if (_round is null)
        {
            // Begin the first round of retries, and mark the node that has just failed as already tried.
            _nodes = endpoints.All;
            _round = new RoundRobin(_nodes.Length, Math.Max(0, Array.IndexOf(_nodes, call.Node)));
            _round.Take(hinted: -1);
        }

        while (!_round.IsOver)
        {
            NodeEndpoint node = _nodes[_round.Take(endpoints.IndexOfBest(_nodes, call))];
            if (endpoints.IsUsable(node, call.Request))
            {
                return node;
            }
        }

        return null;
    }

    /// <summary>
    /// True if enough time is left to retry a write that a node has refused. A node without a leader waits for a while
    /// before it refuses a write. A refused write is known to be "not applied", but if its retry timed out, the outcome
    /// would become "unknown".
    /// </summary>
    private bool IsTimeFor(TimeSpan? slowestRefusal, TimeSpan left)
    {
        if (slowestRefusal is not { } slowest)
        {
            return true;
        }

        // Allow for a refusal that is a quarter slower, and keep an eighth of the call's timeout in reserve.
        TimeSpan nextRefusal = slowest * 1.25;
        TimeSpan reserve = context.Options.Timeout / 8;
        return left > nextRefusal + reserve;
    }
}
