namespace RaftStore.Raft;

/// <summary>The role that a node plays in its term.</summary>
public enum RaftRole
{
    /// <summary>Follows a leader, or waits for one.</summary>
    Follower,

    /// <summary>Asks whether it could win an election, without raising its term.</summary>
    PreCandidate,

    /// <summary>Requests votes in a new term.</summary>
    Candidate,

    /// <summary>Accepts proposals and replicates the log.</summary>
    Leader,
}
