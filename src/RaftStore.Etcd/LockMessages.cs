using ProtoBuf;

namespace RaftStore.Etcd;

// From etcd's v3lock.proto and v3election.proto. etcd's clients depend on every field number and every name.

[ProtoContract]
public sealed record LockRequest
{
    [ProtoMember(1, OverwriteList = true)]
    public ReadOnlyMemory<byte> Name { get; init; }

    [ProtoMember(2)]
    public long Lease { get; init; }
}

[ProtoContract]
public sealed record LockResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2, OverwriteList = true)]
    public ReadOnlyMemory<byte> Key { get; init; }
}

[ProtoContract]
public sealed record UnlockRequest
{
    [ProtoMember(1, OverwriteList = true)]
    public ReadOnlyMemory<byte> Key { get; init; }
}

/// <summary>The key that the winner of an election holds while it leads.</summary>
[ProtoContract]
public sealed record LeaderKey
{
    [ProtoMember(1, OverwriteList = true)]
    public ReadOnlyMemory<byte> Name { get; init; }

    [ProtoMember(2, OverwriteList = true)]
    public ReadOnlyMemory<byte> Key { get; init; }

    [ProtoMember(3)]
    public long Rev { get; init; }

    [ProtoMember(4)]
    public long Lease { get; init; }
}

[ProtoContract]
public sealed record CampaignRequest
{
    [ProtoMember(1, OverwriteList = true)]
    public ReadOnlyMemory<byte> Name { get; init; }

    [ProtoMember(2)]
    public long Lease { get; init; }

    [ProtoMember(3, OverwriteList = true)]
    public ReadOnlyMemory<byte> Value { get; init; }
}

[ProtoContract]
public sealed record CampaignResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public LeaderKey? Leader { get; init; }
}

/// <summary>Identifies the election whose leader is read or observed.</summary>
[ProtoContract]
public sealed record LeaderRequest
{
    [ProtoMember(1, OverwriteList = true)]
    public ReadOnlyMemory<byte> Name { get; init; }
}

[ProtoContract]
public sealed record LeaderResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public KeyValue? Kv { get; init; }
}

[ProtoContract]
public sealed record ResignRequest
{
    [ProtoMember(1)]
    public LeaderKey? Leader { get; init; }
}

[ProtoContract]
public sealed record ProclaimRequest
{
    [ProtoMember(1)]
    public LeaderKey? Leader { get; init; }

    [ProtoMember(2, OverwriteList = true)]
    public ReadOnlyMemory<byte> Value { get; init; }
}
