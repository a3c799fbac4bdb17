namespace RaftStore.Raft;

/// <summary>Why a node stopped leading.</summary>
public enum StepDownReason
{
    /// <summary>Another node was elected, or campaigns in a newer term.</summary>
    NewerTerm,

    /// <summary>Too few voters responded within an election timeout.</summary>
    NoQuorum,

    /// <summary>The leader's disk has completed nothing for an election timeout.</summary>
    DiskStuck,

    /// <summary>The leader is low on disk space or memory, and another voter has capacity.</summary>
    NoCapacity,

    /// <summary>An operator requested a leadership transfer.</summary>
    Transfer,

    /// <summary>The leader is no longer a voter.</summary>
    NotVoter,

    /// <summary>The leader's state machine is known to be corrupt.</summary>
    StateCorrupt,

    /// <summary>Another voter reaches a quorum much faster than the leader.</summary>
    SlowLinks,

    /// <summary>A voter with a higher priority has been healthy for a while.</summary>
    Priority,

    /// <summary>The leader's entries reach no majority, although its heartbeats do.</summary>
    Stalled,

    /// <summary>The leader's files are no longer at their paths.</summary>
    FilesLost,
}
