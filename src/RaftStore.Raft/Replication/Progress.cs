namespace RaftStore.Raft.Replication;

/// <summary>The leader's replication state for one follower.</summary>
/// <remarks> Invariants: <see cref="MatchIndex"/> &lt; <see cref="NextIndex"/> ≤ last + 1, and <see cref="NextIndex"/>
/// begins a batch. <see cref="MatchIndex"/> never decreases.
/// <list type="bullet">
/// <item>Probe → Replicate: the follower accepted a probe, so its log matches the leader's log up to the probed
/// entry.</item>
/// <item>Replicate → Probe: the follower refused a request, or the connection broke.</item>
/// <item>Probe or Replicate → Snapshot: the follower needs entries that the log on disk no longer holds.</item>
/// <item>Snapshot → Probe: the snapshot transfer ended, or the follower reports that it has applied the entries that
/// the leader purged.</item> </list> An open connection may be slow, but never loses messages. The leader never resends
/// entries just because a follower is silent. If an acknowledgement is overdue, the leader sends an empty AppendEntries
/// to find out whether entries were lost. </remarks>
internal sealed class Progress(NodeId id, RaftOptions options, long nextIndex)
{
    /// <summary>
    /// A message counts as still in transit for as long as it would take at this rate: 128 kbit/s. The rate can be this
    /// low, because a link that drops a message also breaks its connection, which ends the wait.
    /// </summary>
    private const int MinBytesPerMs = 16;

    private readonly StallTimer _stall = new();

    // The outstanding probe: its last entry (or PrevLog, for an empty probe) and its size in bytes. Null if no probe
    // has been sent yet.
    private (EntryId Last, long Bytes)? _probe;

    // The time at which the leader began to wait for a response, and the timeout after which the leader sends an empty
    // AppendEntries.
    private long _awaitedSinceMs;
    private long _responseTimeoutMs = MinResponseTimeoutMs(options);

    // The entry that removes the follower from the cluster (-1 for none), and when the leader adopted it.
    private long _removalIndex = -1;
    private long _removedMs;

    private long _maxTerm = long.MaxValue;

    // True if the connection was lost or reopened during the current stall, so no large message is still in transit.
    private bool _hasReconnectedInStall;

    public NodeId Id { get; } = id;

    public ProgressState State { get; private set; } = ProgressState.Probe;

    /// <summary>matchIndex of Figure 2: the last entry known to be durable on the follower.</summary>
    public long MatchIndex { get; private set; }

    /// <summary>
    /// nextIndex of Figure 2: where the next message begins. In the Replicate state, the index advances when entries
    /// are sent, without waiting for an acknowledgement.
    /// </summary>
    public long NextIndex { get; private set; } = nextIndex;

    /// <summary>
    /// An upper bound on the term of the last entry that the follower and the leader have in common. When the leader
    /// searches its log on disk for that entry, it skips entries with a higher term.
    /// </summary>
    public long MaxTerm => State == ProgressState.Probe ? _maxTerm : long.MaxValue;

    /// <summary>
    /// The last entry sent to the follower, or the PrevLog of a message without entries. The frontier becomes the
    /// PrevLog of the next empty AppendEntries.
    /// </summary>
    public EntryId Frontier { get; private set; }

    /// <summary>The entries read from the log on disk for the follower.</summary>
    public LogFetchWindow Fetched { get; } = new(options);

    /// <summary>In Replicate: the messages in flight to the follower.</summary>
    public InflightWindow Inflight { get; } = new(options);

    /// <summary>When the follower last sent a message in this term, in monotonic milliseconds; -1 if never.</summary>
    public long LastContactMs { get; set; } = -1;

    /// <summary>
    /// The start time of the newest heartbeat round that the follower acknowledged; -1 for none. The acknowledgement
    /// proves that the follower was still in the leader's term when the round started.
    /// </summary>
    public long ProvenContactMs { get; set; } = -1;

    /// <summary>The newest ReadIndex round that the follower acknowledged; 0 for none.</summary>
    public long AcknowledgedRound { get; set; }

    /// <summary>The timestamp in the follower's last heartbeat response; -1 before the first response.</summary>
    public long StampMs { get; set; } = -1;

    /// <summary>
    /// The newest commit index sent to the follower. If the message with the commit index is lost, the next heartbeat
    /// repeats the index.
    /// </summary>
    public long SentCommitIndex { get; set; }

    /// <summary>The last applied index that the follower reported.</summary>
    public long AppliedIndex { get; set; }

    /// <summary>The capacity that the follower last reported.</summary>
    public Capacity Capacity { get; set; } = Capacity.Enough;

    /// <summary>False if the follower last reported that it may not lead.</summary>
    public bool MayLead { get; set; } = true;

    /// <summary>
    /// How long the follower has been fit to lead without interruption in this term, in milliseconds.
    /// </summary>
    public long HealthyMs { get; set; }

    /// <summary>
    /// In the Snapshot state: the index that the follower must reach before the leader can send it entries again.
    /// </summary>
    public long LeastIndex { get; private set; }

    /// <summary>The last entry of the newest snapshot that the follower reported as received; 0 for none.</summary>
    public long SnapshotIndex { get; set; }

    /// <summary>How many bytes of a snapshot the follower last reported as received.</summary>
    public long SnapshotOffsetBytes { get; set; }

    /// <summary>True if the follower last reported that it is checking a complete snapshot.</summary>
    public bool IsCheckingSnapshot { get; set; }

    /// <summary>
    /// True if the follower responds, but has made no progress for <see cref="RaftOptions.StallTimeoutMs"/>. A large
    /// message gets more time, unless its connection broke.
    /// </summary>
    public bool IsStalled =>
        _stall.StalledMs >= options.StallTimeoutMs + (_hasReconnectedInStall ? 0 : AwaitedBytes / MinBytesPerMs);

    /// <summary>Like <see cref="IsStalled"/>, but without the benefit of the doubt for a large message.</summary>
    public bool MayBeStalled => _stall.StalledMs >= options.StallTimeoutMs;

    // True if sent entries have long been unacknowledged. That can happen with nothing in flight, if probing ended
    // because the follower had applied them. The next write would get them acknowledged, but an idle cluster has none.
    private bool LacksAcknowledgement =>
        State == ProgressState.Replicate
        && MatchIndex < NextIndex - 1
        && _stall.StalledMs >= options.MaxElectionTimeoutMs;

    // The size of the oldest message that the follower has not acknowledged.
    private long AwaitedBytes => State == ProgressState.Probe ? _probe?.Bytes ?? 0 : Inflight.OldestBytes;

    /// <summary>True if the follower is a read replica.</summary>
    public bool IsReadReplica { get; set; }

    /// <summary>
    /// How long a learner has been silent, in milliseconds. Time during which the leader's own process was paused is
    /// not counted.
    /// </summary>
    public long SilentMs { get; set; }

    /// <summary>When the follower will have been healthy for a whole grace period since its last fault.</summary>
    public long SteadyFromMs { get; set; } = long.MinValue;

    /// <summary>A learner's progress towards promotion; null for a voter.</summary>
    public CatchUpTracker? CatchUp { get; set; }

    /// <summary>True if a message may be sent now.</summary>
    public bool CanSend =>
        State switch
        {
            ProgressState.Probe => _probe is null,
            ProgressState.Replicate => Inflight.BytesFree > 0,
            ProgressState.Snapshot => false,
            _ => throw new InvalidOperationException($"unknown state {State}"),
        };

    /// <summary>
    /// Called at every tick. Storing entries, applying them and receiving a snapshot all count as progress.
    /// </summary>
    /// <param name="isAwaited">True if the follower responds and lacks entries.</param>
    public void Tick(bool isAwaited, long elapsedMs)
    {
        bool isChecking = State == ProgressState.Snapshot && IsCheckingSnapshot;

        // A follower whose disk hangs still applies what the others have committed. That must not count as progress, so
        // applying counts only up to the match index.
        long storedAndApplied = Math.Min(AppliedIndex, MatchIndex);

        // The sum has no unit. It only has to change whenever one of its parts does.
        long position = MatchIndex + storedAndApplied + SnapshotOffsetBytes;
        _stall.Tick(position, isExpectedToMove: isAwaited && !isChecking, elapsedMs);
        _hasReconnectedInStall &= _stall.StalledMs > 0;
    }

    /// <summary>Records that a message was sent.</summary>
    /// <param name="last">
    /// The last entry in the message, or the message's PrevLog if the message has no entries.
    /// </param>
    public void Sent(EntryId last, long bytes, long nowMs)
    {
        if (State == ProgressState.Probe)
        {
            _probe = (last, bytes);
            Frontier = last;
            _awaitedSinceMs = nowMs;
            return;
        }

        if (Inflight.Count == 0)
        {
            _awaitedSinceMs = nowMs;
        }

        Inflight.Add(last.Index, bytes);
        NextIndex = last.Index + 1;
        Frontier = last;
    }

    /// <summary>
    /// Records that the follower acknowledged entries up to <paramref name="matchIndex"/>. An outdated response never
    /// lowers <see cref="MatchIndex"/>.
    /// </summary>
    public void Accepted(long matchIndex, long nowMs)
    {
        bool advanced = matchIndex > MatchIndex;
        MatchIndex = Math.Max(MatchIndex, matchIndex);
        Inflight.FreeTo(MatchIndex);
        if (advanced)
        {
            _awaitedSinceMs = nowMs;
            _responseTimeoutMs = MinResponseTimeoutMs(options);
        }

        if (State == ProgressState.Probe && MatchIndex >= NextIndex - 1)
        {
            ProbeAccepted(MatchIndex);
        }
        else if (State == ProgressState.Snapshot && MatchIndex >= LeastIndex)
        {
            State = ProgressState.Replicate;
            NextIndex = MatchIndex + 1;
        }

        if (State == ProgressState.Replicate)
        {
            NextIndex = Math.Max(NextIndex, MatchIndex + 1);
        }
    }

    /// <summary>
    /// Records that a follower in the Probe state has applied <paramref name="entry"/>. A follower's log matches the
    /// leader's log up to the follower's last applied entry, even if that entry is not durable yet.
    /// </summary>
    /// <param name="unacknowledged">
    /// The bytes that the follower has not acknowledged, as far as this leader knows. Unacknowledged bytes still count
    /// as in flight after a reconnect. If they did not, each reconnect would send more entries to a follower whose disk
    /// is slow.
    /// </param>
    public void HasApplied(EntryId entry, long unacknowledged)
    {
        long index = entry.Index;
        if (Frontier.Index < index)
        {
            Frontier = entry;
        }

        long bytes = Math.Min(unacknowledged, options.MaxInflightBytes - (_probe?.Bytes ?? 0));
        if (bytes > 0)
        {
            // These entries count against the limit on bytes until they are acknowledged, but are no longer in transit.
            Inflight.Add(index, bytes);
            Inflight.ArrivedTo(index);
        }

        ProbeAccepted(index);
        NextIndex = Math.Max(NextIndex, index + 1);
    }

    /// <summary>
    /// True if a follower's rejection is new, and false if it is stale. The rejected request is identified by
    /// <paramref name="prevLogIndex"/>.
    /// </summary>
    public bool IsRefusalNew(long prevLogIndex) =>
        State switch
        {
            ProgressState.Probe => _probe is var (last, _)
                && (prevLogIndex == NextIndex - 1 || prevLogIndex == last.Index),
            ProgressState.Replicate => prevLogIndex > MatchIndex && prevLogIndex < NextIndex,
            _ => false,
        };

    /// <summary>
    /// Starts probing at <paramref name="nextIndex"/> to find where the logs match. Messages in flight count as lost.
    /// </summary>
    public void BecomeProbe(long nextIndex)
    {
        State = ProgressState.Probe;
        NextIndex = nextIndex;
        _maxTerm = long.MaxValue;
        _probe = null;
        Inflight.Clear();
    }

    /// <summary>
    /// Starts probing from the last entry that has neither a higher index nor a higher term than
    /// <paramref name="highest"/>. The leader searches its log on disk for the entry to probe from.
    /// </summary>
    public void BecomeProbeNotAfter(EntryId highest)
    {
        BecomeProbe(highest.Index + 1);
        _maxTerm = highest.Term;
        Fetched.Clear();
    }

    /// <summary>
    /// Enters the Snapshot state. The follower stays in the Snapshot state until it reaches
    /// <paramref name="leastIndex"/>, where the leader's log on disk starts.
    /// </summary>
    public void BecomeSnapshot(long leastIndex)
    {
        State = ProgressState.Snapshot;
        LeastIndex = leastIndex;
        Fetched.Clear();
        Inflight.Clear();
    }

    /// <summary>
    /// Records that the follower was removed from the cluster by the entry at <paramref name="index"/>.
    /// </summary>
    public void MarkRemoved(long index, long nowMs)
    {
        if (_removalIndex < 0)
        {
            _removalIndex = index;
            _removedMs = nowMs;
        }
    }

    /// <summary>
    /// True if the leader can stop replicating to a removed follower: the follower has applied its removal, or two
    /// maximum election timeouts have passed since the removal.
    /// </summary>
    public bool CanBeDropped(long nowMs) =>
        _removalIndex >= 0 && (AppliedIndex >= _removalIndex || nowMs - _removedMs > 2L * options.MaxElectionTimeoutMs);

    /// <summary>True if a response is so late that the leader should send an empty AppendEntries.</summary>
    public bool IsOverdue(long nowMs)
    {
        bool awaitsResponse =
            State == ProgressState.Probe ? _probe is not null : Inflight.Count > 0 || LacksAcknowledgement;
        return awaitsResponse && nowMs - _awaitedSinceMs > _responseTimeoutMs;
    }

    /// <summary>
    /// Records that an empty AppendEntries was sent. The timeout doubles until the follower makes progress.
    /// </summary>
    public void EmptyAppendSent(long nowMs)
    {
        _awaitedSinceMs = nowMs;
        _responseTimeoutMs = Math.Min(2 * _responseTimeoutMs, options.MaxElectionTimeoutMs);
    }

    /// <summary>Resets the response timeout to its minimum, because the connection is new.</summary>
    public void Reconnected()
    {
        _responseTimeoutMs = MinResponseTimeoutMs(options);
        _hasReconnectedInStall = true;
    }

    private static long MinResponseTimeoutMs(RaftOptions options) => 2L * options.HeartbeatIntervalMs;

    // The follower's log matches the leader's log up to the probe's PrevLog. Any unacknowledged entries in the probe
    // still count as in flight.
    private void ProbeAccepted(long matchIndex)
    {
        State = ProgressState.Replicate;
        if (_probe is var (last, bytes) && last.Index > matchIndex)
        {
            Inflight.Add(last.Index, bytes);
            NextIndex = last.Index + 1;
        }
    }
}
