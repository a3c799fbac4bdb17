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
        MemoryStream compressed = new();
        stream.CopyTo(compressed);

        // Measure the message first, so that a refused request allocates no memory for its decompressed bytes.
        using GZipStream measured = Open();
        Span<byte> buffer = stackalloc byte[16 << 10];
        long maxBytes = Math.Max(RequestBytes, store.MaxValueBytes) + OverheadBytes;
        for (long length = 0, count; (count = measured.Read(buffer)) > 0;)
        {
            length += count;
            memory.HoldRequest(length <= maxBytes ? length : throw EtcdErrors.Invalid("request is too large"));
        }

        return Open();

        GZipStream Open() => new(new MemoryStream(compressed.GetBuffer(), 0, (int)compressed.Length), CompressionMode.Decompress);
    }
}
