namespace RaftStore.Node;

/// <summary>A node's status, as it sees itself. Immutable.</summary>
public sealed record ReplicaStatus
{
    /// <summary>This node's id in the cluster.</summary>
    public required NodeId Id { get; init; }

    /// <summary>The node's current Raft role.</summary>
    public required RaftRole Role { get; init; }

    /// <summary>The node's current term.</summary>
    public required long Term { get; init; }

    /// <summary>
    /// The known leader, or none. A new leader does not report itself as the leader until it has applied the first
    /// entry of its term.
    /// </summary>
    public required NodeId Leader { get; init; }

    /// <summary>
    /// True while a failover or a leadership transfer is in progress; <see cref="Leader"/> is then none. A leader
    /// change counts as in progress for at most the minimum election timeout.
    /// </summary>
    public bool IsChangingLeader { get; init; }

    /// <summary>
    /// True if there is no leader and no leader change is in progress. Use this property to decide whether to fail a
    /// request for lack of a leader.
    /// </summary>
    public bool IsLeaderless => Leader.IsNone && !IsChangingLeader;

    /// <summary>The highest log index that the node knows to be committed.</summary>
    public required long CommitIndex { get; init; }

    /// <summary>The last log index whose effect readers can see.</summary>
    public required long AppliedIndex { get; init; }

    /// <summary>The last log index that is synced to this node's disk.</summary>
    public required long DurableIndex { get; init; }

    /// <summary>The first entry still in memory.</summary>
    public required long FirstIndex { get; init; }

    /// <summary>The last entry in the node's newest durable snapshot; 0 if there is none.</summary>
    public required long SnapshotIndex { get; init; }

    /// <summary>The current members, according to the newest entry in the log.</summary>
    public required Configuration Configuration { get; init; }

    /// <summary>
    /// The members as of the last applied entry. An applied configuration is committed, so no later leader can roll it
    /// back.
    /// </summary>
    public required Configuration AppliedConfiguration { get; init; }

    /// <summary>True once an applied entry has permanently removed this node from the cluster.</summary>
    public bool IsRemoved => AppliedConfiguration.WasRemoved(Id);

    /// <summary>
    /// When this node's state was last known to be up to date, in milliseconds on the node's clock; -1 if unknown.
    /// Local reads see every write that was committed before this time.
    /// </summary>
    public required long FreshAsOfMs { get; init; }

    /// <summary>How long the last 1,024 log writes took, including their syncs.</summary>
    public required SyncLatency SyncLatency { get; init; }

    /// <summary>
    /// True while a log write has been pending for the maximum election timeout. A stuck write does not show in
    /// <see cref="SyncLatency"/>, which counts only completed writes.
    /// </summary>
    public bool IsDiskStuck { get; init; }

    /// <inheritdoc cref="RaftNode.IsCommitStalled"/>
    public bool IsCommitStalled { get; init; }

    /// <summary>On the leader: the voters and learners that have too little memory for the store.</summary>
    public ImmutableArray<SmallMember> SmallMembers { get; init; } = [];

    /// <summary>
    /// On the leader: the members that have not responded for the minimum election timeout. After it has lost its
    /// quorum: those that it missed then.
    /// </summary>
    public ImmutableArray<NodeId> SilentMembers { get; init; } = [];

    /// <inheritdoc cref="RaftNode.LastDiscard"/>
    public DiscardedEntries? LastDiscard { get; init; }

    /// <summary>Why this node is quarantined; null unless its state is known to be wrong.</summary>
    public QuarantineInfo? Divergence { get; init; }

    /// <summary>The last snapshot from another node that was damaged and dropped; null if there was none.</summary>
    public RefusedSnapshot? RefusedSnapshot { get; init; }

    /// <summary>
    /// The last damaged snapshot found on this node's disk; null if there was none. A new snapshot replaces the damaged
    /// file.
    /// </summary>
    public DamagedSnapshot? DamagedSnapshot { get; init; }

    /// <summary>
    /// The last damage found in this node's log on disk; null if there was none. The node takes a snapshot, so that it
    /// no longer needs the damaged entries.
    /// </summary>
    public DamagedLog? DamagedLog { get; init; }

    /// <summary>
    /// Null while the node's files are at their paths. Otherwise the node does not acknowledge, vote or lead, and
    /// serves only stale reads.
    /// </summary>
    public LostFiles? LostFiles { get; init; }

    /// <summary>
    /// The last loss of files that has ended; null if there was none. A loss may end before <see cref="LostFiles"/> has
    /// shown it.
    /// </summary>
    public LostFiles? RepairedFiles { get; init; }

    /// <summary>The snapshot that is being loaded; null if no load is in progress.</summary>
    public SnapshotLoadStatus? Loading { get; init; }

    /// <summary>
    /// Bytes of the log not applied yet. New proposals are refused while this value exceeds
    /// <see cref="RaftOptions.MaxUnappliedBytes"/>. The node does not publish a new status if only this value has
    /// changed. While there is a leader, the published value is at most one heartbeat old.
    /// </summary>
    public required long UnappliedBytes { get; init; }

    /// <summary>
    /// Bytes of the log in memory, applied or not. This byte count is updated at the same time as
    /// <see cref="UnappliedBytes"/>.
    /// </summary>
    public long LogMemoryBytes { get; init; }

    /// <summary>
    /// Why this node last stepped down. The step-down reason is meaningless while this node is the leader.
    /// </summary>
    public StepDownReason StepDownReason { get; init; }

    /// <summary>The last leadership transfer that this node started; null if there was none.</summary>
    public TransferAttempt? LastTransfer { get; init; }

    /// <summary>How many leadership transfers this node has started, by reason.</summary>
    public ImmutableDictionary<StepDownReason, long> Transfers { get; init; } =
        ImmutableDictionary<StepDownReason, long>.Empty;

    /// <inheritdoc cref="RaftNode.QuorumRoundTripMs"/>
    public long QuorumRoundTripMs { get; init; } = -1;

    /// <inheritdoc cref="RaftNode.SilenceTimeoutMs"/>
    public long SilenceTimeoutMs { get; init; }

    /// <inheritdoc cref="RaftNode.LeaderFailures"/>
    public long LeaderFailures { get; init; }

    /// <summary>False while the disk is full: the log cannot grow, or a snapshot would not fit.</summary>
    public required bool HasLogSpace { get; init; }

    /// <summary>How much disk space is missing for a snapshot; null if there is enough.</summary>
    public DiskShortage? DiskShortage { get; init; }

    /// <summary>
    /// True if this node's disk is full, or if this node knows that puts fail because the disks of other voters are.
    /// </summary>
    public bool HasDiskAlarm { get; init; }

    /// <summary>
    /// The last revision up to which this node, as the leader, compacted history for lack of disk space; 0 if it never
    /// has.
    /// </summary>
    public long DiskCompactedRevision { get; init; }

    /// <summary>
    /// False while the process is low on memory, according to <see cref="Runtime.Replica.ReportMemory"/>. A leader that
    /// is low on memory refuses puts.
    /// </summary>
    public required bool HasMemory { get; init; }
}

/// <summary>A member that has too little memory for the store.</summary>
/// <param name="Id">The member's id.</param>
/// <param name="QuotaBytes">The largest quota that fits in the member's memory.</param>
/// <param name="StoreBytes">The quota that the member needed when the list of such members last changed.</param>
public sealed record SmallMember(NodeId Id, long QuotaBytes, long StoreBytes);

/// <summary>
/// A damaged snapshot received from another node. This node asks the sender to resend the damaged snapshot.
/// </summary>
/// <param name="Sender">The leader that sent the snapshot.</param>
/// <param name="LastIncluded">The last entry in the snapshot.</param>
/// <param name="Reason">What is wrong with the snapshot.</param>
public sealed record RefusedSnapshot(NodeId Sender, EntryId LastIncluded, string Reason);

/// <summary>
/// A damaged snapshot on this node's disk, detected while sending it. The node stops sending the file and writes a new
/// snapshot.
/// </summary>
/// <param name="LastIncluded">The last entry in the snapshot.</param>
/// <param name="Reason">The file, and what is wrong with it.</param>
public sealed record DamagedSnapshot(EntryId LastIncluded, string Reason);

/// <summary>
/// Damage in this node's log on disk, detected while reading entries for a follower. The damaged entries are already
/// applied, so a snapshot replaces them.
/// </summary>
/// <param name="BeforeIndex">The damaged entries are somewhere before this log index.</param>
/// <param name="Reason">The file, and what is wrong with it.</param>
public sealed record DamagedLog(long BeforeIndex, string Reason);

/// <summary>Another program has deleted, moved or replaced files of this node (ADR 53).</summary>
/// <param name="Path">The first missing file or directory.</param>
/// <param name="Obstacle">
/// Null while the node is writing its files again; otherwise a clause that says why it cannot. The node keeps trying.
/// </param>
public sealed record LostFiles(string Path, string? Obstacle);

/// <summary>Reports that the disk has too little free space for a snapshot.</summary>
/// <param name="FreeBytes">The free space.</param>
/// <param name="NeededBytes">The space needed.</param>
public sealed record DiskShortage(long FreeBytes, long NeededBytes);

/// <summary>Duration of a log write with its sync, in microseconds.</summary>
public readonly record struct SyncLatency(long P50Microseconds, long P99Microseconds, long MaxMicroseconds);

/// <summary>
/// The progress of loading a snapshot. The old state is dropped first, so that memory holds only one state. Until the
/// snapshot is loaded, the node serves no data and does not lead.
/// </summary>
/// <param name="LastIncluded">The last entry in the snapshot.</param>
/// <param name="LoadedBytes">Bytes of the snapshot loaded so far.</param>
/// <param name="LengthBytes">The snapshot's length in bytes.</param>
public sealed record SnapshotLoadStatus(EntryId LastIncluded, long LoadedBytes, long LengthBytes);
