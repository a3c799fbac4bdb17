using RaftStore.Kv.Commands;
using RaftStore.Node.Codec;
using RaftStore.Node.Tests.Harness;

namespace RaftStore.Node.Tests.Writes;

/// <summary>
/// Forwarded writes that are lost on the way, or whose responses are, when the log cannot tell their outcome.
/// </summary>
public sealed class LostResponseTests
{
    private const int SoonMs = 400;

    [Fact]
    public void Responses_LostWithTheirConnection_AreSentAgainSoon()
    {
        ReplicaCluster cluster = WithoutOrigins();
        (TestNode leader, TestNode follower) = Elect(cluster);
        long proposals = leader.Replica.Counters.Proposals;
        Lose(cluster, FrameKind.ForwardResponse);

        // More than fit into one request.
        ValueTask<ProposalOutcome>[] writes =
        [
            .. Enumerable.Range(0, 500).Select(i => cluster.Write(follower, $"k{i}", "v")),
        ];
        cluster.Run(50);
        cluster.Filter = null;
        Assert.All(writes, write => Assert.False(write.IsCompleted));

        cluster.Run(SoonMs);
        Assert.All(writes, write => Assert.Equal((WriteCertainty.Applied, 1L), CertaintyAndVersion(write)));
        Assert.Equal(proposals + writes.Length, leader.Replica.Counters.Proposals);
    }

    // Defect: the leader encoded gigabytes of results in one iteration, sent no heartbeat meanwhile, and was deposed.
    [Fact]
    public void Results_TooLargeForOneIteration_AreUnknownWithoutBeingSent()
    {
        ReplicaCluster cluster = WithoutOrigins();
        (TestNode leader, TestNode follower) = Elect(cluster);
        cluster.Commit(leader, "large", new string('x', 1 << 20));
        byte[] put = new PutCommand("large"u8, [], wantsPrevious: true) { KeepsValue = true }
            .Encode()
            .ToArray();

        ValueTask<ProposalOutcome>[] writes =
        [
            .. Enumerable
                .Range(0, 200)
                .Select(_ => follower.Replica.WriteAsync(put, cluster.NowMs + ReplicaCluster.WriteTimeoutMs)),
        ];
        cluster.Run(SoonMs);

        Assert.InRange(writes.Count(write => ReplicaCluster.Result(write).Certainty == WriteCertainty.Unknown), 1, 150);
    }

    // Defect: a long result is not kept, so the leader said "unknown" on the other channel while the result was still
    // on its way.
    [Fact]
    public void Result_LongAndSlow_IsStillDelivered()
    {
        ReplicaCluster cluster = WithoutOrigins();
        (TestNode leader, TestNode follower) = Elect(cluster);
        cluster.Commit(leader, "a", new string('x', 10_000));
        List<byte[]> slow = [];
        cluster.Filter = (_, _, _, frame) =>
        {
            bool isHeld = frame[12] == (byte)FrameKind.ForwardResponse;
            slow.AddRange(
                isHeld
                    ?
                    [
                        [.. frame],
                    ]
                    : []
            );
            return !isHeld;
        };

        ValueTask<ProposalOutcome> write = follower.Replica.WriteAsync(
            PutCommand.Encode("a"u8, "v"u8, wantsPrevious: true),
            cluster.NowMs + ReplicaCluster.WriteTimeoutMs
        );
        cluster.Run(SoonMs);
        cluster.Filter = null;
        slow.ForEach(frame => cluster.Replay(leader.Id, follower.Id, PeerChannel.Bulk, frame));

        Assert.Equal(10_000, cluster.Await(write).Result.Previous?.Value.Length);
    }

    [Fact]
    public void Responses_ConnectionHangs_ArriveOnTheHeartbeatsChannel()
    {
        ReplicaCluster cluster = WithoutOrigins();
        (_, TestNode follower) = Elect(cluster);
        Lose(cluster, FrameKind.ForwardResponse);

        ValueTask<ProposalOutcome> write = cluster.Write(follower, "a", "v");
        cluster.Run(SoonMs);

        Assert.Equal((WriteCertainty.Applied, 1L), CertaintyAndVersion(write));
    }

    [Fact]
    public void Write_LostOnItsWayToTheLeader_IsAppliedOnce()
    {
        ReplicaCluster cluster = WithoutOrigins();
        (TestNode leader, TestNode follower) = Elect(cluster);
        byte[]? lost = null;
        cluster.Filter = (_, _, _, frame) =>
        {
            bool isFirst = frame[12] == (byte)FrameKind.ForwardRequest && lost is null;
            lost = isFirst ? [.. frame] : lost;
            return !isFirst;
        };

        ValueTask<ProposalOutcome> write = cluster.Write(follower, "a", "v");
        cluster.Run(SoonMs);
        Assert.Equal((WriteCertainty.Applied, 1L), CertaintyAndVersion(write));

        // It was only late, and its caller already has another response.
        cluster.Replay(follower.Id, leader.Id, PeerChannel.Bulk, lost!);
        cluster.Run(SoonMs);
        Assert.Equal(2, cluster.Await(cluster.Write(follower, "a", "w")).Result.Version);
    }

    [Fact]
    public void Write_FollowerLosesItsLeader_IsUnknownBeforeTheDeadline()
    {
        ReplicaCluster cluster = WithoutOrigins();
        (TestNode leader, TestNode follower) = Elect(cluster);
        cluster.Filter = (from, to, _, _) => from != leader.Id || to != follower.Id;

        ValueTask<ProposalOutcome> write = cluster.Write(follower, "a", "v", timeoutMs: 600_000);
        cluster.Run(3_000);

        ProposalOutcome outcome = ReplicaCluster.Result(write);
        Assert.Equal((WriteCertainty.Unknown, RefusalReason.TimedOut), (outcome.Certainty, outcome.Reason));
        Assert.Equal("v", leader.Get("a"));
    }

    [Fact]
    public void Write_MerelySlow_KeepsWaiting()
    {
        ReplicaCluster cluster = WithoutOrigins();
        (TestNode leader, TestNode follower) = Elect(cluster);
        TestNode other = cluster.Followers.Single(node => node != follower);
        (follower.IsDiskStalled, other.IsDiskStalled) = (true, true);

        ValueTask<ProposalOutcome> write = cluster.Write(follower, "a", "v");
        cluster.Run(700);
        Assert.False(write.IsCompleted);

        (follower.IsDiskStalled, other.IsDiskStalled) = (false, false);
        cluster.Run(100);
        Assert.Equal((WriteCertainty.Applied, 1L), CertaintyAndVersion(write));
        Assert.Equal(leader, cluster.Leader);
    }

    private static ReplicaCluster WithoutOrigins() => new(3, options => options with { RecordsOrigins = false });

    private static (TestNode Leader, TestNode Follower) Elect(ReplicaCluster cluster) =>
        (cluster.RunUntilLeader(), cluster.Followers[0]);

    private static void Lose(ReplicaCluster cluster, FrameKind kind) =>
        cluster.Filter = (_, _, _, frame) => frame[12] != (byte)kind;

    private static (WriteCertainty Certainty, long Version) CertaintyAndVersion(ValueTask<ProposalOutcome> write)
    {
        ProposalOutcome outcome = ReplicaCluster.Result(write);
        return (outcome.Certainty, outcome.Result.Version);
    }
}
