using System.ComponentModel;
using ProtoBuf;

namespace RaftStore.Node.Messages;

/// <summary>Asks the leader for the state of the cluster.</summary>
[ProtoContract]
public sealed record ClusterStatusRequestRecord
{
    /// <summary>The request's id, which the response repeats.</summary>
    [ProtoMember(1, DataFormat = DataFormat.FixedSize)]
    public ulong RequestId { get; init; }
}

/// <summary>The response to a <see cref="ClusterStatusRequestRecord"/>.</summary>
[ProtoContract]
public sealed record ClusterStatusResponseRecord
{
    /// <summary>The protobuf field number of <see cref="Members"/>.</summary>
    internal const int MembersField = 4;

    /// <summary>The id from the request.</summary>
    [ProtoMember(1, DataFormat = DataFormat.FixedSize)]
    public ulong RequestId { get; init; }

    /// <summary>
    /// False if the responder is not the leader. Only a leader's response includes the commit index and the members.
    /// </summary>
    [ProtoMember(2)]
    public bool IsLeader { get; init; }

    /// <summary>The leader's commit index.</summary>
    [ProtoMember(3)]
    public long CommitIndex { get; init; }

    /// <summary>One record per member, at most <see cref="Raft.Membership.ConfigurationCodec.MaxMembers"/>.</summary>
    [ProtoMember(MembersField)]
    public ImmutableArray<MemberStatusRecord> Members { get; init; } = [];

    /// <summary>The newest <see cref="Kv.RulesVersion"/> that the sender supports.</summary>
    [ProtoMember(5)]
    public int MaxRulesVersion { get; init; }

    /// <summary>The largest quota that fits in the sender's memory, in bytes; 0 if the sender reports none.</summary>
    [ProtoMember(6)]
    public long MemoryQuotaBytes { get; init; }

    /// <summary>
    /// The largest state for which the sender's disk has ample space, in bytes; 0 if the sender reports none.
    /// </summary>
    [ProtoMember(7)]
    public long DiskQuotaBytes { get; init; }

    /// <inheritdoc cref="ClusterStatusResponse.NeededSnapshotIndex"/>
    [ProtoMember(8)]
    public long NeededSnapshotIndex { get; init; }

    /// <summary>The size of the sender's keys, history and tables, in bytes; 0 while it has no state.</summary>
    [ProtoMember(9)]
    public long UsedBytes { get; init; }
}

/// <summary>A member's state as the leader knows it; -1 means unknown.</summary>
[ProtoContract]
public sealed record MemberStatusRecord
{
    /// <summary>The member's id, name and addresses.</summary>
    [ProtoMember(1)]
    public MemberRecord? Member { get; init; }

    /// <summary>The last entry that the member has acknowledged as durable.</summary>
    [ProtoMember(2, DataFormat = DataFormat.ZigZag)]
    public long MatchIndex { get; init; }

    /// <summary>The last entry that the member has applied.</summary>
    [ProtoMember(3, DataFormat = DataFormat.ZigZag)]
    public long AppliedIndex { get; init; }

    /// <summary>Milliseconds since the member's last response.</summary>
    [ProtoMember(4, DataFormat = DataFormat.ZigZag)]
    public long LastContactMs { get; init; }

    /// <summary>False for a learner.</summary>
    [ProtoMember(5)]
    public bool IsVoter { get; init; }

    /// <summary>Whether the member keeps up with the leader.</summary>
    [ProtoMember(6)]
    public bool IsCaughtUp { get; init; }

    /// <summary>Bytes of the snapshot that the member has acknowledged so far.</summary>
    [ProtoMember(7)]
    public long SnapshotHeldBytes { get; init; }

    /// <summary>The length of the snapshot that is being sent to the member; 0 if there is none.</summary>
    [ProtoMember(8)]
    public long SnapshotBytes { get; init; }

    /// <summary>Whether the member's disk is full.</summary>
    [ProtoMember(9)]
    public bool LacksLogSpace { get; init; }

    /// <summary>Whether the member is low on memory.</summary>
    [ProtoMember(10)]
    public bool LacksMemory { get; init; }

    /// <inheritdoc cref="ClusterMemberView.IsIncoming"/>
    [ProtoMember(14)]
    public bool IsIncoming { get; init; }

    /// <inheritdoc cref="ClusterMemberView.IsOutgoing"/>
    [ProtoMember(15)]
    public bool IsOutgoing { get; init; }

    /// <inheritdoc cref="ClusterMemberView.IsStalled"/>
    [ProtoMember(16)]
    public bool IsStalled { get; init; }

    /// <inheritdoc cref="ClusterMemberView.IsTooSmall"/>
    [ProtoMember(17)]
    public bool IsTooSmall { get; init; }
}

/// <summary>A <see cref="Raft.Membership.Member"/>.</summary>
[ProtoContract]
public sealed record MemberRecord
{
    /// <summary>The node id; never 0.</summary>
    [ProtoMember(1)]
    public uint Id { get; init; }

    /// <summary>The member's unique name in the cluster.</summary>
    [ProtoMember(2), DefaultValue("")]
    public string Name { get; init; } = "";

    /// <summary>The advertised peer address, host:port.</summary>
    [ProtoMember(3), DefaultValue("")]
    public string PeerAddress { get; init; } = "";

    /// <summary>The advertised client URL.</summary>
    [ProtoMember(4), DefaultValue("")]
    public string ClientAddress { get; init; } = "";

    /// <summary>The instance id of the member's data directory.</summary>
    [ProtoMember(5, DataFormat = DataFormat.FixedSize)]
    public ulong Instance { get; init; }

    /// <summary>Whether the leader promotes this learner automatically after the learner has caught up.</summary>
    [ProtoMember(6)]
    public bool AutoPromote { get; init; }

    /// <summary>The member that this learner replaces on promotion; 0 for none.</summary>
    [ProtoMember(7)]
    public uint Replaces { get; init; }

    /// <inheritdoc cref="Raft.Membership.Member.Zone"/>
    [ProtoMember(8), DefaultValue("")]
    public string Zone { get; init; } = "";

    /// <inheritdoc cref="Raft.Membership.Member.LeaderPriority"/>
    [ProtoMember(9, DataFormat = DataFormat.ZigZag)]
    public int LeaderPriority { get; init; }

    /// <inheritdoc cref="Raft.Membership.Member.IsReadReplica"/>
    [ProtoMember(10)]
    public bool IsReadReplica { get; init; }

    /// <inheritdoc cref="Raft.Membership.Member.IsSpare"/>
    [ProtoMember(11)]
    public bool IsSpare { get; init; }
}
