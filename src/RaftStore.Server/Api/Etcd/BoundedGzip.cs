using System.Buffers.Binary;
using System.IO.Compression;
using Grpc.Core;

namespace RaftStore.Server.Api.Etcd;

/// <summary>
/// Decompresses gRPC requests. It limits the decompressed size of a message, and charges that size to the
/// memory budget.
/// </summary>
internal sealed class BoundedGzip(KvService store)
{
    public const string EncodingName = "gzip";

    /// <summary>etcd allows a gRPC message to exceed the request size limit by this many bytes.</summary>
    private const int OverheadBytes = 512 << 10;

    /// <summary>etcd's request size limit, in bytes.</summary>
    private const int RequestBytes = 1536 << 10;

    /// <summary>Decompresses a message of the given request.</summary>
    /// <exception cref="RpcException">
    /// The message is damaged or too large, or does not fit into the memory budget now.
    /// </exception>
    public byte[] Decompress(byte[] compressed, MessageMemoryLimiter.MeteredRequestBody body)
    {
        // Measure the message first, so that a refused request allocates no memory for its decompressed bytes.
        byte[] message = new byte[Measure(compressed, body)];
        using GZipStream gzip = Open(compressed);
        gzip.ReadExactly(message);
        return message;
    }

    private static RpcException Damaged() => new(new Status(StatusCode.Internal, "the message is not valid gzip"));

    private static GZipStream Open(byte[] compressed) => new(new MemoryStream(compressed), CompressionMode.Decompress);

    private long Measure(byte[] compressed, MessageMemoryLimiter.MeteredRequestBody body)
    {
        using GZipStream gzip = Open(compressed);
        Span<byte> buffer = stackalloc byte[16 << 10];
        long maxBytes = Math.Max(RequestBytes, store.MaxValueBytes) + OverheadBytes;
        long length = 0;
        try
        {
            while (gzip.Read(buffer) is > 0 and int count)
            {
                length += count;
                if (length > maxBytes)
                {
                    throw EtcdErrors.Invalid("request is too large");
                }

                body.Hold(length);
            }
        }
        catch (InvalidDataException)
        {
            throw Damaged();
        }

        // GZipStream takes a premature end for a regular one, and a message that is cut after a field is still valid.
        // But gzip ends with its length.
        if (length > 0 && BinaryPrimitives.ReadUInt32LittleEndian(compressed.AsSpan(^sizeof(uint))) != length)
        {
            throw Damaged();
        }

        return length;
    }
}
