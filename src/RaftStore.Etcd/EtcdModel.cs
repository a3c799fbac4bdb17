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

    /// <summary>
    /// The buffer for a watch response without its events. A change may go to thousands of streams, and each would
    /// otherwise allocate one.
    /// </summary>
    [ThreadStatic]
    private static ArrayBufferWriter<byte>? _watchHead;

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
        if (message is WatchResponse { Events: null, EncodedEvents: var events })
        {
            WriteWatchResponse(message, events, context);
        }
        else if (message is SnapshotResponse { Blob.IsEmpty: false } piece)
        {
            WriteSnapshotPiece(piece, context);
        }
        else
        {
            EtcdModel.Instance.Serialize(context.GetBufferWriter(), message);
        }

        context.Complete();
    }

    /// <summary>Writes a watch response, followed by its <see cref="WatchResponse.EncodedEvents"/>.</summary>
    private static void WriteWatchResponse(T message, List<byte[]>? events, Grpc.Core.SerializationContext context)
    {
        // Set the payload length first, so that gRPC can write to the connection without an intermediate buffer.
        ArrayBufferWriter<byte> head = _watchHead ??= new();
        head.ResetWrittenCount();
        EtcdModel.Instance.Serialize(head, message);
        int eventBytes = events?.Sum(encoded => encoded.Length) ?? 0;
        context.SetPayloadLength(head.WrittenCount + eventBytes);
        IBufferWriter<byte> target = context.GetBufferWriter();
        target.Write(head.WrittenSpan);
        if (events is not null)
        {
            WriteEvents(target, events, eventBytes);
        }
    }

    /// <summary>
    /// Writes a piece of a snapshot. The tag of the blob's field and its length as a varint are written by hand, so
    /// that the blob can follow without a copy.
    /// </summary>
    private static void WriteSnapshotPiece(SnapshotResponse piece, Grpc.Core.SerializationContext context)
    {
        const int BlobField = 3;
        const int LengthDelimited = 2;
        ArrayBufferWriter<byte> head = new();
        EtcdModel.Instance.Serialize(head, piece with { Blob = default });
        head.Write([(byte)((BlobField << 3) | LengthDelimited)]);
        for (int rest = piece.Blob.Length; rest > 0; rest >>= 7)
        {
            head.Write([(byte)((rest & 0x7F) | (rest > 0x7F ? 0x80 : 0))]);
        }

        context.SetPayloadLength(head.WrittenCount + piece.Blob.Length);
        IBufferWriter<byte> target = context.GetBufferWriter();
        target.Write(head.WrittenSpan);
        target.Write(piece.Blob.Span);
    }

    /// <summary>
    /// Copies the events to the target. It asks for long spans, because Kestrel's writer takes a lock for each call,
    /// and hands out only 4 KiB by default.
    /// </summary>
    private static void WriteEvents(IBufferWriter<byte> target, List<byte[]> events, int leftBytes)
    {
        const int MaxSpanBytes = 32 << 10;
        Span<byte> span = default;
        int filled = 0;
        foreach (byte[] encoded in events)
        {
            for (ReadOnlySpan<byte> rest = encoded; !rest.IsEmpty; )
            {
                if (filled == span.Length)
                {
                    target.Advance(filled);
                    span = target.GetSpan(Math.Min(leftBytes, MaxSpanBytes));
                    filled = 0;
                }

                int length = Math.Min(rest.Length, span.Length - filled);
                rest[..length].CopyTo(span[filled..]);
                rest = rest[length..];
                filled += length;
                leftBytes -= length;
            }
        }

        target.Advance(filled);
    }
}
