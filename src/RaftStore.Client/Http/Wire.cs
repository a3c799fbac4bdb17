using System.Text.Json.Serialization;

namespace RaftStore.Client.Http;

/// <summary>The JSON bodies of the API that have no public type of their own.</summary>
internal static class Wire
{
    internal sealed record PutAnswer(long Revision, long Version, KvItem? Prev = null);

    internal sealed record DeleteAnswer(long Revision, long Deleted);

    internal sealed record CompactAnswer(long Revision, long CompactedRevision);

    internal sealed record ListAnswer(long Revision, long Count, bool More = false, string? Cursor = null, KvItem[]? Items = null);

    internal sealed record TransactionHead(bool Succeeded);

    internal sealed record TransactionAnswer(bool Succeeded, long Revision, OperationAnswer[] Responses);

    internal sealed record OperationAnswer(PutPart? Put = null, DeletePart? Delete = null, GetPart? Get = null, TransactionAnswer? Txn = null);

    internal sealed record PutPart(long Version, KvItem? Prev = null);

    internal sealed record DeletePart(long Deleted, KvItem[]? Prev = null);

    internal sealed record GetPart(KvItem[] Items, bool More = false);

    internal sealed record WatchEvent(long Revision = 0, WatchChange[]? Events = null, long Resume = 0);

    internal sealed record WatchChange(string Type, KvItem Item, KvItem? Prev = null);

    internal sealed record LeaseAnswer(string Id, string Ttl, string? Remaining = null, byte[][]? Keys = null);

    internal sealed record LockAnswer(long Token, [property: JsonNumberHandling(JsonNumberHandling.AllowReadingFromString)] long Lease);

    internal sealed record LeaseList(LeaseAnswer[] Leases);

    internal sealed record RepairAnswer(string Stage, long SnapshotIndex, long ReceivedBytes, long LengthBytes);

    internal sealed record AuthSwitch(bool Enabled);

    internal sealed record Credentials(string User, string Password);

    internal sealed record UserChange(string? Password, IReadOnlyList<string>? Roles);

    internal sealed record RoleChange(IReadOnlyList<RolePermission> Permissions, IReadOnlyList<string> Admin);

    internal sealed record TokenRequest(string Name, IReadOnlyList<string> Roles, string? Ttl);

    internal sealed record UserList(UserInfo[] Users);

    internal sealed record RoleList(RoleInfo[] Roles);

    internal sealed record TokenList(TokenInfo[] Tokens);

    internal sealed record Problem(
        string? Type = null, string? Title = null, string? Detail = null, string? Leader = null, string? Outcome = null, int Status = 0);

    internal sealed record ErrorLine(Problem Error);
}

/// <summary>Generated serializers, so that no reflection is needed at run time.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    GenerationMode = JsonSourceGenerationMode.Metadata,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(Wire.PutAnswer))]
[JsonSerializable(typeof(Wire.DeleteAnswer))]
[JsonSerializable(typeof(Wire.CompactAnswer))]
[JsonSerializable(typeof(Wire.ListAnswer))]
[JsonSerializable(typeof(Wire.TransactionHead))]
[JsonSerializable(typeof(Wire.TransactionAnswer))]
[JsonSerializable(typeof(Wire.WatchEvent))]
[JsonSerializable(typeof(Wire.LeaseAnswer))]
[JsonSerializable(typeof(Wire.LeaseList))]
[JsonSerializable(typeof(Wire.LockAnswer))]
[JsonSerializable(typeof(Wire.RepairAnswer))]
[JsonSerializable(typeof(Wire.AuthSwitch))]
[JsonSerializable(typeof(Wire.Credentials))]
[JsonSerializable(typeof(Wire.UserChange))]
[JsonSerializable(typeof(Wire.RoleChange))]
[JsonSerializable(typeof(Wire.TokenRequest))]
[JsonSerializable(typeof(Wire.UserList))]
[JsonSerializable(typeof(Wire.RoleList))]
[JsonSerializable(typeof(Wire.TokenList))]
[JsonSerializable(typeof(TokenInfo))]
[JsonSerializable(typeof(Wire.ErrorLine))]
[JsonSerializable(typeof(ClusterStatus))]
[JsonSerializable(typeof(NodeFaults))]
[JsonSerializable(typeof(NodeStatus))]
internal sealed partial class WireJson : JsonSerializerContext;
