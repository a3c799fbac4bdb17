using System.IO.Compression;
using Grpc.Net.Compression;

namespace RaftStore.Server.Api.Etcd;

/// <summary>The gzip provider for gRPC requests. It limits the decompressed size of a message, and charges that size to the memory budget.</summary>
internal sealed class BoundedGzip(KvService store, MessageMemoryLimiter memory) : ICompressionProvider
{
    /// <summary>etcd allows a gRPC message to exceed the request size limit by this many bytes.</summary>
    private const int OverheadBytes = 512 << 10;

    /// <summary>etcd's request size limit, in bytes.</summary>
    private const int RequestBytes = 1536 << 10;

    /// <inheritdoc/>
    public string EncodingName => "gzip";

    /// <inheritdoc/>
    public Stream CreateCompressionStream(Stream stream, CompressionLevel? compressionLevel)
        => new GZipStream(stream, CompressionLevel.Fastest, leaveOpen: true);

    /// <inheritdoc/>
    public Stream CreateDecompressionStream(Stream stream)
    {
        using GZipStream compressed = new(stream, CompressionMode.Decompress);
        MemoryStream message = new();
        Span<byte> buffer = stackalloc byte[4096];
        long maxBytes = Math.Max(RequestBytes, store.MaxValueBytes) + OverheadBytes;
        for (int count; (count = compressed.Read(buffer)) > 0;)
        {
            message.Write(message.Length + count <= maxBytes ? buffer[..count] : throw EtcdErrors.Invalid("request is too large"));
            memory.HoldRequest(message.Length);
        }

        message.Position = 0;
        return message;
    }
}
