using RaftStore.Storage.Files;

namespace RaftStore.Storage.Wal;

/// <summary>Rewrites the last segment of a log, and makes it durable, if it contains bytes that were never recorded as durable.</summary>
/// <remarks>Syncing the bytes that were read would prove nothing. After a failed sync, Linux still shows the written bytes but marks their pages clean. The
/// next sync then succeeds without writing them, and a power failure loses them. Only pages that are written again reach the disk.</remarks>
internal static class TailRewriter
{
    /// <summary>How much is read and written at a time.</summary>
    private const int PieceBytes = 1 << 20;

    /// <summary>Makes the log durable up to its end.</summary>
    /// <param name="noted">How far the log was recorded as durable; that part had been synced.</param>
    /// <param name="end">Where the log was found to end.</param>
    /// <param name="endChain">The checksum of the last record before that.</param>
    /// <exception cref="StorageIoException">The log is not known to be durable: nothing may rely on it.</exception>
    internal static void MakeDurable(IFileSystem files, string directory, LogPosition noted, LogPosition end, uint endChain)
    {
        if (noted == end)
        {
            return;
        }

        // A segment is started only once the previous one is durable, so only the last one is in doubt. It is in doubt as a whole, because a full disk may
        // have lost a write before the one for which it reported an error.
        using (IFile file = files.Open(WalDirectory.SegmentPath(directory, end.Segment), FileOpenMode.ReadWrite))
        {
            Rewrite(file, end.OffsetBytes);
            file.DataSync();
        }

        CheckUnchanged(files, directory, end, endChain);
    }

    private static void Rewrite(IFile file, long endBytes)
    {
        byte[] piece = new byte[Math.Min(PieceBytes, endBytes)];
        for (long offset = 0; offset < endBytes;)
        {
            Span<byte> part = piece.AsSpan(0, (int)Math.Min(piece.Length, endBytes - offset));
            int count = file.Read(offset, part);
            file.Write(offset, part[..count]);
            offset += part.Length;
        }
    }

    /// <summary>Checks that the disk now holds the bytes that the start had read. The system may drop a page that it considers clean at any time, and
    /// then show what the disk had held all along.</summary>
    private static void CheckUnchanged(IFileSystem files, string directory, LogPosition end, uint endChain)
    {
        using SegmentReader reader = new(files, directory, end.Segment);
        LogPosition position = new(end.Segment, SegmentHeader.Bytes);
        bool isWhole = SegmentHeader.TryDecode(reader.Peek(0, SegmentHeader.Bytes), out _, out uint chain, out _);
        while (isWhole && position < end)
        {
            isWhole = RecordReader.Read(reader, position, chain, minEpoch: 0, maxEpoch: uint.MaxValue, wantedAfter: long.MaxValue,
                out ScannedRecord record) == RecordFinding.Record;
            chain = record.Crc;
            position = position with { OffsetBytes = position.OffsetBytes + record.LengthBytes };
        }

        if (!isWhole || position != end || chain != endChain)
        {
            throw new StorageIoException("pread", reader.Path, position.OffsetBytes, Errno.InputOutput,
                "part of the log had never reached the disk and has just disappeared. Start this node again: it recovers from what is left");
        }
    }
}
