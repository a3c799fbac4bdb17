using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;

namespace RaftStore.Storage.Wal;

/// <summary>
/// Rewrites and syncs the log's last segment if that segment has bytes beyond the recorded durable end.
/// </summary>
/// <remarks>
/// A sync alone may not make the segment durable. After a failed sync, Linux keeps the unwritten pages in its cache but
/// marks them clean. A later sync skips these pages and reports success, although a power failure would still lose
/// them. A page that is wrongly marked clean reaches the disk only if it is written again.
/// </remarks>
internal static class LogTailRewriter
{
    /// <summary>How much is read and written at a time.</summary>
    private const int PieceBytes = 1 << 20;

    /// <summary>Makes the log durable up to its end.</summary>
    /// <param name="noted">The recorded durable end. Everything before this position was synced.</param>
    /// <param name="end">The end of the log, as found by the scan.</param>
    /// <param name="endChain">The checksum of the last record before the end of the log.</param>
    /// <exception cref="StorageIoException">The log could not be made durable, and must not be used.</exception>
    internal static void MakeDurable(
        IFileSystem files,
        string directory,
        LogPosition noted,
        LogPosition end,
        uint endChain,
        DataKeys keys
    )
    {
        if (noted == end)
        {
            return;
        }

        // A segment is started only once the previous segment is durable, so only the last segment can have unsynced
        // data. Rewrite the whole segment, because a full disk may have silently lost a write before it reported an
        // error.
        using (IFile file = files.Open(WalDirectory.SegmentPath(directory, end.Segment), FileOpenMode.ReadWrite))
        {
            Rewrite(file, end.OffsetBytes);
            file.DataSync();
        }

        CheckUnchanged(files, directory, end, endChain, keys);
    }

    private static void Rewrite(IFile file, long endBytes)
    {
        byte[] piece = new byte[Math.Min(PieceBytes, endBytes)];
        long offset = 0;
        while (offset < endBytes)
        {
            Span<byte> part = piece.AsSpan(0, (int)Math.Min(piece.Length, endBytes - offset));
            int count = file.Read(offset, part);
            file.Write(offset, part[..count]);
            offset += part.Length;
        }
    }

    /// <summary>
    /// Checks that the disk now holds the bytes that were read at startup. The kernel may evict a page that it
    /// considers clean at any time, and later reads then return the older bytes from the disk.
    /// </summary>
    private static void CheckUnchanged(
        IFileSystem files,
        string directory,
        LogPosition end,
        uint endChain,
        DataKeys keys
    )
    {
        using SegmentReader reader = new(files, directory, end.Segment, keys);
        LogPosition position = new(end.Segment, SegmentHeader.Bytes);
        bool isWhole = SegmentHeader.TryDecode(reader.Peek(0, SegmentHeader.Bytes), out _, out uint chain, out _);
        while (isWhole && position < end)
        {
            isWhole =
                RecordReader.Read(
                    reader,
                    position,
                    chain,
                    minEpoch: 0,
                    maxEpoch: uint.MaxValue,
                    wantedAfter: long.MaxValue,
                    out ScannedRecord record
                ) == RecordScanResult.Record;
            chain = record.Crc;
            position = position with { OffsetBytes = position.OffsetBytes + record.LengthBytes };
        }

        if (!isWhole || position != end || chain != endChain)
        {
            throw new StorageIoException(
                "pread",
                reader.Path,
                position.OffsetBytes,
                Errno.InputOutput,
                "part of the log had never reached the disk and has just disappeared. Start this node again: it recovers from what is left"
            );
        }
    }
}
