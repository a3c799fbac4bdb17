using ProtoBuf;

namespace RaftStore.Node.Messages;

/// <summary>Describes a snapshot; part of each of its chunks.</summary>
[ProtoContract]
public sealed record SnapshotRecord
{
    /// <summary>The index of the last entry in the snapshot.</summary>
    [ProtoMember(1)]
    public long LastIndex { get; init; }

    /// <summary>The term of that entry.</summary>
    [ProtoMember(2)]
    public long LastTerm { get; init; }

    /// <summary>Cluster time of that entry, in milliseconds.</summary>
    [ProtoMember(3)]
    public long ClusterTimeMs { get; init; }

    /// <summary>The length of the whole file in bytes.</summary>
    [ProtoMember(4)]
    public long LengthBytes { get; init; }

    /// <summary>The configuration, as encoded by <see cref="Raft.Membership.ConfigurationCodec"/>, as in the log and in snapshot files.</summary>
    [ProtoMember(5)]
    public ReadOnlyMemory<byte> Configuration { get; init; }
}
