namespace RaftStore.Raft;

/// <summary>Whether a leadership transfer has started, or why not.</summary>
public enum TransferStatus
{
    /// <summary>The transfer is in progress.</summary>
    Started,

    /// <summary>This node does not lead.</summary>
    NotLeader,

    /// <summary>The target already leads.</summary>
    AlreadyLeader,

    /// <summary>Another transfer is in progress.</summary>
    Pending,

    /// <summary>The target is not another voter, or the leader found no suitable voter.</summary>
    NoSuchVoter,

    /// <summary>The target does not respond, or is too far behind for a quick transfer.</summary>
    Lagging,
}
