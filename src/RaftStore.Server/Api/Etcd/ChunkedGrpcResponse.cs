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
        prefix[0] = 0;
        BinaryPrimitives.WriteUInt32BigEndian(prefix[1..], (uint)message._length);
        chunk.Advance(PrefixBytes);
        foreach ((ReadOnlyMemory<byte> bytes, DeferredKeyValueList? items, int field) in message._parts)
        {
            if (bytes.Length > ResponseMemoryLimiter.ChunkBytes)
            {
                await FlushAsync(context, chunk);
                await WriteAsync(context, bytes);
                continue;
            }

            chunk.Write(bytes.Span);
            while (items?.WriteChunk(chunk, field) == false || chunk.WrittenCount >= ResponseMemoryLimiter.ChunkBytes)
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
        for (int length; !bytes.IsEmpty; bytes = bytes[length..])
        {
            length = Math.Min(bytes.Length, 2 * ResponseMemoryLimiter.ChunkBytes);
            FlushResult flushed = await context.Response.BodyWriter.WriteAsync(bytes[..length], context.RequestAborted);
            if (flushed.IsCompleted)
            {
                throw new OperationCanceledException();
            }
        }
    }

    private void Add<T>(T response)
        where T : class, new()
    {
        if (response is not TxnResponse { Responses: { } operations } transaction)
        {
            AddBytes(EtcdMarshaller<T>.Encode(response, _scratch));
            foreach (DeferredKeyValueList items in DeferredKeyValueList.In(response))
            {
                _parts.Add((default, items, response is RangeResponse ? 2 : 3));
                _length += items.EncodedBytes;
            }

            return;
        }

        Add(transaction with { Responses = null });
        foreach (ResponseOp operation in operations)
        {
            AddField(3, () => AddOperation(operation));
        }
    }

    private void AddOperation(ResponseOp operation)
    {
        (int field, Action add) = operation switch
        {
            { ResponseRange: { } range } => (1, () => Add(range)),
            { ResponsePut: { } put } => (2, () => Add(put)),
            { ResponseDeleteRange: { } delete } => (3, () => Add(delete)),
            _ => (4, new Action(() => Add(operation.ResponseTxn!))),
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

    private void AddBytes(byte[] bytes)
    {
        _parts.Add((bytes, null, 0));
        _length += bytes.Length;
    }
}
