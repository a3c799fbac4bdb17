namespace RaftStore.Raft;

/// <summary>What a leader knows about a member.</summary>
/// <param name="Id">The member's id, which may be the leader's own.</param>
/// <param name="MatchIndex">The last entry known to be durable on the member.</param>
/// <param name="State">How the leader sends entries to the member.</param>
/// <param name="LastContactMs">
/// Milliseconds since the member last responded; -1 if it never has, and 0 for the leader itself.
/// </param>
/// <param name="AppliedIndex">The last applied index that the member reported.</param>
/// <param name="IsCaughtUp">True for a learner that could be promoted now.</param>
public readonly record struct MemberProgress(
    NodeId Id,
    long MatchIndex,
    ProgressState State,
    long LastContactMs,
    long AppliedIndex,
    bool IsCaughtUp
)
{
    /// <summary>The capacity that the member last reported.</summary>
    public Capacity Capacity { get; init; } = Capacity.Enough;

    /// <summary>
    /// True if replication to this read replica is suspended, because the replica does not respond or is short of
    /// memory or disk space.
    /// </summary>
    public bool IsSuspended { get; init; }

    /// <summary>True if the member responds and lacks entries, but has made no progress for seconds.</summary>
    public bool IsStalled { get; init; }
}

/// <summary>How a leader sends entries to a follower.</summary>
public enum ProgressState
{
    /// <summary>The leader does not know where the logs agree: it sends one message at a time.</summary>
    Probe,

    /// <summary>The leader knows where the logs agree, so it keeps several messages in flight.</summary>
    Replicate,

    /// <summary>The follower needs entries that the log no longer has, so the leader sends a snapshot.</summary>
    Snapshot,
}
