namespace RaftStore.Raft.Membership;

/// <summary>A member of the replicated configuration.</summary>
/// <param name="Id">The member's id, which is unique over the life of the cluster.</param>
/// <param name="Name">
/// The member's name. Names are unique within a configuration, except that a learner may have the name of the member it
/// replaces.
/// </param>
/// <param name="PeerAddress">The address at which peers reach the member, as host:port.</param>
/// <param name="ClientAddress">The URL at which clients reach the member; empty if not known yet.</param>
public sealed record Member(NodeId Id, string Name, string PeerAddress, string ClientAddress)
{
    /// <summary>
    /// True until a member that etcd's API has added joins. Until then, its peer address stands in for its name.
    /// </summary>
    public bool IsNameless => Name == PeerAddress;

    /// <summary>
    /// The random id of this member's data directory; 0 until a directory claims the member id. Only one directory may
    /// claim a member id, because any other directory would lack the entries that the member has acknowledged.
    /// </summary>
    public ulong Instance { get; init; }

    /// <summary>
    /// If true, the leader promotes this learner to a voter once it has caught up. Ignored for voters.
    /// </summary>
    public bool AutoPromote { get; init; }

    /// <summary>
    /// True for a learner that votes only if the leader chooses it (ADR 54). During a change of voters,
    /// it also marks a leaving voter that stays as a spare.
    /// </summary>
    public bool IsSpare { get; init; }

    /// <summary>
    /// True from the moment that the member's process announces its stop, until it runs again. A spare may take its
    /// vote at once.
    /// </summary>
    public bool IsStopped { get; init; }

    /// <summary>
    /// The voter that this learner replaces. A single membership change both promotes the learner and removes the
    /// replaced voter.
    /// </summary>
    public NodeId Replaces { get; init; }

    /// <summary>The member's zone and leader priority.</summary>
    public Placement Placement { get; init; } = Placement.None;

    /// <summary>The zone of <see cref="Placement"/>.</summary>
    public string Zone => Placement.Zone;

    /// <summary>The leader priority of <see cref="Placement"/>.</summary>
    public int LeaderPriority => Placement.LeaderPriority;

    /// <summary>
    /// True for a learner that is never promoted, never campaigns and never votes (<c>--read-replica</c>).
    /// </summary>
    public bool IsReadReplica { get; init; }

    /// <summary>True if the member has a zone or a leader priority, or is a read replica.</summary>
    public bool HasPlacement => Placement != Placement.None || IsReadReplica;

    /// <summary>True if this member was added in place of another, or has its peer address.</summary>
    internal bool Succeeds(Member other) =>
        other.Id != Id && (other.Id == Replaces || other.PeerAddress == PeerAddress);
}
