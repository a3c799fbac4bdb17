using System.Text.Json.Serialization;
using ProtoBuf;

namespace RaftStore.Etcd;

// From etcd's rpc.proto and auth.proto. etcd's clients depend on every field number and every name.

[ProtoContract]
public sealed record AuthenticateRequest
{
    [ProtoMember(1)]
    public string? Name { get; init; }

    [ProtoMember(2)]
    public string? Password { get; init; }
}

[ProtoContract]
public sealed record AuthenticateResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public string? Token { get; init; }
}

[ProtoContract]
public sealed record AuthStatusResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public bool Enabled { get; init; }

    [ProtoMember(3)]
    [JsonPropertyName("authRevision")]
    public ulong AuthRevision { get; init; }
}

[ProtoContract]
public sealed record UserAddOptions
{
    [ProtoMember(1)]
    public bool NoPassword { get; init; }
}

/// <summary>
/// One message type for several etcd requests that name a user or a role. One type is enough, because the protobuf
/// fields of these requests are compatible.
/// </summary>
[ProtoContract]
public sealed record AuthNameRequest
{
    [ProtoMember(1)]
    public string? Name { get; init; }

    [ProtoMember(2)]
    public string? Password { get; init; }

    [ProtoMember(3)]
    public UserAddOptions? Options { get; init; }

    /// <summary>The password's bcrypt hash in base64, sent instead of the password.</summary>
    [ProtoMember(4)]
    [JsonPropertyName("hashedPassword")]
    public string? HashedPassword { get; init; }
}

[ProtoContract]
public sealed record UserChangePasswordRequest
{
    [ProtoMember(1)]
    public string? Name { get; init; }

    [ProtoMember(2)]
    public string? Password { get; init; }

    [ProtoMember(3)]
    [JsonPropertyName("hashedPassword")]
    public string? HashedPassword { get; init; }
}

[ProtoContract]
public sealed record UserGrantRoleRequest
{
    [ProtoMember(1)]
    public string? User { get; init; }

    [ProtoMember(2)]
    public string? Role { get; init; }
}

[ProtoContract]
public sealed record UserRevokeRoleRequest
{
    [ProtoMember(1)]
    public string? Name { get; init; }

    [ProtoMember(2)]
    public string? Role { get; init; }
}

/// <summary>Represents three etcd requests: RoleGet, RoleDelete and RoleRevokePermission.</summary>
[ProtoContract]
public sealed record AuthRoleRequest
{
    [ProtoMember(1)]
    public string? Role { get; init; }

    [ProtoMember(2, OverwriteList = true)]
    public ReadOnlyMemory<byte> Key { get; init; }

    [ProtoMember(3, OverwriteList = true)]
    public ReadOnlyMemory<byte> RangeEnd { get; init; }
}

[JsonConverter(typeof(EnumNames<PermissionType>))]
public enum PermissionType
{
    Read,
    Write,
    Readwrite,
}

[ProtoContract]
public sealed record Permission
{
    [ProtoMember(1)]
    [JsonPropertyName("permType")]
    public PermissionType PermType { get; init; }

    [ProtoMember(2, OverwriteList = true)]
    public ReadOnlyMemory<byte> Key { get; init; }

    [ProtoMember(3, OverwriteList = true)]
    public ReadOnlyMemory<byte> RangeEnd { get; init; }

    /// <summary>
    /// Tells the serializer to omit an empty range end, because etcd's Go client treats an empty field differently from
    /// a missing field.
    /// </summary>
    public bool ShouldSerializeRangeEnd() => !RangeEnd.IsEmpty;
}

[ProtoContract]
public sealed record RoleGrantPermissionRequest
{
    [ProtoMember(1)]
    public string? Name { get; init; }

    [ProtoMember(2)]
    public Permission? Perm { get; init; }
}

[ProtoContract]
public sealed record AuthUsersResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public List<string>? Users { get; init; }
}

[ProtoContract]
public sealed record AuthRolesResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public List<string>? Roles { get; init; }
}

[ProtoContract]
public sealed record AuthRoleGetResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public List<Permission>? Perm { get; init; }
}
