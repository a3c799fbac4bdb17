using System.Text.Json.Serialization;
using ProtoBuf;

namespace RaftStore.Etcd;

// From etcd's rpc.proto. etcd's clients depend on every field number and every name.

/// <summary>The header of every response.</summary>
[ProtoContract]
public sealed record ResponseHeader
{
    [ProtoMember(1)]
    public ulong ClusterId { get; init; }

    [ProtoMember(2)]
    public ulong MemberId { get; init; }

    [ProtoMember(3)]
    public long Revision { get; init; }

    [ProtoMember(4)]
    public ulong RaftTerm { get; init; }
}

/// <summary>One version of a key.</summary>
[ProtoContract]
public sealed record KeyValue
{
    [ProtoMember(1, OverwriteList = true)]
    public ReadOnlyMemory<byte> Key { get; init; }

    [ProtoMember(2)]
    public long CreateRevision { get; init; }

    [ProtoMember(3)]
    public long ModRevision { get; init; }

    [ProtoMember(4)]
    public long Version { get; init; }

    [ProtoMember(5, OverwriteList = true)]
    public ReadOnlyMemory<byte> Value { get; init; }

    [ProtoMember(6)]
    public long Lease { get; init; }

    /// <summary>Omits an empty value, as etcd does. Clients written in Go can tell it from a missing one.</summary>
    public bool ShouldSerializeValue() => !Value.IsEmpty;
}

[JsonConverter(typeof(EnumNames<SortOrder>))]
public enum SortOrder
{
    None,
    Ascend,
    Descend,
}

[JsonConverter(typeof(EnumNames<SortTarget>))]
public enum SortTarget
{
    Key,
    Version,
    Create,
    Mod,
    Value,
}

[ProtoContract]
public sealed record RangeRequest
{
    [ProtoMember(1, OverwriteList = true)]
    public ReadOnlyMemory<byte> Key { get; init; }

    [ProtoMember(2, OverwriteList = true)]
    public ReadOnlyMemory<byte> RangeEnd { get; init; }

    [ProtoMember(3)]
    public long Limit { get; init; }

    [ProtoMember(4)]
    public long Revision { get; init; }

    [ProtoMember(5)]
    public SortOrder SortOrder { get; init; }

    [ProtoMember(6)]
    public SortTarget SortTarget { get; init; }

    [ProtoMember(7)]
    public bool Serializable { get; init; }

    [ProtoMember(8)]
    public bool KeysOnly { get; init; }

    [ProtoMember(9)]
    public bool CountOnly { get; init; }

    [ProtoMember(10)]
    public long MinModRevision { get; init; }

    [ProtoMember(11)]
    public long MaxModRevision { get; init; }

    [ProtoMember(12)]
    public long MinCreateRevision { get; init; }

    [ProtoMember(13)]
    public long MaxCreateRevision { get; init; }

    /// <summary>
    /// Makes the serializer omit an empty range end. etcd would read an empty field as "no upper bound", and only a
    /// missing one as "only this key".
    /// </summary>
    public bool ShouldSerializeRangeEnd() => !RangeEnd.IsEmpty;
}

[ProtoContract]
public sealed record RangeResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public List<KeyValue>? Kvs { get; init; }

    [ProtoMember(3)]
    public bool More { get; init; }

    [ProtoMember(4)]
    public long Count { get; init; }
}

[ProtoContract]
public sealed record PutRequest
{
    [ProtoMember(1, OverwriteList = true)]
    public ReadOnlyMemory<byte> Key { get; init; }

    [ProtoMember(2, OverwriteList = true)]
    public ReadOnlyMemory<byte> Value { get; init; }

    [ProtoMember(3)]
    public long Lease { get; init; }

    [ProtoMember(4)]
    public bool PrevKv { get; init; }

    [ProtoMember(5)]
    public bool IgnoreValue { get; init; }

    [ProtoMember(6)]
    public bool IgnoreLease { get; init; }
}

[ProtoContract]
public sealed record PutResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public KeyValue? PrevKv { get; init; }
}

[ProtoContract]
public sealed record DeleteRangeRequest
{
    [ProtoMember(1, OverwriteList = true)]
    public ReadOnlyMemory<byte> Key { get; init; }

    [ProtoMember(2, OverwriteList = true)]
    public ReadOnlyMemory<byte> RangeEnd { get; init; }

    [ProtoMember(3)]
    public bool PrevKv { get; init; }

    /// <summary>
    /// Makes the serializer omit an empty range end, as etcd's own clients do.
    /// </summary>
    public bool ShouldSerializeRangeEnd() => !RangeEnd.IsEmpty;
}

[ProtoContract]
public sealed record DeleteRangeResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public long Deleted { get; init; }

    [ProtoMember(3)]
    public List<KeyValue>? PrevKvs { get; init; }
}

[ProtoContract]
public sealed record CompactionRequest
{
    [ProtoMember(1)]
    public long Revision { get; init; }

    [ProtoMember(2)]
    public bool Physical { get; init; }
}

[ProtoContract]
public sealed record CompactionResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }
}

/// <summary>
/// One message of a streamed range. The header, the count and the <c>more</c> flag are set only in the stream's last
/// message.
/// </summary>
[ProtoContract]
public sealed record RangeStreamResponse
{
    [ProtoMember(1)]
    public RangeResponse? RangeResponse { get; init; }
}
