using System.Text.Json.Serialization;
using ProtoBuf;

namespace RaftStore.Etcd;

// From etcd's rpc.proto. etcd's clients depend on every field number and every name.

[JsonConverter(typeof(EnumNames<EventType>))]
public enum EventType
{
    Put,
    Delete,
}

/// <summary>A change of a key.</summary>
[ProtoContract]
public sealed record Event
{
    [ProtoMember(1)]
    public EventType Type { get; init; }

    [ProtoMember(2)]
    public KeyValue? Kv { get; init; }

    [ProtoMember(3)]
    public KeyValue? PrevKv { get; init; }
}

/// <summary>A client's message on a watch stream. Exactly one property is set.</summary>
[ProtoContract]
public sealed record WatchRequest
{
    [ProtoMember(1)]
    public WatchCreateRequest? CreateRequest { get; init; }

    [ProtoMember(2)]
    public WatchCancelRequest? CancelRequest { get; init; }

    [ProtoMember(3)]
    public WatchProgressRequest? ProgressRequest { get; init; }
}

/// <summary>The kinds of events that a watch can filter out.</summary>
[JsonConverter(typeof(EnumNames<FilterType>))]
public enum FilterType
{
    Noput,
    Nodelete,
}

[ProtoContract]
public sealed record WatchCreateRequest
{
    [ProtoMember(1, OverwriteList = true)]
    public ReadOnlyMemory<byte> Key { get; init; }

    [ProtoMember(2, OverwriteList = true)]
    public ReadOnlyMemory<byte> RangeEnd { get; init; }

    [ProtoMember(3)]
    public long StartRevision { get; init; }

    [ProtoMember(4)]
    public bool ProgressNotify { get; init; }

    [ProtoMember(5, IsPacked = true)]
    public List<FilterType>? Filters { get; init; }

    [ProtoMember(6)]
    public bool PrevKv { get; init; }

    [ProtoMember(7)]
    public long WatchId { get; init; }

    [ProtoMember(8)]
    public bool Fragment { get; init; }

    /// <summary>
    /// Makes the serializer omit an empty range end, as etcd's own clients do.
    /// </summary>
    public bool ShouldSerializeRangeEnd() => !RangeEnd.IsEmpty;
}

[ProtoContract]
public sealed record WatchCancelRequest
{
    [ProtoMember(1)]
    public long WatchId { get; init; }
}

[ProtoContract]
public sealed record WatchProgressRequest;

[ProtoContract]
public sealed record WatchResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public long WatchId { get; init; }

    [ProtoMember(3)]
    public bool Created { get; init; }

    [ProtoMember(4)]
    public bool Canceled { get; init; }

    [ProtoMember(5)]
    public long CompactRevision { get; init; }

    [ProtoMember(6)]
    public string? CancelReason { get; init; }

    [ProtoMember(7)]
    public bool Fragment { get; init; }

    [ProtoMember(11)]
    public List<Event>? Events { get; init; }

    /// <summary>
    /// Pre-encoded events, which the server uses instead of <see cref="Events"/>: JSON objects for the gateway, and for
    /// gRPC a response for each. Those can simply be concatenated, because protobuf merges consecutive messages.
    /// </summary>
    internal List<byte[]>? EncodedEvents { get; init; }
}
