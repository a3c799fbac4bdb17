using RaftStore.Node.Loop;

namespace RaftStore.Node.Tests.Loop;

public sealed class SyncLatencyWindowTests
{
    [Fact]
    public void Summarize_Nothing_IsZero() => Assert.Equal(default, new SyncLatencyWindow().Summarize(0));

    [Fact]
    public void Summarize_OneHundred_GivesTheNearestRanks()
    {
        SyncLatencyWindow times = new();
        for (int i = 100; i >= 1; i--)
        {
            times.Add(i);
        }

        Assert.Equal(new SyncLatency(50, 99, 100), times.Summarize(0));
    }

    [Fact]
    public void Summarize_MoreThanItKeeps_ForgetsTheOldest()
    {
        SyncLatencyWindow times = new();
        times.Add(1_000_000);
        for (int i = 0; i < 1024; i++)
        {
            times.Add(7);
        }

        Assert.Equal(new SyncLatency(7, 7, 7), times.Summarize(0));
    }

    [Fact]
    public void Summarize_SoonAgain_GivesTheSame()
    {
        SyncLatencyWindow times = new();
        times.Add(5);
        SyncLatency first = times.Summarize(1000);
        times.Add(9);

        Assert.Equal(first, times.Summarize(1499));
        Assert.Equal(9, times.Summarize(1500).MaxMicroseconds);
    }
}
