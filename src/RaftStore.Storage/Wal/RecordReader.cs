namespace RaftStore.Storage.Wal;

/// <summary>An intact record.</summary>
/// <param name="Header">The record's header.</param>
/// <param name="Crc">The header's checksum, which the next record is chained to.</param>
/// <param name="Entries">The range of entries, if the record holds a batch.</param>
/// <param name="Batch">The batch, if the caller asked to keep it.</param>
/// <param name="EntryId">The entry id that the record contains, if the record truncates or resets the log.</param>
internal readonly record struct ScannedRecord(
    RecordHeader Header,
    uint Crc,
    EntryRange Entries,
    EntryBatch? Batch,
    EntryId EntryId
)
{
    /// <summary>The distance from the start of this record to the next record.</summary>
    internal long LengthBytes => RecordHeader.RecordBytes(Header.BodyBytes);
}

/// <summary>Reads a position in a segment and classifies what is there.</summary>
internal static class RecordReader
{
    /// <summary>Reads the record at a position.</summary>
    /// <param name="reader">The segment.</param>
    /// <param name="position">The position at which the next record is expected.</param>
    /// <param name="chain">The checksum that the record must be chained to.</param>
    /// <param name="minEpoch">The epoch of the previous record.</param>
    /// <param name="maxEpoch">The epoch of the last process that wrote to the log.</param>
    /// <param name="wantedAfter">Batches that end at or before this index are validated and then discarded.</param>
    /// <param name="record">Receives the record, if an intact record was found.</param>
    internal static RecordScanResult Read(
        SegmentReader reader,
        LogPosition position,
        uint chain,
        uint minEpoch,
        uint maxEpoch,
        long wantedAfter,
        out ScannedRecord record
    )
    {
        record = default;
        ReadOnlySpan<byte> source = reader.Peek(position.OffsetBytes, RecordHeader.Bytes);
        if (source.Length < RecordHeader.Bytes || source.IndexOfAnyExcept((byte)0) < 0)
        {
            return RecordScanResult.Nothing;
        }

        if (!RecordHeader.TryDecode(source, out RecordHeader header, out uint crc))
        {
            // A recycled file is full of old bytes. They count as a damaged header only if they still name this
            // position and the last writer's epoch.
            bool isFromLastEpoch =
                RecordHeader.ClaimsPosition(source, position) && RecordHeader.ClaimedEpoch(source) == maxEpoch;
            return isFromLastEpoch ? RecordScanResult.DamagedHeader : RecordScanResult.Stale;
        }

        if (header.Position != position || header.Chain != chain || header.Epoch < minEpoch)
        {
            return RecordScanResult.Stale;
        }

        bool isValid =
            header.Epoch <= maxEpoch
            && header.CommitIndex >= 0
            && header.ProvenDurable <= position
            && header.Kind switch
            {
                RecordKind.Batch => IsBatchLength(header.BodyBytes),
                RecordKind.EncryptedBatch => IsBatchLength((long)header.BodyBytes - RecordCipher.OverheadBytes),
                RecordKind.Truncate or RecordKind.Reset => header.BodyBytes == RecordHeader.EntryIdBytes,
                _ => false,
            };
        if (!isValid)
        {
            return RecordScanResult.Unknown;
        }

        // The length has now been validated, so it is safe to allocate.
        ReadOnlySpan<byte> body = reader.PeekAll(position.OffsetBytes + RecordHeader.Bytes, (int)header.BodyBytes);
        if (body.Length < header.BodyBytes)
        {
            return RecordScanResult.DamagedBody;
        }

        return header.Kind switch
        {
            RecordKind.Batch => ReadBatch(body, header, crc, wantedAfter, out record),
            RecordKind.EncryptedBatch => ReadEncryptedBatch(reader, body, header, crc, wantedAfter, out record),
            _ => ReadEntryId(body, header, crc, out record),
        };
    }

    private static bool IsBatchLength(long bytes) =>
        bytes is >= EntryBatch.HeaderBytes + EntryBatch.EntryHeaderBytes and <= EntryBatch.MaxLengthBytes;

    /// <summary>
    /// Verifies and decrypts a batch. If the checksum of the ciphertext matches, the record was written completely, so
    /// a failure to decrypt it is not a torn write.
    /// </summary>
    private static RecordScanResult ReadEncryptedBatch(
        SegmentReader reader,
        ReadOnlySpan<byte> body,
        RecordHeader header,
        uint crc,
        long wantedAfter,
        out ScannedRecord record
    )
    {
        record = default;
        if (Crc32C.Compute(body) != header.BodyCrc)
        {
            return RecordScanResult.DamagedBody;
        }

        if (
            !EntryBatch.TryCopy(
                reader.Cipher.Decrypt(header, body, reader.Path),
                wantedAfter,
                out EntryRange entries,
                out EntryBatch? batch
            )
        )
        {
            return RecordScanResult.NotAuthentic;
        }

        record = new ScannedRecord(header with { Kind = RecordKind.Batch }, crc, entries, batch, default);
        return RecordScanResult.Record;
    }

    private static RecordScanResult ReadBatch(
        ReadOnlySpan<byte> body,
        RecordHeader header,
        uint crc,
        long wantedAfter,
        out ScannedRecord record
    )
    {
        record = default;

        // A batch begins with its own CRC, which the header repeats.
        if (BinaryPrimitives.ReadUInt32LittleEndian(body) != header.BodyCrc)
        {
            return RecordScanResult.DamagedBody;
        }

        if (!EntryBatch.TryCopy(body, wantedAfter, out EntryRange entries, out EntryBatch? batch))
        {
            // If the CRC matches, the batch is intact, but this version cannot decode it.
            return Crc32C.Compute(body[sizeof(uint)..]) == header.BodyCrc
                ? RecordScanResult.Unknown
                : RecordScanResult.DamagedBody;
        }

        record = new ScannedRecord(header, crc, entries, batch, default);
        return RecordScanResult.Record;
    }

    private static RecordScanResult ReadEntryId(
        ReadOnlySpan<byte> body,
        RecordHeader header,
        uint crc,
        out ScannedRecord record
    )
    {
        record = default;
        if (Crc32C.Compute(body) != header.BodyCrc)
        {
            return RecordScanResult.DamagedBody;
        }

        record = new ScannedRecord(header, crc, Entries: default, Batch: null, RecordHeader.DecodeEntryId(body));
        return RecordScanResult.Record;
    }
}
