using RaftStore.Node.Waiters;

namespace RaftStore.Node.Tests.Waiters;

public sealed class CompletionTests
{
    private readonly WaiterPool<ReadWaiter> _pool = new(pool => new ReadWaiter(pool));
    private readonly CompletionBatch _batch = new();

    [Fact]
    public async Task Await_AlreadyCompleted_ContinuesAtOnce()
    {
        ReadWaiter waiter = _pool.Rent();
        ValueTask<RefusalReason> task = waiter.CreateTask();
        _batch.Add(waiter, RefusalReason.NoLeader);
        _batch.Dispatch();

        Assert.True(task.IsCompleted);
        Assert.Equal(RefusalReason.NoLeader, await task);
    }

    [Fact]
    public async Task Dispatch_ManyWaiters_UsesFewWorkItems()
    {
        const int count = 130;
        int loopThread = Environment.CurrentManagedThreadId;
        CountdownEvent left = new(count);
        HashSet<int> threads = [];
        _batch.Mode = ContinuationMode.SomeInline;
        for (int i = 0; i < count; i++)
        {
            ReadWaiter waiter = _pool.Rent();
            ValueTask<RefusalReason> task = waiter.CreateTask();
            WhenCompleted(task, () =>
            {
                Assert.Equal(RefusalReason.None, task.GetAwaiter().GetResult());
                lock (threads)
                {
                    threads.Add(Environment.CurrentManagedThreadId);
                }

                left.Signal();
            });
            _batch.Add(waiter, RefusalReason.None);
        }

        _batch.Dispatch();

        Assert.True(left.Wait(TimeSpan.FromSeconds(20)));
        Assert.DoesNotContain(loopThread, threads);
        Assert.Equal(3, _batch.WorkItemCount);
        await Task.CompletedTask;
    }

    [Theory]
    [InlineData(CompletionBatch.MaxInline, CompletionBatch.MaxInline, 0)]
    [InlineData(CompletionBatch.MaxInline + 1, 0, 1)]
    public void Dispatch_ResumeOnEventLoop_RunsHereOnlyForAFewCallers(int count, int inline, int workItems)
    {
        int loopThread = Environment.CurrentManagedThreadId;
        CountdownEvent left = new(count);
        int here = 0;
        _batch.Mode = ContinuationMode.SomeInline;
        for (int i = 0; i < count; i++)
        {
            ReadWaiter waiter = _pool.Rent();
            waiter.ResumeOn = ContinuationThread.EventLoop;
            WhenCompleted(waiter.CreateTask(), () =>
            {
                if (Environment.CurrentManagedThreadId == loopThread)
                {
                    here++;
                }

                left.Signal();
            });
            _batch.Add(waiter, RefusalReason.None);
        }

        _batch.Dispatch();

        Assert.True(left.Wait(TimeSpan.FromSeconds(20)));
        Assert.Equal(inline, here);
        Assert.Equal(workItems, _batch.WorkItemCount);
    }

    [Fact]
    public void GetResult_Twice_IsRefused()
    {
        ReadWaiter waiter = _pool.Rent();
        ValueTask<RefusalReason> task = waiter.CreateTask();
        _batch.Add(waiter, RefusalReason.None);
        _batch.Dispatch();
        Assert.Equal(RefusalReason.None, ResultOf(task));

        Assert.Throws<InvalidOperationException>(() => ResultOf(task));
    }

    [Fact]
    public void Rent_ResultTaken_ReusesTheObject()
    {
        ReadWaiter first = _pool.Rent();
        ValueTask<RefusalReason> task = first.CreateTask();
        _batch.Add(first, RefusalReason.None);
        _batch.Dispatch();
        _ = ResultOf(task);

        ReadWaiter second = _pool.Rent();

        Assert.Same(first, second);
        ValueTask<RefusalReason> next = second.CreateTask();
        Assert.False(next.IsCompleted);
    }

    [Fact]
    public async Task Await_CompletedConcurrently_NeverLosesAResult()
    {
        for (int round = 0; round < 20_000; round++)
        {
            ReadWaiter waiter = _pool.Rent();
            RefusalReason expected = (RefusalReason)(round % 6);
            Task completing = Task.Run(() =>
            {
                CompletionBatch batch = new();
                batch.Add(waiter, expected);
                batch.Dispatch();
            });
            Assert.Equal(expected, await waiter.CreateTask());
            await completing;
        }
    }

    [Fact]
    public async Task Await_FlowingItsContext_RestoresIt()
    {
        AsyncLocal<string> local = new() { Value = "mine" };
        ReadWaiter waiter = _pool.Rent();
        ValueTask<RefusalReason> task = waiter.CreateTask();
        TaskCompletionSource<string?> seen = new(TaskCreationOptions.RunContinuationsAsynchronously);
        WhenCompletedInContext(task, () => seen.SetResult(local.Value));
        _batch.Add(waiter, RefusalReason.None);
        _batch.Dispatch();

        Assert.Equal("mine", await seen.Task.WaitAsync(TimeSpan.FromSeconds(20)));
    }

    /// <summary>Awaits as server code does, without the context that xUnit gives a test.</summary>
    private static void WhenCompleted(ValueTask<RefusalReason> task, Action next) =>
        task.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(next);

    private static void WhenCompletedInContext(ValueTask<RefusalReason> task, Action next) =>
        task.ConfigureAwait(false).GetAwaiter().OnCompleted(next);

    private static RefusalReason ResultOf(ValueTask<RefusalReason> task) => task.GetAwaiter().GetResult();
}
