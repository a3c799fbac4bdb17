using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.State;

/// <summary>
/// Which revisions of which keys can be read, as of one applied index. All keys have the shared history. A retention
/// makes a range's history longer, and an erasure makes it shorter.
/// </summary>
/// <param name="Dropped">The revision up to which the shared history is dropped.</param>
/// <param name="Compacted">The oldest revision of the shared history.</param>
/// <param name="Revision">The store's revision.</param>
public readonly record struct HistoryBounds(long Dropped, long Compacted, long Revision, RetentionsView Retentions)
{
    /// <summary>The oldest revision of a range that is kept, even if it is erased.</summary>
    public long OldestKept(KvRange range) => Math.Min(Compacted, RetentionOf(range)?.DroppedRevision ?? Compacted);

    /// <summary>The revision after which a range's log begins. A log leaves out the parts that are erased.</summary>
    public long OldestLogged(KvRange range) =>
        Retentions
            .Gaps.Where(gap => gap.IsErasure && gap.Range.Contains(range))
            .Aggregate(OldestKept(range), (oldest, gap) => Math.Max(oldest, gap.End));

    /// <summary>
    /// For a range that cannot be read at a revision: its erased parts if they are the cause, else its retained ones.
    /// </summary>
    public IEnumerable<(KvRange Prefix, bool IsErased)> PartsThatDiffer(KvRange range, long revision) =>
        revision >= OldestLogged(range)
            ? Retentions
                .Gaps.Where(gap => gap.IsErasure && revision < gap.End && gap.Range.Overlaps(range))
                .Select(gap => (gap.Range, true))
            : Retentions
                .All.Where(one => one.Range.Overlaps(range) && !one.Range.Contains(range))
                .Select(one => (one.Range, false));

    /// <summary>The revision before which a part of a range is erased; 0 if none is.</summary>
    public long ErasedBefore(KvRange range)
    {
        long end = 0;
        foreach (HistoryGap gap in Retentions.Gaps)
        {
            if (gap.IsErasure && gap.Range.Overlaps(range))
            {
                end = Math.Max(end, gap.End);
            }
        }

        return end;
    }

    /// <summary>The oldest revision at which a range can be read.</summary>
    /// <param name="isShared">True to ignore retentions, as etcd's API and transactions do.</param>
    public long Oldest(KvRange range, bool isShared = false) =>
        Math.Max(isShared ? Compacted : OldestKept(range), ErasedBefore(range));

    /// <summary>Whether a range can be read at a revision.</summary>
    /// <inheritdoc cref="Oldest"/>
    public RevisionAvailability Of(KvRange range, long revision, bool isShared = false)
    {
        if (revision < Oldest(range, isShared) || (revision < Compacted && IsSkipped(revision)))
        {
            return RevisionAvailability.Compacted;
        }

        return revision > Revision ? RevisionAvailability.Future : RevisionAvailability.Readable;
    }

    /// <summary>True if a restore or a bump has skipped a revision.</summary>
    private bool IsSkipped(long revision) =>
        Retentions.Gaps.Any(gap => !gap.IsErasure && revision >= gap.First && revision < gap.End);

    /// <summary>The retention that covers a whole range, or null.</summary>
    public Retention? RetentionOf(KvRange range) =>
        Retentions.Find(range.Start.Span) is { MaxBytes: > 0 } found && found.Range.Contains(range) ? found : null;

    /// <summary>The log that has all changes of a range at a revision; null if none has.</summary>
    internal EventLog? FindLog(VersionStore store, KvRange range, long revision)
    {
        if (revision > Dropped)
        {
            return store.Events;
        }

        using StoreLock.LockScope scope = store.EnterRead(ChangeId.EndOf(Dropped));

        // A retention may have all changes of a revision, even if the range is wider than its prefix.
        Retention? keeper = RetentionOf(range)
            ?? Retentions.All.FirstOrDefault(one =>
                revision > one.MixedRevision
                && store.FindEventAfter(ChangeId.EndOf(revision), log: one.Events)
                    > store.FindEventAfter(ChangeId.EndOf(revision - 1), log: one.Events)
            );
        return revision > keeper?.DroppedRevision ? keeper.Events : null;
    }
}
