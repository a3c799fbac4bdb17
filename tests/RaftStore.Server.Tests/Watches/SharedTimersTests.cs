using Microsoft.Extensions.Time.Testing;
using RaftStore.Services.Watches;

namespace RaftStore.Server.Tests.Watches;

/// <summary>Timer coalescing, on a manual clock.</summary>
public sealed class SharedTimersTests
{
    [Fact]
    public void After_ManyWaitsOfOneLength_ShareFewTimersAndNeverEndLate()
    {
        FakeTimeProvider time = new();
        SharedTimers timers = new(time);
        List<CancellationToken> waits = [];
        for (int ms = 0; ms < 9000; ms += 10, time.Advance(TimeSpan.FromMilliseconds(10)))
        {
            waits.Add(timers.After(TimeSpan.FromSeconds(10)));
        }

        Assert.InRange(waits.Distinct().Count(), 2, 32);
        Assert.DoesNotContain(waits, wait => wait.IsCancellationRequested);
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.All(waits, wait =>
        {
            Assert.True(wait.IsCancellationRequested);
            time.Advance(TimeSpan.FromMilliseconds(10));
        });
    }
}
