using System.Buffers;
using System.Buffers.Binary;
using System.Security.Cryptography;
using RaftStore.Contracts;

namespace RaftStore.Backup;

/// <summary>Passes a snapshot on to a stream that cannot be read again, and checks its SHA-256 on the way.</summary>
/// <remarks>
/// What was written to a pipe cannot be taken back. So the trailer is held back until the check has passed: without it,
/// no reader accepts the snapshot.
/// </remarks>
/// <param name="target">Receives the snapshot. It is not closed.</param>
/// <param name="name">The target's name, for messages.</param>
public sealed class CheckedSnapshotStream(Stream target, string name) : SequentialStream(FileAccess.Write)
{
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);

    /// <summary>Between writes, the last bytes received, which may be the trailer.</summary>
    private readonly ArrayBufferWriter<byte> _held = new();

    private long _passedBytes;

    /// <inheritdoc/>
    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer,
        CancellationToken cancellationToken = default
    )
    {
        _held.Write(buffer.Span);
        int count = Math.Max(0, _held.WrittenCount - SnapshotFormat.TrailerBytes);
        _hash.AppendData(_held.WrittenSpan[..count]);
        await target.WriteAsync(_held.WrittenMemory[..count], cancellationToken);
        _passedBytes += count;

        byte[] rest = _held.WrittenSpan[count..].ToArray();
        _held.ResetWrittenCount();
        _held.Write(rest);
    }

    /// <summary>Checks the snapshot, and writes its trailer. Call this once, after the last write.</summary>
    /// <exception cref="DataDirectoryException">The snapshot is damaged or incomplete.</exception>
    public async Task CompleteAsync(CancellationToken cancellationToken)
    {
        if (!IsTrailerRight(_held.WrittenSpan))
        {
            throw SnapshotFormat.Damaged(name, _passedBytes, "it does not end with the checksum of its contents");
        }

        await target.WriteAsync(_held.WrittenMemory, cancellationToken);
    }

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        _hash.Dispose();
        base.Dispose(disposing);
    }

    private bool IsTrailerRight(ReadOnlySpan<byte> trailer)
    {
        if (trailer.Length < SnapshotFormat.TrailerBytes)
        {
            return false;
        }

        long blockCount = BinaryPrimitives.ReadInt64LittleEndian(trailer[8..]);
        long contentBytes = BinaryPrimitives.ReadInt64LittleEndian(trailer[16..]);
        Span<byte> expected = stackalloc byte[SnapshotFormat.TrailerBytes];
        SnapshotFormat.EncodeTrailer(expected, blockCount, contentBytes, _hash.GetCurrentHash());
        return trailer.SequenceEqual(expected);
    }
}
