using System.Collections.Concurrent;
using RaftStore.Node;
using RaftStore.Raft;
using RaftStore.Services.Errors;
using RaftStore.Services.Issuers;
using AsyncExclusiveLock = DotNext.Threading.AsyncExclusiveLock;

namespace RaftStore.Services.Auth;

/// <summary>
/// Keeps the replicated copy of each issuer's keys up to date (ADR 56). The leader asks regularly, so that a withdrawn
/// key stops working. Any node asks when it sees a signature that it cannot verify, so that a new key works with its
/// first token. No single response withdraws a key. Only a change is written to the log. Thread-safe.
/// </summary>
internal sealed partial class IssuerKeys(
    LocalNode host,
    Authorizer permissions,
    IIssuerTransport transport,
    ILogger<IssuerKeys> log
)
{
    /// <summary>
    /// How often the leader asks, in milliseconds. A withdrawn key works for at most about twice this long.
    /// </summary>
    public const int RefreshMs = 60_000;

    /// <summary>
    /// The least time between two fetches for tokens, in milliseconds. So forged tokens cannot flood an issuer, and a
    /// new key is still found soon.
    /// </summary>
    public const int SearchMs = 1000;

    /// <summary>
    /// How long all responses must lack a key before it is dropped, in milliseconds. Two refreshes in a row span this,
    /// but a burst of searches does not.
    /// </summary>
    private const int WithdrawalMs = RefreshMs / 2;

    private static readonly Problem NotStored = new(
        ProblemType.NotReady,
        "The issuer's new keys could not be stored. Try again."
    );

    private readonly ConcurrentDictionary<string, FetchState> _states = new(StringComparer.Ordinal);

    /// <summary>
    /// Why this node's last attempts have failed, a sentence for each issuer. A follower does not retry, so its
    /// failures expire.
    /// </summary>
    public IEnumerable<string> Failures =>
        (permissions.Rules?.Issuers ?? []).Select(issuer => FailureOf(issuer.Name)).OfType<string>();

    /// <inheritdoc cref="Failures"/>
    public string? FailureOf(string issuer) =>
        _states.GetValueOrDefault(issuer)?.Failure is { } failure && host.Clock.NowMs - failure.TimeMs < 2 * RefreshMs
            ? failure.Message
            : null;

    /// <summary>
    /// Refreshes all issuers whenever this node leads. Any node that has missed a key asks again too, so that a change
    /// of the leader does not delay a withdrawal. Runs until cancelled.
    /// </summary>
    public async Task RunAsync(CancellationToken stoppingToken)
    {
        while (true)
        {
            await host.DelayAsync(RefreshMs, stoppingToken);
            bool isLeader = host.StartedReplica.Status.Role == RaftRole.Leader;
            IEnumerable<AuthIssuer> due = (permissions.Rules?.Issuers ?? []).Where(issuer =>
                isLeader || StateOf(issuer.Name).MissingSinceMs.Count > 0
            );
            await Task.WhenAll(due.Select(issuer => RefreshAsync(issuer.Name)));
        }
    }

    /// <summary>Fetches an issuer's keys now. <see cref="FailureOf"/> then tells whether that has failed.</summary>
    public Task RefreshAsync(string issuer) => JoinFetchAsync(issuer, pauseMs: 0);

    /// <summary>
    /// Fetches an issuer's keys for an unauthenticated request, at most once every <see cref="SearchMs"/>.
    /// </summary>
    /// <returns>An error if the cluster could not store what was fetched; otherwise null.</returns>
    public Task<Problem?> SearchAsync(string issuer) => JoinFetchAsync(issuer, SearchMs);

    [LoggerMessage(1152, LogLevel.Information, "The issuer {Issuer} now has the keys [{Keys}]")]
    private static partial void LogChanged(ILogger logger, string issuer, string keys);

    [LoggerMessage(1153, LogLevel.Warning, "{Failure}")]
    private static partial void LogFailed(ILogger logger, string failure);

    private FetchState StateOf(string issuer) =>
        _states.GetOrAdd(issuer, _ => new FetchState(new AsyncExclusiveLock()));

    /// <summary>Waits for a fetch that begins after this call. All who wait share it.</summary>
    /// <param name="pauseMs">How long after the previous fetch this one may begin.</param>
    private async Task<Problem?> JoinFetchAsync(string issuer, int pauseMs)
    {
        FetchState state = StateOf(issuer);
        long begunBefore = state.Begun;
        await state.Gate.AcquireAsync();
        try
        {
            // If another fetch has begun during the wait for the gate, its result serves this caller too.
            if (state.Begun == begunBefore)
            {
                long leftMs = state.BegunMs + pauseMs - host.Clock.NowMs;
                if (leftMs > 0)
                {
                    await host.DelayAsync((int)leftMs, CancellationToken.None);
                }

                state.Begun++;
                state.BegunMs = host.Clock.NowMs;
                state.Unstored = await FetchAndStoreAsync(issuer, state);
            }

            return state.Unstored;
        }
        finally
        {
            state.Gate.Release();
        }
    }

    /// <summary>
    /// Fetches an issuer's keys and proposes them if they have changed. Repeats after a concurrent change.
    /// </summary>
    private async Task<Problem?> FetchAndStoreAsync(string name, FetchState state)
    {
        // Each round reads the rules anew, and then either fetches or proposes. 'asked' is the issuer's record for
        // which 'fetched' was fetched.
        AuthIssuer? asked = null;
        AuthIssuer? fetched = null;
        while (permissions.Rules is { } rules && rules.FindIssuer(name) is { } issuer)
        {
            // If another node has stored keys meanwhile, they may be newer than those that were fetched here.
            if (!ReferenceEquals(issuer, asked))
            {
                asked = issuer;
                fetched = await TryFetchAsync(issuer, state);
                continue;
            }

            if (fetched is null || fetched.HasSameContentAs(issuer))
            {
                break;
            }

            AuthChange change = new(rules.Revision, rules.IsEnabled) { Puts = [fetched] };
            long deadlineMs = host.DefaultDeadlineMs;
            ProposalOutcome outcome = await host.StartedReplica.WriteAsync(
                GuardedCommand.Encode(Credential.Cluster, change.Encode()),
                deadlineMs
            );

            // Catch up after the write, so that the caller or the next round sees the newest keys on this node.
            if (
                outcome.Certainty != WriteCertainty.Applied
                || await host.StartedReplica.ConfirmReadAsync(deadlineMs) != RefusalReason.None
            )
            {
                return NotStored;
            }

            if (outcome.Result.Status != Kv.KvStatus.ConditionFailed)
            {
                string keys = string.Join(", ", fetched.Keys.Select(key => UntrustedJson.Quote(JwkSet.IdOf(key))));
                LogChanged(log, name, keys);
                break;
            }
        }

        return null;
    }

    /// <returns>Null if the fetch has failed.</returns>
    private async Task<AuthIssuer?> TryFetchAsync(AuthIssuer issuer, FetchState state)
    {
        try
        {
            AuthIssuer fetched = await Discovery.FetchAsync(transport, issuer);
            string[] keys = KeepUntilWithdrawn(issuer.Keys, fetched.Keys, state);
            Report(state, failure: null);
            return fetched with { Keys = keys };
        }
        catch (Exception failure)
        {
            // A bug that one issuer's response brings out counts as an outage of that issuer alone.
            if (failure is not IssuerException)
            {
                host.Supervisor.Report(Job.IssuerRefresh, failure);
            }

            Report(state, $"The keys of the issuer {issuer.Name} cannot be fetched: {failure.Message}.");
            return null;
        }
    }

    /// <summary>Returns the published keys, and those stored ones that have not been missing for long.</summary>
    /// <exception cref="IssuerException">No key is usable, or the keys are too many.</exception>
    private string[] KeepUntilWithdrawn(IEnumerable<string> stored, IReadOnlyList<string> published, FetchState state)
    {
        if (published.Count == 0)
        {
            throw new IssuerException("it publishes no key for RS, PS or ES algorithms");
        }

        long nowMs = host.Clock.NowMs;
        Dictionary<string, long> missingSinceMs = stored
            .Except(published)
            .ToDictionary(key => key, key => state.MissingSinceMs.GetValueOrDefault(key, nowMs));
        state.MissingSinceMs = missingSinceMs;
        IEnumerable<string> kept = missingSinceMs.Keys.Where(key => nowMs - missingSinceMs[key] < WithdrawalMs);
        return JwkSet.Normalize(published.Concat(kept));
    }

    private void Report(FetchState state, string? failure)
    {
        if (failure is not null && failure != state.Failure?.Message)
        {
            LogFailed(log, failure);
        }

        state.Failure = failure is null ? null : new FetchFailure(failure, host.Clock.NowMs);
    }

    private sealed record FetchFailure(string Message, long TimeMs);

    /// <param name="Gate">Lets one request at a time ask the issuer.</param>
    private sealed record FetchState(AsyncExclusiveLock Gate)
    {
        /// <summary>How many fetches have begun.</summary>
        public long Begun
        {
            get => Volatile.Read(ref field);
            set => Volatile.Write(ref field, value);
        }

        /// <summary>When the last one began.</summary>
        public long BegunMs { get; set; } = int.MinValue;

        /// <summary>Why its result could not be stored, or null.</summary>
        public Problem? Unstored { get; set; }

        /// <summary>The stored keys that the last response lacked, and since when all responses have.</summary>
        public Dictionary<string, long> MissingSinceMs { get; set; } = [];

        public FetchFailure? Failure { get; set; }
    }
}
