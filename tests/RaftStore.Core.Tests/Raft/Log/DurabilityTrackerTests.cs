using RaftStore.Raft.Log;

namespace RaftStore.Raft.Tests.Log;

public sealed class DurabilityTrackerTests
{
    [Fact]
    public void Persisted_OldestRequest_MakesItsEntriesDurable()
    {
        var tracker = new DurabilityTracker(3);
        PersistToken token = tracker.Requested(5, withHardState: false, nowMs: 0);
        Assert.Equal(3, tracker.DurableIndex);

        tracker.Persisted(token, nowMs: 0);

        Assert.Equal(5, tracker.DurableIndex);
    }

    [Fact]
    public void Persisted_NewestRequest_CoversEarlierOnes()
    {
        var tracker = new DurabilityTracker(0);
        tracker.Requested(1, withHardState: true, nowMs: 0);
        PersistToken second = tracker.Requested(2, withHardState: false, nowMs: 0);
        tracker.Requested(3, withHardState: false, nowMs: 0);

        tracker.Persisted(second, nowMs: 0);

        Assert.Equal(2, tracker.DurableIndex);
        Assert.True(tracker.IsHardStateDurable);
    }

    [Fact]
    public void Persisted_SameTokenTwice_ChangesNothing()
    {
        var tracker = new DurabilityTracker(0);
        PersistToken token = tracker.Requested(4, withHardState: false, nowMs: 0);
        tracker.Persisted(token, nowMs: 0);
        tracker.Truncated(3);

        tracker.Persisted(token, nowMs: 0);

        Assert.Equal(2, tracker.DurableIndex);
    }

    [Fact]
    public void Persisted_UnknownToken_Throws() =>
        Assert.Throws<RaftInvariantException>(() => new DurabilityTracker(0).Persisted(new PersistToken(1), nowMs: 0));

    // Entry 5 of term 1 is being written, an entry of term 3 replaces it, and then the first write
    // completes.
    [Fact]
    public void Persisted_EntryReplacedMeanwhile_NewEntryIsNotDurable()
    {
        var tracker = new DurabilityTracker(4);
        PersistToken old = tracker.Requested(5, withHardState: false, nowMs: 0);
        tracker.Truncated(5);
        PersistToken replacement = tracker.Requested(5, withHardState: false, nowMs: 0);

        tracker.Persisted(old, nowMs: 0);
        Assert.Equal(4, tracker.DurableIndex);

        tracker.Persisted(replacement, nowMs: 0);
        Assert.Equal(5, tracker.DurableIndex);
    }

    [Fact]
    public void Truncated_BelowDurableIndex_LowersIt()
    {
        var tracker = new DurabilityTracker(9);

        tracker.Truncated(4);

        Assert.Equal(3, tracker.DurableIndex);
    }

    [Fact]
    public void Truncated_AboveDurableIndex_LimitsOutstandingRequests()
    {
        var tracker = new DurabilityTracker(2);
        PersistToken token = tracker.Requested(8, withHardState: false, nowMs: 0);

        tracker.Truncated(6);
        Assert.Equal(2, tracker.DurableIndex);

        tracker.Persisted(token, nowMs: 0);
        Assert.Equal(5, tracker.DurableIndex);
    }

    [Fact]
    public void HardState_RequestOutstanding_NotDurable()
    {
        var tracker = new DurabilityTracker(0);
        Assert.True(tracker.IsHardStateDurable);
        PersistToken first = tracker.Requested(0, withHardState: true, nowMs: 0);
        PersistToken second = tracker.Requested(0, withHardState: true, nowMs: 0);

        tracker.Persisted(first, nowMs: 0);
        Assert.False(tracker.IsHardStateDurable);
        tracker.Persisted(second, nowMs: 0);
        Assert.True(tracker.IsHardStateDurable);
    }

    [Fact]
    public void StalledSince_SeveralOutstanding_CountsFromTheLastCompletion()
    {
        var tracker = new DurabilityTracker(0);
        Assert.Equal(-1, tracker.StalledSinceMs);
        PersistToken first = tracker.Requested(1, withHardState: false, nowMs: 10);
        tracker.Requested(2, withHardState: false, nowMs: 20);
        Assert.Equal(10, tracker.StalledSinceMs);

        tracker.Persisted(first, nowMs: 35);

        Assert.Equal(35, tracker.StalledSinceMs);
    }

    // Compared with a disk that remembers every entry: whatever the tracker calls durable must be on it, with the right
    // term.
    [Fact]
    public void Tracker_RandomOperations_MatchesNaiveDisk()
    {
        for (ulong seed = 1; seed <= 200; seed++)
        {
            var prng = new Prng(seed);
            var tracker = new DurabilityTracker(0);
            var log = new List<int>();
            var disk = new List<int>();
            var underWay = new Queue<(PersistToken Token, int From, int[] Entries)>();
            int entry = 0;
            int unwrittenFrom = 0;
            for (int step = 0; step < 200; step++)
            {
                switch (prng.NextBetween(0, 3))
                {
                    case 0:
                        log.Add(++entry);
                        break;
                    case 1 when log.Count > 0:
                        int from = prng.NextBetween(0, log.Count - 1);
                        log.RemoveRange(from, log.Count - from);
                        tracker.Truncated(from + 1);
                        unwrittenFrom = Math.Min(unwrittenFrom, from);
                        break;
                    case 2:
                        underWay.Enqueue(
                            (tracker.Requested(log.Count, false, 0), unwrittenFrom, [.. log.Skip(unwrittenFrom)])
                        );
                        unwrittenFrom = log.Count;
                        break;
                    case 3 when underWay.Count > 0:
                        (PersistToken token, int place, int[] entries) = underWay.Dequeue();
                        disk.RemoveRange(place, disk.Count - place);
                        disk.AddRange(entries);
                        tracker.Persisted(token, nowMs: 0);
                        break;
                }

                int expected = 0;
                while (expected < Math.Min(log.Count, disk.Count) && log[expected] == disk[expected])
                {
                    expected++;
                }

                Assert.True(
                    tracker.DurableIndex <= expected,
                    $"seed {seed}: {tracker.DurableIndex} claimed, {expected} on disk"
                );
                if (underWay.Count == 0 && unwrittenFrom == log.Count)
                {
                    Assert.Equal(expected, tracker.DurableIndex);
                }
            }
        }
    }
}
