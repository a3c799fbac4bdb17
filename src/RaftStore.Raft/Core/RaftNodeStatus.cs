using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Replication;
using RaftStore.Raft.Roles;

namespace RaftStore.Raft.Core;

/// <content>The node's status.</content>
public sealed partial class RaftNode
{
    /// <summary>This node's member id.</summary>
    public NodeId Id => _state.Id;

    /// <summary>This node's role in <see cref="Term"/>.</summary>
    public RaftRole Role => _role.Kind;

    /// <summary>This node's current term.</summary>
    public long Term => _state.Term;

    /// <summary>The term and the vote, which may not be durable yet. For simulations.</summary>
    internal HardState HardState => _state.HardState;

    /// <summary>The leader of <see cref="Term"/>; <see cref="NodeId.None"/> if it is not known.</summary>
    public NodeId Leader => _role.LeaderId;

    /// <summary>
    /// True if a message from <see cref="Leader"/> arrived within the minimum election timeout, or if this node leads
    /// and has a quorum.
    /// </summary>
    public bool IsInContactWithLeader => _role.IsInContactWithLeader;

    /// <summary>
    /// True if a new leader is expected at any moment, because a failover or a leadership transfer began less than the
    /// minimum election timeout ago. An election that starts after an ordinary election timeout does not count as a
    /// failover.
    /// </summary>
    public bool ExpectsLeader => _state.NowMs < _successorDueMs;

    /// <summary>
    /// The time of the next timer, in milliseconds. Until then, the caller may postpone ticks, if it delivers them
    /// before any other input. If the time is not in the future, no tick may be postponed. That is the case while a
    /// disk write is pending, because the ticks measure how long it takes.
    /// </summary>
    public long DueMs =>
        _state.Durability.StalledSinceMs >= 0 ? _state.NowMs : Math.Min(_role.DueMs, _state.RoundTrips.DueMs);

    /// <summary>True if this node leads and has applied its term's no-op.</summary>
    public bool IsEstablishedLeader => _role is Leader { IsEstablished: true };

    /// <summary>The active configuration: the last one in the log, which may be uncommitted.</summary>
    public Configuration Configuration => _state.Configuration;

    /// <summary>
    /// True if the given node is a member of any known configuration, and its removal is not committed.
    /// </summary>
    public bool Knows(NodeId node) => _state.Knows(node);

    /// <summary>The index of the entry that contains <see cref="Configuration"/>.</summary>
    public long ConfigurationIndex => _state.ConfigurationIndex;

    /// <summary>
    /// The configuration at the last applied entry, which a snapshot would record. An applied configuration is
    /// committed, so it is never rolled back.
    /// </summary>
    public Configuration AppliedConfiguration => _state.ConfigurationAt(AppliedIndex);

    /// <summary>The target of this leader's leadership transfer; <see cref="NodeId.None"/> if there is none.</summary>
    public NodeId TransferTarget => _role is Leader leader ? leader.TransferTarget : NodeId.None;

    /// <summary>The last leadership transfer that this node started; null if there was none.</summary>
    public TransferAttempt? LastTransfer => _state.LastTransfer;

    /// <summary>
    /// This voter's shortest round trip to a quorum during the last few seconds; -1 if unknown. The value is in
    /// milliseconds, rounded down to a whole tick.
    /// </summary>
    public long QuorumRoundTripMs => _state.RoundTrips.AtLeastMs;

    /// <summary>
    /// How long a leader may be silent before this node gives it up, in milliseconds; at most the minimum election
    /// timeout (ADR 59).
    /// </summary>
    public long SilenceTimeoutMs => _state.LeaderSilence.TimeoutMs;

    /// <summary>
    /// How many times this node has given up a leader before its election timeout, because the leader was down or
    /// silent.
    /// </summary>
    public long LeaderFailures => _state.Evidence.Accusations;

    /// <summary>The last entry known to be committed.</summary>
    public long CommitIndex => _state.CommitIndex;

    /// <summary>The last applied entry, which is always the end of a batch.</summary>
    public long AppliedIndex => _state.Log.AppliedIndex;

    /// <summary>The last entry that is durable here and has not been replaced since.</summary>
    public long DurableIndex => _state.Durability.DurableIndex;

    /// <summary>
    /// True if writes are pending, and the disk has completed none of them for the maximum election timeout.
    /// </summary>
    public bool IsDiskStuck => _state.IsDiskStuck;

    /// <summary>
    /// True if the leader's entries have waited for seconds, and none was committed. Followers learn this from the
    /// leader.
    /// </summary>
    public bool IsCommitStalled => _role.IsCommitStalled;

    /// <summary>The last entry of the log.</summary>
    public EntryId LastEntry => _state.Log.Last;

    /// <inheritdoc cref="State.CoreState.LastDiscard"/>
    public DiscardedEntries? LastDiscard => _state.LastDiscard;

    /// <summary>The first entry still in memory.</summary>
    public long FirstIndex => _state.Log.Base.Index + 1;

    /// <summary>Bytes of entries in the log that are not applied yet.</summary>
    public long UnappliedBytes => _state.Log.UnappliedBytes;

    /// <summary>
    /// True if the log holds a command that is not applied yet. This property scans the batches in memory.
    /// </summary>
    public bool HasUnappliedCommand =>
        Enumerable
            .Range(0, Log.Count)
            .Any(position => Log[position] is { Kind: EntryKind.Command } batch && batch.LastIndex > AppliedIndex);

    /// <summary>Bytes of all entries in memory: unapplied entries, and applied entries kept for followers.</summary>
    public long LogMemoryBytes => _state.Log.UnappliedBytes + _state.Log.AppliedBytes;

    /// <summary>
    /// How many messages were dropped as invalid: wrong recipient, not a member, misaligned batches, numbers out of
    /// range, or a second leader in one term. Messages that are merely stale do not count as invalid.
    /// </summary>
    public long DroppedMessages => _state.DroppedMessages;

    /// <summary>The in-memory log, exposed so that simulations can check invariants between steps.</summary>
    internal RaftLog Log => _state.Log;

    /// <summary>The node's options, exposed for simulations.</summary>
    internal RaftOptions Options => _state.Options;

    /// <summary>The replication progress of each follower, ordered by id; empty unless this node leads.</summary>
    internal ReadOnlySpan<Progress> Followers => _role is Leader leader ? leader.Followers : [];

    /// <summary>The number of reads on this node that are waiting for their read index to be confirmed.</summary>
    internal int ReadsWaiting => _role.ReadsWaiting;

    /// <summary>How many times entries were removed from the log, because of a conflict or a snapshot.</summary>
    internal long Truncations => _state.Truncations;

    /// <summary>What the leader knows about each member; empty on other nodes. Each call builds a new list.</summary>
    public IReadOnlyList<MemberProgress> Progress => _role is Leader leader ? leader.DescribeProgress() : [];

    /// <summary>
    /// An upper bound on how stale the applied state is at <paramref name="nowMs"/>, in milliseconds. Returns -1 if
    /// this node has never been in contact with a leader.
    /// </summary>
    public long StalenessMs(long nowMs)
    {
        if (_role is Leader leader && leader.QuorumAgeMs(nowMs) is >= 0 and long quorumAgeMs)
        {
            return quorumAgeMs;
        }

        return _state.Staleness.AsOfMs < 0 ? -1 : Math.Max(0, nowMs - _state.Staleness.AsOfMs);
    }

    /// <summary>
    /// The last entries up to an index, oldest first. There are fewer if older ones have left the memory.
    /// </summary>
    /// <param name="throughIndex">If it is not in memory, the entries at the end of the log are returned.</param>
    public EntryId[] LastEntries(int count, long throughIndex)
    {
        long last = throughIndex > Log.Base.Index ? Math.Min(throughIndex, Log.Last.Index) : Log.Last.Index;
        return
        [
            .. Enumerable
                .Range(1, count)
                .Select(position => last - count + position)
                .Where(index => index >= Math.Max(1, Log.Base.Index))
                .Select(index => new EntryId(index, Log.TermAt(index))),
        ];
    }
}
