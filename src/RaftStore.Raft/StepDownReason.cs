namespace RaftStore.Raft;

/// <summary>Why a node stopped leading.</summary>
public enum StepDownReason
{
    /// <summary>Another node was elected, or campaigns in a newer term.</summary>
    NewerTerm,

    /// <summary>Too few voters answered within an election timeout.</summary>
    NoQuorum,

    /// <summary>Its own disk has not answered for an election timeout.</summary>
    DiskStuck,

    /// <summary>Its disk is full or its memory short, and another voter has room.</summary>
    NoCapacity,

    /// <summary>An operator asked it to hand over.</summary>
    Transfer,

    /// <summary>It no longer has a vote.</summary>
    NotVoter,

    /// <summary>Its state is known to be wrong.</summary>
    StateCorrupt,
}
