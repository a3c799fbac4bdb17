namespace RaftStore.Node;

/// <summary>Whether a write was applied.</summary>
public enum WriteCertainty
{
    /// <summary>Committed and applied, with the result in <see cref="ProposalOutcome.Result"/>.</summary>
    Applied,

    /// <summary>The write was not applied, and never will be.</summary>
    NotApplied,

    /// <summary>The write may have been applied, or may still be applied later.</summary>
    Unknown,
}

/// <summary>Why a request was refused.</summary>
public enum RefusalReason
{
    /// <summary>The request was not refused.</summary>
    None,

    /// <summary>There is no known leader, or the known leader no longer leads.</summary>
    NoLeader,

    /// <summary>A queue or table is full.</summary>
    Overloaded,

    /// <summary>The disk is full.</summary>
    DiskFull,

    /// <summary>The leader is short of memory, and the command would need more memory.</summary>
    LowOnMemory,

    /// <summary>The node is shutting down.</summary>
    ShuttingDown,

    /// <summary>This node's state differs from the other members' states.</summary>
    Diverged,

    /// <summary>This node is loading a snapshot and has no state until loading finishes.</summary>
    Loading,

    /// <summary>The deadline passed.</summary>
    TimedOut,

    /// <summary>
    /// The command would take the store over this node's own size limit (<c>--quota</c>). The server checks the node's
    /// quota before it passes a command to the replica.
    /// </summary>
    NodeQuota,

    /// <summary>This node's files are not at their paths.</summary>
    FilesLost,
}

/// <summary>The outcome of a write.</summary>
public readonly record struct ProposalOutcome(WriteCertainty Certainty, RefusalReason Reason, KvResult Result);
