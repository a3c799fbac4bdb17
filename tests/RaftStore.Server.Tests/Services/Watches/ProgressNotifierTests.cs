using Microsoft.Extensions.Time.Testing;
using RaftStore.Services.Watches;

namespace RaftStore.Services.Tests.Watches;

/// <summary>Which idle watches are woken for a progress notification, on a manual clock.</summary>
public sealed class ProgressNotifierTests
{
    private const int Fleet = 3 * ProgressNotifier.MaxEarly;

    private readonly FakeTimeProvider _time = new();
    private readonly List<int> _woken = [];
    private readonly ProgressNotifier _notifier;
    private readonly ProgressSubscription[] _watches;
    private (long Latest, long Middle, long Changes) _revisions = (100, 50, 0);

    public ProgressNotifierTests()
    {
        _notifier = new(Supervisors.Strict(_time), intervalMs: 600_000, () => _revisions);
        _watches = [.. Enumerable.Range(0, Fleet).Select(i => _notifier.Subscribe(new Listener(_woken, i)))];
    }

    [Fact]
    public void Watches_RevisionStandsStill_AreNotifiedOnceAndThenAfterTheInterval() =>
        Assert.Equal([Fleet, 0, Fleet], [Pass(2), Pass(598), Pass(2)]);

    [Fact]
    public void Watches_RevisionMoves_TakeTurnsWhileItDoes()
    {
        Pass(2);
        HashSet<int> notified = [];
        for (int i = 0; i < 3; i++)
        {
            _revisions.Latest++;
            Assert.Equal(ProgressNotifier.MaxEarly, Pass(10));
            notified.UnionWith(_woken);
        }

        Assert.Equal(Fleet, notified.Count);
    }

    [Fact]
    public void Watches_InTheOlderHalfOfTheHistory_AreAllNotifiedOnce()
    {
        Pass(2);
        _revisions.Latest = 120;
        Pass(2);

        _revisions.Middle = 100;

        Assert.Equal([Fleet - ProgressNotifier.MaxEarly, 0], [Pass(2), Pass(100)]);
    }

    [Fact]
    public void Watches_ManyChangesBehind_AreAllNotifiedOnce()
    {
        Pass(2);
        _revisions = (101, 50, ProgressNotifier.MaxChangesBehind);

        Assert.Equal([Fleet, 0], [Pass(2), Pass(100)]);
    }

    [Fact]
    public void NewWatches_GetTheirFirstNotification_TakeNoTurnFromOlderOnes()
    {
        Pass(2);
        _revisions.Latest++;
        Array.ForEach(_watches, _ => _notifier.Subscribe(new Listener(_woken, Fleet)));

        Assert.Equal(Fleet + ProgressNotifier.MaxEarly, Pass(2));
    }

    [Fact]
    public void Watches_LastEventIsInTheOlderHalfOfTheHistory_AreNotifiedAtTheNextTick()
    {
        Pass(2);
        Array.ForEach(_watches, watch => watch.NoteEvents(101));
        _revisions = (102, 101, 2);

        Assert.Equal(Fleet, Pass(2));
    }

    [Fact]
    public void Watches_HaveSentTheNewestRevisionAsAnEvent_AreNotNotified()
    {
        Pass(2);
        _revisions = (101, 101, 1);
        Array.ForEach(_watches[1..], watch => watch.NoteEvents(101));

        Assert.Equal(1, Pass(100));
    }

    [Fact]
    public void Watch_EventsStop_IsNotifiedOfLaterRevisions()
    {
        Array.ForEach(_watches[1..], _notifier.Unsubscribe);
        Pass(2);
        _watches[0].NoteEvents(101);
        _revisions.Latest = 102;

        Assert.Equal([0, 1, 0], [Pass(2), Pass(2), Pass(100)]);
    }

    /// <returns>How many notifications became due.</returns>
    private int Pass(int seconds)
    {
        _woken.Clear();
        _time.Advance(TimeSpan.FromSeconds(seconds));
        return _woken.Count;
    }

    private sealed class Listener(List<int> woken, int number) : IWatchListener
    {
        public void Wake() => woken.Add(number);
    }
}
