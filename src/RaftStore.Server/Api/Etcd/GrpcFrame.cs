using System.Buffers.Binary;
using RaftStore.Backup.EtcdFiles;
using RaftStore.Etcd;
using RaftStore.Server.Overload;

namespace RaftStore.Server.Api.Etcd;

/// <summary>Writes a response as a gRPC message: a compression flag, a length, and the message.</summary>
internal static class GrpcFrame
{
    private const int PrefixBytes = ChunkedGrpcResponse.PrefixBytes;

    /// <summary>The field of <see cref="SnapshotResponse.Blob"/> in etcd's rpc.proto.</summary>
    private const int BlobField = 3;

    /// <summary>A message's length comes first, so it is encoded here before it is written.</summary>
    [ThreadStatic]
    private static ArrayBufferWriter<byte>? _encoded;

    /// <summary>
    /// Does not flush. Encoded events and the blob of a snapshot follow the other fields without a copy.
    /// </summary>
    public static void Write<T>(PipeWriter body, T response)
        where T : class, new()
    {
        ArrayBufferWriter<byte> head = _encoded ?? new();
        head.ResetWrittenCount();
        ReadOnlyMemory<byte> blob = default;
        if (response is SnapshotResponse { Blob.IsEmpty: false } piece)
        {
            blob = piece.Blob;
            EtcdMarshaller<SnapshotResponse>.Write(piece with { Blob = default }, head);
            int fieldBytes = Protobuf.SizeOfNumber(blob.Length);
            head.GetSpan(fieldBytes).WriteLength(BlobField, blob.Length);
            head.Advance(fieldBytes);
        }
        else
        {
            EtcdMarshaller<T>.Write(response, head);
        }

        List<byte[]>? events = (response as WatchResponse)?.EncodedEvents;
        int eventBytes = events?.Sum(encoded => encoded.Length) ?? 0;
        Span<byte> frame = body.GetSpan(PrefixBytes + head.WrittenCount);
        frame[0] = 0; // Not compressed.
        BinaryPrimitives.WriteInt32BigEndian(frame[1..], head.WrittenCount + eventBytes + blob.Length);
        head.WrittenSpan.CopyTo(frame[PrefixBytes..]);
        body.Advance(PrefixBytes + head.WrittenCount);
        if (events is not null)
        {
            WriteEvents(body, events, eventBytes);
        }
        else if (!blob.IsEmpty)
        {
            body.Write(blob.Span);
        }

        // Keep the buffer for this thread's next response, unless it has grown large.
        _encoded = head.Capacity <= ResponseMemory.ChunkBytes ? head : null;
    }

    /// <summary>
    /// Copies the events to the target. It asks for long spans, because Kestrel's writer takes a lock for each call,
    /// and hands out only 4 KiB by default.
    /// </summary>
    private static void WriteEvents(PipeWriter target, List<byte[]> events, int leftBytes)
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
