namespace RaftStore.Node.Tests;

public sealed class NodeClockTests
{
    [Fact]
    public void NowMs_FactorUnchanged_FollowsTheMachine()
    {
        NodeClock clock = new();
        long before = NodeClock.SystemMs;
        long now = clock.NowMs;
        Assert.InRange(now, before, NodeClock.SystemMs);
    }

    [Fact]
    public void NowMs_FactorChanges_ContinuesWithoutAJump()
    {
        NodeClock clock = new();
        long last = clock.NowMs;
        foreach (double factor in new[] { 10, 0.1, 3.5, 1, 0.1, 10 })
        {
            clock.Factor = factor;
            long now = clock.NowMs;
            Assert.True(now >= last, $"the clock went back from {last} to {now} with factor {factor}");
            last = now;
            Assert.Equal(factor, clock.Factor);
        }
    }

    [Fact]
    public void NowMs_TenTimesAsFast_PassesTenTimesAsMuch()
    {
        NodeClock clock = new();
        clock.Factor = 10;
        long before = NodeClock.SystemMs;
        long from = clock.NowMs;
        long after = NodeClock.SystemMs;
        SpinWait.SpinUntil(() => NodeClock.SystemMs - after >= 50);
        long passed = clock.NowMs - from;

        // The machine's clock is read before and after each reading, so the bounds hold however late this thread runs.
        Assert.InRange(passed, 500, 10 * (NodeClock.SystemMs - before));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(0.09)]
    [InlineData(10.1)]
    [InlineData(-1)]
    [InlineData(double.NaN)]
    public void Factor_OutOfBounds_Refused(double factor) =>
        Assert.Throws<ArgumentOutOfRangeException>(() => new NodeClock().Factor = factor);
}
