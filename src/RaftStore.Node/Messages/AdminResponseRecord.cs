using ProtoBuf;

namespace RaftStore.Node.Messages;

/// <summary>The answer to an <see cref="AdminRequestRecord"/>.</summary>
[ProtoContract]
public sealed record AdminResponseRecord
{
    /// <summary>The id from the request.</summary>
    [ProtoMember(1, DataFormat = DataFormat.FixedSize)]
    public ulong RequestId { get; init; }

    /// <summary>The number of an <see cref="AdminResult"/>.</summary>
    [ProtoMember(2)]
    public uint Result { get; init; }

    /// <summary>The member that it is about.</summary>
    [ProtoMember(3)]
    public uint Member { get; init; }

    /// <summary>For a repair, its progress.</summary>
    [ProtoMember(4)]
    public RepairStatusRecord? Repair { get; init; }
}

/// <summary>The progress of a repair.</summary>
[ProtoContract]
public sealed record RepairStatusRecord
{
    /// <summary>The number of a <see cref="RepairStage"/>.</summary>
    [ProtoMember(1)]
    public uint Stage { get; init; }

    /// <summary>The last entry in the snapshot being received, or received last; 0 before the first.</summary>
    [ProtoMember(2)]
    public long Index { get; init; }

    /// <summary>Bytes of it received.</summary>
    [ProtoMember(3)]
    public long ReceivedBytes { get; init; }

    /// <summary>Its length in bytes; 0 if unknown.</summary>
    [ProtoMember(4)]
    public long LengthBytes { get; init; }
}
