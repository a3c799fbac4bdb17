using RaftStore.Kv.Commands;
using RaftStore.Node.Tests.Harness;
using RaftStore.Node.Writes;

namespace RaftStore.Node.Tests.Writes;

/// <summary>When writes wait for a larger batch, and that waiting never loses one.</summary>
public sealed class CommitDelayTests
{
    private const int MaxDelayMs = 40, NowMs = 1000;
    private const long NoDeadline = long.MaxValue;

    [Theory]
    [InlineData(20, 5, 18, 40)]
    [InlineData(20, 1, 19, 8)]
    [InlineData(20, 25, 10, 40)]
    [InlineData(1000, 5, 32, 40)]
    public void Batch_AfterBursts_HasASizeAndATimeThatFitTheLoad(int writers, int latencyMs, int size, int delayMs)
    {
        CommitDelay delay = AfterBursts(writers, latencyMs);

        Assert.Equal((size, size, 0),
            (delay.RemainingBatchSize(NowMs), delay.RemainingBatchSize(NowMs + delayMs - 1), delay.RemainingBatchSize(NowMs + delayMs)));
    }

    [Theory]
    [InlineData(7, 5, true, MaxDelayMs)]
    [InlineData(20, 50, true, MaxDelayMs)]
    [InlineData(20, 5, false, MaxDelayMs)]
    [InlineData(20, 5, true, 0)]
    public void Write_FewWritersOrAllWaitingOrIdleCpuOrDisabled_DoesNotWait(int writers, int latencyMs, bool isSaturated, int maxDelayMs)
    {
        CommitDelay delay = AfterBursts(writers, latencyMs, maxDelayMs);
        delay.IsCpuSaturated = isSaturated;
        delay.Add(Put(100), NoDeadline);

        Assert.True(delay.TryClose(NowMs, waiting: 1));
    }

    [Theory]
    [InlineData(100, NoDeadline, false)]
    [InlineData(1 << 20, NoDeadline, true)]
    [InlineData(100, NowMs + 100, true)]
    public void Write_LargeOrNearItsDeadline_ClosesTheBatch(int bytes, long deadlineMs, bool closes)
    {
        CommitDelay delay = AfterBursts(writers: 20, latencyMs: 5);
        delay.Add(Put(bytes), deadlineMs);

        Assert.Equal(closes, delay.TryClose(NowMs, waiting: 1));
    }

    [Fact]
    public void Renewal_OfAnyCaller_ClosesTheBatch()
    {
        ReadOnlyMemory<byte> renewal = new RenewLeasesCommand([1]).Encode();
        Assert.All([renewal, AuthorizedCommand.Encode(1, renewal.Span)], command =>
        {
            CommitDelay delay = AfterBursts(writers: 20, latencyMs: 5);
            delay.Add(command.Span, NoDeadline);
            Assert.True(delay.TryClose(NowMs, waiting: 1));
        });
    }

    [Fact]
    public void SequentialClient_AfterABurst_WaitsOnlyOnce()
    {
        CommitDelay delay = AfterBursts(writers: 20, latencyMs: 5);
        for (int atMs = NowMs + MaxDelayMs; atMs < NowMs + 200; atMs++)
        {
            delay.Add(Put(100), NoDeadline);
            Assert.True(delay.TryClose(atMs, waiting: 1));
            delay.Sample(atMs, waiting: 0, inFlight: 1);
        }
    }

    [Fact]
    public void Write_CouldNotBeSubmitted_DoesNotWaitAgain()
    {
        CommitDelay delay = AfterBursts(writers: 20, latencyMs: 5);
        delay.Sample(NowMs, waiting: 1, inFlight: 0);

        Assert.True(delay.TryClose(NowMs, waiting: 1));
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, false)]
    [InlineData(false, true)]
    public void Write_Delayed_IsAppliedOnce(bool isOnLeader, bool leaderDies)
    {
        TestCluster cluster = new(3, options => options with { MaxCommitDelayMs = MaxDelayMs });
        TestNode leader = cluster.RunUntilLeader();
        TestNode node = isOnLeader ? leader : cluster.Followers[0];
        node.Replica.IsCpuSaturated = true;
        for (int burst = 0; burst < 20; burst++)
        {
            cluster.Run(50);
            Task[] writes = [.. Enumerable.Range(0, 20).Select(i => cluster.Write(node, $"k{i}", "v").AsTask())];
            node.Step();
            cluster.Elapse(10);
            cluster.Settle();
            Assert.All(writes, write => Assert.True(write.IsCompleted));
        }

        long revision = node.Replica.View!.Revision;
        ValueTask<WriteOutcome> delayed = cluster.Write(node, "late", "v");
        cluster.Settle();
        Assert.False(delayed.IsCompleted);
        if (leaderDies)
        {
            leader.Kill();
        }

        cluster.Run(leaderDies ? TestCluster.WriteTimeoutMs : MaxDelayMs);
        Assert.Equal((WriteCertainty.Applied, revision + 1), (TestCluster.Result(delayed).Certainty, node.Replica.View.Revision));
    }

    private static byte[] Put(int bytes) => TestCluster.Put("k", new string('v', bytes));

    /// <summary>All writers write together every 50 ms. The last batch closes at <see cref="NowMs"/>.</summary>
    private static CommitDelay AfterBursts(int writers, int latencyMs, int maxDelayMs = MaxDelayMs)
    {
        CommitDelay delay = new(maxDelayMs) { IsCpuSaturated = true };
        for (int atMs = 0; atMs <= NowMs; atMs++)
        {
            delay.TryClose(atMs, waiting: atMs % 50 == 0 ? writers : 0);
            delay.Sample(atMs, waiting: 0, inFlight: atMs % 50 < latencyMs ? writers : 0);
        }

        return delay;
    }
}
