using System.Buffers.Binary;
using DotNext.Buffers;
using RaftStore.Backup.EtcdFiles;
using RaftStore.Etcd;
using RaftStore.Server.Overload;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Api.Etcd;

/// <summary>
/// Sends one gRPC message in chunks, as fast as the client reads, so that the whole message is never in memory.
/// </summary>
/// <remarks>
/// Protobuf allows fields in any order. The serializer's output is sent first, followed by the message's
/// <see cref="DeferredKeyValueList"/>.
/// </remarks>
internal sealed class ChunkedGrpcResponse
{
    /// <summary>The size of gRPC's message prefix: a compression flag and the message's length.</summary>
    public const int PrefixBytes = 5;

    // Field numbers from etcd's rpc.proto.
    private const int RangeKvsField = 2;
    private const int DeletePrevKvsField = 3;
    private const int TxnResponsesField = 3;
    private const int ResponseRangeField = 1;
    private const int ResponsePutField = 2;
    private const int ResponseDeleteRangeField = 3;
    private const int ResponseTxnField = 4;

    private readonly ArrayBufferWriter<byte> _scratch = new();

    /// <summary>
    /// The parts of the message. Each part is either encoded bytes, or deferred items with their field number.
    /// </summary>
    private readonly List<(ReadOnlyMemory<byte> Bytes, DeferredKeyValueList? Items, int Field)> _parts = [];

    private long _length;

    private ChunkedGrpcResponse() { }

    /// <summary>Sends a response. Completes when the whole response has been written to the connection.</summary>
    /// <exception cref="Kv.RevisionCompactedException">
    /// The revision was compacted before the client had read the whole message.
    /// </exception>
    public static async Task SendAsync<T>(HttpContext context, T response)
        where T : class, new()
    {
        ChunkedGrpcResponse message = new();
        message.Add(response);
        await context.Response.StartAsync(context.RequestAborted);
        using PoolingArrayBufferWriter<byte> chunk = new();
        Span<byte> prefix = chunk.GetSpan(PrefixBytes);
        prefix[0] = 0; // Not compressed.
        BinaryPrimitives.WriteUInt32BigEndian(prefix[1..], (uint)message._length);
        chunk.Advance(PrefixBytes);
        foreach ((ReadOnlyMemory<byte> bytes, DeferredKeyValueList? items, int field) in message._parts)
        {
            if (bytes.Length > ResponseMemory.ChunkBytes)
            {
                await FlushAsync(context, chunk);
                await WriteAsync(context, bytes);
                continue;
            }

            chunk.Write(bytes.Span);

            // WriteChunk encodes the next items, and returns false while more remain. After each flush, other long
            // reads get a turn, and the caller's permissions are checked again.
            while (items?.WriteChunk(chunk, field) == false || chunk.WrittenCount >= ResponseMemory.ChunkBytes)
            {
                await FlushAsync(context, chunk);
                await context.NextTimeSlice();
                ApiRequest.Of(context).DemandAccess();
            }
        }

        await FlushAsync(context, chunk);
    }

    private static async Task FlushAsync(HttpContext context, PoolingArrayBufferWriter<byte> chunk)
    {
        await WriteAsync(context, chunk.WrittenMemory);
        chunk.Clear(reuseBuffer: true);
    }

    private static async Task WriteAsync(HttpContext context, ReadOnlyMemory<byte> bytes)
    {
        // Write up to twice the chunk size at once: a chunk ends with a whole item, so it usually exceeds ChunkBytes a
        // little.
        while (!bytes.IsEmpty)
        {
            int length = Math.Min(bytes.Length, 2 * ResponseMemory.ChunkBytes);
            FlushResult flushed = await context.Response.BodyWriter.WriteAsync(bytes[..length], context.RequestAborted);
            if (flushed.IsCompleted)
            {
                throw new OperationCanceledException();
            }

            bytes = bytes[length..];
        }
    }

    private void Add<T>(T response)
        where T : class, new()
    {
        if (response is not TxnResponse { Responses: { } operations } transaction)
        {
            byte[] bytes = EtcdMarshaller<T>.Encode(response, _scratch);
            _parts.Add((bytes, null, 0));
            _length += bytes.Length;
            foreach (DeferredKeyValueList items in DeferredKeyValueList.In(response))
            {
                _parts.Add((default, items, response is RangeResponse ? RangeKvsField : DeletePrevKvsField));
                _length += items.EncodedBytes;
            }

            return;
        }

        // Any operation may hold a deferred list. So encode the transaction without them, and then add each one.
        Add(transaction with { Responses = null });
        foreach (ResponseOp operation in operations)
        {
            AddField(TxnResponsesField, () => AddOperation(operation));
        }
    }

    private void AddOperation(ResponseOp operation)
    {
        (int field, Action add) = operation switch
        {
            { ResponseRange: { } range } => (ResponseRangeField, () => Add(range)),
            { ResponsePut: { } put } => (ResponsePutField, () => Add(put)),
            { ResponseDeleteRange: { } delete } => (ResponseDeleteRangeField, () => Add(delete)),
            _ => (ResponseTxnField, new Action(() => Add(operation.ResponseTxn!))),
        };
        AddField(field, add);
    }

    /// <summary>
    /// Adds a nested message. The message's length prefix is filled in afterwards, once the length is known.
    /// </summary>
    private void AddField(int field, Action addMessage)
    {
        int position = _parts.Count;
        long before = _length;
        _parts.Add(default);
        addMessage();

        // Even an empty message has a tag and a length.
        byte[] header = new byte[Math.Max(2, Protobuf.SizeOfNumber(_length - before))];
        header.AsSpan().WriteLength(field, _length - before);
        _parts[position] = (header, null, 0);
        _length += header.Length;
    }
}
