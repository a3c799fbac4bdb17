using System.Security.Cryptography;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Snapshots;

/// <summary>A snapshot file inside a file that etcd's client has saved. It holds what etcd's database lacks.</summary>
/// <remarks>The snapshot and the final SHA-256 hash each begin at a multiple of 512 bytes. etcd's client uses the
/// alignment to check that the file is complete.
/// <code>etcd's database | snapshot | fewer than 512 zeros | i64 snapshot's length | u64 magic "SNAPPAD1" | SHA-256 of
/// all preceding bytes</code></remarks>
public static class EmbeddedSnapshot
{
    /// <summary>The magic number of etcd's database, at offset 16.</summary>
    public const uint DatabaseMagic = 0xED0CDAED;

    private const int UnitBytes = 512;
    private const int EndBytes = 2 * sizeof(long);
    private const ulong Magic = 0x31444150_50414E53;

    /// <summary>Builds the padding that goes between the snapshot and the file's final SHA-256 hash.</summary>
    /// <param name="snapshotBytes">The snapshot's length.</param>
    public static byte[] PaddingAfter(long snapshotBytes)
    {
        byte[] padding = new byte[EndBytes + ((UnitBytes - ((snapshotBytes + EndBytes) % UnitBytes)) % UnitBytes)];
        BinaryPrimitives.WriteInt64LittleEndian(padding.AsSpan(padding.Length - EndBytes), snapshotBytes);
        BinaryPrimitives.WriteUInt64LittleEndian(padding.AsSpan(padding.Length - sizeof(ulong)), Magic);
        return padding;
    }

    /// <summary>True if the file has an embedded snapshot.</summary>
    /// <exception cref="StorageIoException">The file cannot be read.</exception>
    public static bool IsIn(IFileSystem files, string path)
    {
        using IFile file = files.Open(path, FileOpenMode.Read);
        return HasHash(file) && Find(file).Start > 0;
    }

    /// <summary>
    /// True if the file's length shows that it ends with a SHA-256. etcd's tools decide in the same way.
    /// </summary>
    internal static bool HasHash(IReadableFile file) => file.LengthBytes % UnitBytes == SnapshotFormat.HashBytes;

    /// <summary>True if the file ends with the SHA-256 of the rest.</summary>
    /// <param name="progress">Receives the length of each piece that was read.</param>
    internal static bool HashMatches(IReadableFile file, Action<int>? progress)
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] piece = new byte[SnapshotFormat.MaxBlockBytes];
        long hashAt = file.LengthBytes - SnapshotFormat.HashBytes;
        for (long offset = 0; offset < hashAt; offset += piece.Length)
        {
            int count = file.Read(offset, piece.AsSpan(0, (int)Math.Min(piece.Length, hashAt - offset)));
            hash.AppendData(piece, 0, count);
            progress?.Invoke(count);
        }

        return piece.AsSpan(0, file.Read(hashAt, piece)).SequenceEqual(hash.GetHashAndReset());
    }

    /// <summary>
    /// Finds the snapshot's byte range in a file. The range is the whole file, except in a backup from
    /// <c>etcdctl snapshot save</c>.
    /// </summary>
    internal static (long Start, long End) Find(IReadableFile file)
    {
        Span<byte> end = stackalloc byte[EndBytes];
        long endAt = file.LengthBytes - SnapshotFormat.HashBytes - EndBytes;
        bool isPadded =
            endAt >= 0
            && file.Read(endAt, end) == EndBytes
            && BinaryPrimitives.ReadUInt64LittleEndian(end[sizeof(long)..]) == Magic;
        long length = BinaryPrimitives.ReadInt64LittleEndian(end);
        if (!isPadded || length < 0 || length > endAt)
        {
            return (0, file.LengthBytes);
        }

        long start = (endAt - length) / UnitBytes * UnitBytes;
        return (start, start + length);
    }
}
