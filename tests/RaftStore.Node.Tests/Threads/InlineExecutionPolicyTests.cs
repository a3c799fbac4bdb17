using RaftStore.Node.Threads;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Tests.Threads;

public sealed class InlineExecutionPolicyTests
{
    private const int Second = 1_000_000;

    private readonly InlineExecutionPolicy _policy = new();

    [Fact]
    public void WritesInline_SlowThenQuickSyncs_StopsAndResumes()
    {
        Assert.True(_policy.WritesInline);
        Write(40, 20_000);
        Assert.False(_policy.WritesInline);
        Assert.Equal(ContinuationMode.SomeInline, _policy.ContinuationMode);

        Write(40, 100);

        Assert.True(_policy.WritesInline);
    }

    [Fact]
    public void WritesInline_OneSlowSync_Stays()
    {
        Write(10, 100);
        Write(1, 20_000);

        Assert.True(_policy.WritesInline);
    }

    [Theory]
    [InlineData(0.9, 1.5, false)]
    [InlineData(0.9, 0.3, true)]
    [InlineData(0.5, 6, true)]
    public void WritesInline_EventLoopBusyAndACoreIdle_Stops(double share, double idleCores, bool expected)
    {
        _policy.Worked((long)(share * Second));
        _policy.Update(Second, idleCores);

        Assert.Equal((expected ? ContinuationMode.SomeInline : ContinuationMode.NoneInline, expected), (_policy.ContinuationMode, _policy.WritesInline));
    }

    [Fact]
    public void Update_WorkOffloaded_StaysOffloadedUntilNearlyIdle()
    {
        _policy.Worked((long)(0.9 * Second));
        _policy.Update(Second, 2);

        _policy.Worked((long)(0.5 * Second));
        _policy.Update(Second, 2);
        Assert.Equal(ContinuationMode.NoneInline, _policy.ContinuationMode);

        _policy.Worked((long)(0.2 * Second));
        _policy.Update(Second, 2);
        Assert.Equal(ContinuationMode.SomeInline, _policy.ContinuationMode);
    }

    [Fact]
    public void ParseIdleSeconds_KernelLine_AddsIdleAndIowait()
        => Assert.Equal(1304.54, IdleCoreSampler.ParseIdleSeconds("cpu  2255 34 2290 130000 454 131 99 0 0 0"), 3);

    [Fact]
    public void ParseIdleSeconds_AnythingElse_IsRefused()
        => Assert.Throws<FormatException>(() => IdleCoreSampler.ParseIdleSeconds("intr 1 2 3 4 5 6 7"));

    private void Write(int times, long microseconds)
    {
        for (int i = 0; i < times; i++)
        {
            _policy.Wrote(microseconds);
        }
    }
}
