using RaftStore.Node.Codec;
using RaftStore.Node.Messages;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;

namespace RaftStore.Node.Tests.Writes;

/// <summary>Nodes with a wrong idea of who leads.</summary>
public sealed class StaleHintTests
{
    private const byte ForwardRequest = (byte)FrameKind.ForwardRequest;
    private const byte ForwardResponse = (byte)FrameKind.ForwardResponse;
    private const int KindOffset = 12;

    [Fact]
    public void ForwardedWrite_ToANonLeader_IsNotForwardedAgain()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode mistaken = cluster.Followers[0];
        TestNode asked = cluster.Followers[1];
        long commitIndex = leader.Status.CommitIndex;
        List<(NodeId From, NodeId To, byte Kind)> sent = [];
        cluster.Filter = (from, to, _, frame) =>
        {
            if (frame[KindOffset] is ForwardRequest or ForwardResponse)
            {
                sent.Add((from, to, frame[KindOffset]));
            }

            return true;
        };
        ForwardedCommand command = new(Id: 1, TimeoutMs: 10_000, ReplicaCluster.Put("a", "1"));
        FrameEnvelope envelope = new(ReplicaCluster.ClusterId, mistaken.Id, asked.Id, asked.Status.Term);

        Assert.Null(
            asked.Replica.Receive(
                mistaken.Id,
                PeerChannel.Bulk,
                Codec.FrameSamples.Bytes(ForwardCodec.Encode(envelope, [command]))
            )
        );
        cluster.Run(2000);

        // It does not refuse the write either: this node never led that term, so it cannot know whether another copy
        // was applied.
        Assert.Empty(sent);
        Assert.Equal((0, commitIndex), (asked.Replica.Waiters, leader.Status.CommitIndex));
        Assert.Null(leader.Get("a"));
    }

    // It refuses and stays leader. A follower that asked it again at once would keep both busy until the deadline.
    [Fact]
    public void Write_RepeatedlyRefusedByTheLeader_IsRetriedWithPauses()
    {
        ReplicaCluster cluster = new(3);
        TestNode leader = cluster.RunUntilLeader();
        TestNode follower = cluster.Followers[0];
        int asked = 0;
        cluster.Filter = (_, _, _, frame) =>
        {
            asked += frame[KindOffset] == ForwardRequest ? 1 : 0;
            return true;
        };
        leader.Replica.BeginShutdown();

        ProposalOutcome outcome = cluster.Await(cluster.Write(follower, "a", "1", timeoutMs: 2000));

        Assert.Equal(WriteCertainty.NotApplied, outcome.Certainty);
        Assert.InRange(asked, 2, 2000 / 40);
        Assert.Null(leader.Get("a"));
    }
}
