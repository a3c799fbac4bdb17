namespace RaftStore.Kv.Mvcc;

/// <summary>Counts the keys that a range had at a point in history, in steps. Not thread-safe.</summary>
/// <remarks>
/// The index gives the present count, which must be corrected for the keys that were created and deleted since. The
/// event log finds them quickly if the store has few changes, and the index if the range has few. Both searches take
/// turns, and the first to finish decides.
/// </remarks>
internal sealed class RangeCount(VersionStore store, KvRange range, ChangeId asOf, CostMeter meter)
{
    // The state of the two searches: the index's scan and its count, and the event log's count and positions.
    private DiffScan? _changedKeys;
    private long _countByIndex;
    private long _countByEvents;
    private long _nextEvent;
    private long _endEvent;

    /// <summary>The count; null until it is known.</summary>
    internal long? Result { get; private set; }

    /// <summary>Counts for one time slice.</summary>
    /// <returns>False if <see cref="Result"/> is not known yet.</returns>
    /// <exception cref="RevisionCompactedException">The versions to read have been reclaimed.</exception>
    internal bool TryFinish()
    {
        while (Result is null && !meter.TryEndSlice())
        {
            if (_changedKeys is null)
            {
                Begin();
                continue;
            }

            // The index gets no turn if the event log will finish in this one.
            if (_endEvent - _nextEvent > VersionStore.ReadBatch)
            {
                _changedKeys.VisitBatch(UndoKey);
            }

            Result = _changedKeys.IsOver ? _countByIndex : UndoEvents();
        }

        return Result is not null;
    }

    private void Begin()
    {
        using StoreLock.LockScope scope = store.EnterRead(asOf, range);
        meter.CountSearch();
        if (range.IsOneKey)
        {
            Result = store.Find(range.Start.Span, asOf) is { IsTombstone: false } ? 1 : 0;
            return;
        }

        _countByIndex = store.CountLive(range);
        _countByEvents = _countByIndex;
        _endEvent = store.Events.End;
        ChangeId now =
            _endEvent > store.Events.Start
                ? store.IdAt(store.Events[_endEvent - 1])
                : ChangeId.EndOf(store.ReclaimedRevision);
        if (!now.IsAfter(asOf))
        {
            Result = _countByIndex;
            return;
        }

        _nextEvent = store.FindEventAfter(asOf);
        _changedKeys = new DiffScan(store, range, asOf, now) { Meter = meter, SkipsUpdates = true };
    }

    private bool UndoKey(KeyVersion? older, KeyVersion newer)
    {
        _countByIndex += older is null ? 0 : 1;
        _countByIndex -= newer.IsTombstone ? 0 : 1;
        return true;
    }

    /// <returns>The count after the last event; otherwise null.</returns>
    private long? UndoEvents()
    {
        using StoreLock.LockScope scope = store.EnterRead(asOf, range);
        if (!store.Events.Reaches(asOf))
        {
            // Only a retention has these changes, so the index gets every turn.
            _endEvent = long.MaxValue;
            return null;
        }

        for (long end = Math.Min(_endEvent, _nextEvent + VersionStore.ReadBatch); _nextEvent < end; _nextEvent++)
        {
            meter.Charge(1);
            KeyVersion version = store.EventAt(_nextEvent);

            // Only a deletion (version 0) or a creation (version 1) changes the count.
            if (version.Version <= 1 && range.Contains(version.Key))
            {
                _countByEvents += version.IsTombstone ? 1 : -1;
            }
        }

        return _nextEvent == _endEvent ? _countByEvents : null;
    }
}
