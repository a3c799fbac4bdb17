using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Node.Tests.Harness;

namespace RaftStore.Node.Tests.Runtime;

public sealed class MemoryTests
{
    private static readonly string Value = new('x', 300_000);

    [Fact]
    public void Quota_FollowsTheSmallestVoter_AndDoesNotRiseWhileThatIsAway()
    {
        long smallest = 1 << 20;
        ReplicaCluster cluster = new(3, options =>
            options with
            {
                MemoryQuotaBytes = options.Raft.Id.Value == 3 ? smallest : 9 << 20,
            }
        );
        RunUntilQuota(1 << 20);

        cluster[3].Kill();
        cluster[1].Kill();
        cluster[1].Start();
        cluster.Run(20_000);
        Assert.Equal(1 << 20, cluster.Leader.Replica.View!.Limits.EffectiveQuotaBytes);

        smallest = 20 << 20;
        cluster[3].Start();
        RunUntilQuota(9 << 20);

        void RunUntilQuota(long bytes) =>
            cluster.RunUntil(
                () => cluster.Nodes.All(node => node.Replica.View?.Limits.EffectiveQuotaBytes == bytes),
                "all have the quota"
            );
    }

    [Theory]
    [InlineData(ReaderKind.Client)]
    [InlineData(ReaderKind.Node)]
    public void Writes_WhileAReaderFillsTheMemory_WaitAndAreNotRefused(ReaderKind kind)
    {
        ReplicaCluster cluster = new(1, options =>
            options with
            {
                MemoryQuotaBytes = 1 << 20,
                MaxStoreBytes = 4 << 20,
            }
        );
        TestNode node = cluster.RunUntilLeader();
        cluster.RunUntil(() => node.Replica.View!.Limits.EffectiveQuotaBytes == 1 << 20, "it has its quota");
        using KvReader reader = node.Replica.OpenReader(kind)!;

        for (int i = 0; i < 40; i++)
        {
            ValueTask<ProposalOutcome> write = cluster.Write(node, "k", Value);
            cluster.Run(1000);
            Assert.InRange(node.Replica.StoreMemoryBytes, 0, (4 << 20) + (2 * Value.Length));
            if (!write.IsCompleted)
            {
                // A client has lost its versions by now. The node's own snapshot must end first.
                Assert.Equal(ReaderKind.Node, kind);
                reader.Dispose();
            }

            Assert.Equal(
                KvStatus.Done,
                cluster.Await(write) is { Certainty: WriteCertainty.Applied } outcome
                    ? outcome.Result.Status
                    : KvStatus.TooLarge
            );
        }

        Assert.InRange(node.Replica.StoreMemoryBytes, 0, 2 << 20);
    }

    [Fact]
    public void Snapshot_ShortLogThatIsSlowToReplay_IsTaken()
    {
        ReplicaCluster cluster = new(1, options => options with { SnapshotSteps = 150 });
        TestNode node = cluster.RunUntilLeader();
        for (int i = 0; i < 50; i++)
        {
            cluster.Commit(node, $"k{i}", "v");
        }

        cluster.Run(100);
        Assert.Equal(0, node.Status.SnapshotIndex);

        cluster.Await(node.Replica.WriteAsync(DeleteRangeCommand.Encode(KvRange.From(default)), cluster.NowMs + 1000));
        cluster.RunUntil(() => node.Status.SnapshotIndex > 0, "a snapshot is taken");
    }
}
