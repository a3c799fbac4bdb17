using RaftStore.Node.Messages;

namespace RaftStore.Node.Codec;

/// <summary>Encodes the messages about leases in the leader's memory. <c>WIRE.md</c> has their layout.</summary>
internal static class LeaseCodec
{
    public static PeerFrame Encode(FrameEnvelope envelope, LeaseRequest request)
    {
        int messageBytes = sizeof(ulong) + sizeof(bool) + sizeof(uint) + (sizeof(long) * request.Leases.Length);
        FrameWriter writer = new(FrameKind.LeaseRequest, envelope, messageBytes);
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
        int messageBytes = sizeof(ulong) + sizeof(uint) + (2 * sizeof(long) * response.Leases.Length);
        FrameWriter writer = new(FrameKind.LeaseResponse, envelope, messageBytes);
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
            leases[i] = new LeaseTime(LoggedMs: reader.Number(min: -1), RemainingMs: reader.Number());
        }

        return new LeaseResponse(envelope.From, envelope.To, envelope.Term, id, leases);
    }
}
