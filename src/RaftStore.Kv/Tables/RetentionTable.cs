namespace RaftStore.Kv.Tables;

/// <summary>The retentions, and the gaps in history. <see cref="State.RetainedHistory"/> maintains them.</summary>
internal sealed class RetentionTable : StateTable
{
    private RetentionsView? _view;

    /// <summary>The records are few and short. What counts towards the quota is the retentions' size.</summary>
    internal override long StoredBytes => 0;

    /// <summary>The retentions themselves, and not copies. Call <see cref="NoteChange"/> if you change one.</summary>
    internal RetentionsView Current { get; private set; } = new([], []);

    /// <summary>Replaces the lists. The retentions must not overlap.</summary>
    internal void Replace(IEnumerable<Retention> all, IEnumerable<HistoryGap> gaps)
    {
        Retention[] sorted = [.. all];
        Array.Sort(sorted, (left, right) => left.Range.Start.Span.SequenceCompareTo(right.Range.Start.Span));
        Current = new RetentionsView(sorted, [.. gaps]);
        NoteChange();
    }

    internal void NoteChange() => _view = null;

    internal override TableView Freeze() =>
        _view ??= new RetentionsView(Array.ConvertAll(Current.Items, retention => retention.Copy()), Current.Gaps);

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        if (HistoryGap.Read(record) is { } gap)
        {
            Replace(Current.Items, [.. Current.Gaps, gap]);
            return true;
        }

        if (Retention.Read(record) is not { AgeMs: >= 0 and <= Retention.MaxAgeMs, MaxBytes: >= 0 } retention)
        {
            return false;
        }

        Replace([.. Current.Items, retention], Current.Gaps);
        return Current.Count <= Retention.MaxCount + Current.Gaps.Length;
    }
}

/// <summary>The retentions and the gaps as of one applied index. Each is one record.</summary>
public sealed class RetentionsView : TableView
{
    private UInt128? _hash;

    internal RetentionsView(Retention[] items, HistoryGap[] gaps)
    {
        Items = items;
        Gaps = gaps;
    }

    /// <summary>The retentions, ordered by prefix.</summary>
    public IEnumerable<Retention> All => Items.Where(retention => retention.MaxBytes > 0);

    /// <summary>True if all keys have the same history.</summary>
    public bool IsEmpty => Count == 0;

    /// <summary>Includes the deleted retentions that still have history to drop.</summary>
    internal Retention[] Items { get; }

    internal HistoryGap[] Gaps { get; }

    internal override uint Id => 14;

    internal override UInt128 Hash =>
        _hash ??= Records().Aggregate(UInt128.Zero, (sum, record) => unchecked(sum + Hash128.Of(record.Span)));

    internal override long Count => Items.Length + Gaps.Length;

    /// <summary>The retention of a key, even a deleted one; null if there is none.</summary>
    internal Retention? Find(ReadOnlySpan<byte> key)
    {
        for (int low = 0, high = Items.Length; low < high; )
        {
            int middle = (low + high) >> 1;
            ReadOnlySpan<byte> prefix = Items[middle].Range.Start.Span;
            if (key.StartsWith(prefix))
            {
                return Items[middle];
            }

            if (key.SequenceCompareTo(prefix) > 0)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return null;
    }

    /// <summary>The revision up to which a key's changes are dropped, given that of the shared history.</summary>
    internal long DroppedRevisionOf(ReadOnlySpan<byte> key, long shared) =>
        Math.Min(shared, Find(key)?.DroppedRevision ?? shared);

    /// <summary>True if the value that a key's change at this revision replaced has been erased.</summary>
    internal bool IsErased(ReadOnlySpan<byte> key, long revision)
    {
        foreach (HistoryGap gap in Gaps)
        {
            if (gap.IsErasure && revision <= gap.End && gap.Range.Contains(key))
            {
                return true;
            }
        }

        return false;
    }

    internal override IEnumerable<ReadOnlyMemory<byte>> Records() =>
        [.. Items.Select(retention => retention.ToRecord()), .. Gaps.Select(gap => gap.ToRecord())];
}
