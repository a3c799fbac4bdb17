using System.Buffers;
using System.Security.Cryptography;
using RaftStore.Raft.Protocol;

namespace RaftStore.Storage.Snapshots;

/// <summary>Receives the next bytes of a snapshot file, in order.</summary>
public delegate void SnapshotSink(ReadOnlySpan<byte> bytes);

/// <summary>
/// Wraps a snapshot's content in the file's header, blocks and trailer. The output can be written to a file or streamed
/// to a client. Not thread-safe.
/// </summary>
public sealed class SnapshotEncoder : IBufferWriter<byte>, IDisposable
{
    /// <summary>
    /// The initial buffer size; the buffer doubles until it holds a block. Snapshots of a new cluster are usually
    /// small.
    /// </summary>
    private const int InitialBufferBytes = 16 << 10;

    private readonly SnapshotSink _sink;
    private readonly IncrementalHash? _hash;

    /// <summary>
    /// The unfinished block. The buffer begins with space for the block header, so header and content are written
    /// together.
    /// </summary>
    private byte[] _buffer = new byte[SnapshotFormat.BlockHeaderBytes + InitialBufferBytes];
    private int _bufferedBytes;

    /// <summary>The checksum of the last block or of the header, which seeds the next block's checksum.</summary>
    private uint _chain;

    private long _blockCount;
    private long _contentBytes;

    /// <summary>Writes the header.</summary>
    /// <param name="cluster">The cluster that the state belongs to.</param>
    /// <param name="metadata">The snapshot's metadata; <see cref="SnapshotMetadata.LengthBytes"/> is ignored.</param>
    /// <param name="sink">Receives the encoded file.</param>
    /// <param name="hasSha256">False to write zeros in place of the file's SHA-256.</param>
    public SnapshotEncoder(ClusterId cluster, SnapshotMetadata metadata, SnapshotSink sink, bool hasSha256 = true)
    {
        _hash = hasSha256 ? IncrementalHash.CreateHash(HashAlgorithmName.SHA256) : null;
        _sink = sink;
        byte[] header = SnapshotFormat.EncodeHeader(cluster, metadata);

        // The header ends with its checksum.
        _chain = BinaryPrimitives.ReadUInt32LittleEndian(header.AsSpan(header.Length - sizeof(uint)));
        Write(header);
    }

    /// <summary>Bytes passed to the sink so far, for callers that throttle their writes.</summary>
    public long LengthBytes { get; private set; }

    /// <inheritdoc/>
    public void Advance(int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(
            count,
            _buffer.Length - SnapshotFormat.BlockHeaderBytes - _bufferedBytes
        );
        _bufferedBytes += count;
        while (_bufferedBytes >= SnapshotFormat.MaxBlockBytes)
        {
            WriteBlock(SnapshotFormat.MaxBlockBytes);
        }
    }

    /// <inheritdoc/>
    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        EnsureCapacity(sizeHint);
        return _buffer.AsMemory(SnapshotFormat.BlockHeaderBytes + _bufferedBytes);
    }

    /// <inheritdoc/>
    public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    /// <summary>Ends the content and writes the trailer with its checksum. Call this only once.</summary>
    public void Complete()
    {
        if (_bufferedBytes > 0)
        {
            WriteBlock(_bufferedBytes);
        }

        byte[] trailer = new byte[SnapshotFormat.TrailerBytes];
        SnapshotFormat.EncodeTrailer(trailer, _blockCount, _contentBytes, _hash?.GetHashAndReset());
        _sink(trailer);
        LengthBytes += trailer.Length;
    }

    /// <inheritdoc/>
    public void Dispose() => _hash?.Dispose();

    private void EnsureCapacity(int sizeHint)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(sizeHint);
        int needed = SnapshotFormat.BlockHeaderBytes + _bufferedBytes + Math.Max(sizeHint, 1);
        if (needed > _buffer.Length)
        {
            int doubled = Math.Min(2 * _buffer.Length, SnapshotFormat.BlockHeaderBytes + SnapshotFormat.MaxBlockBytes);
            Array.Resize(ref _buffer, Math.Max(needed, doubled));
        }
    }

    private void WriteBlock(int count)
    {
        Span<byte> block = _buffer.AsSpan(0, SnapshotFormat.BlockHeaderBytes + count);
        _chain = SnapshotFormat.BlockCrc(_chain, block[SnapshotFormat.BlockHeaderBytes..]);
        BinaryPrimitives.WriteUInt32LittleEndian(block, (uint)count);
        BinaryPrimitives.WriteUInt32LittleEndian(block[4..], _chain);
        Write(block);
        _blockCount++;
        _contentBytes += count;

        // Move the bytes that did not fit into this block to the start of the next one.
        _bufferedBytes -= count;
        _buffer.AsSpan(block.Length, _bufferedBytes).CopyTo(_buffer.AsSpan(SnapshotFormat.BlockHeaderBytes));
    }

    private void Write(ReadOnlySpan<byte> bytes)
    {
        _sink(bytes);
        _hash?.AppendData(bytes);
        LengthBytes += bytes.Length;
    }
}
