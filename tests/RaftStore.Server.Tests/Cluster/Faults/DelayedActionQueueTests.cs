using RaftStore.Cluster.Faults;
using RaftStore.Node;

namespace RaftStore.Cluster.Tests.Faults;

public sealed class DelayedActionQueueTests
{
    [Fact]
    public void Action_Throws_TheNextStillRuns()
    {
        using ManualResetEventSlim hasRun = new();
        using DelayedActionQueue line = new(Supervisors.Reporting(_ => { }));

        line.TryAdd(delayMs: 0, bytes: 1, () => throw new InvalidCastException());
        line.TryAdd(delayMs: 0, bytes: 1, hasRun.Set);

        Assert.True(hasRun.Wait(Eventually.Deadline));
    }

    [Fact]
    public void TryAdd_SameDelay_RunsInOrder()
    {
        using DelayedActionQueue line = new(Supervisors.Strict());
        long from = NodeClock.SystemMs;
        List<(int Number, long AfterMs)> happened = [];
        for (int number = 0; number < 100; number++)
        {
            int mine = number;
            Assert.True(line.TryAdd(30, 1, () =>
                {
                    lock (happened)
                    {
                        happened.Add((mine, NodeClock.SystemMs - from));
                    }
                }));
        }

        Eventually.True(() => Count(happened) == 100, "all of them happen");
        Assert.Equal(Enumerable.Range(0, 100), happened.Select(one => one.Number));
        Assert.All(happened, one => Assert.True(one.AfterMs >= 30, $"after {one.AfterMs} ms"));
    }

    [Fact]
    public void TryAdd_ShorterDelayLater_RunsFirst()
    {
        using DelayedActionQueue line = new(Supervisors.Strict());
        List<string> happened = [];
        Assert.True(line.TryAdd(60_000, 1, () => Add(happened, "late")));
        Assert.True(line.TryAdd(0, 1, () => Add(happened, "soon")));

        Eventually.True(() => Count(happened) == 1, "one happens");
        Assert.Equal(["soon"], happened);
    }

    [Fact]
    public void TryAdd_Full_IsRefused()
    {
        using DelayedActionQueue line = new(Supervisors.Strict());

        Assert.True(line.TryAdd(60_000, (int)DelayedActionQueue.MaxBytes, () => { }));
        Assert.False(line.TryAdd(0, 1, () => { }));
    }

    [Fact]
    public void TryAdd_AfterActionsRan_HasCapacityAgain()
    {
        using DelayedActionQueue line = new(Supervisors.Strict());
        using ManualResetEventSlim first = new();
        Assert.True(line.TryAdd(0, (int)DelayedActionQueue.MaxBytes, first.Set));

        Eventually.True(() => line.TryAdd(0, (int)DelayedActionQueue.MaxBytes, () => { }), "there is room again");
        Eventually.True(() => first.IsSet, "it has happened");
    }

    [Fact]
    public void Dispose_ActionWaiting_NeverRunsIt()
    {
        DelayedActionQueue line = new(Supervisors.Strict());
        bool happened = false;
        line.TryAdd(60_000, 1, () => happened = true);

        line.Dispose();

        Assert.False(line.TryAdd(0, 1, () => happened = true));
        Assert.False(happened);
    }

    private static void Add(List<string> list, string word)
    {
        lock (list)
        {
            list.Add(word);
        }
    }

    private static int Count<T>(List<T> list)
    {
        lock (list)
        {
            return list.Count;
        }
    }
}
