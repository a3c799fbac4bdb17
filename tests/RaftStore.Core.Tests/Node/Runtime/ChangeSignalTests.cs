using RaftStore.Node.Tests.Harness;

namespace RaftStore.Node.Tests.Runtime;

public sealed class ChangeSignalTests
{
    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(1);

    [Fact]
    public async Task WaitUntil_WriteApplied_ChecksAgainOutsideTheEventLoop()
    {
        ReplicaCluster cluster = new(1);
        TestNode node = cluster.RunUntilLeader();
        long revision = node.Replica.View!.Revision;
        using ThreadLocal<bool> isEventLoop = new();
        bool ranOnEventLoop = false;
        Task<bool> waiting = node.Replica.WaitUntilAsync(() =>
        {
            ranOnEventLoop |= isEventLoop.Value;
            return node.Replica.View!.Revision > revision;
        });
        Assert.False(waiting.IsCompleted);

        isEventLoop.Value = true;
        cluster.Commit(node, "a", "1");
        isEventLoop.Value = false;

        Assert.True(await waiting.WaitAsync(Deadline));
        Assert.False(ranOnEventLoop);
    }

    [Fact]
    public async Task WaitUntil_ChangeDuringTheCheck_IsNotMissed()
    {
        ReplicaCluster cluster = new(1);
        TestNode node = cluster.RunUntilLeader();
        int checks = 0;

        Task<bool> waiting = node.Replica.WaitUntilAsync(() =>
            ++checks > 1 || cluster.Await(cluster.Write(node, "a", "1")).Certainty != WriteCertainty.Applied
        );

        Assert.True(await waiting.WaitAsync(Deadline));
        Assert.Equal(2, checks);
    }

    [Fact]
    public async Task WaitUntil_IdleCluster_IsWokenOnlyByTheShutdown()
    {
        ReplicaCluster cluster = new(3);
        cluster.RunUntilLeader();
        cluster.Run(5000);
        int checks = 0;
        Task<bool>[] waiting =
        [
            .. cluster.Nodes.Select(node => node.Replica.WaitUntilAsync(() => Interlocked.Increment(ref checks) < 0)),
        ];

        cluster.Run(10_000);
        cluster.Nodes.ForEach(node => node.Replica.BeginShutdown());

        Assert.DoesNotContain(true, await Task.WhenAll(waiting).WaitAsync(Deadline));
        Assert.Equal(3, checks);
    }

    [Fact]
    public async Task WaitUntil_TimeoutOrCancellation_ReturnsFalse()
    {
        TestNode node = new ReplicaCluster(1).RunUntilLeader();
        using CancellationTokenSource caller = new();
        Task<bool> cancelled = node.Replica.WaitUntilAsync(
            () => false,
            isBackground: true,
            cancellationToken: caller.Token
        );

        await caller.CancelAsync();

        Assert.False(await cancelled.WaitAsync(Deadline));
        Assert.False(await node.Replica.WaitUntilAsync(() => false, timeoutMs: 1).WaitAsync(Deadline));
    }
}
