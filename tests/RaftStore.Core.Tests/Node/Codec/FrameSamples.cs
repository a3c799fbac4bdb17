using System.Buffers.Binary;
using System.Text;
using RaftStore.Kv;
using RaftStore.Node.Codec;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;

namespace RaftStore.Node.Tests.Codec;

/// <summary>One frame of every kind, as it stands on the wire.</summary>
internal static class FrameSamples
{
    public static readonly ClusterId Cluster = new(0x1122334455667788);
    public static readonly NodeId From = new(2);
    public static readonly NodeId To = new(1);
    public const long Term = 7;

    public static readonly Configuration Members = new([
        new Member(N1, "n1", "h1:1", "http://c1"),
        new Member(N2, "n2", "h2:2", ""),
    ]);

    public static FrameDecoder Decoder => new(Cluster, To);

    public static EntryBatch Batch(long firstIndex, long term, params string[] payloads) =>
        EntryBatch.Seal(
            new EntryId(firstIndex, term),
            1234,
            EntryKind.Command,
            [.. payloads.Select(text => new ReadOnlyMemory<byte>(Encoding.UTF8.GetBytes(text)))]
        );

    public static IEnumerable<Message> Messages()
    {
        yield return new PreVoteRequest(From, To, Term, new EntryId(5, 6));
        yield return new PreVoteResponse(From, To, Term, true);
        yield return new VoteRequest(From, To, Term, EntryId.Zero);
        yield return new VoteRequest(From, To, Term, new EntryId(5, 6), IsTransfer: true);
        yield return new TimeoutNow(From, To, Term);
        yield return new VoteResponse(From, To, Term, false);
        yield return new AppendEntries(From, To, Term, new EntryId(5, 6), [], 4);
        yield return new AppendEntries(From, To, Term, new EntryId(5, 6), [Batch(6, 6, "a", "bc"), Batch(8, 7, "")], 4);
        yield return new AppendEntriesResponse(From, To, Term, true, 5, 8, EntryId.Zero);
        yield return new AppendEntriesResponse(From, To, Term, false, 9, 0, new EntryId(3, 2));
        yield return new Heartbeat(From, To, Term, 4, 11, -1, 0, 12) { IsCommitStalled = true, LeaderTimeMs = 13 };
        yield return new HeartbeatResponse(From, To, Term, 11, 99, 3);
        yield return new ReadIndexRequest(From, To, Term, new ReadId(77));
        yield return new ReadIndexResponse(From, To, Term, new ReadId(77), -1) { LeaderTimeMs = 13 };
        yield return new InstallSnapshotResponse(From, To, Term, new EntryId(5, 6), 4096) { IsChecking = true };
        yield return new ClusterStatusRequest(From, To, Term, 42);
        yield return new ClusterStatusResponse(From, To, Term, 42, View: null);
        yield return new StateHashReport(
            From,
            To,
            Term,
            new StateHash(3000, "0102030405060708090a0b0c0d0e0f10"),
            WantsResponse: true
        );
        yield return new RoundTripProbe(From, To, Term, 99);
        yield return new RoundTripResponse(From, To, Term, 99, new VoterHealthReport(true, 40, -1, 2, 10_000));
        yield return new AdminRequest(
            From,
            To,
            Term,
            43,
            5000,
            false,
            new MembershipAction(new LearnerAddition("n4", "h4:4", "http://c4", true, N2, 0x1122334455667788))
        );
        yield return new AdminRequest(From, To, Term, 43, 5000, false, new MembershipAction(new LearnerPromotion(N4)));
        yield return new AdminRequest(
            From,
            To,
            Term,
            43,
            5000,
            false,
            new MembershipAction(new MemberRemoval(N4, Force: true))
        );
        yield return new AdminRequest(
            From,
            To,
            Term,
            43,
            5000,
            false,
            new MembershipAction(new MemberUpdate(N4, null, "http://c5", 9))
        );
        yield return new AdminRequest(From, To, Term, 43, 5000, false, new TransferAction(NodeId.None));
        yield return new AdminRequest(From, To, Term, 43, 5000, true, new MembershipAction(new LearnerPromotion(N4)));
        yield return new AdminResponse(From, To, Term, 43, new AdminOutcome(AdminResult.NameOrAddressTaken, N2));
        yield return new AdminResponse(From, To, Term, 43, Outcome: null);
    }

    public static IEnumerable<byte[]> Frames()
    {
        foreach (Message message in Messages())
        {
            yield return Bytes(MessageEncoder.Encode(Cluster, message, out _));
        }

        yield return Bytes(Chunk());
        yield return Bytes(Forward("x", "yz"));
        yield return Bytes(Results());
        yield return Bytes(
            MessageEncoder.Encode(Cluster, new ForwardStatusRequest(From, To, Term, [1000, 1001]), out _)
        );
        yield return Bytes(Results(FrameKind.ForwardQueryResponse));
        yield return Bytes(
            MessageEncoder.Encode(Cluster, new LeaseRequest(From, To, Term, 44, [5, -1], Renews: true), out _)
        );
        yield return Bytes(
            MessageEncoder.Encode(Cluster, new LeaseResponse(From, To, Term, 44, [new(6, 1000), new(-1, 0)]), out _)
        );
        ClusterView view = new(
            true,
            From,
            Term,
            9,
            [
                new ClusterMemberView(
                    Members.Voters[0],
                    IsVoter: true,
                    IsCaughtUp: false,
                    9,
                    8,
                    -1,
                    new SnapshotTransfer(5, 7)
                ),
            ]
        );
        yield return Bytes(MessageEncoder.Encode(Cluster, new ClusterStatusResponse(From, To, Term, 42, view), out _));
    }

    public static PeerFrame Chunk()
    {
        byte[] metadata = SnapshotChunkCodec.EncodeMetadata(
            new SnapshotMetadata(new EntryId(5, 6), 1234, Members, 100)
        );
        return SnapshotChunkCodec.Encode(new FrameEnvelope(Cluster, From, To, Term), metadata, 10, 4, target =>
            target.Fill(0xAB)
        );
    }

    public static PeerFrame Forward(params string[] commands)
    {
        ForwardedCommand[] forwarded =
        [
            .. commands.Select(
                (command, i) => new ForwardedCommand(1000 + (ulong)i, TimeoutMs: 1000, Encoding.UTF8.GetBytes(command))
            ),
        ];
        return ForwardCodec.Encode(new FrameEnvelope(Cluster, From, To, Term), forwarded);
    }

    public static PeerFrame Results(FrameKind kind = FrameKind.ForwardResponse)
    {
        ForwardedResult[] results =
        [
            new(1000, ForwardOutcome.Applied, new KvResult(KvStatus.Done, 12, 3, 0, null)),
            new(1001, ForwardOutcome.NotLeader, default),
        ];
        return ForwardCodec.Encode(new FrameEnvelope(Cluster, From, To, Term), results, kind);
    }

    public static byte[] Bytes(PeerFrame frame)
    {
        byte[] bytes = new byte[frame.LengthBytes];
        frame.Head.Span.CopyTo(bytes);
        int offset = frame.Head.Length;
        foreach (EntryBatch batch in frame.Batches)
        {
            batch.Bytes.Span.CopyTo(bytes.AsSpan(offset));
            offset += batch.LengthBytes;
        }

        return bytes;
    }

    public static PeerChannel ChannelOf(byte[] frame) => FrameKinds.ChannelOf((FrameKind)frame[12])!.Value;

    /// <summary>Corrects head and checksum after a change, so that only the change itself is tested.</summary>
    public static void Reseal(byte[] frame, int headLength)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(frame, (uint)frame.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(frame.AsSpan(4), (uint)headLength);
        BinaryPrimitives.WriteUInt32LittleEndian(frame.AsSpan(8), FrameReader.ChecksumOf(frame.AsSpan(0, headLength)));
    }

    public static int HeadLengthOf(byte[] frame) => (int)BinaryPrimitives.ReadUInt32LittleEndian(frame.AsSpan(4));
}
