using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftStore.Contracts;

/// <summary>
/// The generated serializers of all bodies. The serializers skip unknown fields, so that a client can read the
/// responses of a newer server.
/// </summary>
/// <remarks>The cluster's settings are a dictionary: sizes and counts are numbers, durations are strings.</remarks>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    GenerationMode = JsonSourceGenerationMode.Metadata,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(Dictionary<string, JsonElement>), TypeInfoPropertyName = "Settings")]
[JsonSerializable(typeof(ErrorLine))]
[JsonSerializable(typeof(PutKeyResponse))]
[JsonSerializable(typeof(DeleteResponse))]
[JsonSerializable(typeof(ListResponse))]
[JsonSerializable(typeof(WatchMessage))]
[JsonSerializable(typeof(MomentResponse))]
[JsonSerializable(typeof(ChangeLogResponse))]
[JsonSerializable(typeof(DiffResponse))]
[JsonSerializable(typeof(DeletionResponse))]
[JsonSerializable(typeof(RevertRequest))]
[JsonSerializable(typeof(RevertResponse))]
[JsonSerializable(typeof(IncrementRequest))]
[JsonSerializable(typeof(IncrementResponse))]
[JsonSerializable(typeof(CompactRequest))]
[JsonSerializable(typeof(BumpRevisionRequest))]
[JsonSerializable(typeof(CompactResponse))]
[JsonSerializable(typeof(TransactionRequest))]
[JsonSerializable(typeof(TransactionSummary))]
[JsonSerializable(typeof(TransactionResponse))]
[JsonSerializable(typeof(GrantLeaseRequest))]
[JsonSerializable(typeof(LeaseList))]
[JsonSerializable(typeof(AcquireLockRequest))]
[JsonSerializable(typeof(LockInfo))]
[JsonSerializable(typeof(LockList))]
[JsonSerializable(typeof(PrefixPage))]
[JsonSerializable(typeof(PrefixSizes))]
[JsonSerializable(typeof(SetQuotaRequest))]
[JsonSerializable(typeof(PrefixQuotaList))]
[JsonSerializable(typeof(SetRetentionRequest))]
[JsonSerializable(typeof(RetentionList))]
[JsonSerializable(typeof(TrafficReport))]
[JsonSerializable(typeof(ClusterEventList))]
[JsonSerializable(typeof(LogTail))]
[JsonSerializable(typeof(ClusterOverview))]
[JsonSerializable(typeof(NameResponse))]
[JsonSerializable(typeof(AuthStatus))]
[JsonSerializable(typeof(LoginRequest))]
[JsonSerializable(typeof(PutUserRequest))]
[JsonSerializable(typeof(UserList))]
[JsonSerializable(typeof(PutRoleRequest))]
[JsonSerializable(typeof(RoleList))]
[JsonSerializable(typeof(CreateTokenRequest))]
[JsonSerializable(typeof(NewTokenResponse))]
[JsonSerializable(typeof(TokenList))]
[JsonSerializable(typeof(IssuerList))]
[JsonSerializable(typeof(ApplyAccessRequest))]
[JsonSerializable(typeof(ApplyAccessResponse))]
[JsonSerializable(typeof(SignOnProviders))]
[JsonSerializable(typeof(SignOnStartRequest))]
[JsonSerializable(typeof(SignOnStart))]
[JsonSerializable(typeof(SignOnFinishRequest))]
[JsonSerializable(typeof(ClusterStatus))]
[JsonSerializable(typeof(AddMemberRequest))]
[JsonSerializable(typeof(UpdateMemberRequest))]
[JsonSerializable(typeof(MemberChangeResponse))]
[JsonSerializable(typeof(TransferLeadershipRequest))]
[JsonSerializable(typeof(TransferLeadershipResponse))]
[JsonSerializable(typeof(FinalizeUpgradeRequest))]
[JsonSerializable(typeof(FinalizeUpgradeResponse))]
[JsonSerializable(typeof(NodeStatus))]
[JsonSerializable(typeof(StartupStatus))]
[JsonSerializable(typeof(BackupStatus))]
[JsonSerializable(typeof(FaultsRequest))]
[JsonSerializable(typeof(NodeFaults))]
public sealed partial class ApiJson : JsonSerializerContext;
