using System.Buffers.Binary;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Codec;

/// <summary>
/// Decodes and validates frames. Every decoded message is well-formed, names the connected peer as its sender, and is
/// addressed to this node. The decoder checks lengths before it allocates, and never throws on bad input.
/// </summary>
/// <param name="cluster">This node's cluster; frames from other clusters are refused.</param>
internal sealed class FrameDecoder(ClusterId cluster, NodeId self)
{
    private const byte BodyVersion = 1;

    // The offsets of the header's fields; WIRE.md shows the layout. The head is everything before the log batches.
    private const int HeadLengthOffset = 4;
    private const int ChecksumOffset = 8;
    private const int KindOffset = 12;
    private const int VersionOffset = 13;
    private const int ReservedOffset = 14;

    /// <summary>The minimum length of a batch of log entries in a frame, in bytes.</summary>
    private const int MinBatchBytes = EntryBatch.HeaderBytes + EntryBatch.EntryHeaderBytes;

    /// <summary>Decodes one frame. The message references the frame's memory.</summary>
    /// <returns>The error, or null if the frame is valid.</returns>
    public string? TryDecode(NodeId peer, PeerChannel channel, ReadOnlyMemory<byte> frame, out Message? message)
    {
        message = null;
        ReadOnlySpan<byte> span = frame.Span;
        if (span.Length < FrameEnvelope.MessageOffset || PeerFrames.PeekLengthBytes(span) != span.Length)
        {
            return $"a frame of {span.Length} bytes states a different length";
        }

        uint headLength = BinaryPrimitives.ReadUInt32LittleEndian(span[HeadLengthOffset..]);
        if (headLength < FrameEnvelope.MessageOffset || headLength > (uint)span.Length)
        {
            return $"a frame of {span.Length} bytes claims a head of {headLength}";
        }

        ReadOnlyMemory<byte> head = frame[..(int)headLength];
        if (BinaryPrimitives.ReadUInt32LittleEndian(span[ChecksumOffset..]) != FrameReader.ChecksumOf(head.Span))
        {
            return "a frame's checksum does not match";
        }

        FrameKind kind = (FrameKind)span[KindOffset];
        if (span[VersionOffset] != BodyVersion || FrameKinds.ChannelOf(kind) is not PeerChannel expected)
        {
            return $"a frame has kind {span[KindOffset]} and version {span[VersionOffset]}, which this version does not know";
        }

        if (BinaryPrimitives.ReadUInt16LittleEndian(span[ReservedOffset..]) != 0)
        {
            return $"a {kind} has reserved bytes that are not zero";
        }

        if (expected != channel)
        {
            return $"a {kind} arrived on the {channel} connection";
        }

        FrameReader reader = new(head[PeerFrames.HeaderBytes..]);
        FrameEnvelope envelope = new(
            new ClusterId(reader.UInt64()),
            new NodeId(reader.UInt32()),
            new NodeId(reader.UInt32()),
            reader.Number()
        );
        if (reader.IsBroken || envelope.Cluster != cluster || envelope.From != peer || envelope.To != self)
        {
            return $"a {kind} of cluster {envelope.Cluster} from {envelope.From} to {envelope.To} came from {peer} to {self} of cluster {cluster}";
        }

        ReadOnlyMemory<byte> tail = frame[(int)headLength..];
        if (!tail.IsEmpty && kind != FrameKind.AppendEntries)
        {
            return $"{tail.Length} bytes follow the head of a {kind}";
        }

        message =
            kind == FrameKind.AppendEntries
                ? DecodeAppend(envelope, ref reader, tail, out string? error)
                : Decode(kind, envelope, ref reader, out error);
        return error;
    }

    private static Message? Decode(FrameKind kind, FrameEnvelope envelope, ref FrameReader reader, out string? error)
    {
        (_, NodeId from, NodeId to, long term) = envelope;

        // Each call of the reader consumes the next field, so the arguments must stay in the order of the wire format.
        Message? message = kind switch
        {
            FrameKind.Heartbeat => new Heartbeat(
                from,
                to,
                term,
                LeaderCommit: reader.Number(),
                ReadRound: reader.Number(),
                EchoedStampMs: reader.Number(min: -1),
                QuorumAgeMs: reader.Number(),
                CommitAtEcho: reader.Number()
            )
            {
                IsCommitStalled = reader.Bool(),
                LeaderTimeMs = reader.Number(),
            },
            FrameKind.HeartbeatResponse => new HeartbeatResponse(
                from,
                to,
                term,
                ReadRound: reader.Number(),
                StampMs: reader.Number(),
                AppliedIndex: reader.Number()
            )
            {
                Capacity = new Capacity(InLog: reader.Bool(), InMemory: reader.Bool()),
                MayLead = reader.Bool(),
            },
            FrameKind.AppendEntriesResponse => new AppendEntriesResponse(
                from,
                to,
                term,
                Success: reader.Bool(),
                PrevLogIndex: reader.Number(),
                MatchIndex: reader.Number(),
                Hint: reader.Entry()
            ),
            FrameKind.ReadIndexRequest => new ReadIndexRequest(from, to, term, new ReadId(reader.Number())),
            FrameKind.ReadIndexResponse => new ReadIndexResponse(
                from,
                to,
                term,
                new ReadId(reader.Number()),
                reader.Number(min: -1)
            )
            {
                LeaderTimeMs = reader.Number(),
            },
            FrameKind.PreVoteRequest => new PreVoteRequest(from, to, term, reader.Entry()),
            FrameKind.PreVoteResponse => new PreVoteResponse(from, to, term, reader.Bool()),
            FrameKind.VoteRequest => new VoteRequest(from, to, term, reader.Entry(), IsTransfer: reader.Bool()),
            FrameKind.VoteResponse => new VoteResponse(from, to, term, reader.Bool()),
            FrameKind.InstallSnapshot => SnapshotChunkCodec.Decode(envelope, ref reader),
            FrameKind.InstallSnapshotResponse => new InstallSnapshotResponse(
                from,
                to,
                term,
                LastIncluded: reader.Entry(),
                NextOffsetBytes: reader.Number()
            )
            {
                IsChecking = reader.Bool(),
            },
            FrameKind.TimeoutNow => new TimeoutNow(from, to, term),
            FrameKind.RoundTripProbe => new RoundTripProbe(from, to, term, reader.Number()),
            FrameKind.RoundTripResponse => DecodeRoundTripResponse(envelope, ref reader),
            FrameKind.ForwardRequest => ForwardCodec.DecodeRequest(envelope, ref reader),
            FrameKind.ForwardResponse or FrameKind.ForwardQueryResponse => ForwardCodec.DecodeResponse(
                envelope,
                ref reader
            ),
            FrameKind.ForwardStatusRequest => ForwardCodec.DecodeQuery(envelope, ref reader),
            FrameKind.StateHash => StateHashCodec.Decode(envelope, ref reader),
            FrameKind.LeaseRequest => LeaseCodec.DecodeRequest(envelope, ref reader),
            FrameKind.LeaseResponse => LeaseCodec.DecodeResponse(envelope, ref reader),
            FrameKind.ClusterStatusRequest => DecodeStatusRequest(envelope, ref reader),
            FrameKind.ClusterStatusResponse => DecodeStatusResponse(envelope, ref reader),
            FrameKind.AdminRequest => AdminCodec.FromRequest(envelope, reader.Bytes((uint)reader.Remaining)),
            FrameKind.AdminResponse => AdminCodec.FromResponse(envelope, reader.Bytes((uint)reader.Remaining)),
            _ => null,
        };
        bool isValid = message is not null && reader.IsComplete;
        error = isValid ? null : $"a {kind} is malformed";
        return isValid ? message : null;
    }

    private static AppendEntries? DecodeAppend(
        FrameEnvelope envelope,
        ref FrameReader reader,
        ReadOnlyMemory<byte> tail,
        out string? error
    )
    {
        EntryId previous = reader.Entry();
        long leaderCommit = reader.Number();
        uint count = reader.UInt32();
        if (!reader.IsComplete || count > (uint)(tail.Length / MinBatchBytes))
        {
            error = $"an AppendEntries of {count} batches in {tail.Length} bytes is malformed";
            return null;
        }

        ImmutableArray<EntryBatch> batches = DecodeBatches(envelope.Term, previous, (int)count, tail, out error);
        return error is null
            ? new AppendEntries(envelope.From, envelope.To, envelope.Term, previous, batches, leaderCommit)
            : null;
    }

    private static ImmutableArray<EntryBatch> DecodeBatches(
        long term,
        EntryId previous,
        int count,
        ReadOnlyMemory<byte> tail,
        out string? error
    )
    {
        error = null;
        ImmutableArray<EntryBatch>.Builder batches = ImmutableArray.CreateBuilder<EntryBatch>(count);
        while (batches.Count < count)
        {
            int length = EntryBatch.PeekLengthBytes(tail.Span);
            if (length < 0 || length > tail.Length)
            {
                error = $"batch {batches.Count} of {count} is longer than the {tail.Length} bytes that are left";
                return default;
            }

            if (EntryBatch.TryDecode(tail[..length], out error) is not EntryBatch batch)
            {
                return default;
            }

            if (
                batch.FirstIndex != previous.Index + 1
                || batch.Term < previous.Term
                || batch.Term > term
                || batch.LastIndex > FrameReader.MaxNumber
                || batch.ClusterTimeMs > FrameReader.MaxNumber
            )
            {
                error = $"the batch {batch} cannot follow {previous} in a message of term {term}";
                return default;
            }

            batches.Add(batch);
            previous = batch.Last;
            tail = tail[length..];
        }

        error = tail.IsEmpty ? null : $"{tail.Length} bytes follow the last of {count} batches";
        return batches.MoveToImmutable();
    }

    private static RoundTripResponse DecodeRoundTripResponse(FrameEnvelope envelope, ref FrameReader reader)
    {
        long stampMs = reader.Number();
        VoterHealthReport report = new(
            IsHealthy: reader.Bool(),
            RoundTripMs: reader.Number(min: -1),
            BaselineMs: reader.Number(min: -1),
            ReachedVoters: reader.Number(),
            ReturnDelayMs: reader.Number()
        );
        ImmutableArray<NodeId>.Builder silent = ImmutableArray.CreateBuilder<NodeId>(initialCapacity: 0);
        while (!reader.IsBroken && reader.Remaining > 0 && silent.Count < ConfigurationCodec.MaxMembers)
        {
            silent.Add(new NodeId(reader.UInt32()));
        }

        return new RoundTripResponse(envelope.From, envelope.To, envelope.Term, stampMs, report)
        {
            SilentMembers = silent.ToImmutable(),
        };
    }

    private static ClusterStatusRequest? DecodeStatusRequest(FrameEnvelope envelope, ref FrameReader reader)
    {
        ReadOnlyMemory<byte> bytes = reader.Bytes((uint)reader.Remaining);
        return ProtobufMessages.TryParse<ClusterStatusRequestRecord>(bytes.Span) is { } record
            ? new ClusterStatusRequest(envelope.From, envelope.To, envelope.Term, record.RequestId)
            : null;
    }

    private static ClusterStatusResponse? DecodeStatusResponse(FrameEnvelope envelope, ref FrameReader reader)
    {
        ReadOnlyMemory<byte> bytes = reader.Bytes((uint)reader.Remaining);
        if (
            !ProtobufMessages.HasAtMost(
                ConfigurationCodec.MaxMembers,
                ClusterStatusResponseRecord.MembersField,
                bytes.Span
            ) || ProtobufMessages.TryParse<ClusterStatusResponseRecord>(bytes.Span) is not { } record
        )
        {
            return null;
        }

        ClusterStatusResponse response = new(envelope.From, envelope.To, envelope.Term, record.RequestId, View: null)
        {
            MaxRulesVersion = (RulesVersion)record.MaxRulesVersion,
            MemoryQuotaBytes = record.MemoryQuotaBytes,
            DiskQuotaBytes = record.DiskQuotaBytes,
            NeededSnapshotIndex = record.NeededSnapshotIndex,
            UsedBytes = record.UsedBytes,
        };
        if (!record.IsLeader)
        {
            return response;
        }

        if (
            record.CommitIndex is < 0 or > FrameReader.MaxNumber
            || WireRecords.FromRecords(record.Members) is not IReadOnlyList<ClusterMemberView> members
        )
        {
            return null;
        }

        ClusterView view = new(FromLeader: true, envelope.From, envelope.Term, record.CommitIndex, members);
        return response with { View = view };
    }
}
