using System.Buffers.Binary;
using RaftStore.Node;
using RaftStore.Raft;
using RaftStore.Raft.Log;

namespace RaftStore.Cluster.Tests.Transport;

/// <summary>Frames with a valid length and arbitrary content, because connections look only at the length.</summary>
internal static class TestFrames
{
    /// <summary>
    /// A frame of that many bytes, each of which depends on its position and on <paramref name="mark"/>.
    /// </summary>
    public static byte[] Make(int length, int mark)
    {
        byte[] frame = new byte[length];
        for (int i = 0; i < length; i++)
        {
            frame[i] = unchecked((byte)((i * 31) + (mark * 7)));
        }

        BinaryPrimitives.WriteInt32LittleEndian(frame, length);
        BinaryPrimitives.WriteInt32LittleEndian(frame.AsSpan(4), mark);
        return frame;
    }

    public static int MarkOf(ReadOnlyMemory<byte> frame) => BinaryPrimitives.ReadInt32LittleEndian(frame.Span[4..]);

    /// <summary>True if the frame is one that <see cref="Make"/> made.</summary>
    public static bool IsIntact(ReadOnlyMemory<byte> frame) =>
        frame.Span.SequenceEqual(Make(frame.Length, MarkOf(frame)));

    public static PeerFrame Whole(int length, int mark) => new(Make(length, mark), []);

    /// <summary>A head followed by batches, and the bytes that both have on the wire.</summary>
    public static PeerFrame WithBatches(int batches, int payloadBytes, int mark, out byte[] wire)
    {
        EntryBatch[] sealedBatches =
        [
            .. Enumerable
                .Range(0, batches)
                .Select(i => EntryBatch.Seal(new EntryId(i + 1, 1), 0, EntryKind.Command, [new byte[payloadBytes]])),
        ];
        byte[] head = Make(40, mark);
        BinaryPrimitives.WriteInt32LittleEndian(head, head.Length + sealedBatches.Sum(batch => batch.LengthBytes));
        wire = [.. head, .. sealedBatches.SelectMany(batch => batch.Bytes.ToArray())];
        return new PeerFrame(head, [.. sealedBatches]);
    }
}
