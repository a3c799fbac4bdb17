using System.Text.Json.Serialization;
using ProtoBuf;

namespace RaftStore.Etcd;

// From etcd's rpc.proto. etcd's clients depend on every field number and every name.

[ProtoContract]
public sealed record LeaseGrantRequest
{
    [ProtoMember(1)]
    [JsonPropertyName("TTL")]
    public long Ttl { get; init; }

    [ProtoMember(2)]
    [JsonPropertyName("ID")]
    public long Id { get; init; }
}

[ProtoContract]
public sealed record LeaseGrantResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    [JsonPropertyName("ID")]
    public long Id { get; init; }

    [ProtoMember(3)]
    [JsonPropertyName("TTL")]
    public long Ttl { get; init; }

    [ProtoMember(4)]
    public string? Error { get; init; }
}

[ProtoContract]
public sealed record LeaseRevokeRequest
{
    [ProtoMember(1)]
    [JsonPropertyName("ID")]
    public long Id { get; init; }
}

[ProtoContract]
public sealed record LeaseRevokeResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }
}

[ProtoContract]
public sealed record LeaseKeepAliveRequest
{
    [ProtoMember(1)]
    [JsonPropertyName("ID")]
    public long Id { get; init; }
}

[ProtoContract]
public sealed record LeaseKeepAliveResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    [JsonPropertyName("ID")]
    public long Id { get; init; }

    [ProtoMember(3)]
    [JsonPropertyName("TTL")]
    public long Ttl { get; init; }
}

[ProtoContract]
public sealed record LeaseTimeToLiveRequest
{
    [ProtoMember(1)]
    [JsonPropertyName("ID")]
    public long Id { get; init; }

    [ProtoMember(2)]
    public bool Keys { get; init; }
}

[ProtoContract]
public sealed record LeaseTimeToLiveResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    [JsonPropertyName("ID")]
    public long Id { get; init; }

    [ProtoMember(3)]
    [JsonPropertyName("TTL")]
    public long Ttl { get; init; }

    [ProtoMember(4)]
    [JsonPropertyName("grantedTTL")]
    public long GrantedTtl { get; init; }

    [ProtoMember(5)]
    public List<byte[]>? Keys { get; init; }
}

[ProtoContract]
public sealed record LeaseLeasesRequest;

[ProtoContract]
public sealed record LeaseStatus
{
    [ProtoMember(1)]
    [JsonPropertyName("ID")]
    public long Id { get; init; }
}

[ProtoContract]
public sealed record LeaseLeasesResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public List<LeaseStatus>? Leases { get; init; }
}
