namespace RaftStore.Node;

/// <summary>
/// The result of a membership change or a leadership transfer. The numbers are part of the wire format.
/// </summary>
public enum AdminResult
{
    /// <summary>The change was made, and a majority has committed it.</summary>
    Done = 0,

    /// <summary>There was nothing to do.</summary>
    Unchanged = 1,

    /// <summary>
    /// No leader was found, an earlier change did not finish, or too few voters write. Nothing was changed.
    /// </summary>
    TimedOut = 2,

    /// <summary>The outcome is unknown: the change may have been made, or may still be made later.</summary>
    Unknown = 3,

    /// <summary>Too many requests are waiting. Nothing was changed.</summary>
    Overloaded = 4,

    /// <summary>There is no such member.</summary>
    NoSuchMember = 5,

    /// <summary>
    /// The requested name or peer address belongs to another member (<see cref="AdminOutcome.Member"/>).
    /// </summary>
    NameOrAddressTaken = 6,

    /// <summary>A node with a different data directory already uses the member's id.</summary>
    ClaimedByAnother = 7,

    /// <summary>The member is already a voter, or is a read replica.</summary>
    NotALearner = 8,

    /// <summary>The learner is too far behind, or does not respond.</summary>
    NotCaughtUp = 9,

    /// <summary>
    /// Too few of the remaining voters are reachable, or the cluster would shrink from two voters to one.
    /// </summary>
    WouldLoseQuorum = 10,

    /// <summary>No voter would remain.</summary>
    NoVoterLeft = 11,

    /// <summary>The cluster has the maximum number of members.</summary>
    TooManyMembers = 12,

    /// <summary>The target of the leadership transfer is not another voter, or there is no other voter.</summary>
    NoSuchVoter = 13,

    /// <summary>The target of the leadership transfer is too far behind, or does not respond.</summary>
    Lagging = 14,

    /// <summary>The target did not take over within an election timeout, and the old leader still leads.</summary>
    TransferFailed = 15,

    /// <summary>The learner has too little memory for the store, or a full disk.</summary>
    TooSmall = 16,

    /// <summary>
    /// The cluster has had no leader for so long that the caller should try another node. Nothing was changed. This
    /// result is never sent to another node.
    /// </summary>
    NoLeader = 17,
}

/// <summary>The outcome of a membership change or a leadership transfer.</summary>
/// <param name="Member">The affected member; for an added member, its new id.</param>
public readonly record struct AdminOutcome(AdminResult Result, NodeId Member);
