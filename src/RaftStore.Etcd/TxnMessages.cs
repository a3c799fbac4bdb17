using System.Buffers;
using System.Text.Json.Serialization;
using ProtoBuf;

namespace RaftStore.Etcd;

// From etcd's rpc.proto. etcd's clients depend on every field number and every name.

[JsonConverter(typeof(EnumNames<CompareResult>))]
public enum CompareResult
{
    Equal,
    Greater,
    Less,
    NotEqual,
}

[JsonConverter(typeof(EnumNames<CompareTarget>))]
public enum CompareTarget
{
    Version,
    Create,
    Mod,
    Value,
    Lease,
}

/// <summary>
/// A comparison. The message has five operand fields, and <see cref="Target"/> says which one to compare with.
/// </summary>
[ProtoContract]
public sealed record Compare
{
    [ProtoMember(1)]
    public CompareResult Result { get; init; }

    [ProtoMember(2)]
    public CompareTarget Target { get; init; }

    [ProtoMember(3, OverwriteList = true)]
    public ReadOnlyMemory<byte> Key { get; init; }

    [ProtoMember(4)]
    public long Version { get; init; }

    [ProtoMember(5)]
    public long CreateRevision { get; init; }

    [ProtoMember(6)]
    public long ModRevision { get; init; }

    [ProtoMember(7, OverwriteList = true)]
    public ReadOnlyMemory<byte> Value { get; init; }

    [ProtoMember(8)]
    public long Lease { get; init; }

    [ProtoMember(64, OverwriteList = true)]
    public ReadOnlyMemory<byte> RangeEnd { get; init; }

    /// <summary>
    /// Makes the serializer omit an empty range end. etcd would read an empty field as "no upper bound", and only a
    /// missing one as "only this key".
    /// </summary>
    public bool ShouldSerializeRangeEnd() => !RangeEnd.IsEmpty;

    // Omits an empty value. The operands are a protobuf oneof, of which etcd keeps only the last one that is sent, so
    // an empty value would replace the real operand.
    public bool ShouldSerializeValue() => !Value.IsEmpty;
}

/// <summary>One operation of a transaction. Exactly one property is set.</summary>
[ProtoContract]
public sealed record RequestOp
{
    [ProtoMember(1)]
    public RangeRequest? RequestRange { get; init; }

    [ProtoMember(2)]
    public PutRequest? RequestPut { get; init; }

    [ProtoMember(3)]
    public DeleteRangeRequest? RequestDeleteRange { get; init; }

    [ProtoMember(4)]
    public TxnRequest? RequestTxn { get; init; }
}

/// <summary>The response to a <see cref="RequestOp"/>.</summary>
[ProtoContract]
public sealed record ResponseOp
{
    [ProtoMember(1)]
    public RangeResponse? ResponseRange { get; init; }

    [ProtoMember(2)]
    public PutResponse? ResponsePut { get; init; }

    [ProtoMember(3)]
    public DeleteRangeResponse? ResponseDeleteRange { get; init; }

    [ProtoMember(4)]
    public TxnResponse? ResponseTxn { get; init; }
}

[ProtoContract]
public sealed record TxnRequest
{
    [ProtoMember(1)]
    public List<Compare>? Compare { get; init; }

    [ProtoMember(2)]
    public List<RequestOp>? Success { get; init; }

    [ProtoMember(3)]
    public List<RequestOp>? Failure { get; init; }

    /// <summary>
    /// Counts the comparisons and operations of an encoded request, nested ones included, without decoding them, so
    /// that the server can reserve their memory first. Like the decoder, this method stops at the first malformed
    /// bytes.
    /// </summary>
    internal static int CountParts(ReadOnlySequence<byte> encoded)
    {
        int parts = 0;

        // Reads a TxnRequest, in which each field is one part, or a RequestOp. The two nest in turns.
        void Count(ref ProtoReader.State reader, bool isOperation)
        {
            const int SuccessField = 2;
            const int FailureField = 3;
            const int RequestTxnField = 4; // of a RequestOp
            for (int field = reader.ReadFieldHeader(); field > 0; field = reader.ReadFieldHeader())
            {
                parts += isOperation ? 0 : 1;
                bool mayHoldParts = isOperation ? field == RequestTxnField : field is SuccessField or FailureField;
                if (mayHoldParts)
                {
                    SubItemToken nested = reader.StartSubItem();
                    Count(ref reader, !isOperation);
                    reader.EndSubItem(nested);
                }
                else
                {
                    reader.SkipField();
                }
            }
        }

        ProtoReader.State reader = ProtoReader.State.Create(encoded, EtcdModel.Instance);
        try
        {
            Count(ref reader, isOperation: false);
        }
        catch (Exception malformed) when (EtcdModel.IsMalformed(malformed))
        {
            // The decoder reports it.
        }
        finally
        {
            reader.Dispose();
        }

        return parts;
    }
}

[ProtoContract]
public sealed record TxnResponse
{
    [ProtoMember(1)]
    public ResponseHeader? Header { get; init; }

    [ProtoMember(2)]
    public bool Succeeded { get; init; }

    [ProtoMember(3)]
    public List<ResponseOp>? Responses { get; init; }
}
