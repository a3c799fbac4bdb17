using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Grpc.Core;
using ProtoBuf;
using ProtoBuf.Meta;

#pragma warning disable PBN9001 // These attributes may still change in a later protobuf-net. The bytes cannot: etcd's clients depend on them.

namespace RaftStore.Etcd;

/// <summary>Serializers for the messages of etcd's API, generated at compile time.</summary>
/// <remarks>
/// Every bytes field sets <see cref="ProtoMemberAttribute.OverwriteList"/>, so that its last occurrence counts, as
/// protobuf requires.
/// </remarks>
[ProtoModel]
[ProtoSerializable(typeof(RangeRequest))]
[ProtoSerializable(typeof(RangeResponse))]
[ProtoSerializable(typeof(RangeStreamResponse))]
[ProtoSerializable(typeof(PutRequest))]
[ProtoSerializable(typeof(PutResponse))]
[ProtoSerializable(typeof(DeleteRangeRequest))]
[ProtoSerializable(typeof(DeleteRangeResponse))]
[ProtoSerializable(typeof(TxnRequest))]
[ProtoSerializable(typeof(TxnResponse))]
[ProtoSerializable(typeof(CompactionRequest))]
[ProtoSerializable(typeof(CompactionResponse))]
[ProtoSerializable(typeof(WatchRequest))]
[ProtoSerializable(typeof(WatchResponse))]
[ProtoSerializable(typeof(LeaseGrantRequest))]
[ProtoSerializable(typeof(LeaseGrantResponse))]
[ProtoSerializable(typeof(LeaseRevokeRequest))]
[ProtoSerializable(typeof(LeaseRevokeResponse))]
[ProtoSerializable(typeof(LeaseKeepAliveRequest))]
[ProtoSerializable(typeof(LeaseKeepAliveResponse))]
[ProtoSerializable(typeof(LeaseTimeToLiveRequest))]
[ProtoSerializable(typeof(LeaseTimeToLiveResponse))]
[ProtoSerializable(typeof(LeaseLeasesRequest))]
[ProtoSerializable(typeof(LeaseLeasesResponse))]
[ProtoSerializable(typeof(MemberAddRequest))]
[ProtoSerializable(typeof(MemberAddResponse))]
[ProtoSerializable(typeof(MemberIdRequest))]
[ProtoSerializable(typeof(MemberUpdateRequest))]
[ProtoSerializable(typeof(MemberListRequest))]
[ProtoSerializable(typeof(MembersResponse))]
[ProtoSerializable(typeof(EmptyRequest))]
[ProtoSerializable(typeof(HeaderResponse))]
[ProtoSerializable(typeof(AuthenticateRequest))]
[ProtoSerializable(typeof(AuthenticateResponse))]
[ProtoSerializable(typeof(AuthStatusResponse))]
[ProtoSerializable(typeof(AuthNameRequest))]
[ProtoSerializable(typeof(UserChangePasswordRequest))]
[ProtoSerializable(typeof(UserGrantRoleRequest))]
[ProtoSerializable(typeof(UserRevokeRoleRequest))]
[ProtoSerializable(typeof(AuthRoleRequest))]
[ProtoSerializable(typeof(RoleGrantPermissionRequest))]
[ProtoSerializable(typeof(AuthUsersResponse))]
[ProtoSerializable(typeof(AuthRolesResponse))]
[ProtoSerializable(typeof(AuthRoleGetResponse))]
[ProtoSerializable(typeof(AlarmRequest))]
[ProtoSerializable(typeof(AlarmResponse))]
[ProtoSerializable(typeof(StatusResponse))]
[ProtoSerializable(typeof(HashResponse))]
[ProtoSerializable(typeof(HashKvRequest))]
[ProtoSerializable(typeof(SnapshotResponse))]
[ProtoSerializable(typeof(MoveLeaderRequest))]
[ProtoSerializable(typeof(DowngradeRequest))]
[ProtoSerializable(typeof(HealthCheckRequest))]
[ProtoSerializable(typeof(HealthCheckResponse))]
[ProtoSerializable(typeof(LockRequest))]
[ProtoSerializable(typeof(LockResponse))]
[ProtoSerializable(typeof(UnlockRequest))]
[ProtoSerializable(typeof(CampaignRequest))]
[ProtoSerializable(typeof(CampaignResponse))]
[ProtoSerializable(typeof(LeaderRequest))]
[ProtoSerializable(typeof(LeaderResponse))]
[ProtoSerializable(typeof(ResignRequest))]
[ProtoSerializable(typeof(ProclaimRequest))]
[ProtoSerializable(typeof(KeyValue))]
internal sealed partial class EtcdModel : TypeModel
{
    /// <summary>True for the exceptions with which protobuf-net reports malformed input.</summary>
    public static bool IsMalformed(Exception failure) =>
        failure is ProtoException or InvalidOperationException or OverflowException or EndOfStreamException;
}

/// <summary>Connects <see cref="EtcdModel"/> with gRPC.</summary>
[UnconditionalSuppressMessage(
    "Trimming",
    "IL2091",
    Justification = "The model's serializers are made at compile time and reflect over nothing."
)]
internal static class EtcdMarshaller<T>
    where T : class, new()
{
    /// <summary>The gRPC marshaller for this message type.</summary>
    public static readonly Marshaller<T> Instance = new(Write, context => Decode(context.PayloadAsReadOnlySequence()));

    /// <summary>Encodes a message.</summary>
    /// <param name="scratch">A buffer that this method may overwrite.</param>
    public static byte[] Encode(T message, ArrayBufferWriter<byte> scratch)
    {
        scratch.ResetWrittenCount();
        Write(message, scratch);
        return scratch.WrittenSpan.ToArray();
    }

    /// <summary>Appends a message to a buffer.</summary>
    public static void Write(T message, IBufferWriter<byte> target) => EtcdModel.Instance.Serialize(target, message);

    /// <summary>Decodes a message. The result does not refer to the bytes.</summary>
    /// <exception cref="RpcException">The bytes are not valid protobuf.</exception>
    public static T Decode(in ReadOnlySequence<byte> bytes)
    {
        try
        {
            return bytes.IsEmpty ? new T() : EtcdModel.Instance.Deserialize<T>(bytes);
        }
        catch (Exception malformed) when (EtcdModel.IsMalformed(malformed))
        {
            throw new RpcException(new Status(StatusCode.Internal, "the message is not valid protobuf"));
        }
    }

    private static void Write(T message, Grpc.Core.SerializationContext context)
    {
        Write(message, context.GetBufferWriter());
        context.Complete();
    }
}
