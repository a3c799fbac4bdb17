using RaftStore.Kv;
using RaftStore.Kv.History;
using RaftStore.Kv.Reads;
using RaftStore.Node.Tests.Harness;
using RaftStore.Raft;

namespace RaftStore.Node.Tests.Jobs;

/// <summary>Every write gets the time of its leader's clock.</summary>
public sealed class ClockProposerTests
{
    private const long HourMs = 3_600_000;
    private const long OffsetMs = 500_000 * HourMs;

    private readonly Dictionary<NodeId, long> _errorsMs = [];

    [Fact]
    public void Write_FirstOfAClusterOrBetweenTwoTicks_HasItsExactTime()
    {
        ReplicaCluster cluster = Start(1);
        cluster.CreepUntil(() => cluster[1].Status.Role == RaftRole.Leader);

        for (int i = 0; i < 5; i++, cluster.Elapse(3))
        {
            long startMs = cluster.NowMs;
            long timeMs = WriteAndReadTime(cluster, cluster[1]);
            Assert.InRange(timeMs - OffsetMs, startMs, cluster.NowMs);
        }
    }

    [Fact]
    public void Write_AfterAnOutage_HasTheNewLeadersTime()
    {
        ReplicaCluster cluster = Start(3);
        WriteAndReadTime(cluster, cluster.RunUntilLeader());
        cluster.Nodes.ForEach(node => node.Kill());
        cluster.Elapse((int)HourMs);
        long restartMs = cluster.NowMs;
        cluster.Nodes.ForEach(node => node.Start());

        // The write already waits when a leader is elected, and that leader has not applied its log yet.
        long timeMs = WriteAndReadTime(cluster, cluster[1]);

        Assert.InRange(timeMs - OffsetMs, restartMs, cluster.NowMs);
        Assert.False(cluster[1].Replica.View!.IsTimeInDoubt(2));
    }

    [Theory]
    [InlineData(HourMs)]
    [InlineData(-HourMs)]
    public void Write_ClockWrongForAWhile_PutsOnlyThatWhileInDoubt(long errorMs)
    {
        ReplicaCluster cluster = Start(3);
        TestNode leader = cluster.RunUntilLeader();

        foreach (long currentMs in (long[])[0, errorMs, 0])
        {
            _errorsMs[leader.Id] = currentMs;
            long startMs = cluster.NowMs;
            long timeMs = WriteAndReadTime(cluster, leader);
            Assert.InRange(timeMs - OffsetMs - currentMs, startMs, cluster.NowMs);
            cluster.Run(5000);
        }

        Assert.All(cluster.Nodes, node =>
            Assert.Equal([3], Enumerable.Range(2, 3).Where(revision => node.Replica.View!.IsTimeInDoubt(revision)))
        );
    }

    // Defect: the idle time before the election hid a clock that was ahead.
    [Theory]
    [InlineData(0)]
    [InlineData(5000)]
    public void Write_ClockAheadBeforeALongerIdleTime_IsInDoubtAfterTheElection(long errorMs)
    {
        ReplicaCluster cluster = Start(3);
        TestNode first = cluster.RunUntilLeader();
        _errorsMs[first.Id] = errorMs;
        WriteAndReadTime(cluster, first);
        cluster.Run(20_000);

        first.Kill();
        TestNode second = cluster.RunUntilLeader();
        WriteAndReadTime(cluster, second);

        Assert.Equal(
            (errorMs > 0, false),
            (second.Replica.View!.IsTimeInDoubt(2), second.Replica.View!.IsTimeInDoubt(3))
        );
    }

    // Defect: the log had the same length after the leader's entries were replaced, so it seemed to have been idle all
    // the time.
    [Fact]
    public void Write_OldLeadersEntriesReplacedByAsMany_IsNotInDoubt()
    {
        ReplicaCluster cluster = Start(3);
        TestNode first = cluster.RunUntilLeader();
        cluster.Commit(first, "k", "v");
        cluster.Isolate(first);
        for (int i = 0; i < 3; i++)
        {
            _ = cluster.Write(first, "k", "lost").AsTask();
        }

        cluster.RunUntilReplaced(first);
        cluster.Run(8000);
        cluster.Commit(cluster.Leader, "k", "v");
        Assert.Equal(first.Replica.Core.LastEntry.Index, cluster.Leader.Replica.Core.LastEntry.Index);
        cluster.Heal();
        cluster.RunUntilCaughtUp(first);
        Assert.Equal(
            AdminResult.Done,
            cluster.Await(cluster.Leader.Replica.TransferLeadershipAsync(first.Id, cluster.NowMs + 5000)).Result
        );
        cluster.Commit(first, "k", "v");

        Assert.DoesNotContain([2L, 3, 4], first.Replica.View!.IsTimeInDoubt);
    }

    private static long WriteAndReadTime(ReplicaCluster cluster, TestNode node)
    {
        cluster.Commit(node, "k", "v");
        using KvReader reader = node.Replica.OpenReader()!;
        Assert.True(
            reader.TryGet("k"u8, reader.View.Revision, int.MaxValue, out _, out _, out Attribution attribution)
        );
        return attribution.TimeMs;
    }

    private ReplicaCluster Start(int count) =>
        new(count, options =>
            options with
            {
                TimeOfDayOffsetMs = () => OffsetMs + _errorsMs.GetValueOrDefault(options.Raft.Id),
            }
        );
}
