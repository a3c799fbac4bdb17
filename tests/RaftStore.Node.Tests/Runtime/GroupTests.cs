using RaftStore.Kv;
using RaftStore.Kv.Reads;
using RaftStore.Node.Runtime;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;

namespace RaftStore.Node.Tests.Runtime;

/// <summary>Two Raft groups in the same processes. They share only the transport, which routes each frame by its group.</summary>
public sealed class GroupTests
{
    private static readonly GroupId[] Groups = [GroupId.First, new GroupId(7)];

    private readonly GroupCluster _cluster = new(processes: 2);

    public GroupTests()
    {
        foreach (GroupId group in Groups)
        {
            _cluster.Start(1, group);
            _cluster.Start(2, group);
        }
    }

    [Fact]
    public void Replicas_TwoGroupsInOneProcess_KeepSeparateStates()
    {
        ValueTask<WriteOutcome>[] writes = [.. Groups.Select(
            group => _cluster[1, group].WriteAsync(TestCluster.Put("k", $"of group {group}"), _cluster.NowMs + 60_000))];

        Assert.True(_cluster.RunUntil(() => _cluster.Replicas.All(one => one.Replica.View!.KeyCount == 1)));

        Assert.Empty(_cluster.Refusals);
        Assert.All(writes, write => Assert.Equal(WriteCertainty.Applied, write.Result.Certainty));
        foreach ((GroupId group, Replica replica) in _cluster.Replicas)
        {
            KvView view = replica.View!;
            Assert.True(view.TryGet("k"u8.ToArray(), view.Revision, out KvItem item));
            Assert.Equal($"of group {group}", System.Text.Encoding.UTF8.GetString(item.Value.Span));
        }
    }

    [Fact]
    public void Receive_FrameOfAnotherGroup_IsRefused()
    {
        Assert.True(_cluster.RunUntil(() => _cluster.Wire.Count > 0));
        (NodeId from, NodeId to, PeerChannel channel, byte[] frame) = _cluster.Wire.Dequeue();
        GroupId other = Groups.Single(group => group != PeerFrames.GroupOf(frame));

        Assert.Contains("group", _cluster[to.Value, other].Receive(from, channel, frame), StringComparison.Ordinal);
    }
}
