using RaftStore.Raft.Protocol;
using RaftStore.Raft.Replication;
using RaftStore.Raft.State;

namespace RaftStore.Raft.Roles;

/// <summary>Decides whether another voter should lead, and which one (ADR 33). There are three reasons, in this order: the leader lacks capacity, its links
/// are slow, or a healthy voter has a higher priority. The policy only starts ordinary transfers, so safety does not depend on it.</summary>
/// <remarks>Every comparison favours the current leader: it counts with the lower bound of its round trip, and the other voters count with their upper
/// bounds.</remarks>
internal sealed class LeadershipPolicy(CoreState state, Replicator replicator)
{
    /// <summary>Differences up to this size are noise: it is the resolution of a round trip, one tick.</summary>
    private const int ToleranceMs = 10;

    private readonly RoundTripMonitor _roundTrips = state.RoundTrips;
    private long _round = state.RoundTrips.Round;
    private long _shortOfCapacitySinceMs = long.MaxValue;

    // For how long this leader has been slow, or not slow. Like Progress.HealthyMs, these count rounds, so that a pause of the process counts as one round.
    private long _slowMs;
    private long _notSlowMs;

    // The lowest round trip among the healthy voters, in the last round.
    private long _fastestMs = -1;

    // A follower is caught up if it has what was committed between one and two election timeouts ago.
    private long _caughtUpIndex = state.Log.Last.Index;
    private (long Index, long FromMs) _nextCaughtUp;

    // The last transfer that the policy started. This node still leads, so that transfer is running or has failed.
    private (StepDownReason Reason, long PauseMs, long AtMs)? _attempt;

    // True if this node's links used to be much faster. A preferred member that has always been far away keeps leading.
    private bool IsDegraded => IsFarAbove(_roundTrips.AtLeastMs, _roundTrips.BaselineMs);

    /// <summary>Called on every tick on which no transfer is running.</summary>
    /// <returns>The transfer to start now; null to keep leading.</returns>
    public (StepDownReason Reason, Progress Successor)? Decide()
    {
        _shortOfCapacitySinceMs = state.Capacity.IsEnough ? long.MaxValue : Math.Min(_shortOfCapacitySinceMs, state.NowMs);
        bool isNewRound = _round != _roundTrips.Round;
        if (isNewRound)
        {
            _round = _roundTrips.Round;
            Observe();
        }

        // Members hold the same data, so they tend to run out of capacity together. Wait two heartbeat intervals for their capacity reports. If no voter has
        // capacity, this node stays leader, so that reads and deletes still work.
        if (state.NowMs - _shortOfCapacitySinceMs >= 2L * state.Options.HeartbeatIntervalMs && Best(StepDownReason.NoCapacity) is { } roomy)
        {
            return Attempt(StepDownReason.NoCapacity, roomy);
        }

        // A new leader would make the outcome of a running membership change unknown.
        if (!isNewRound || state.Configuration.IsJoint || state.ConfigurationIndex > state.CommitIndex)
        {
            return null;
        }

        StepDownReason reason = _slowMs >= state.Backoff.SlowDelayMs ? StepDownReason.SlowLinks : StepDownReason.Priority;
        return Best(reason) is { } successor ? Attempt(reason, successor) : null;
    }

    /// <summary>The best successor among the voters that would remove the given reason; null if there is none. Ties go to the lowest id.</summary>
    public Progress? Best(StepDownReason reason)
    {
        Progress? best = null;
        foreach (Progress follower in replicator.Followers)
        {
            if (state.Configuration.KeepsVote(follower.Id) && IsReadyForTransfer(follower) && Qualifies(follower, reason)
                && (best is null || Rank(follower).CompareTo(Rank(best)) > 0))
            {
                best = follower;
            }
        }

        return best;
    }

    /// <summary>True if a transfer to this follower would be quick: its missing entries are in flight, and it responded within the last minimum election
    /// timeout.</summary>
    public bool IsReadyForTransfer(Progress follower) => follower.State == ProgressState.Replicate && replicator.IsResponsive(follower);

    // Leadership leaves a voter that is far above, and returns only to a voter that is close. The gap between the two thresholds is the hysteresis.
    private static bool IsFarAbove(long roundTripMs, long referenceMs) => roundTripMs > 2 * (referenceMs + ToleranceMs);

    private static bool IsCloseTo(long roundTripMs, long referenceMs) => roundTripMs <= referenceMs + (referenceMs / 2) + ToleranceMs;

    private void Observe()
    {
        if (state.NowMs >= _nextCaughtUp.FromMs)
        {
            _caughtUpIndex = Math.Max(_caughtUpIndex, _nextCaughtUp.Index);
            _nextCaughtUp = (state.CommitIndex, state.NowMs + state.Options.MinElectionTimeoutMs + _roundTrips.AtMostMs);
        }

        _fastestMs = _roundTrips.AtMostMs;
        foreach (Progress follower in replicator.Followers)
        {
            _fastestMs = Math.Min(_fastestMs, HealthOf(follower)?.RoundTripMs ?? long.MaxValue);
        }

        foreach (Progress follower in replicator.Followers)
        {
            follower.HealthyMs = HealthOf(follower) is { } report && HasGoodLinks(report) ? follower.HealthyMs + RoundTripMonitor.IntervalMs : 0;
        }

        bool isSlow = Best(StepDownReason.SlowLinks) is not null;
        _slowMs = isSlow ? _slowMs + RoundTripMonitor.IntervalMs : 0;
        _notSlowMs = isSlow ? 0 : _notSlowMs + RoundTripMonitor.IntervalMs;

        // The first window of a term still holds samples from before this node led. A second later, a slow leader has been noticed.
        if (_notSlowMs >= RoundTripMonitor.WindowMs + 1000)
        {
            state.Backoff.LedWell();
        }
    }

    private bool Qualifies(Progress follower, StepDownReason reason) => reason switch
    {
        StepDownReason.NoCapacity => follower is { MayLead: true, Capacity.IsEnough: true },
        StepDownReason.SlowLinks => HealthOf(follower) is { } report && IsFarAbove(_roundTrips.AtLeastMs, report.RoundTripMs)
            && (IsDegraded || PriorityOf(follower.Id) >= PriorityOf(state.Id)),
        StepDownReason.Priority => PriorityOf(follower.Id) > PriorityOf(state.Id) && IsProven(follower),
        _ => true,
    };

    private (int Health, int Priority, bool IsFastest, long MatchIndex) Rank(Progress follower)
    {
        VoterReport? report = HealthOf(follower);
        int health = follower switch
        {
            { MayLead: false } => 0,
            { Capacity.IsEnough: false } => 1,
            _ when report is null => 2,
            _ when !HasGoodLinks(report.Value) => 3,
            _ => IsProven(follower) ? 5 : 4,
        };
        return (health, PriorityOf(follower.Id), report is { } known && IsCloseTo(known.RoundTripMs, _fastestMs), follower.MatchIndex);
    }

    // The follower's report if the follower could take over now; otherwise null.
    private VoterReport? HealthOf(Progress follower)
        => follower is { MayLead: true, Capacity.IsEnough: true } && Math.Min(follower.MatchIndex, follower.AppliedIndex) >= _caughtUpIndex
            && _roundTrips.ReportOf(follower.Id) is { IsHealthy: true } report ? report : null;

    // The voter is as fast as it has ever been, or as fast as any other voter. As leader, it would not leave more voters without a leader than this node does.
    private bool HasGoodLinks(VoterReport report)
        => IsCloseTo(report.RoundTripMs, Math.Max(report.BaselineMs, _fastestMs)) && report.ReachedVoters >= _roundTrips.ReachedVoters;

    private bool IsProven(Progress follower) => HealthOf(follower) is { } report && follower.HealthyMs >= report.ReturnDelayMs;

    private int PriorityOf(NodeId id) => state.Configuration.Find(id)?.LeaderPriority ?? 0;

    // Writes wait during a transfer, so the pause between failed attempts doubles.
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

        // If this attempt fails, the next one prefers another voter.
        successor.HealthyMs = 0;
        _attempt = (reason, pauseMs, state.NowMs);
        return (reason, successor);
    }
}
