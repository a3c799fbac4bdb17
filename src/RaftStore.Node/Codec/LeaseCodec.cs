using RaftStore.Node.Messages;

namespace RaftStore.Node.Codec;

/// <summary>Encodes the messages about leases in the leader's memory. <c>WIRE.md</c> has their layout.</summary>
internal static class LeaseCodec
{
    public static PeerFrame Encode(FrameEnvelope envelope, LeaseRequest request)
    {
        FrameWriter writer = new(FrameKind.LeaseRequest, envelope, 13 + (8 * request.Leases.Length));
        writer.UInt64(request.Id);
        writer.Bool(request.Renews);
        writer.UInt32((uint)request.Leases.Length);
        foreach (long lease in request.Leases)
        {
            writer.Int64(lease);
        }

        return writer.Finish();
    }

    public static PeerFrame Encode(FrameEnvelope envelope, LeaseResponse response)
    {
        FrameWriter writer = new(FrameKind.LeaseResponse, envelope, 12 + (16 * response.Leases.Length));
        writer.UInt64(response.Id);
        writer.UInt32((uint)response.Leases.Length);
        foreach (LeaseTime lease in response.Leases)
        {
            writer.Int64(lease.LoggedMs);
            writer.Int64(lease.RemainingMs);
        }

        return writer.Finish();
    }

    /// <summary>Decodes the message after the envelope. Returns null if it has no lease, or too many.</summary>
    public static LeaseRequest? DecodeRequest(FrameEnvelope envelope, ref FrameReader reader)
    {
        ulong id = reader.UInt64();
        bool renews = reader.Bool();
        uint count = reader.UInt32();
        if (count is 0 or > RenewLeasesCommand.MaxCount)
        {
            return null;
        }

        long[] leases = new long[count];
        for (int i = 0; i < leases.Length; i++)
        {
            leases[i] = unchecked((long)reader.UInt64());
        }

        return new LeaseRequest(envelope.From, envelope.To, envelope.Term, id, leases, renews);
    }

    /// <summary>Decodes the message after the envelope. Returns null if it has too many leases.</summary>
    public static LeaseResponse? DecodeResponse(FrameEnvelope envelope, ref FrameReader reader)
    {
        ulong id = reader.UInt64();
        uint count = reader.UInt32();
        if (count > RenewLeasesCommand.MaxCount)
        {
            return null;
        }

        LeaseTime[] leases = new LeaseTime[count];
        for (int i = 0; i < leases.Length; i++)
        {
            leases[i] = new LeaseTime(reader.Number(-1), reader.Number());
        }

        return new LeaseResponse(envelope.From, envelope.To, envelope.Term, id, leases);
    }
}
