using System.Collections.Immutable;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.Quorum;

namespace RaftStore.Raft.State;

/// <summary>
/// Measures this voter's round trip to its nearest quorum, and collects the other voters' results. The monitor runs in
/// every role, because a leader alone cannot tell whether its own links are slow or all links are. The same probes show
/// which members are dead.
/// </summary>
/// <remarks>
/// The reported round trip is the minimum over a window, because load delays only some probes, while a slow link delays
/// all of them. The clock advances only at ticks, so each round trip is known only within bounds. The lower bound is
/// measured at the last tick before the response, and the upper bound at the first tick after the response. If this
/// node is too busy to handle a probe response at once, that delay does not affect the lower bound.
/// <para>
/// A probe carries its send time, called its stamp. The response echoes the stamp, and adds the responder's own report.
/// A tick takes a sample if a quorum has echoed a newer stamp. Each round computes the results from the samples, and
/// sends the next probes.
/// </para>
/// </remarks>
internal sealed class RoundTripMonitor(CoreState state)
{
    /// <summary>The time between two rounds of probes. The measurement window spans twelve rounds of probes.</summary>
    public const int IntervalMs = 250;

    /// <summary>
    /// How long a sample is kept. The measurement window outlasts a reconnect or a garbage collection, but is short
    /// enough that a slow leader is replaced within ten seconds.
    /// </summary>
    public const int WindowMs = 3000;

    /// <summary>A voter counts as unreachable after four rounds without a response.</summary>
    private const int SilenceMs = 4 * IntervalMs;

    private readonly Queue<(long AtMs, long AtLeastMs, long AtMostMs)> _samples = new();
    private readonly SilenceTracker _silence = new(state);
    private Configuration? _configuration;
    private PeerRoundTripState[] _peers = [];
    private long _previousTickMs;
    private long _nextRoundMs = long.MinValue;

    // This node reports itself as healthy from this time on. A slow disk or a lost quorum postpones it.
    private long _healthyFromMs = long.MaxValue;

    // When this node sent the newest probe that a quorum has responded to; -1 for none.
    private long _quorumStampMs = -1;
    private bool _hasNewResponses;

    /// <summary>False until every member is known to support round-trip probes.</summary>
    public bool IsEnabled { get; set; }

    /// <summary>When the next round of probes starts.</summary>
    public long DueMs => IsEnabled ? _nextRoundMs : long.MaxValue;

    /// <summary>
    /// The number of probe rounds so far. The reported round trips are updated only when a probe round starts.
    /// </summary>
    public long Round { get; private set; }

    /// <summary>
    /// A lower bound on the round trip to a quorum, in milliseconds; -1 if no quorum responded within the window.
    /// </summary>
    public long AtLeastMs { get; private set; } = -1;

    /// <summary>An upper bound on the round trip to a quorum, in milliseconds; -1 if unknown.</summary>
    public long AtMostMs { get; private set; } = -1;

    /// <summary>
    /// This node's best round trip: the lowest <see cref="AtMostMs"/> since the voters, their zones or their priorities
    /// last changed; -1 if unknown.
    /// </summary>
    public long BaselineMs { get; private set; } = -1;

    /// <summary>The number of other voters that respond to this node.</summary>
    public int ReachedVoters { get; private set; }

    /// <summary>The latest report from the given voter; null if the voter is unreachable.</summary>
    public VoterHealthReport? ReportOf(NodeId voter) =>
        Find(voter) is { } peer && IsReached(peer)
            ? peer.Report with
            {
                BaselineMs = Lower(peer.Report.BaselineMs, peer.BaselineMs),
                ReturnDelayMs = Math.Max(peer.Report.ReturnDelayMs, peer.Backoff.ReturnDelayMs),
            }
            : null;

    /// <summary>
    /// True if this node, and with it a majority of the voters, has had no response from the member for
    /// <see cref="RaftOptions.DeadMemberTimeoutMs"/>.
    /// </summary>
    public bool IsSilentForMajority(NodeId member)
    {
        if (!_silence.SilentMembers.Contains(member))
        {
            return false;
        }

        // This node is the first witness.
        int witnesses = 1;
        foreach (PeerRoundTripState peer in _peers)
        {
            if (IsReached(peer) && peer.SilentMembers.Contains(member))
            {
                witnesses++;
            }
        }

        return witnesses >= Majority.Of(state.Configuration.Voters.Length);
    }

    /// <summary>Records that the given voter lost leadership without transferring it.</summary>
    public void LeaderFailed(NodeId leader) => Find(leader)?.Backoff.SteppedDown(StepDownReason.NewerTerm);

    /// <summary>True if the voter has responded to a probe that was sent after the given time.</summary>
    public bool HasRespondedSince(NodeId voter, long timeMs) => Find(voter) is { } peer && peer.StampMs > timeMs;

    /// <summary>Sends a probe. Only voters do that.</summary>
    public void Probe(NodeId member)
    {
        if (IsEnabled && state.IsVoter)
        {
            Send(new RoundTripProbe(state.Id, member, state.Term, state.NowMs));
        }
    }

    public void Tick()
    {
        if (!IsEnabled)
        {
            return;
        }

        FollowConfiguration();
        TakeSample();
        _previousTickMs = state.NowMs;

        // To take over leadership, a node must sync its disk twice within one election timeout. A disk counts as slow
        // if one sync takes more than half the election timeout.
        bool isDiskSlow =
            state.Durability.StalledSinceMs is >= 0 and long sinceMs
            && state.NowMs - sinceMs > state.Options.MinElectionTimeoutMs / 2;
        if (isDiskSlow || AtMostMs < 0)
        {
            _healthyFromMs = state.NowMs + WindowMs;
        }

        if (state.NowMs >= _nextRoundMs)
        {
            _nextRoundMs = state.NowMs + IntervalMs;
            StartRound();
            MeasureSilence();
        }
    }

    /// <summary>Responds to a probe with this node's own report.</summary>
    public void Step(RoundTripProbe probe)
    {
        bool isHealthy = state.NowMs >= _healthyFromMs && !state.IsDraining;
        var report = new VoterHealthReport(isHealthy, AtMostMs, BaselineMs, ReachedVoters, state.Backoff.ReturnDelayMs);
        Send(
            new RoundTripResponse(state.Id, probe.From, probe.Term, probe.StampMs, report)
            {
                SilentMembers = _silence.SilentMembers,
            }
        );
    }

    public void Step(RoundTripResponse response)
    {
        _silence.Heard(response.From);
        if (Find(response.From) is { } peer && response.StampMs > peer.StampMs && response.StampMs <= state.NowMs)
        {
            peer.StampMs = response.StampMs;
            peer.RespondedMs = state.NowMs;
            peer.Report = response.Report;
            peer.SilentMembers = response.SilentMembers;
            peer.BaselineMs = Lower(peer.BaselineMs, response.Report.RoundTripMs);
            _hasNewResponses = true;
        }
    }

    // The lower of two round trips. If one is unknown (-1), the result is the other.
    private static long Lower(long oneMs, long otherMs) =>
        oneMs < 0 || otherMs < 0 ? Math.Max(oneMs, otherMs) : Math.Min(oneMs, otherMs);

    private static IEnumerable<(NodeId, Placement)> PlacementOf(Configuration configuration) =>
        configuration
            .Members.Where(member => configuration.IsVoter(member.Id))
            .Select(voter => (voter.Id, voter.Placement));

    private void FollowConfiguration()
    {
        Configuration? before = _configuration;
        _configuration = state.Configuration;
        if (
            before != _configuration
            && (before is null || !PlacementOf(before).SequenceEqual(PlacementOf(_configuration)))
        )
        {
            // The voters, their zones or their priorities changed, so the old round trips may no longer apply. Reset
            // the baselines.
            IEnumerable<NodeId> others = state.IsVoter ? _configuration.AllVoterIds.Where(id => id != state.Id) : [];
            _peers = [.. others.Select(id => new PeerRoundTripState(id, state))];
            _samples.Clear();
            AtLeastMs = -1;
            AtMostMs = -1;
            BaselineMs = -1;
        }
    }

    private void TakeSample()
    {
        if (!_hasNewResponses || _peers.Length == 0)
        {
            return;
        }

        _hasNewResponses = false;
        Configuration configuration = state.Configuration;
        long stampMs = Math.Min(
            EchoedByMajority(configuration.VoterIds),
            configuration.IsJoint ? EchoedByMajority(configuration.OutgoingIds) : long.MaxValue
        );
        if (stampMs > _quorumStampMs)
        {
            _quorumStampMs = stampMs;
            _samples.Enqueue((state.NowMs, Math.Max(0, _previousTickMs - stampMs), state.NowMs - stampMs));
        }
    }

    // The send time of the newest probe that a majority has responded to. This node is not among the peers, and counts
    // as responding at once.
    private long EchoedByMajority(ImmutableArray<NodeId> voters)
    {
        Span<long> stamps = stackalloc long[voters.Length];
        for (int i = 0; i < voters.Length; i++)
        {
            stamps[i] = Find(voters[i])?.StampMs ?? state.NowMs;
        }

        return Majority.Reached(stamps);
    }

    private void StartRound()
    {
        Round++;
        while (_samples.Count > 0 && state.NowMs - _samples.Peek().AtMs > WindowMs)
        {
            _samples.Dequeue();
        }

        AtLeastMs = -1;
        AtMostMs = -1;
        ReachedVoters = 0;
        foreach ((_, long atLeastMs, long atMostMs) in _samples)
        {
            AtLeastMs = Lower(AtLeastMs, atLeastMs);
            AtMostMs = Lower(AtMostMs, atMostMs);
        }

        BaselineMs = Lower(BaselineMs, AtMostMs);
        foreach (PeerRoundTripState peer in _peers)
        {
            ReachedVoters += IsReached(peer) ? 1 : 0;
            Probe(peer.Id);
        }
    }

    // Silence is counted in probe rounds, so a pause of this process adds only one interval. It does not grow while
    // this node reaches no majority, because the fault may then be its own.
    private void MeasureSilence()
    {
        if (!state.IsVoter)
        {
            return;
        }

        Configuration configuration = state.Configuration;
        NodeId[] spares = [.. configuration.Learners.Where(learner => learner.IsSpare).Select(spare => spare.Id)];
        foreach (NodeId spare in spares)
        {
            Probe(spare);
        }

        int reachedWithSelf = ReachedVoters + 1;
        if (reachedWithSelf >= Majority.Of(configuration.Voters.Length))
        {
            _silence.Advance(_peers.Select(peer => peer.Id).Concat(spares), IntervalMs);
        }
    }

    // Drop a probe or probe response that would have to wait for a disk write, because the wait would distort the
    // measured round trip.
    private void Send(Message message)
    {
        if (state.Output.IsHardStateDurable)
        {
            state.Output.Send(message);
        }
    }

    private bool IsReached(PeerRoundTripState peer) => peer.StampMs >= 0 && state.NowMs - peer.RespondedMs <= SilenceMs;

    private PeerRoundTripState? Find(NodeId id)
    {
        foreach (PeerRoundTripState peer in _peers)
        {
            if (peer.Id == id)
            {
                return peer;
            }
        }

        return null;
    }

    private sealed class PeerRoundTripState(NodeId id, CoreState state)
    {
        public NodeId Id { get; } = id;

        /// <summary>When this node sent the latest probe that the peer responded to; -1 for none.</summary>
        public long StampMs { get; set; } = -1;

        public long RespondedMs { get; set; }

        public VoterHealthReport Report { get; set; }

        public ImmutableArray<NodeId> SilentMembers { get; set; } = [];

        /// <summary>
        /// The peer's baseline, which is the lowest round trip that it has reported. A peer forgets its baseline when
        /// it restarts, so this node keeps a copy.
        /// </summary>
        public long BaselineMs { get; set; } = -1;

        /// <summary>
        /// The peer's backoff, as far as this node has seen it fail as leader. A peer that crashes forgets its own.
        /// </summary>
        public LeadershipBackoff Backoff { get; } = new(state);
    }
}
