using ProtoBuf;

namespace RaftStore.Node.Messages;

/// <summary>A snapshot's metadata, which is sent with every chunk of the snapshot.</summary>
[ProtoContract]
public sealed record SnapshotRecord
{
    /// <summary>The index of the last entry in the snapshot.</summary>
    [ProtoMember(1)]
    public long LastIndex { get; init; }

    /// <summary>The term of the last entry in the snapshot.</summary>
    [ProtoMember(2)]
    public long LastTerm { get; init; }

    /// <summary>The cluster time of the last entry in the snapshot, in milliseconds.</summary>
    [ProtoMember(3)]
    public long ClusterTimeMs { get; init; }

    /// <summary>The length of the whole file in bytes.</summary>
    [ProtoMember(4)]
    public long LengthBytes { get; init; }

    /// <summary>
    /// The configuration in the format of <see cref="Raft.Membership.ConfigurationCodec"/>, which the log and snapshot
    /// files also use.
    /// </summary>
    [ProtoMember(5, OverwriteList = true)]
    public ReadOnlyMemory<byte> Configuration { get; init; }
}
