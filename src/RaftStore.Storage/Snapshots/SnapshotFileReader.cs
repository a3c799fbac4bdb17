using System.Buffers;
using System.Security.Cryptography;
using RaftStore.Raft.Protocol;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Snapshots;

/// <summary>Reads a snapshot's content from start to end. Not thread-safe.</summary>
/// <remarks>
/// Checksums cover every byte of the file. The SHA-256 is checked only in a backup. A node checks its own snapshots
/// against their state hash, which covers the same content and is many times faster (ADR 45).
/// </remarks>
public sealed class SnapshotFileReader : IDisposable
{
    // Offsets in the trailer, for error messages; see SnapshotFormat.
    private const int BlockCountOffset = 8;
    private const int HashOffset = 24;

    private readonly IReadableFile _file;
    private readonly string _path;
    private readonly Action? _onClose;
    private readonly Action? _onVerified;

    /// <summary>The SHA-256 of the bytes read so far; null unless the file is read as a backup.</summary>
    private readonly IncrementalHash? _hash;

    private readonly byte[] _block = ArrayPool<byte>.Shared.Rent(
        SnapshotFormat.BlockHeaderBytes + SnapshotFormat.MaxBlockBytes
    );
    private readonly long _trailerStart;
    private readonly long _headerEnd;
    private long _offset;
    private long _blocks;

    /// <summary>The checksum of the last block or of the header, which seeds the next block's checksum.</summary>
    private uint _chain;

    private bool _closed;

    /// <summary>Checks the header and the trailer.</summary>
    /// <param name="file">The reader takes ownership of the file, even if the constructor throws.</param>
    /// <param name="path">The file's path, for messages.</param>
    /// <param name="cluster">
    /// The cluster that the snapshot must belong to; null for a backup, which may belong to any.
    /// </param>
    /// <param name="onClose">Called once, when the file is closed.</param>
    /// <param name="onVerified">Called after the whole file has been read and its checksums match.</param>
    internal SnapshotFileReader(
        IReadableFile file,
        string path,
        ClusterId? cluster,
        Action? onClose = null,
        Action? onVerified = null
    )
    {
        _hash = cluster is null ? IncrementalHash.CreateHash(HashAlgorithmName.SHA256) : null;
        _file = file;
        _path = path;
        _onClose = onClose;
        _onVerified = onVerified;
        try
        {
            // In a backup that etcdctl has saved, the snapshot is only a part of the file.
            (long start, long end) = EmbeddedSnapshot.Find(file);
            Metadata = SnapshotFormat.ReadHeader(
                file,
                start,
                path,
                cluster,
                out ClusterId found,
                out int headerBytes,
                out _chain
            );
            Cluster = found;
            _offset = _headerEnd = start + headerBytes;
            _trailerStart = end - SnapshotFormat.TrailerBytes;

            // This only validates the trailer. CheckEnd reads it again for its values.
            _ = SnapshotFormat.ReadTrailer(file, end, path, _headerEnd, stackalloc byte[SnapshotFormat.HashBytes]);
            HashHeader(start, headerBytes);
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    /// <summary>The snapshot's metadata, as read from the file.</summary>
    public SnapshotMetadata Metadata { get; }

    /// <summary>The cluster that the snapshot belongs to.</summary>
    public ClusterId Cluster { get; }

    /// <summary>Opens a backup: a snapshot file outside any data directory.</summary>
    /// <param name="file">The reader takes ownership of the file, even if this method throws.</param>
    /// <param name="path">The file's path, for messages.</param>
    /// <exception cref="DataDirectoryException">The file's header or trailer is damaged.</exception>
    /// <exception cref="StorageIoException">The file cannot be read.</exception>
    public static SnapshotFileReader OpenBackup(IReadableFile file, string path) => new(file, path, cluster: null);

    /// <summary>
    /// Reads and verifies the next block of content. At the end, verifies the file's trailer and returns an empty
    /// block. The returned memory is valid until the next call of any method.
    /// </summary>
    /// <exception cref="DataDirectoryException">
    /// The file is damaged; the message gives its name and the offset.
    /// </exception>
    public ReadOnlyMemory<byte> ReadBlock()
    {
        ObjectDisposedException.ThrowIf(_closed, this);
        if (_offset == _trailerStart)
        {
            CheckEnd();
            return default;
        }

        Span<byte> head = _block.AsSpan(0, SnapshotFormat.BlockHeaderBytes);
        uint length = _file.Read(_offset, head) == head.Length ? BinaryPrimitives.ReadUInt32LittleEndian(head) : 0;
        if (
            length is 0 or > SnapshotFormat.MaxBlockBytes
            || length > _trailerStart - _offset - SnapshotFormat.BlockHeaderBytes
        )
        {
            throw SnapshotFormat.Damaged(_path, _offset, $"block {_blocks} claims {length} bytes");
        }

        Memory<byte> content = _block.AsMemory(SnapshotFormat.BlockHeaderBytes, (int)length);
        int count = _file.Read(_offset + SnapshotFormat.BlockHeaderBytes, content.Span);
        uint crc = SnapshotFormat.BlockCrc(_chain, content.Span);
        if (count < content.Length || crc != BinaryPrimitives.ReadUInt32LittleEndian(head[4..]))
        {
            throw SnapshotFormat.Damaged(_path, _offset, $"the checksum of block {_blocks} does not match");
        }

        _hash?.AppendData(_block, 0, SnapshotFormat.BlockHeaderBytes + content.Length);
        _chain = crc;
        _offset += SnapshotFormat.BlockHeaderBytes + content.Length;
        _blocks++;
        return content;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        if (!_closed)
        {
            _closed = true;
            _file.Dispose();
            _hash?.Dispose();
            ArrayPool<byte>.Shared.Return(_block);
            _onClose?.Invoke();
        }
    }

    private void HashHeader(long start, int headerBytes)
    {
        if (_hash is null)
        {
            return;
        }

        int done = 0;
        while (done < headerBytes)
        {
            int count = _file.Read(start + done, _block.AsSpan(0, Math.Min(_block.Length, headerBytes - done)));
            if (count == 0)
            {
                throw SnapshotFormat.Damaged(_path, start + done, "it ends within its header");
            }

            _hash.AppendData(_block, 0, count);
            done += count;
        }
    }

    private void CheckEnd()
    {
        Span<byte> expectedHash = stackalloc byte[SnapshotFormat.HashBytes];
        (long expectedBlocks, _) = SnapshotFormat.ReadTrailer(
            _file,
            _trailerStart + SnapshotFormat.TrailerBytes,
            _path,
            _headerEnd,
            expectedHash
        );
        if (_blocks != expectedBlocks)
        {
            throw SnapshotFormat.Damaged(
                _path,
                _trailerStart + BlockCountOffset,
                $"it has {_blocks} blocks, but claims {expectedBlocks}"
            );
        }

        // A node's own snapshot may have no SHA-256, and can still be restored like a backup. The trailer's CRC shows
        // that the zeros are not damage.
        if (
            _hash is not null
            && expectedHash.ContainsAnyExcept((byte)0)
            && !expectedHash.SequenceEqual(_hash.GetCurrentHash())
        )
        {
            throw SnapshotFormat.Damaged(
                _path,
                _trailerStart + HashOffset,
                "the checksum of the whole file does not match"
            );
        }

        _onVerified?.Invoke();
    }
}
