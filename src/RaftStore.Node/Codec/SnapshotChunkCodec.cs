using RaftStore.Node.Messages;

namespace RaftStore.Node.Codec;

/// <summary>Encodes and decodes snapshot chunks. Data is read from the file directly into the frame.</summary>
internal static class SnapshotChunkCodec
{
    private const int FixedBytes = 12;

    /// <summary>Encodes the metadata, which is the same in every chunk of a snapshot.</summary>
    public static byte[] EncodeMetadata(SnapshotMetadata metadata) =>
        ProtobufMessages.Encode(WireRecords.ToRecord(metadata));

    /// <summary>Encodes one chunk.</summary>
    /// <param name="fill">Writes the chunk's data into the frame; called once, on this thread.</param>
    public static PeerFrame Encode(
        FrameEnvelope envelope,
        ReadOnlySpan<byte> metadata,
        long offsetBytes,
        int dataBytes,
        WritePayloadCallback fill
    )
    {
        FrameWriter writer = new(FrameKind.InstallSnapshot, envelope, FixedBytes + metadata.Length + dataBytes);
        writer.Int64(offsetBytes);
        writer.UInt32((uint)metadata.Length);
        metadata.CopyTo(writer.Reserve(metadata.Length));
        fill(writer.Reserve(dataBytes));
        return writer.Finish();
    }

    /// <summary>Decodes the message after the envelope.</summary>
    public static InstallSnapshot? Decode(FrameEnvelope envelope, ref FrameReader reader)
    {
        long offset = reader.Number();
        ReadOnlyMemory<byte> metadataBytes = reader.Bytes(reader.UInt32());
        ReadOnlyMemory<byte> data = reader.Bytes((uint)reader.Remaining);
        if (
            !reader.IsComplete
            || ProtobufMessages.TryParse<SnapshotRecord>(metadataBytes.Span) is not SnapshotRecord record
            || WireRecords.FromRecord(record) is not SnapshotMetadata metadata
        )
        {
            return null;
        }

        bool fits = data.Length > 0 && offset <= metadata.LengthBytes - data.Length;
        return fits ? new InstallSnapshot(envelope.From, envelope.To, envelope.Term, metadata, offset, data) : null;
    }

    /// <summary>A callback that writes data directly into a frame's buffer.</summary>
    public delegate void WritePayloadCallback(Span<byte> target);
}
