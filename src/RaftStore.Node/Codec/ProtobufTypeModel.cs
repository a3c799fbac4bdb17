using ProtoBuf;
using ProtoBuf.Meta;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Codec;

/// <summary>
/// The serializers of all protobuf messages between nodes. The serializers are generated at compile time from the
/// messages' attributes. The generated code uses no reflection, so it works with Native AOT.
/// </summary>
/// <remarks>
/// The other node may run a different version, so never remove a field from a message or reuse its number. The messages
/// must be public, because the generator skips non-public types.
/// </remarks>
#pragma warning disable PBN9001 // These attributes may still change in a later protobuf-net. The bytes cannot: golden tests hold them.
[ProtoModel]
[ProtoSerializable(typeof(HandshakeRequest))]
[ProtoSerializable(typeof(HandshakeResponse))]
[ProtoSerializable(typeof(BootstrapMessage))]
[ProtoSerializable(typeof(SnapshotRecord))]
[ProtoSerializable(typeof(ClusterStatusRequestRecord))]
[ProtoSerializable(typeof(ClusterStatusResponseRecord))]
[ProtoSerializable(typeof(AdminRequestRecord))]
[ProtoSerializable(typeof(AdminResponseRecord))]
internal sealed partial class ProtobufTypeModel : TypeModel;
