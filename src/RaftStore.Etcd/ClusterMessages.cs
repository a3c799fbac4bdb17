using System.Text.Json.Serialization;
using ProtoBuf;

namespace RaftStore.Etcd;

// From etcd's rpc.proto. etcd's clients depend on every field number and every name.

[ProtoContract]
public sealed record EtcdMember
{
    [ProtoMember(1)]
    [JsonPropertyName("ID")]
    public ulong Id { get; init; }

    [ProtoMember(2)]
    public string? Name { get; init; }

    [ProtoMember(3)]
    [JsonPropertyName("peerURLs")]
    public List<string>? PeerUrls { get; init; }

    [ProtoMember(4)]
    [JsonPropertyName("clientURLs")]
    public List<string>? ClientUrls { get; init; }

    [ProtoMember(5)]
    [JsonPropertyName("isLearner")]
    public bool IsLearner { get; init; }
}

[ProtoContract]
public sealed record MemberAddRequest
{
    [ProtoMember(1)]
    [JsonPropertyName("peerURLs")]
    public List<string>? PeerUrls { get; init; }

    [ProtoMember(2)]
    [JsonPropertyName("isLearner")]
    public bool IsLearner { get; init; }
}

[ProtoContract]
public sealed record MemberAddResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public EtcdMember? Member { get; init; }

    [ProtoMember(3)]
    public List<EtcdMember>? Members { get; init; }
}

/// <summary>Identifies the member to remove or promote.</summary>
[ProtoContract]
public sealed record MemberIdRequest
{
    [ProtoMember(1)]
    [JsonPropertyName("ID")]
    public ulong Id { get; init; }
}

[ProtoContract]
public sealed record MemberUpdateRequest
{
    [ProtoMember(1)]
    [JsonPropertyName("ID")]
    public ulong Id { get; init; }

    [ProtoMember(2)]
    [JsonPropertyName("peerURLs")]
    public List<string>? PeerUrls { get; init; }
}

[ProtoContract]
public sealed record MemberListRequest
{
    [ProtoMember(1)]
    public bool Linearizable { get; init; }
}

/// <summary>The response to MemberList, MemberRemove, MemberUpdate and MemberPromote.</summary>
[ProtoContract]
public sealed record MembersResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public List<EtcdMember>? Members { get; init; }
}
