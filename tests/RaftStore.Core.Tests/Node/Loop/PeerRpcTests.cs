using RaftStore.Node.Codec;
using RaftStore.Node.Messages;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft.Protocol;

namespace RaftStore.Node.Tests.Loop;

public sealed class PeerRpcTests
{
    private readonly ReplicaCluster _cluster = new(3);
    private readonly TestNode _leader;
    private readonly TestNode _asking;
    private ClusterStatusRequest? _request;

    // The leader gets the request, but its responses are lost.
    public PeerRpcTests()
    {
        _leader = _cluster.RunUntilLeader();
        _asking = _cluster.Followers[0];
        FrameDecoder decoder = new(ReplicaCluster.ClusterId, _leader.Id);
        _cluster.Filter = (from, to, channel, frame) =>
        {
            if (to == _leader.Id && decoder.TryDecode(from, channel, frame, out Message? message) is null)
            {
                _request = message as ClusterStatusRequest ?? _request;
            }

            return frame[12] != (byte)FrameKind.ClusterStatusResponse;
        };
    }

    [Fact]
    public void Request_NoResponse_EndsAtItsDeadline()
    {
        long begunMs = _cluster.NowMs;

        ClusterView view = _cluster.Await(_asking.Replica.DescribeClusterAsync(begunMs + 200));

        Assert.False(view.FromLeader);
        Assert.InRange(_cluster.NowMs - begunMs, 200, 220);
    }

    // Somebody who pretends to be a member must not be able to kill this node's process with it.
    [Fact]
    public void Request_ResponseOfAnotherType_KeepsWaiting()
    {
        ValueTask<ClusterView> call = _asking.Replica.DescribeClusterAsync(_cluster.NowMs + 400);
        _cluster.Settle();

        Respond(new AdminResponse(_leader.Id, _asking.Id, _request!.Term, _request.Id, Outcome: null));
        _cluster.Settle();
        Assert.False(call.IsCompleted);

        _cluster.Filter = null;
        Respond(
            new ClusterStatusResponse(
                _leader.Id,
                _asking.Id,
                _request.Term,
                _request.Id,
                new ClusterView(FromLeader: true, _leader.Id, _request.Term, 0, [])
            )
        );
        _cluster.Settle();
        Assert.True(ReplicaCluster.Result(call).FromLeader);
    }

    private void Respond(Message response) =>
        _cluster.Send(
            response.From,
            response.To,
            PeerChannel.Control,
            MessageEncoder.Encode(ReplicaCluster.ClusterId, response, out _)
        );
}
