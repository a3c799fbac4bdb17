using System.IO.Compression;
using Grpc.Net.Compression;

namespace RaftStore.Server.Api.Etcd;

/// <summary>gzip for gRPC requests, with a limit on what a message may grow to. The memory budget counts only the bytes that arrive.</summary>
internal sealed class BoundedGzip(KvService store) : ICompressionProvider
{
    /// <summary>What etcd allows beyond its limit for a request, in bytes.</summary>
    private const int OverheadBytes = 512 << 10;

    /// <summary>etcd's own limit, in bytes.</summary>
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
        }

        message.Position = 0;
        return message;
    }
}
