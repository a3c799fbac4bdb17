using System.ComponentModel;
using ProtoBuf;

namespace RaftStore.Node.Messages;

/// <summary>Asks the leader of the sender's term to change the cluster. Exactly one action is set.</summary>
[ProtoContract]
public sealed record AdminRequestRecord
{
    /// <summary>The request's id, which the response repeats.</summary>
    [ProtoMember(1, DataFormat = DataFormat.FixedSize)]
    public ulong RequestId { get; init; }

    /// <summary>How long the sender waits for the response, in milliseconds.</summary>
    [ProtoMember(2)]
    public uint TimeoutMs { get; init; }

    /// <summary>Add a learner.</summary>
    [ProtoMember(3)]
    public LearnerAdditionRecord? Add { get; init; }

    /// <summary>Promote the learner with this id.</summary>
    [ProtoMember(4)]
    public uint? Promote { get; init; }

    /// <summary>Remove a member.</summary>
    [ProtoMember(5)]
    public MemberRemovalRecord? Remove { get; init; }

    /// <summary>Change a member's description.</summary>
    [ProtoMember(6)]
    public MemberUpdateRecord? Update { get; init; }

    /// <summary>Transfer leadership to this member; 0 picks the best candidate.</summary>
    [ProtoMember(7)]
    public uint? TransferTo { get; init; }

    /// <summary>True if the request is a retry, and the leader of an earlier term may have executed it.</summary>
    [ProtoMember(8)]
    public bool IsRepeated { get; init; }

    /// <summary>Promote the learner even if it has too little memory for the store.</summary>
    [ProtoMember(10)]
    public bool ForcesPromotion { get; init; }

    /// <summary>Set the wanted number of voters.</summary>
    [ProtoMember(11)]
    public uint? WantedVoters { get; init; }
}

/// <summary>Describes the learner to add. The fields have the same meaning as in <see cref="MemberRecord"/>.</summary>
[ProtoContract]
public sealed record LearnerAdditionRecord
{
    /// <inheritdoc cref="MemberRecord.Name"/>
    [ProtoMember(1), DefaultValue("")]
    public string Name { get; init; } = "";

    /// <inheritdoc cref="MemberRecord.PeerAddress"/>
    [ProtoMember(2), DefaultValue("")]
    public string PeerAddress { get; init; } = "";

    /// <inheritdoc cref="MemberRecord.ClientAddress"/>
    [ProtoMember(3), DefaultValue("")]
    public string ClientAddress { get; init; } = "";

    /// <inheritdoc cref="MemberRecord.AutoPromote"/>
    [ProtoMember(4)]
    public bool AutoPromote { get; init; }

    /// <inheritdoc cref="MemberRecord.Replaces"/>
    [ProtoMember(5)]
    public uint Replaces { get; init; }

    /// <inheritdoc cref="MemberRecord.Instance"/>
    [ProtoMember(6, DataFormat = DataFormat.FixedSize)]
    public ulong Instance { get; init; }

    /// <inheritdoc cref="MemberRecord.Zone"/>
    [ProtoMember(7), DefaultValue("")]
    public string Zone { get; init; } = "";

    /// <inheritdoc cref="MemberRecord.LeaderPriority"/>
    [ProtoMember(8, DataFormat = DataFormat.ZigZag)]
    public int LeaderPriority { get; init; }

    /// <inheritdoc cref="MemberRecord.IsReadReplica"/>
    [ProtoMember(9)]
    public bool IsReadReplica { get; init; }

    /// <inheritdoc cref="MemberRecord.IsSpare"/>
    [ProtoMember(10)]
    public bool IsSpare { get; init; }

    /// <inheritdoc cref="LearnerAddition.ExpectedVoters"/>
    [ProtoMember(11)]
    public uint ExpectedVoters { get; init; }
}

/// <summary>The member to remove.</summary>
[ProtoContract]
public sealed record MemberRemovalRecord
{
    /// <summary>The member's node id.</summary>
    [ProtoMember(1)]
    public uint Id { get; init; }

    /// <summary>Remove the member even if the remaining voters may then lack a quorum.</summary>
    [ProtoMember(2)]
    public bool Force { get; init; }
}

/// <summary>A request to update a member's details. A null field keeps the member's current value.</summary>
[ProtoContract]
public sealed record MemberUpdateRecord
{
    /// <summary>The member's node id.</summary>
    [ProtoMember(1)]
    public uint Id { get; init; }

    /// <inheritdoc cref="MemberRecord.PeerAddress"/>
    [ProtoMember(2)]
    public string? PeerAddress { get; init; }

    /// <inheritdoc cref="MemberRecord.ClientAddress"/>
    [ProtoMember(3)]
    public string? ClientAddress { get; init; }

    /// <inheritdoc cref="MemberRecord.Instance"/>
    [ProtoMember(4, DataFormat = DataFormat.FixedSize)]
    public ulong? Instance { get; init; }

    /// <inheritdoc cref="MemberRecord.Name"/>
    [ProtoMember(5)]
    public string? Name { get; init; }

    /// <inheritdoc cref="MemberRecord.Zone"/>
    [ProtoMember(6)]
    public string? Zone { get; init; }

    /// <inheritdoc cref="MemberRecord.LeaderPriority"/>
    [ProtoMember(7, DataFormat = DataFormat.ZigZag)]
    public int? LeaderPriority { get; init; }

    /// <inheritdoc cref="MemberUpdate.MakesReadReplica"/>
    [ProtoMember(8)]
    public bool MakesReadReplica { get; init; }

    /// <inheritdoc cref="MemberUpdate.IsStopped"/>
    [ProtoMember(9)]
    public bool? IsStopped { get; init; }
}

/// <summary>The response to an <see cref="AdminRequestRecord"/>.</summary>
[ProtoContract]
public sealed record AdminResponseRecord
{
    /// <summary>The id from the request.</summary>
    [ProtoMember(1, DataFormat = DataFormat.FixedSize)]
    public ulong RequestId { get; init; }

    /// <summary>The numeric value of an <see cref="AdminResult"/>.</summary>
    [ProtoMember(2)]
    public uint Result { get; init; }

    /// <summary>The id of the affected member.</summary>
    [ProtoMember(3)]
    public uint Member { get; init; }
}
