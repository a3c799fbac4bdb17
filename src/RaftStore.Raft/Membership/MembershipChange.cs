namespace RaftStore.Raft.Membership;

/// <summary>A request to change the members. The subtypes are below.</summary>
public abstract record MembershipChange;

/// <summary>Adds a member without a vote. The new member gets an id that was never used.</summary>
/// <param name="Name">The learner's name. The name must be unique, but may equal the name of the voter in
/// <paramref name="Replaces"/>.</param>
/// <param name="PeerAddress">The address at which peers reach the learner, as host:port.</param>
/// <param name="ClientAddress">The URL at which clients reach the learner; empty if not known.</param>
/// <param name="AutoPromote">If true, the leader promotes the learner once it has caught up.</param>
/// <param name="Replaces">The voter to remove when this learner is promoted, if any.</param>
/// <param name="Instance">
/// The instance id of the learner's data directory; 0 if no directory has claimed the learner's id yet.
/// </param>
public sealed record LearnerAddition(
    string Name,
    string PeerAddress,
    string ClientAddress,
    bool AutoPromote,
    NodeId Replaces,
    ulong Instance
) : MembershipChange
{
    /// <inheritdoc cref="Member.Placement"/>
    public Placement Placement { get; init; } = Placement.None;

    /// <summary>
    /// True to add a read replica. A read replica ignores <see cref="AutoPromote"/>, and may not replace a voter.
    /// </summary>
    public bool IsReadReplica { get; init; }

    /// <summary>True to add a spare. A spare may have the name or the address of a dead voter.</summary>
    public bool IsSpare { get; init; }

    /// <summary>
    /// The size of the cluster that the learner was deployed for; 0 if unknown. A cluster that wants only one voter
    /// adopts this number.
    /// </summary>
    public int ExpectedVoters { get; init; }
}

/// <summary>Sets <see cref="Configuration.WantedVoters"/>. A lower number removes nobody.</summary>
/// <param name="Count">From 1 to <see cref="Configuration.MaxWantedVoters"/>.</param>
public sealed record WantedVotersChange(int Count) : MembershipChange;

/// <summary>
/// Promotes a learner to a voter. The promotion is refused if the learner has not caught up with the leader's log.
/// </summary>
/// <param name="Force">Promotes the learner even if its memory is too small for the store.</param>
public sealed record LearnerPromotion(NodeId Id, bool Force = false) : MembershipChange;

/// <summary>Removes a member. The removed member's id is never reused.</summary>
/// <param name="Force">
/// Removes the member even if too few of the remaining voters are responding to form a quorum.
/// </param>
public sealed record MemberRemoval(NodeId Id, bool Force) : MembershipChange
{
    /// <summary>The removal is pending until a majority of the remaining voters has stored this entry.</summary>
    public long ProbeIndex { get; init; }
}

/// <summary>Changes a member's name, addresses or placement; a null argument leaves that field unchanged.</summary>
/// <param name="Instance">
/// The data directory to bind the member's id to. The update is refused if the id is already bound to another
/// directory.
/// </param>
public sealed record MemberUpdate(NodeId Id, string? PeerAddress, string? ClientAddress, ulong? Instance)
    : MembershipChange
{
    /// <summary>The new name. A member that was added only by its address gets a name when it starts.</summary>
    public string? Name { get; init; }

    /// <summary>The new zone and leader priority.</summary>
    public Placement? Placement { get; init; }

    /// <summary>
    /// True to make a learner a read replica; false changes nothing. A voter cannot become a read replica, and neither
    /// can a learner that will replace a voter.
    /// </summary>
    public bool MakesReadReplica { get; init; }

    /// <summary>The new value of <see cref="Member.IsStopped"/>.</summary>
    public bool? IsStopped { get; init; }
}

/// <summary>Whether a membership change has started, or why not.</summary>
public enum MembershipStatus
{
    /// <summary>Appended to this leader's log; the change is done once it commits.</summary>
    Appended,

    /// <summary>The configuration already matches the request.</summary>
    Unchanged,

    /// <summary>This node is not the leader, or is transferring leadership.</summary>
    NotLeader,

    /// <summary>
    /// This leader has committed no entry in its term, so it cannot know whether an earlier change is committed (thesis
    /// §4.1 and its correction of July 2015).
    /// </summary>
    TermNotCommitted,

    /// <summary>Another change is in progress, or the learner has not reported its memory yet.</summary>
    ChangePending,

    /// <summary>There is no such member.</summary>
    NoSuchMember,

    /// <summary>Another member has that name or peer address.</summary>
    NameOrAddressTaken,

    /// <summary>Another data directory has claimed the member's id.</summary>
    ClaimedByAnother,

    /// <summary>The member is already a voter, or is a read replica.</summary>
    NotALearner,

    /// <summary>The learner is too far behind, or does not respond.</summary>
    NotCaughtUp,

    /// <summary>Too few of the remaining voters are responding, or only one voter would remain.</summary>
    WouldLoseQuorum,

    /// <summary>No voter would remain.</summary>
    NoVoterLeft,

    /// <summary>The configuration already has the maximum number of members, or of read replicas.</summary>
    TooManyMembers,

    /// <summary>The learner has too little memory for the store, or a full disk.</summary>
    TooSmall,
}

/// <summary>The result of a membership change request.</summary>
/// <param name="Status">Whether the change has started, or why not.</param>
/// <param name="Member">The id of the affected member, or of the new learner.</param>
/// <param name="Index">The entry that started the change. Set only if appended.</param>
/// <param name="Term">That entry's term. Set only if appended.</param>
public readonly record struct MembershipResult(MembershipStatus Status, NodeId Member, long Index, long Term);
