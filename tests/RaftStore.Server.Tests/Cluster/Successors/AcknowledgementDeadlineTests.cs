using Microsoft.Extensions.Time.Testing;
using RaftStore.Cluster.Successors;
using RaftStore.Node.Supervision;

namespace RaftStore.Cluster.Tests.Successors;

public sealed class AcknowledgementDeadlineTests
{
    private const int GapMs = 7000;

    private readonly FakeTimeProvider _time = new();
    private readonly AcknowledgementDeadline _deadline;
    private bool _isCutOff;

    public AcknowledgementDeadlineTests() =>
        _deadline = new(new Supervisor(_time, _ => { }, (_, _) => { }), GapMs, () => _isCutOff);

    [Fact]
    public void Deadline_ExtendedWithinTheGap_NeverPasses()
    {
        for (int i = 0; i < 100; i++)
        {
            Advance(GapMs);
            Assert.False(_deadline.HasPassed);
            _deadline.Extend();
        }
    }

    [Fact]
    public void Deadline_AfterAFreeze_PassesByItselfAndStaysSoUntilARoundHasEnded()
    {
        Advance(GapMs + 1);
        Assert.True(_deadline.HasPassed);

        long round = _deadline.Extend();
        _deadline.Extend();
        Assert.True(_deadline.HasPassed);

        _deadline.Renew(round);
        Assert.False(_deadline.HasPassed);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Renew_RoundWasFrozen_RestoresNothing(bool hasTimerFired)
    {
        long round = _deadline.Extend();
        Advance(GapMs + 1);
        if (hasTimerFired)
        {
            _deadline.Extend();
        }

        _deadline.Renew(round);

        Assert.True(_deadline.HasPassed);
    }

    [Fact]
    public void Renew_NodeWasCutOffDuringTheRound_RestoresNothing()
    {
        long round = _deadline.Extend();
        _isCutOff = true;
        _deadline.Extend();
        _isCutOff = false;

        _deadline.Renew(round);
        Assert.True(_deadline.HasPassed);

        _deadline.Renew(_deadline.Extend());
        Assert.False(_deadline.HasPassed);
    }

    private void Advance(int ms) => _time.Advance(TimeSpan.FromMilliseconds(ms));
}
