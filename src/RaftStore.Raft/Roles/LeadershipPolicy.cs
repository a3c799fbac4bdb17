using RaftStore.Raft.Protocol;
using RaftStore.Raft.Replication;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>
/// Decides whether another voter should lead, and which one (ADR 33). Leadership moves for four reasons, checked in
/// this order: the leader is low on disk space or memory, it waits to hand over its vote, its links are slow, or a
/// healthy voter has a higher priority. A bad decision cannot break Raft's safety, because the policy only starts
/// ordinary leadership transfers. A leader whose entries reach no majority steps down instead, which is always safe.
/// </summary>
/// <remarks>
/// Round trips are compared in the current leader's favour: the policy uses a lower bound for the leader, and an upper
/// bound for every other voter.
/// </remarks>
internal sealed class LeadershipPolicy(CoreState state, Replicator replicator)
{
    /// <summary>
    /// Round trips that differ by at most this many milliseconds count as equal, because they are measured with a
    /// resolution of one tick.
    /// </summary>
    private const int ToleranceMs = 10;

    /// <summary>The time that the policy gets to detect a slow leader, after a full measurement window.</summary>
    private const int DetectionMs = 1000;

    private readonly RoundTripMonitor _roundTrips = state.RoundTrips;

    // The last probe round of the round-trip monitor that the policy has seen.
    private long _round = state.RoundTrips.Round;
    private long _shortOfCapacitySinceMs = long.MaxValue;

    // How long this leader's links have been slow without a break, and how long they have been fast enough. Time is
    // counted in probe rounds, so a process pause adds only one probe interval.
    private long _slowMs;
    private long _notSlowMs;

    // The round trip of the fastest healthy voter, as of the last probe round.
    private long _fastestMs = -1;

    // The commit index as it was between one and two election timeouts ago. A follower that has reached this index
    // counts as caught up.
    private long _caughtUpIndex = state.Log.Last.Index;

    // The next value of _caughtUpIndex, and the time from which it applies.
    private (long Index, long FromMs) _nextCaughtUp;

    // The last leadership transfer that the policy started. A recorded transfer is either still running or has failed.
    // After a successful transfer, this node is no longer the leader.
    private (StepDownReason Reason, long PauseMs, long AtMs)? _attempt;

    // True if this node's round trip to a quorum is far above the lowest value that the node has measured. A slow
    // leader transfers to a lower-priority voter only if IsDegraded is true.
    private bool IsDegraded => IsFarAbove(_roundTrips.AtLeastMs, _roundTrips.BaselineMs);

    /// <summary>Called on every tick on which no transfer is running.</summary>
    /// <returns>The transfer to start now; null to keep leading.</returns>
    public (StepDownReason Reason, Progress Successor)? Decide()
    {
        _shortOfCapacitySinceMs = state.Capacity.IsEnough
            ? long.MaxValue
            : Math.Min(_shortOfCapacitySinceMs, state.NowMs);
        bool isNewRound = _round != _roundTrips.Round;
        if (isNewRound)
        {
            _round = _roundTrips.Round;
            ObserveProbeRound();
        }

        // All members hold the same data, so they tend to run out of disk space or memory at the same time. Wait two
        // heartbeat intervals for the followers to report their capacity. If no voter has capacity, this node stays
        // leader, so that reads and deletes still work.
        if (
            state.NowMs - _shortOfCapacitySinceMs >= 2L * state.Options.HeartbeatIntervalMs
            && Best(StepDownReason.NoCapacity) is { } withCapacity
        )
        {
            return Attempt(StepDownReason.NoCapacity, withCapacity);
        }

        // Round trips change only once per probe round. And do not transfer during a membership change: its caller
        // would not learn the outcome.
        if (!isNewRound || state.Configuration.IsJoint || state.ConfigurationIndex > state.CommitIndex)
        {
            return null;
        }

        if (state.IsDraining && IsStopped(state.Id) && Best(StepDownReason.Transfer) is { } staying)
        {
            return Attempt(StepDownReason.Transfer, staying);
        }

        StepDownReason reason =
            _slowMs >= state.Backoff.SlowDelayMs ? StepDownReason.SlowLinks : StepDownReason.Priority;
        return Best(reason) is { } successor ? Attempt(reason, successor) : null;
    }

    /// <summary>
    /// The best voter to take over for the given reason; null if no voter qualifies. Ties go to the lowest id.
    /// </summary>
    public Progress? Best(StepDownReason reason)
    {
        Progress? best = null;
        foreach (Progress follower in replicator.Followers)
        {
            if (
                state.Configuration.KeepsVote(follower.Id)
                && !IsStopped(follower.Id)
                && IsReadyForTransfer(follower)
                && Qualifies(follower, reason)
                && (best is null || Rank(follower).CompareTo(Rank(best)) > 0)
            )
            {
                best = follower;
            }
        }

        return best;
    }

    /// <summary>
    /// The voter that should take over because this leader's entries reach no majority, although its heartbeats do;
    /// null to keep leading.
    /// </summary>
    /// <remarks>
    /// The leader stays while a majority makes progress, however slowly. It also stays if the others have no healthy
    /// majority of their own. An election would then not help, and would stop the reads too.
    /// </remarks>
    public Progress? SuccessorInStall() =>
        replicator.IsCommitStalled && !HasMajorityInProgress() && HasHealthyMajorityWithoutLeader()
            ? LongestLog()
            : null;

    /// <summary>
    /// True if a transfer would be quick: the follower is in the Replicate state, and responded within the minimum
    /// election timeout.
    /// </summary>
    public bool IsReadyForTransfer(Progress follower) =>
        follower.State == ProgressState.Replicate && replicator.IsResponsive(follower);

    // IsFarAbove and IsCloseTo use different thresholds, to prevent flapping. A leader is replaced if its round trip is
    // far above another voter's. A former leader regains leadership only when its round trip is close to its own
    // baseline or to the fastest voter's round trip.
    private static bool IsFarAbove(long roundTripMs, long referenceMs) => roundTripMs > 2 * (referenceMs + ToleranceMs);

    private static bool IsCloseTo(long roundTripMs, long referenceMs) =>
        roundTripMs <= referenceMs + (referenceMs / 2) + ToleranceMs;

    // In these two methods, each voter counts as 1 for yes or 0 for no.
    private bool HasMajorityInProgress() =>
        replicator.ReachedByMajority(own: 1, follower =>
            replicator.IsResponsive(follower) && !follower.IsStalled ? 1 : 0
        ) > 0;

    private bool HasHealthyMajorityWithoutLeader() =>
        replicator.ReachedByMajority(own: 0, follower => CouldStoreEntries(follower) ? 1 : 0) > 0;

    // True if nothing on the follower itself explains a stall: its disk works and has space, and it has applied what it
    // can.
    private bool CouldStoreEntries(Progress follower) =>
        follower is { MayLead: true, Capacity.InLog: true }
        && follower.AppliedIndex >= Math.Min(follower.MatchIndex, state.CommitIndex)
        && _roundTrips.ReportOf(follower.Id) is { IsHealthy: true } report
        && report.ReachedVoters >= _roundTrips.ReachedVoters;

    // The successor cannot catch up first, so the voter with the longest log has the best chance to win.
    private Progress? LongestLog() =>
        replicator
            .Followers.ToArray()
            .Where(follower => state.Configuration.KeepsVote(follower.Id) && CouldStoreEntries(follower))
            .MaxBy(follower => (follower.MatchIndex, Rank(follower)));

    private void ObserveProbeRound()
    {
        if (state.NowMs >= _nextCaughtUp.FromMs)
        {
            _caughtUpIndex = Math.Max(_caughtUpIndex, _nextCaughtUp.Index);
            _nextCaughtUp = (
                state.CommitIndex,
                state.NowMs + state.Options.MinElectionTimeoutMs + _roundTrips.AtMostMs
            );
        }

        _fastestMs = _roundTrips.AtMostMs;
        foreach (Progress follower in replicator.Followers)
        {
            _fastestMs = Math.Min(_fastestMs, HealthOf(follower)?.RoundTripMs ?? long.MaxValue);
        }

        foreach (Progress follower in replicator.Followers)
        {
            follower.HealthyMs =
                HealthOf(follower) is { } report && HasGoodLinks(report)
                    ? follower.HealthyMs + RoundTripMonitor.IntervalMs
                    : 0;
        }

        bool isSlow = Best(StepDownReason.SlowLinks) is not null;
        _slowMs = isSlow ? _slowMs + RoundTripMonitor.IntervalMs : 0;
        _notSlowMs = isSlow ? 0 : _notSlowMs + RoundTripMonitor.IntervalMs;

        // Before resetting the backoff, wait until the round-trip samples from before the election have expired.
        if (_notSlowMs >= RoundTripMonitor.WindowMs + DetectionMs)
        {
            state.Backoff.LedWell();
        }
    }

    private bool Qualifies(Progress follower, StepDownReason reason) =>
        reason switch
        {
            StepDownReason.NoCapacity => follower is { MayLead: true, Capacity.IsEnough: true },
            StepDownReason.SlowLinks => HealthOf(follower) is { } report
                && IsFarAbove(_roundTrips.AtLeastMs, report.RoundTripMs)
                && (IsDegraded || PriorityOf(follower.Id) >= PriorityOf(state.Id)),
            StepDownReason.Priority => PriorityOf(follower.Id) > PriorityOf(state.Id)
                && HasBeenHealthyLongEnough(follower),
            _ => true,
        };

    // The follower with the higher rank is the better successor. The fields are compared in order.
    private (int Health, int Priority, bool IsFastest, long MatchIndex) Rank(Progress follower)
    {
        VoterHealthReport? report = HealthOf(follower);

        // The cases go from worst to best. Only the order of the numbers matters.
        int health = follower switch
        {
            { MayLead: false } => 0,
            { Capacity.IsEnough: false } => 1,
            _ when report is null => 2,
            _ when !HasGoodLinks(report.Value) => 3,
            _ => HasBeenHealthyLongEnough(follower) ? 5 : 4,
        };
        return (
            health,
            PriorityOf(follower.Id),
            report is { } known && IsCloseTo(known.RoundTripMs, _fastestMs),
            follower.MatchIndex
        );
    }

    // The follower's health report, if the follower could take over now; otherwise null.
    private VoterHealthReport? HealthOf(Progress follower) =>
        follower is { MayLead: true, Capacity.IsEnough: true }
        && Math.Min(follower.MatchIndex, follower.AppliedIndex) >= _caughtUpIndex
        && _roundTrips.ReportOf(follower.Id) is { IsHealthy: true } report
            ? report
            : null;

    // True if the voter has a good round trip and reaches at least as many voters as this node does. A voter's round
    // trip counts as good if it is close to the voter's own baseline, or close to the round trip of the fastest voter.
    private bool HasGoodLinks(VoterHealthReport report) =>
        IsCloseTo(report.RoundTripMs, Math.Max(report.BaselineMs, _fastestMs))
        && report.ReachedVoters >= _roundTrips.ReachedVoters;

    private bool HasBeenHealthyLongEnough(Progress follower) =>
        HealthOf(follower) is { } report && follower.HealthyMs >= report.ReturnDelayMs;

    private bool IsStopped(NodeId id) => state.Configuration.Find(id) is { IsStopped: true };

    private int PriorityOf(NodeId id) => state.Configuration.Find(id)?.LeaderPriority ?? 0;

    // Records a transfer and returns it, or returns null during the backoff after a failed one. The backoff is
    // exponential, because every attempt blocks writes.
    private (StepDownReason, Progress)? Attempt(StepDownReason reason, Progress successor)
    {
        long pauseMs = 2L * state.Options.MaxElectionTimeoutMs;
        if (_attempt is { } failed && failed.Reason == reason)
        {
            if (state.NowMs - failed.AtMs < failed.PauseMs)
            {
                return null;
            }

            pauseMs = Math.Max(pauseMs, Math.Min(2 * failed.PauseMs, LeadershipBackoff.MaxDelayMs));
        }

        // Reset the successor's HealthyMs, so that the policy prefers another voter if this transfer fails.
        successor.HealthyMs = 0;
        _attempt = (reason, pauseMs, state.NowMs);
        return (reason, successor);
    }
}
