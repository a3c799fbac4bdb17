using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;

namespace RaftStore.Raft.State;

/// <summary>
/// The state that all roles share (Figure 2, state on all servers). Roles change the term, the vote and the log only
/// through this class's methods, so every such change reaches the disk.
/// </summary>
/// <remarks>
/// A method changes the state in memory at once, and records the write for the disk in <see cref="Output"/>.
/// <see cref="Durability"/> follows what the disk has finished. So the commit index and the applied index may be ahead
/// of the durable index.
/// </remarks>
internal sealed class CoreState
{
    private readonly ConfigurationLog _configurations;

    public CoreState(RaftOptions options, RaftInitialState initial)
    {
        Options = options;
        _configurations = new ConfigurationLog(initial.Base.Index, initial.Configuration);
        HardState = initial.HardState;
        NowMs = initial.NowMs;
        Log = new RaftLog(initial.Base, initial.BaseClusterTimeMs, options.CatchUpBytes);
        foreach (EntryBatch batch in initial.Batches)
        {
            Log.Append(batch);
            _configurations.Appended(batch);
        }

        Invariant.Check(
            Log.Last.Term <= HardState.Term,
            $"the log ends in {Log.Last}, above the durable term {HardState.Term}"
        );
        Durability = new DurabilityTracker(Log.Last.Index);
        Output = new ReadyBuilder(Durability, Log.Last.Index);
        CommitIndex = initial.Base.Index;
        CommitTo(initial.CommitIndex);
        Staleness = new StalenessTracker(initial.NowMs);
        LeaderSeenMs = initial.NowMs;
        Invariant.Check(
            initial.Applied.Index <= CommitIndex,
            $"entry {initial.Applied} is applied, but only {CommitIndex} is committed"
        );
        if (initial.Applied.Index > Log.AppliedIndex)
        {
            ApplyTo(initial.Applied.Index);
        }

        Election = new ElectionTimer(options, this);
        RoundTrips = new RoundTripMonitor(this);
        Backoff = new LeadershipBackoff(this);
        Evidence = new LeaderFailureDetector(this);
        LeaderSilence = new LeaderSilenceTimer(this);
    }

    public RaftOptions Options { get; }

    public NodeId Id => Options.Id;

    /// <summary>The active configuration: the last one in the log, committed or not.</summary>
    public Configuration Configuration => _configurations.Current;

    /// <summary>The index of the entry that contains <see cref="Configuration"/>.</summary>
    public long ConfigurationIndex => _configurations.CurrentIndex;

    /// <summary>True if this node has a vote in the active configuration.</summary>
    public bool IsVoter => Configuration.IsVoter(Id);

    /// <summary>True if this node is a read replica in the active configuration.</summary>
    public bool IsReadReplica => Configuration.IsReadReplica(Id);

    /// <summary>
    /// True if this node may campaign: it is a voter, or it might be the only node that can win an election. A
    /// non-voter that campaigns does not count its own vote; if elected, it transfers leadership as soon as it can.
    /// </summary>
    public bool MayCampaign => MayLead && (IsVoter || IsLeaving || IsLastResort);

    // True while this node's removal is uncommitted, so the node is still a voter in the last committed configuration
    // (thesis §4.2.2 and its Figure 4.6).
    private bool IsLeaving => ConfigurationIndex > CommitIndex && ConfigurationAt(CommitIndex).IsVoter(Id);

    // A learner campaigns as a last resort, after a long time without a leader. If a voter's log has an uncommitted
    // entry that promotes the learner, that voter needs the learner's vote. If the learner's log is newer, the learner
    // refuses its vote, and the voters may be unable to elect a leader. Read replicas are never promoted, so they never
    // need to campaign.
    private bool IsLastResort =>
        IsLongWithoutLeader && ConfigurationIndex > 0 && Configuration.IsLearner(Id) && !IsReadReplica;

    public HardState HardState { get; private set; }

    public long Term => HardState.Term;

    public RaftLog Log { get; }

    public DurabilityTracker Durability { get; }

    /// <summary>Builds the next <see cref="Ready"/>.</summary>
    public ReadyBuilder Output { get; }

    public StalenessTracker Staleness { get; }

    public ElectionTimer Election { get; }

    public RoundTripMonitor RoundTrips { get; }

    public LeadershipBackoff Backoff { get; }

    /// <summary>The last leadership transfer that this node started; null if there was none.</summary>
    public TransferAttempt? LastTransfer { get; set; }

    /// <summary>
    /// The leader that this node has followed in this term; none once that leader transfers leadership. If the term
    /// ends without a transfer, the leader has failed.
    /// </summary>
    public NodeId Incumbent { get; set; }

    /// <summary>True once the process is about to stop.</summary>
    public bool IsDraining { get; set; }

    /// <summary>The evidence that the leader has failed.</summary>
    public LeaderFailureDetector Evidence { get; }

    public LeaderSilenceTimer LeaderSilence { get; }

    /// <summary>
    /// The last entry known to be committed; always the end of a batch, and never past the last entry.
    /// </summary>
    public long CommitIndex { get; private set; }

    /// <summary>The monotonic time of the last tick, in milliseconds.</summary>
    public long NowMs { get; set; }

    /// <inheritdoc cref="Core.RaftNode.ProposalTimeMs"/>
    public long ProposalTimeMs { get; set; }

    /// <summary>
    /// The time of the last message from the leader, in monotonic milliseconds. A leader stores the time of its last
    /// contact with a quorum here. Until the node has heard from a leader, the value is the node's start time.
    /// </summary>
    public long LeaderSeenMs { get; set; }

    /// <summary>
    /// True if there has been no leader for twice the longest election timeout: an ordinary election would have
    /// succeeded by now.
    /// </summary>
    public bool IsLongWithoutLeader => NowMs - LeaderSeenMs > 2L * Options.MaxElectionTimeoutMs;

    /// <summary>True if this node is allowed to campaign and to lead.</summary>
    public bool MayLead { get; set; } = true;

    /// <summary>
    /// Why this node last stopped leading. A leader may set this property while it still leads, for example when it
    /// starts a leadership transfer.
    /// </summary>
    public StepDownReason StepDownReason { get; set; }

    /// <summary>Whether this node has log space and memory left.</summary>
    public Capacity Capacity { get; set; } = Capacity.Enough;

    /// <summary>
    /// Says whether a learner has enough memory for the store; the result is null while that is unknown.
    /// </summary>
    public Func<NodeId, bool?> CanHoldStore { get; set; } = static _ => true;

    /// <summary>The number of invalid messages that were dropped.</summary>
    public long DroppedMessages { get; set; }

    /// <summary>
    /// True if the disk has completed nothing for the maximum election timeout, beyond what its syncs usually take. A
    /// node with a stuck disk neither leads nor campaigns, because it could not even persist its vote.
    /// </summary>
    public bool IsDiskStuck =>
        Durability.StalledSinceMs is >= 0 and long since
        && NowMs - since > Options.MaxElectionTimeoutMs + Durability.SyncMs;

    /// <summary>How many times entries were removed from the log, because of a conflict or a snapshot.</summary>
    public long Truncations { get; private set; }

    /// <summary>The last removal of uncommitted entries; null if there was none.</summary>
    public DiscardedEntries? LastDiscard { get; private set; }

    /// <summary>How many terms this node has entered since its commit index last advanced.</summary>
    public long TermsSinceCommit { get; private set; }

    /// <summary>Moves to a higher term, in which this node has not voted yet.</summary>
    public void RaiseTerm(long term)
    {
        Invariant.Check(term > Term, $"the term cannot change from {Term} to {term}");

        // If there is still an incumbent, its term ends without a transfer. That delays its return as leader.
        RoundTrips.LeaderFailed(Incumbent);
        Incumbent = NodeId.None;
        TermsSinceCommit++;
        Persist(new HardState(term, NodeId.None));
    }

    /// <summary>
    /// Grants this node's vote in the current term (thesis §3.4: first come, first served, one per term).
    /// </summary>
    public void Vote(NodeId candidate)
    {
        Invariant.Check(
            HardState.VotedFor.IsNone || HardState.VotedFor == candidate,
            $"a second vote in term {Term}: {HardState.VotedFor}, then {candidate}"
        );
        if (HardState.VotedFor != candidate)
        {
            Persist(HardState with { VotedFor = candidate });
        }
    }

    /// <summary>Appends a batch to the log; the next persist request writes the batch to disk.</summary>
    public void Append(EntryBatch batch)
    {
        Invariant.Check(batch.Term <= Term, $"a batch of term {batch.Term} cannot be appended in term {Term}");
        Log.Append(batch);
        _configurations.Appended(batch);
        Output.Persist(batch);
    }

    /// <summary>
    /// Removes the entries from <paramref name="index"/> onwards, because they conflict with the leader's.
    /// </summary>
    /// <exception cref="RaftInvariantException">One of the entries to remove is already committed.</exception>
    public void TruncateFrom(long index)
    {
        Invariant.Check(
            index > CommitIndex,
            $"entries from {index} onwards cannot be removed: {CommitIndex} is committed"
        );
        Truncations++;
        LastDiscard = new DiscardedEntries(index, Log.Last, IsForSnapshot: false);
        Log.TruncateFrom(index);
        _configurations.TruncatedFrom(index);
        Durability.Truncated(index);
        Output.Truncate(index);
    }

    /// <summary>
    /// Marks entries up to <paramref name="index"/> committed. The commit index never decreases. If the given index is
    /// inside a batch, the commit index advances only to the end of the previous batch.
    /// </summary>
    /// <remarks>
    /// Only the leader of the current term may compute a commit index by counting replicas (thesis §3.6.2).
    /// </remarks>
    public void CommitTo(long index)
    {
        if (index > CommitIndex)
        {
            TermsSinceCommit = 0;
            CommitIndex = Math.Max(CommitIndex, Log.LastBoundary(index, long.MaxValue)?.Index ?? 0);
        }
    }

    /// <summary>
    /// True if <paramref name="id"/> is a member of any known configuration, active or not, and <see cref="IsRemoved"/>
    /// is false.
    /// </summary>
    public bool Knows(NodeId id) => _configurations.Knows(id) && !IsRemoved(id);

    /// <summary>
    /// True if the member's removal is committed. Once a majority has the entry that removes a member, that member can
    /// no longer win an election.
    /// </summary>
    public bool IsRemoved(NodeId id) => ConfigurationAt(CommitIndex).WasRemoved(id);

    /// <summary>
    /// The configuration as of the given log index. The given index must be at least this node's applied index.
    /// </summary>
    public Configuration ConfigurationAt(long index) => _configurations.At(index);

    /// <summary>The batch after the given entry, if it may be applied. Otherwise null.</summary>
    /// <remarks>
    /// A committed entry can be applied before it is durable here. A committed entry is on a majority of disks, so it
    /// survives even if this node crashes. This node still acknowledges only entries that are on its own disk.
    /// </remarks>
    public EntryBatch? NextToApply(long afterIndex) =>
        afterIndex < CommitIndex ? Log[Log.PositionOf(afterIndex + 1)] : null;

    /// <summary>Records that the disk has finished the given request and all earlier requests.</summary>
    public void Persisted(PersistToken token)
    {
        Durability.Persisted(token, NowMs);
        Log.Evict(Durability.DurableIndex);
    }

    /// <summary>
    /// Records that all entries up to <paramref name="index"/> are applied, or covered by a snapshot that replaced the
    /// state. The index must be the end of a batch.
    /// </summary>
    /// <param name="replicatedIndex">Every follower has the entries up to this index; 0 if unknown.</param>
    public void ApplyTo(long index, long replicatedIndex = 0)
    {
        Invariant.Check(index <= CommitIndex, $"applied up to {index}, but only {CommitIndex} is committed");
        Log.ApplyTo(index);
        Log.Evict(Durability.DurableIndex, replicatedIndex);
        _configurations.AppliedTo(index);
        Staleness.Applied(index);
    }

    /// <summary>Installs a snapshot, and discards the log entries that the snapshot covers.</summary>
    /// <returns>
    /// True if the log did not contain the snapshot's last entry and was discarded entirely. False if the entries after
    /// the snapshot were kept.
    /// </returns>
    public bool Install(SnapshotMetadata snapshot)
    {
        EntryId last = snapshot.LastIncluded;
        bool keepsSuffix = Log.HoldsBoundary(last);
        _configurations.Installed(last.Index, snapshot.Configuration, keepsSuffix);
        if (keepsSuffix)
        {
            Log.ApplyTo(last.Index);
            Cover(last.Index);
        }
        else
        {
            // Discard the whole log (thesis §5.3). Disk writes in progress belong to the old log, so they must not
            // advance the durable index.
            Truncations++;

            // A snapshot of the log's last term continues that log, so it has all of its entries.
            if (Log.Last.Index > CommitIndex && Log.Last.Term != last.Term)
            {
                LastDiscard = new DiscardedEntries(CommitIndex + 1, Log.Last, IsForSnapshot: true);
            }

            Durability.Truncated(last.Index + 1);
            Durability.Covered(last.Index);
            Log.Reset(last, snapshot.ClusterTimeMs);
            Output.Reset(last);
        }

        CommitIndex = last.Index;
        return !keepsSuffix;
    }

    // Marks the entries up to index as durable because a durable snapshot contains them, even if the log on disk does
    // not.
    private void Cover(long index)
    {
        Durability.Covered(index);
        Log.Evict(Durability.DurableIndex);
    }

    private void Persist(HardState hardState)
    {
        HardState = hardState;
        Output.Persist(hardState);
    }
}
