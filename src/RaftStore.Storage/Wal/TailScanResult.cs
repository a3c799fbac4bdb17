namespace RaftStore.Storage.Wal;

/// <summary>What a scan found beyond the end of the chain of records.</summary>
/// <param name="ProvenDurable">How far the log is durable, according to the intact records that the scan found.</param>
/// <param name="TornEndBytes">
/// The offset at which the torn write ends. Only records written since the log was last opened count as part of the
/// torn write. If there is no torn write, the offset is where the scan started.
/// </param>
internal readonly record struct TailScanResult(LogPosition ProvenDurable, long TornEndBytes)
{
    private const int WindowBytes = 16 << 10;

    /// <summary>
    /// Searches for intact records after a position. Each record stores its own segment number and offset, so old
    /// records in a recycled segment are not mistaken for current records. A record also stores how far the log was
    /// durable when the record was written. A durable position stays durable, because the log is append-only.
    /// </summary>
    /// <param name="limitBytes">Where to stop searching.</param>
    internal static TailScanResult Collect(SegmentReader reader, long fromBytes, long limitBytes, uint epoch)
    {
        LogPosition proven = new(0, 0);
        long tornEnd = fromBytes;
        long end = Math.Min(limitBytes, reader.LengthBytes) - RecordHeader.Bytes;
        long offset = fromBytes;
        while (offset <= end)
        {
            ReadOnlySpan<byte> window = reader.Peek(
                offset,
                (int)Math.Min(WindowBytes, end + RecordHeader.Bytes - offset)
            );
            if (window.Length > RecordHeader.Bytes && window.IndexOfAnyExcept((byte)0) < 0)
            {
                // Skip a block that holds only zeros, as is common after the end of a log. Read the block's last bytes
                // again, because a record may begin there.
                offset += window.Length - RecordHeader.Bytes;
                continue;
            }

            int position = 0;
            for (; position + RecordHeader.Bytes <= window.Length; position += RecordHeader.Alignment)
            {
                ReadOnlySpan<byte> candidate = window.Slice(position, RecordHeader.Bytes);
                if (
                    RecordHeader.ClaimsPosition(candidate, new LogPosition(reader.Sequence, offset + position))
                    && RecordHeader.TryDecode(candidate, out RecordHeader header, out _)
                )
                {
                    if (header.ProvenDurable > proven)
                    {
                        proven = header.ProvenDurable;
                    }

                    if (header.Epoch == epoch)
                    {
                        tornEnd = Math.Max(tornEnd, offset + position + RecordHeader.RecordBytes(header.BodyBytes));
                    }
                }
            }

            if (position == 0)
            {
                break;
            }

            offset += position;
        }

        return new TailScanResult(proven, Math.Min(tornEnd, Math.Max(reader.LengthBytes, fromBytes)));
    }
}
