namespace RaftStore.Node;

/// <summary>The leader's view of the cluster, or this node's own view if there is no leader.</summary>
/// <param name="FromLeader">
/// True if the view comes from the leader. Only the leader knows the other members' progress.
/// </param>
public sealed record ClusterView(
    bool FromLeader,
    NodeId Leader,
    long Term,
    long CommitIndex,
    IReadOnlyList<ClusterMemberView> Members
);

/// <summary>One member of a <see cref="ClusterView"/>; -1 means unknown.</summary>
/// <param name="IsVoter">False for a learner.</param>
/// <param name="IsCaughtUp">For a learner: whether the leader could promote it now.</param>
/// <param name="Snapshot">
/// Progress of the snapshot that the leader is sending to this member; null if there is none.
/// </param>
public sealed record ClusterMemberView(
    Member Member,
    bool IsVoter,
    bool IsCaughtUp,
    long MatchIndex,
    long AppliedIndex,
    long LastContactMs,
    SnapshotTransfer? Snapshot = null
)
{
    /// <summary>Whether the member has free disk space and memory, according to its last report.</summary>
    public Capacity Capacity { get; init; } = Capacity.Enough;

    /// <inheritdoc cref="MemberProgress.IsStalled"/>
    public bool IsStalled { get; init; }

    /// <summary>True if the member has too little memory for the store.</summary>
    public bool IsTooSmall { get; init; }

    /// <summary>During a change of voters: true if the member is only among the new voters.</summary>
    public bool IsIncoming { get; init; }

    /// <summary>During a change of voters: true if the member is only among the old voters.</summary>
    public bool IsOutgoing { get; init; }
}

/// <summary>Progress of a snapshot that is being sent to a member.</summary>
/// <param name="HeldBytes">The file offset up to which the member has acknowledged the snapshot.</param>
/// <param name="LengthBytes">The file's length.</param>
public readonly record struct SnapshotTransfer(long HeldBytes, long LengthBytes);

/// <summary>A node's last entries, oldest first, with its state at the same moment.</summary>
public sealed record LogEnd(RaftRole Role, long Term, long CommitIndex, EntryId Last, IReadOnlyList<EntryId> Entries);
