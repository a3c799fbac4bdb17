using RaftStore.Node.Loop;
using RaftStore.Node.Waiters;
using RaftStore.Raft;

namespace RaftStore.Node.Tests.Loop;

public sealed class InputQueueTests
{
    private readonly InputQueue _queue = new(
        new NodeOptions
        {
            Cluster = new ClusterId(1),
            Raft = new RaftOptions { Id = N1, Seed = 1 },
            MaxWaiters = 2,
            MaxInputBytes = 100,
        }
    );

    [Fact]
    public void TakeAll_AfterInputs_GivesThemInOrderOnce()
    {
        object[] inputs = [.. Enumerable.Range(0, 1000).Select(i => (object)i)];
        foreach (object input in inputs)
        {
            _queue.AddEvent(input);
        }

        Assert.Equal(inputs, _queue.TakeAll().ToArray());
        Assert.Equal(0, _queue.TakeAll().Length);
    }

    [Fact]
    public async Task Reads_AddedByManyThreadsUntilTheQueueStops_AreTakenOnceAndInOrder()
    {
        InputQueue queue = new(
            new NodeOptions
            {
                Cluster = new ClusterId(1),
                Raft = new RaftOptions { Id = N1, Seed = 1 },
            }
        );
        WaiterPool<ReadWaiter> pool = new(owner => new ReadWaiter(owner));
        Task<List<ReadWaiter>[]> adding = Task.WhenAll(
            Enumerable
                .Range(0, 3)
                .Select(_ =>
                    Task.Run(() =>
                        Enumerable
                            .Range(0, 30_000)
                            .Select(_ => pool.Rent())
                            .Where(read => queue.TryAdd(read) == RefusalReason.None)
                            .ToList()
                    )
                )
        );

        List<object> taken = [];
        while (taken.Count < 50_000)
        {
            Assert.True(queue.Wait(timeoutMs: 60_000));
            taken.AddRange(queue.TakeAll());
        }

        queue.Stop();
        taken.AddRange(queue.TakeAll());

        List<ReadWaiter>[] admitted = await adding;
        Assert.All(admitted, reads => Assert.True(taken.Intersect(reads).SequenceEqual(reads)));
        Assert.Equal((taken.Count, taken.Count), (admitted.Sum(reads => reads.Count), queue.Waiters));
    }

    [Fact]
    public void TryAdd_AfterRelease_HasCapacityAgain()
    {
        Assert.Equal(RefusalReason.None, _queue.TryAdd(Write(60)));
        Assert.Equal(RefusalReason.Overloaded, _queue.TryAdd(Write(60)));
        Assert.Equal(RefusalReason.None, _queue.TryAdd(Write(40)));
        Assert.Equal(
            RefusalReason.Overloaded,
            _queue.TryAdd(new ReadWaiter(new WaiterPool<ReadWaiter>(pool => new ReadWaiter(pool))))
        );

        // The event loop has taken the write, but that makes no room in the queue: without a leader the write keeps
        // waiting, and its bytes still count.
        Assert.Equal(2, _queue.TakeAll().Length);
        Assert.Equal(RefusalReason.Overloaded, _queue.TryAdd(Write(1)));

        _queue.Release(1, 60);
        Assert.Equal(RefusalReason.None, _queue.TryAdd(Write(60)));
        Assert.Equal(2, _queue.Waiters);
    }

    [Fact]
    public void TryAddFrame_TooManyBytes_IsDroppedUntilTheEventLoopCatchesUp()
    {
        Assert.True(_queue.TryAddFrame("first", 40 << 20));
        Assert.False(_queue.TryAddFrame("second", 40 << 20));
        _queue.TakeAll();
        Assert.True(_queue.TryAddFrame("third", 40 << 20));
    }

    [Fact]
    public async Task Wait_InputComes_Ends()
    {
        Task<bool> waiting = Task.Factory.StartNew(
            () => _queue.Wait(60_000),
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );
        _queue.AddEvent("input");

        Assert.True(await waiting.WaitAsync(TimeSpan.FromSeconds(30)));
    }

    [Fact]
    public async Task Wait_Stopped_ReturnsAtOnceFromThenOn()
    {
        Task<bool> waiting = Task.Factory.StartNew(
            () => _queue.Wait(60_000),
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );
        _queue.Stop();

        Assert.False(await waiting.WaitAsync(TimeSpan.FromSeconds(30)));
        Assert.False(_queue.Wait(60_000));
        Assert.Equal(RefusalReason.ShuttingDown, _queue.TryAdd(Write(1)));
    }

    [Fact]
    public void TryAdd_TooManyControlRequests_IsRefused()
    {
        int taken = 0;
        while (
            _queue.TryAddControlRequest(
                new ClusterStatusInput(new(TaskCreationOptions.RunContinuationsAsynchronously), 0)
            )
        )
        {
            taken++;
        }

        Assert.Equal(256, taken);
    }

    private static WriteWaiter Write(int bytes) =>
        new(new WaiterPool<WriteWaiter>(pool => new WriteWaiter(pool))) { HeldBytes = bytes };
}
