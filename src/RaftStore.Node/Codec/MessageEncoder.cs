using RaftStore.Node.Messages;

namespace RaftStore.Node.Codec;

/// <summary>
/// Encodes messages into frames. Forwarded commands, their results and snapshot chunks have their own encoders.
/// </summary>
internal static class MessageEncoder
{
    // The sizes of the fields. Each encoder adds up the fields that it writes.
    private const int NumberBytes = sizeof(long);
    private const int EntryIdBytes = 2 * NumberBytes;
    private const int BoolBytes = 1;

    /// <summary>Encodes a message, and returns the channel on which to send it.</summary>
    public static PeerFrame Encode(ClusterId cluster, Message message, out PeerChannel channel)
    {
        FrameEnvelope envelope = new(cluster, message.From, message.To, message.Term);
        channel = message is AppendEntries or ForwardStatusRequest ? PeerChannel.Bulk : PeerChannel.Control;
        return message switch
        {
            AppendEntries append => Encode(envelope, append),
            AppendEntriesResponse response => Encode(envelope, response),
            Heartbeat heartbeat => Encode(envelope, heartbeat),
            HeartbeatResponse response => Encode(envelope, response),
            ReadIndexRequest request => EncodeNumbers(FrameKind.ReadIndexRequest, envelope, request.Id.Value),
            ReadIndexResponse response => EncodeNumbers(
                FrameKind.ReadIndexResponse,
                envelope,
                response.Id.Value,
                response.Index,
                response.LeaderTimeMs
            ),
            PreVoteRequest request => EncodeNumbers(
                FrameKind.PreVoteRequest,
                envelope,
                request.LastLog.Index,
                request.LastLog.Term
            ),
            PreVoteResponse response => EncodeVote(FrameKind.PreVoteResponse, envelope, response.VoteGranted),
            VoteRequest request => Encode(envelope, request),
            VoteResponse response => EncodeVote(FrameKind.VoteResponse, envelope, response.VoteGranted),
            InstallSnapshotResponse response => Encode(envelope, response),
            TimeoutNow => EncodeNumbers(FrameKind.TimeoutNow, envelope),
            RoundTripProbe probe => EncodeNumbers(FrameKind.RoundTripProbe, envelope, probe.StampMs),
            RoundTripResponse response => Encode(envelope, response),
            ClusterStatusRequest request => EncodeRecord(
                FrameKind.ClusterStatusRequest,
                envelope,
                new ClusterStatusRequestRecord { RequestId = request.Id }
            ),
            ClusterStatusResponse response => EncodeRecord(
                FrameKind.ClusterStatusResponse,
                envelope,
                ToRecord(response)
            ),
            AdminRequest request => EncodeRecord(FrameKind.AdminRequest, envelope, AdminCodec.ToRecord(request)),
            AdminResponse response => EncodeRecord(FrameKind.AdminResponse, envelope, AdminCodec.ToRecord(response)),
            ForwardStatusRequest query => ForwardCodec.Encode(envelope, query),
            StateHashReport report => StateHashCodec.Encode(envelope, report),
            LeaseRequest request => LeaseCodec.Encode(envelope, request),
            LeaseResponse response => LeaseCodec.Encode(envelope, response),
            _ => throw new NotSupportedException($"Unknown message {message.GetType().Name}."),
        };
    }

    private static PeerFrame Encode(FrameEnvelope envelope, AppendEntries append)
    {
        FrameWriter writer = new(FrameKind.AppendEntries, envelope, EntryIdBytes + NumberBytes + sizeof(uint));
        writer.Entry(append.PrevLog);
        writer.Int64(append.LeaderCommit);
        writer.UInt32((uint)append.Batches.Length);
        return writer.Finish(append.Batches);
    }

    private static PeerFrame Encode(FrameEnvelope envelope, AppendEntriesResponse response)
    {
        FrameWriter writer = new(
            FrameKind.AppendEntriesResponse,
            envelope,
            BoolBytes + (2 * NumberBytes) + EntryIdBytes
        );
        writer.Bool(response.Success);
        writer.Int64(response.PrevLogIndex);
        writer.Int64(response.MatchIndex);
        writer.Entry(response.Hint);
        return writer.Finish();
    }

    private static PeerFrame Encode(FrameEnvelope envelope, Heartbeat heartbeat)
    {
        FrameWriter writer = new(FrameKind.Heartbeat, envelope, (6 * NumberBytes) + BoolBytes);
        writer.Int64(heartbeat.LeaderCommit);
        writer.Int64(heartbeat.ReadRound);
        writer.Int64(heartbeat.EchoedStampMs);
        writer.Int64(heartbeat.QuorumAgeMs);
        writer.Int64(heartbeat.CommitAtEcho);
        writer.Bool(heartbeat.IsCommitStalled);
        writer.Int64(heartbeat.LeaderTimeMs);
        return writer.Finish();
    }

    private static PeerFrame Encode(FrameEnvelope envelope, HeartbeatResponse response)
    {
        FrameWriter writer = new(FrameKind.HeartbeatResponse, envelope, (3 * NumberBytes) + (3 * BoolBytes));
        writer.Int64(response.ReadRound);
        writer.Int64(response.StampMs);
        writer.Int64(response.AppliedIndex);
        writer.Bool(response.Capacity.InLog);
        writer.Bool(response.Capacity.InMemory);
        writer.Bool(response.MayLead);
        return writer.Finish();
    }

    private static PeerFrame Encode(FrameEnvelope envelope, InstallSnapshotResponse response)
    {
        FrameWriter writer = new(FrameKind.InstallSnapshotResponse, envelope, EntryIdBytes + NumberBytes + BoolBytes);
        writer.Entry(response.LastIncluded);
        writer.Int64(response.NextOffsetBytes);
        writer.Bool(response.IsChecking);
        return writer.Finish();
    }

    private static PeerFrame Encode(FrameEnvelope envelope, RoundTripResponse response)
    {
        FrameWriter writer = new(
            FrameKind.RoundTripResponse,
            envelope,
            (5 * NumberBytes) + BoolBytes + (sizeof(uint) * response.SilentMembers.Length)
        );
        writer.Int64(response.StampMs);
        writer.Bool(response.Report.IsHealthy);
        writer.Int64(response.Report.RoundTripMs);
        writer.Int64(response.Report.BaselineMs);
        writer.Int64(response.Report.ReachedVoters);
        writer.Int64(response.Report.ReturnDelayMs);
        foreach (NodeId member in response.SilentMembers)
        {
            writer.UInt32(member.Value);
        }

        return writer.Finish();
    }

    private static PeerFrame Encode(FrameEnvelope envelope, VoteRequest request)
    {
        FrameWriter writer = new(FrameKind.VoteRequest, envelope, EntryIdBytes + BoolBytes);
        writer.Entry(request.LastLog);
        writer.Bool(request.IsTransfer);
        return writer.Finish();
    }

    private static PeerFrame EncodeNumbers(FrameKind kind, FrameEnvelope envelope, params ReadOnlySpan<long> numbers)
    {
        FrameWriter writer = new(kind, envelope, numbers.Length * NumberBytes);
        foreach (long number in numbers)
        {
            writer.Int64(number);
        }

        return writer.Finish();
    }

    private static PeerFrame EncodeVote(FrameKind kind, FrameEnvelope envelope, bool voteGranted)
    {
        FrameWriter writer = new(kind, envelope, BoolBytes);
        writer.Bool(voteGranted);
        return writer.Finish();
    }

    private static PeerFrame EncodeRecord<T>(FrameKind kind, FrameEnvelope envelope, T record)
        where T : class
    {
        byte[] message = ProtobufMessages.Encode(record);
        FrameWriter writer = new(kind, envelope, message.Length);
        message.CopyTo(writer.Reserve(message.Length));
        return writer.Finish();
    }

    private static ClusterStatusResponseRecord ToRecord(ClusterStatusResponse response) =>
        new()
        {
            RequestId = response.Id,
            MaxRulesVersion = (int)response.MaxRulesVersion,
            MemoryQuotaBytes = response.MemoryQuotaBytes,
            DiskQuotaBytes = response.DiskQuotaBytes,
            NeededSnapshotIndex = response.NeededSnapshotIndex,
            UsedBytes = response.UsedBytes,
            IsLeader = response.View is not null,
            CommitIndex = response.View?.CommitIndex ?? 0,
            Members = [.. (response.View?.Members ?? []).Select(WireRecords.ToRecord)],
        };
}
