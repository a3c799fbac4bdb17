using System.Text.Json.Serialization;
using ProtoBuf;

namespace RaftStore.Etcd;

// From etcd's rpc.proto. etcd's clients depend on every field number and every name.

/// <summary>The message type for any request whose fields RaftStore ignores.</summary>
[ProtoContract]
public sealed record EmptyRequest;

/// <summary>The message type for any response that has only a header.</summary>
[ProtoContract]
public sealed record HeaderResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }
}

[JsonConverter(typeof(EnumNames<AlarmAction>))]
public enum AlarmAction
{
    Get,
    Activate,
    Deactivate,
}

[JsonConverter(typeof(EnumNames<AlarmType>))]
public enum AlarmType
{
    None,
    Nospace,
    Corrupt,
}

[ProtoContract]
public sealed record AlarmRequest
{
    [ProtoMember(1)]
    public AlarmAction Action { get; init; }

    [ProtoMember(2)]
    [JsonPropertyName("memberID")]
    public ulong MemberId { get; init; }

    [ProtoMember(3)]
    public AlarmType Alarm { get; init; }
}

[ProtoContract]
public sealed record AlarmMember
{
    [ProtoMember(1)]
    [JsonPropertyName("memberID")]
    public ulong MemberId { get; init; }

    [ProtoMember(2)]
    public AlarmType Alarm { get; init; }
}

[ProtoContract]
public sealed record AlarmResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public List<AlarmMember>? Alarms { get; init; }
}

[ProtoContract]
public sealed record StatusResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public string? Version { get; init; }

    [ProtoMember(3)]
    [JsonPropertyName("dbSize")]
    public long DbSize { get; init; }

    [ProtoMember(4)]
    public ulong Leader { get; init; }

    [ProtoMember(5)]
    [JsonPropertyName("raftIndex")]
    public ulong RaftIndex { get; init; }

    [ProtoMember(6)]
    [JsonPropertyName("raftTerm")]
    public ulong RaftTerm { get; init; }

    [ProtoMember(7)]
    [JsonPropertyName("raftAppliedIndex")]
    public ulong RaftAppliedIndex { get; init; }

    [ProtoMember(8)]
    public List<string>? Errors { get; init; }

    [ProtoMember(9)]
    [JsonPropertyName("dbSizeInUse")]
    public long DbSizeInUse { get; init; }

    [ProtoMember(10)]
    [JsonPropertyName("isLearner")]
    public bool IsLearner { get; init; }

    [ProtoMember(11)]
    [JsonPropertyName("storageVersion")]
    public string? StorageVersion { get; init; }

    [ProtoMember(12)]
    [JsonPropertyName("dbSizeQuota")]
    public long DbSizeQuota { get; init; }

    [ProtoMember(13)]
    [JsonPropertyName("downgradeInfo")]
    public DowngradeInfo? DowngradeInfo { get; init; }
}

[ProtoContract]
public sealed record DowngradeInfo
{
    [ProtoMember(1)]
    public bool Enabled { get; init; }

    [ProtoMember(2)]
    [JsonPropertyName("targetVersion")]
    public string? TargetVersion { get; init; }
}

[JsonConverter(typeof(EnumNames<DowngradeAction>))]
public enum DowngradeAction
{
    Validate,
    Enable,
    Cancel,
}

[ProtoContract]
public sealed record DowngradeRequest
{
    [ProtoMember(1)]
    public DowngradeAction Action { get; init; }

    [ProtoMember(2)]
    public string? Version { get; init; }
}

/// <summary>A hash of this member's data.</summary>
[ProtoContract]
public sealed record HashResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public uint Hash { get; init; }

    [ProtoMember(3)]
    public long CompactRevision { get; init; }

    [ProtoMember(4)]
    public long HashRevision { get; init; }
}

[ProtoContract]
public sealed record HashKvRequest
{
    [ProtoMember(1)]
    public long Revision { get; init; }
}

[ProtoContract]
public sealed record SnapshotResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public ulong RemainingBytes { get; init; }

    [ProtoMember(3, OverwriteList = true)]
    public ReadOnlyMemory<byte> Blob { get; init; }

    [ProtoMember(4)]
    public string? Version { get; init; }
}

[ProtoContract]
public sealed record MoveLeaderRequest
{
    [ProtoMember(1)]
    [JsonPropertyName("targetID")]
    public ulong TargetId { get; init; }
}

[ProtoContract]
public sealed record HealthCheckRequest
{
    [ProtoMember(1)]
    public string? Service { get; init; }
}

[JsonConverter(typeof(EnumNames<ServingStatus>))]
public enum ServingStatus
{
    Unknown,
    Serving,
    NotServing,
    ServiceUnknown,
}

[ProtoContract]
public sealed record HealthCheckResponse
{
    [ProtoMember(1)]
    public ServingStatus Status { get; init; }
}
