using RaftStore.Node.Threads;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Tests.Threads;

public sealed class InlinePolicyTests
{
    private const int Second = 1_000_000;

    private readonly InlinePolicy _place = new();

    [Fact]
    public void WritesOnPump_SlowThenQuickSyncs_StopsAndResumes()
    {
        Assert.True(_place.WritesOnPump);
        Write(40, 20_000);
        Assert.False(_place.WritesOnPump);
        Assert.Equal(ResumeMode.SomeOnPump, _place.ResumeMode);

        Write(40, 100);

        Assert.True(_place.WritesOnPump);
    }

    [Fact]
    public void WritesOnPump_OneSlowSync_Stays()
    {
        Write(10, 100);
        Write(1, 20_000);

        Assert.True(_place.WritesOnPump);
    }

    [Theory]
    [InlineData(0.9, 1.5, false)]
    [InlineData(0.9, 0.3, true)]
    [InlineData(0.5, 6, true)]
    public void WritesOnPump_PumpBusyAndACoreIdle_Stops(double share, double idleCores, bool expected)
    {
        _place.Worked((long)(share * Second));
        _place.Judge(Second, idleCores);

        Assert.Equal((expected ? ResumeMode.SomeOnPump : ResumeMode.NoneOnPump, expected), (_place.ResumeMode, _place.WritesOnPump));
    }

    [Fact]
    public void Judge_WorkHandedOver_StaysSpreadUntilNearlyIdle()
    {
        _place.Worked((long)(0.9 * Second));
        _place.Judge(Second, 2);

        _place.Worked((long)(0.5 * Second));
        _place.Judge(Second, 2);
        Assert.Equal(ResumeMode.NoneOnPump, _place.ResumeMode);

        _place.Worked((long)(0.2 * Second));
        _place.Judge(Second, 2);
        Assert.Equal(ResumeMode.SomeOnPump, _place.ResumeMode);
    }

    [Fact]
    public void ParseIdleSeconds_KernelLine_AddsIdleAndIowait()
        => Assert.Equal(1304.54, IdleCores.ParseIdleSeconds("cpu  2255 34 2290 130000 454 131 99 0 0 0"), 3);

    [Fact]
    public void ParseIdleSeconds_AnythingElse_IsRefused()
        => Assert.Throws<FormatException>(() => IdleCores.ParseIdleSeconds("intr 1 2 3 4 5 6 7"));

    private void Write(int times, long microseconds)
    {
        for (int i = 0; i < times; i++)
        {
            _place.Wrote(microseconds);
        }
    }
}
