namespace RaftStore.Raft.Membership;

/// <summary>A member of the replicated configuration.</summary>
/// <param name="Id">Unique over the life of the cluster.</param>
/// <param name="Name">Unique in one configuration, except that a learner may have the name of the member it replaces.</param>
/// <param name="PeerAddress">host:port where peers reach it.</param>
/// <param name="ClientAddress">URL where clients reach it; empty if not known yet.</param>
public sealed record Member(NodeId Id, string Name, string PeerAddress, string ClientAddress)
{
    /// <summary>The random id of this member's data directory; 0 until a directory claims the member id. Only one directory may claim it, because any other
    /// would lack the entries that the member has acknowledged.</summary>
    public ulong Instance { get; init; }

    /// <summary>If true, the leader promotes this learner to a voter once it has caught up. Ignored for voters.</summary>
    public bool AutoPromote { get; init; }

    /// <summary>For a learner: the voter that it replaces. That voter leaves in the same change that promotes the learner.</summary>
    public NodeId Replaces { get; init; }

    /// <summary>The failure domain that the member runs in (<c>--zone</c>); empty if it has none.</summary>
    public string Zone { get; init; } = "";

    /// <summary>The healthy voter with the highest priority is preferred as leader (<c>--leader-priority</c>).</summary>
    public int LeaderPriority { get; init; }

    /// <summary>True for a learner that is never promoted, never campaigns and never votes (<c>--read-replica</c>).</summary>
    public bool IsReadReplica { get; init; }

    /// <summary>True if the member has a zone or a leader priority, or is a read replica.</summary>
    public bool HasPlacement => Zone.Length > 0 || LeaderPriority != 0 || IsReadReplica;
}
