namespace RaftStore.Kv.Tables;

/// <summary>Relates cluster time to the time of day. See <see cref="ClockHistory"/> and ADR 41.</summary>
internal sealed class ClockTable : StateTable
{
    private ClockHistory _history = ClockHistory.Empty;
    private long _droppedMs;
    private long? _offsetMs;
    private ClockView? _view;

    /// <summary>Not charged to the quota: the table has at most 36 KiB, and no client can make it grow.</summary>
    internal override long StoredBytes => 0;

    internal ClockHistory History => _history;

    /// <inheritdoc cref="ClockView.DroppedMs"/>
    internal long DroppedMs => _droppedMs;

    /// <summary>True once a leader has given the time of day.</summary>
    internal bool IsSet => _offsetMs is not null;

    /// <summary>The time of day for a new entry, in milliseconds since 1970; 0 if no leader has given it yet.</summary>
    internal long TimeAt(long clusterTimeMs) =>
        _offsetMs is { } offsetMs ? Math.Clamp(unchecked(clusterTimeMs + offsetMs), 1, Attribution.MaxTimeMs) : 0;

    internal void Add(ClockPeriod period)
    {
        _history = _history.With(period);
        _offsetMs = period.OffsetMs;
        _view = null;
    }

    /// <summary>Records the cluster time of a revision that leaves the history.</summary>
    internal void NoteDropped(long clusterTimeMs)
    {
        if (IsSet && clusterTimeMs != _droppedMs)
        {
            _droppedMs = clusterTimeMs;
            _view = null;
        }
    }

    /// <summary>Replaces all periods.</summary>
    internal void Use(ClockHistory history)
    {
        _history = history;
        _offsetMs = history.Periods is [.., var last] ? last.OffsetMs : null;
        _view = null;
        if (!IsSet)
        {
            _droppedMs = 0;
        }
    }

    internal override TableView Freeze() => _view ??= new ClockView(_history, _droppedMs);

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        if (record.Length == sizeof(long))
        {
            _droppedMs = BinaryPrimitives.ReadInt64LittleEndian(record);
            _view = null;
            return IsSet && _droppedMs >= 0;
        }

        if (
            ClockPeriod.Read(record) is not { } period
            || (_history.Periods is [.., var last] && period.FirstRevision <= last.FirstRevision)
        )
        {
            return false;
        }

        Add(period);
        return true;
    }
}

/// <summary>The leaders' clocks as of one applied index.</summary>
/// <remarks>
/// Each <see cref="ClockPeriod"/> is a record. The last record is an i64: the cluster time of the newest dropped
/// revision.
/// </remarks>
internal sealed class ClockView(ClockHistory history, long droppedMs) : TableView
{
    internal ClockHistory History => history;

    /// <summary>The cluster time of the newest dropped revision. The state at an earlier time is gone.</summary>
    internal long DroppedMs => droppedMs;

    internal override uint Id => 10;

    internal override UInt128 Hash => unchecked(history.Hash + (ulong)droppedMs);

    internal override long Count => history.Periods.IsEmpty ? 0 : history.Periods.Length + 1;

    internal override IEnumerable<ReadOnlyMemory<byte>> Records()
    {
        byte[] last = Int64Fields.Encode(droppedMs);
        return Count == 0
            ? []
            : history
                .Periods.Select(period => period.ToRecord())
                .Append(last)
                .Select(record => (ReadOnlyMemory<byte>)record);
    }
}
