using RaftStore.Kv.Commands;
using RaftStore.Node.Codec;
using RaftStore.Node.Runtime;
using RaftStore.Node.Tests.Codec;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;
using RaftStore.Raft.Log;
using RaftStore.Raft.Protocol;
using RaftStore.Storage.Wal;

namespace RaftStore.Node.Tests.Runtime;

public sealed class HeldAcknowledgementTests
{
    private static readonly NodeId FirstLeader = new(1);
    private static readonly NodeId SecondLeader = new(3);
    private readonly ReplicaCluster _cluster = new(3);
    private readonly List<AppendEntriesResponse> _acknowledged = [];

    public HeldAcknowledgementTests() =>
        _cluster.Filter = (from, to, channel, frame) =>
        {
            Assert.Null(
                new FrameDecoder(ReplicaCluster.ClusterId, to).TryDecode(from, channel, frame, out Message? message)
            );
            if (message is AppendEntriesResponse { Success: true } response)
            {
                _acknowledged.Add(response);
            }

            return true;
        };

    // The simulator's seed 30427: the entries were durable, but a leader of a later term had already replaced them.
    [Fact]
    public void Acknowledgement_EntriesReplacedBeforeDurable_IsNotSent()
    {
        Replica follower = _cluster[2].Replica;
        LogWriter log = _cluster[2].Log;
        Append(follower, FirstLeader, new EntryId(1, 1), new EntryId(2, 1));
        LogCompletion late = log.RunOnce() ?? throw new InvalidOperationException("Nothing was written.");

        Append(follower, SecondLeader, new EntryId(1, 2));
        follower.LogCompleted(late);
        follower.RunOnce(_cluster.NowMs);
        Assert.Empty(_acknowledged);

        _cluster[2].Step();
        _cluster[2].Step();
        AppendEntriesResponse response = Assert.Single(_acknowledged);
        Assert.Equal((2, 1, SecondLeader), (response.Term, response.MatchIndex, response.To));
    }

    [Fact]
    public void Acknowledgement_EntriesDurable_IsSent()
    {
        Replica follower = _cluster[2].Replica;
        Append(follower, FirstLeader, new EntryId(1, 1), new EntryId(2, 1));
        Assert.Empty(_acknowledged);

        _cluster[2].Step();
        _cluster[2].Step();
        AppendEntriesResponse response = Assert.Single(_acknowledged);
        Assert.Equal((1, 2, FirstLeader), (response.Term, response.MatchIndex, response.To));
    }

    private void Append(Replica follower, NodeId leader, params EntryId[] entries)
    {
        EntryBatch[] batches =
        [
            .. entries.Select(entry =>
                EntryBatch.Seal(entry, clusterTimeMs: 0, EntryKind.Command, [PutCommand.Encode("key"u8, "value"u8)])
            ),
        ];
        AppendEntries append = new(
            leader,
            _cluster[2].Id,
            entries[^1].Term,
            EntryId.Zero,
            [.. batches],
            LeaderCommit: 0
        );
        PeerFrame frame = MessageEncoder.Encode(ReplicaCluster.ClusterId, append, out PeerChannel channel);
        Assert.Null(follower.Receive(leader, channel, FrameSamples.Bytes(frame)));
        follower.RunOnce(_cluster.NowMs);
    }
}
