using System.Collections.Immutable;
using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;

namespace RaftStore.Raft.Protocol;

/// <summary>
/// A message between members. Each message carries its sender's term (thesis §3.3). The enclosing frame carries the
/// cluster id.
/// </summary>
/// <param name="From">The sender, whose identity the transport has checked.</param>
/// <param name="To">The receiver.</param>
/// <param name="Term">The sender's current term, unless a message type says otherwise.</param>
public abstract record Message(NodeId From, NodeId To, long Term);

/// <summary>Asks whether an election could be won, without raising any term (thesis §9.6).</summary>
/// <param name="Term">The term the sender would campaign in: its current term + 1.</param>
public sealed record PreVoteRequest(NodeId From, NodeId To, long Term, EntryId LastLog) : Message(From, To, Term);

/// <summary>The response to <see cref="PreVoteRequest"/>.</summary>
/// <param name="Term">The request's term if the pre-vote is granted; otherwise the voter's current term.</param>
public sealed record PreVoteResponse(NodeId From, NodeId To, long Term, bool VoteGranted) : Message(From, To, Term);

/// <summary>RequestVote of Figure 2.</summary>
/// <param name="IsTransfer">
/// True if the leader asked for this election (thesis §3.10). During a leadership transfer, voters respond even if they
/// are in contact with the current leader.
/// </param>
public sealed record VoteRequest(NodeId From, NodeId To, long Term, EntryId LastLog, bool IsTransfer = false)
    : Message(From, To, Term);

/// <summary>The response to <see cref="VoteRequest"/>; sent only once the vote is durable.</summary>
public sealed record VoteResponse(NodeId From, NodeId To, long Term, bool VoteGranted) : Message(From, To, Term);

/// <summary>
/// AppendEntries of Figure 2, for entries and for probing. Heartbeats are a separate message, so that they never queue
/// behind data.
/// </summary>
/// <param name="PrevLog">The log entry that precedes the entries in <paramref name="Batches"/>. The preceding entry is
/// always the last entry of its batch.</param>
/// <param name="Batches">Contiguous sealed batches; empty when probing.</param>
/// <param name="LeaderCommit">
/// The leader's commit index. The receiver commits only entries that are known to match the leader's log.
/// </param>
public sealed record AppendEntries(
    NodeId From,
    NodeId To,
    long Term,
    EntryId PrevLog,
    ImmutableArray<EntryBatch> Batches,
    long LeaderCommit
) : Message(From, To, Term);

/// <summary>
/// The response to <see cref="AppendEntries"/>; a success response is sent only once the acknowledged entries are
/// durable.
/// </summary>
/// <param name="Success">True if the follower has the entry at <paramref name="PrevLogIndex"/>, and the request's
/// entries are durable.</param>
/// <param name="PrevLogIndex">The index of the request's PrevLog, which identifies the request.</param>
/// <param name="MatchIndex">
/// On success, the last entry in the request, or the request's PrevLog if it had no entries. Entries beyond those in
/// the request are never acknowledged, because the request may be stale.
/// </param>
/// <param name="Hint">
/// On rejection, the follower's last entry that may match the leader's log. No later entry matches. The hint's term
/// lets the leader skip a whole term per round trip (thesis §3.5, the optimisation that backtracks by terms).
/// </param>
public sealed record AppendEntriesResponse(
    NodeId From,
    NodeId To,
    long Term,
    bool Success,
    long PrevLogIndex,
    long MatchIndex,
    EntryId Hint
) : Message(From, To, Term);

/// <summary>Maintains leadership, propagates the commit index and confirms reads (thesis §6.4).</summary>
/// <param name="LeaderCommit">
/// The commit index, capped at the receiver's match index because a heartbeat has no log consistency check. If the
/// receiver's log ends before this index, the receiver has lost entries that it acknowledged, and it stops.
/// </param>
/// <param name="ReadRound">The confirmation round; 0 if the heartbeat needs no response.</param>
/// <param name="EchoedStampMs">
/// The timestamp from the receiver's last heartbeat response, on the receiver's monotonic clock; -1 for none.
/// </param>
/// <param name="QuorumAgeMs">
/// How long ago the leader last had contact with a quorum, measured when the heartbeat was sent.
/// </param>
/// <param name="CommitAtEcho">The leader's commit index, not capped at the receiver's match index. The receiver commits
/// up to this index, or up to the last entry known to match the leader's log if that is lower. Once the receiver has
/// applied this commit index, it can compute an upper bound on the age of its state: current time −
/// <paramref name="EchoedStampMs"/> + <paramref name="QuorumAgeMs"/>.</param>
public sealed record Heartbeat(
    NodeId From,
    NodeId To,
    long Term,
    long LeaderCommit,
    long ReadRound,
    long EchoedStampMs,
    long QuorumAgeMs,
    long CommitAtEcho
) : Message(From, To, Term)
{
    /// <summary>A heartbeat that only announces the leader's commit index.</summary>
    public static Heartbeat OfCommit(NodeId from, NodeId to, long term, long commitIndex) =>
        new(from, to, term, LeaderCommit: 0, ReadRound: 0, EchoedStampMs: -1, QuorumAgeMs: 0, commitIndex);

    /// <summary>True if the leader's commit index is stalled at <see cref="CommitAtEcho"/>.</summary>
    public bool IsCommitStalled { get; init; }

    /// <summary>
    /// The leader's time of day in milliseconds since 1970; 0 for none. The host sets and reads it, and Raft ignores
    /// it.
    /// </summary>
    public long LeaderTimeMs { get; init; }
}

/// <summary>The response to <see cref="Heartbeat"/>.</summary>
/// <param name="ReadRound">The round of the acknowledged heartbeat.</param>
/// <param name="StampMs">The sender's monotonic time when it responded; the leader only echoes this value.</param>
/// <param name="AppliedIndex">
/// The sender's applied index. The leader shows each follower's applied index in its status. The applied index also
/// tells the leader when the follower no longer needs a snapshot. The leader does not use a follower's applied index to
/// advance the commit index.
/// </param>
public sealed record HeartbeatResponse(
    NodeId From,
    NodeId To,
    long Term,
    long ReadRound,
    long StampMs,
    long AppliedIndex
) : Message(From, To, Term)
{
    /// <summary>Whether the sender has log space and memory left.</summary>
    public Capacity Capacity { get; init; } = Capacity.Enough;

    /// <summary>False if the sender refuses to lead because its state is known to be corrupt.</summary>
    public bool MayLead { get; init; } = true;
}

/// <summary>
/// Asks a follower to campaign at once (thesis §3.10). During a leadership transfer, the leader normally sends this
/// message once the follower has caught up.
/// </summary>
public sealed record TimeoutNow(NodeId From, NodeId To, long Term) : Message(From, To, Term);

/// <summary>
/// Measures the round trip between two voters, in any role. Spares are probed too, to learn whether they are alive.
/// </summary>
/// <param name="Term">Ignored: a probe never changes the receiver's term.</param>
/// <param name="StampMs">The sender's monotonic time; the receiver only echoes this value.</param>
public sealed record RoundTripProbe(NodeId From, NodeId To, long Term, long StampMs) : Message(From, To, Term);

/// <summary>The response to <see cref="RoundTripProbe"/>, with the probe's term and timestamp.</summary>
public sealed record RoundTripResponse(NodeId From, NodeId To, long Term, long StampMs, VoterHealthReport Report)
    : Message(From, To, Term)
{
    /// <summary>
    /// The voters and spares that have not responded to the sender for <see cref="RaftOptions.DeadMemberTimeoutMs"/>.
    /// </summary>
    public ImmutableArray<NodeId> SilentMembers { get; init; } = [];
}

/// <summary>
/// A voter's health and latency, which the leader uses to choose a successor. Times are in milliseconds.
/// </summary>
/// <param name="IsHealthy">False if the voter is stopping, recently had a slow disk, or recently could not reach a
/// quorum. A healthy voter always reports a known <paramref name="RoundTripMs"/>.</param>
/// <param name="RoundTripMs">An upper bound on the voter's round trip to its nearest quorum; -1 if unknown.</param>
/// <param name="BaselineMs">
/// The shortest round trip to a quorum that the voter has measured so far; -1 if unknown.
/// </param>
/// <param name="ReachedVoters">How many other voters respond to this voter's probes.</param>
/// <param name="ReturnDelayMs">
/// How long the voter must be healthy before its higher priority lets it take over leadership.
/// </param>
public readonly record struct VoterHealthReport(
    bool IsHealthy,
    long RoundTripMs,
    long BaselineMs,
    long ReachedVoters,
    long ReturnDelayMs
);

/// <summary>
/// A follower asks the leader for a read index (thesis §6.4). One request serves any number of waiting reads.
/// </summary>
public sealed record ReadIndexRequest(NodeId From, NodeId To, long Term, ReadId Id) : Message(From, To, Term);

/// <summary>The response to <see cref="ReadIndexRequest"/>.</summary>
/// <param name="Index">The index to wait for, or -1 if the sender is not the leader.</param>
public sealed record ReadIndexResponse(NodeId From, NodeId To, long Term, ReadId Id, long Index)
    : Message(From, To, Term)
{
    /// <inheritdoc cref="Heartbeat.LeaderTimeMs"/>
    public long LeaderTimeMs { get; init; }
}

/// <summary>Describes a snapshot.</summary>
/// <param name="LastIncluded">The snapshot's last entry, which is always the end of a batch.</param>
/// <param name="ClusterTimeMs">The cluster time of the snapshot's last batch.</param>
/// <param name="Configuration">The configuration as of the snapshot's last entry.</param>
/// <param name="LengthBytes">The length of the snapshot file.</param>
public sealed record SnapshotMetadata(
    EntryId LastIncluded,
    long ClusterTimeMs,
    Configuration Configuration,
    long LengthBytes
);

/// <summary>InstallSnapshot of Figure 5.3 of the thesis: one chunk of the snapshot file.</summary>
public sealed record InstallSnapshot(
    NodeId From,
    NodeId To,
    long Term,
    SnapshotMetadata Snapshot,
    long OffsetBytes,
    ReadOnlyMemory<byte> Data
) : Message(From, To, Term);

/// <summary>
/// The response to <see cref="InstallSnapshot"/>. The transfer is complete once the offset equals the file's length and
/// <see cref="IsChecking"/> is false. A complete transfer means that the receiver installed the snapshot, or did not
/// need it.
/// </summary>
/// <param name="LastIncluded">The snapshot that this response is about.</param>
/// <param name="NextOffsetBytes">
/// How many contiguous bytes of the file the receiver has. The leader resumes sending the snapshot at this offset, even
/// after a lost connection.
/// </param>
public sealed record InstallSnapshotResponse(
    NodeId From,
    NodeId To,
    long Term,
    EntryId LastIncluded,
    long NextOffsetBytes
) : Message(From, To, Term)
{
    /// <summary>
    /// True while the receiver has the whole file but is still checking it: the snapshot is not installed yet.
    /// </summary>
    public bool IsChecking { get; init; }
}
