namespace RaftStore.Raft.Membership;

/// <summary>A request to change the members. One of the types below.</summary>
public abstract record MembershipChange;

/// <summary>Adds a member without a vote. It gets an id that was never used.</summary>
/// <param name="Name">The learner's name. No other member may have it, except the voter that <paramref name="Replaces"/> names.</param>
/// <param name="PeerAddress">host:port where peers reach it.</param>
/// <param name="ClientAddress">URL where clients reach it; empty if not known.</param>
/// <param name="AutoPromote">The leader promotes the learner once it has caught up.</param>
/// <param name="Replaces">The voter that leaves in the change that promotes this learner, if any.</param>
/// <param name="Instance">The data directory that claims the learner's id; 0 if none has yet.</param>
public sealed record AddLearner(string Name, string PeerAddress, string ClientAddress, bool AutoPromote, NodeId Replaces, ulong Instance) : MembershipChange;

/// <summary>Makes a learner a voter; refused until it has caught up.</summary>
public sealed record PromoteLearner(NodeId Id) : MembershipChange;

/// <summary>Removes a member. Its id is never reused.</summary>
/// <param name="Force">Removes the member even if too few of the remaining voters are responding to form a quorum.</param>
public sealed record RemoveMember(NodeId Id, bool Force) : MembershipChange;

/// <summary>Changes a member's name or addresses; null leaves a part as it is.</summary>
/// <param name="Instance">Claims the id for a data directory; refused if another directory has claimed the id.</param>
public sealed record UpdateMember(NodeId Id, string? PeerAddress, string? ClientAddress, ulong? Instance) : MembershipChange
{
    /// <summary>The new name. A member that was added only by its address gets a name when it starts.</summary>
    public string? Name { get; init; }
}

/// <summary>Whether a membership change has started, or why not.</summary>
public enum MembershipStatus
{
    /// <summary>Appended to this leader's log; the change is done once it commits.</summary>
    Appended,

    /// <summary>The configuration is already as requested.</summary>
    Unchanged,

    /// <summary>This node is not the leader, or is transferring leadership.</summary>
    NotLeader,

    /// <summary>This leader has committed no entry in its term, so it cannot know whether an earlier change is committed (thesis §4.1 and its correction of
    /// July 2015).</summary>
    TermNotCommitted,

    /// <summary>Another change is in progress.</summary>
    ChangePending,

    /// <summary>There is no such member.</summary>
    NoSuchMember,

    /// <summary>Another member has that name or peer address.</summary>
    NameOrAddressTaken,

    /// <summary>Another data directory has claimed that member's id.</summary>
    ClaimedByAnother,

    /// <summary>The member is already a voter.</summary>
    NotALearner,

    /// <summary>The learner is too far behind, or does not respond.</summary>
    NotCaughtUp,

    /// <summary>Too few of the remaining voters respond now, or only one of two voters would remain.</summary>
    WouldLoseQuorum,

    /// <summary>No voter would remain.</summary>
    NoVoterLeft,

    /// <summary>The configuration is full.</summary>
    TooManyMembers,
}

/// <summary>The result of a membership change request.</summary>
/// <param name="Status">Whether the change has started, or why not.</param>
/// <param name="Member">The member concerned; for an added learner, its new id.</param>
/// <param name="Index">The entry that started the change. Set only if appended.</param>
/// <param name="Term">That entry's term. Set only if appended.</param>
public readonly record struct MembershipResult(MembershipStatus Status, NodeId Member, long Index, long Term);
