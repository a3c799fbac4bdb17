using System.Globalization;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Codec;

/// <summary>
/// Encodes state hash reports: index (i64), lower and upper half of the hash (u64 each), response wanted (u8).
/// </summary>
internal static class StateHashCodec
{
    private const int MessageBytes = 25;

    public static PeerFrame Encode(FrameEnvelope envelope, StateHashReport report)
    {
        UInt128 hash = UInt128.Parse(report.State.Hash, NumberStyles.HexNumber, CultureInfo.InvariantCulture);
        FrameWriter writer = new(FrameKind.StateHash, envelope, MessageBytes);
        writer.Int64(report.State.Index);
        writer.UInt64((ulong)(hash & ulong.MaxValue));
        writer.UInt64((ulong)(hash >> 64));
        writer.Bool(report.WantsResponse);
        return writer.Finish();
    }

    /// <summary>Decodes the message after the envelope. Returns null if the message is malformed.</summary>
    public static StateHashReport? Decode(FrameEnvelope envelope, ref FrameReader reader)
    {
        long index = reader.Number(1);
        ulong lower = reader.UInt64();
        ulong upper = reader.UInt64();
        bool wantsResponse = reader.Bool();
        if (reader.IsBroken)
        {
            return null;
        }

        string hash = new UInt128(upper, lower).ToString("x32", CultureInfo.InvariantCulture);
        return new StateHashReport(
            envelope.From,
            envelope.To,
            envelope.Term,
            new StateHash(index, hash),
            wantsResponse
        );
    }
}
