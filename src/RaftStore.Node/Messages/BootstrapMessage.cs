using System.ComponentModel;
using ProtoBuf;

namespace RaftStore.Node.Messages;

/// <summary>A <see cref="Bootstrap.BootstrapStatus"/> in its protobuf form.</summary>
[ProtoContract]
public sealed record BootstrapMessage
{
    /// <inheritdoc cref="Bootstrap.BootstrapStatus.From"/>
    [ProtoMember(1), DefaultValue("")]
    public string From { get; init; } = "";

    /// <inheritdoc cref="Bootstrap.BootstrapStatus.To"/>
    [ProtoMember(2), DefaultValue("")]
    public string To { get; init; } = "";

    /// <inheritdoc cref="Bootstrap.BootstrapStatus.Incarnation"/>
    [ProtoMember(3, DataFormat = DataFormat.FixedSize)]
    public ulong Incarnation { get; init; }

    /// <inheritdoc cref="Bootstrap.BootstrapStatus.Sequence"/>
    [ProtoMember(4)]
    public ulong Sequence { get; init; }

    /// <inheritdoc cref="Bootstrap.BootstrapStatus.Challenge"/>
    [ProtoMember(5, DataFormat = DataFormat.FixedSize)]
    public ulong Challenge { get; init; }

    /// <inheritdoc cref="Bootstrap.BootstrapStatus.Echo"/>
    [ProtoMember(6, DataFormat = DataFormat.FixedSize)]
    public ulong Echo { get; init; }

    /// <inheritdoc cref="Bootstrap.BootstrapStatus.InitialMembers"/>
    [ProtoMember(7)]
    public ImmutableArray<InitialClusterMember> InitialMembers { get; init; } = [];

    /// <inheritdoc cref="Bootstrap.BootstrapStatus.Cluster"/>
    [ProtoMember(8, DataFormat = DataFormat.FixedSize)]
    public ulong ClusterId { get; init; }

    /// <inheritdoc cref="Bootstrap.BootstrapStatus.IsFormed"/>
    [ProtoMember(9)]
    public bool Formed { get; init; }

    /// <inheritdoc cref="Bootstrap.BootstrapStatus.Met"/>
    [ProtoMember(10)]
    public ImmutableArray<string> Met { get; init; } = [];
}
