namespace RaftStore.Storage.Wal;

/// <summary>Reconstructs a log in memory by replaying its records in order.</summary>
/// <remarks>
/// A later record may truncate a batch, so batches wait here until they are known to be committed. Then
/// <see cref="Deliver"/> passes them to the caller, so that a long log need not fit in memory.
/// </remarks>
internal sealed class LogReplay
{
    private readonly long _maxTerm;

    // Batches that may still be truncated, or were not delivered. Only the last id is kept of a batch that the caller
    // does not need, such as one that the snapshot covers.
    private readonly List<(EntryId Last, EntryBatch? Batch)> _entries = [];

    /// <summary>True once delivery has reached the batch that ends in the snapshot's last entry.</summary>
    private bool _hasPassedSnapshot;

    /// <summary>Starts with an empty log.</summary>
    /// <param name="before">The id of the entry that precedes the first entry of the oldest segment.</param>
    /// <param name="maxTerm">
    /// The node's current term. No entry can have a higher term, because a term is durable before its entries are
    /// written.
    /// </param>
    /// <param name="markStepBytes">For <see cref="LogMetadata"/>.</param>
    internal LogReplay(EntryId before, long maxTerm, long markStepBytes)
    {
        _maxTerm = maxTerm;
        Extent = new LogMetadata(before, markStepBytes);
    }

    /// <summary>Where the replayed log begins and ends, and the terms in between.</summary>
    internal LogMetadata Extent { get; }

    /// <summary>The last entry delivered to the sink; (0, 0) before the first delivery and after a reset.</summary>
    internal EntryId Delivered { get; private set; }

    /// <summary>Appends a batch.</summary>
    /// <param name="entries">The range of entries in the batch.</param>
    /// <param name="batch">The batch to append; null if the caller does not need to keep it.</param>
    /// <returns>The error, or null.</returns>
    internal string? Append(EntryRange entries, EntryBatch? batch, long recordBytes)
    {
        EntryId last = Extent.Last;
        if (entries.FirstIndex - 1 != last.Index || entries.Term < last.Term)
        {
            return $"batch {entries} does not follow entry {last}";
        }

        if (entries.Term > _maxTerm)
        {
            return $"batch {entries} has a later term than the node's own, {_maxTerm}. A term is durable before its entries, so the hard state went back";
        }

        Extent.Append(entries, recordBytes);
        _entries.Add((entries.Last, batch));
        return null;
    }

    /// <summary>Truncates the log so that <paramref name="last"/> becomes its last entry.</summary>
    /// <returns>The error, or null.</returns>
    internal string? TruncateTo(EntryId last, long recordBytes)
    {
        if (last.Index < 0 || last.Index > Extent.Last.Index)
        {
            return $"a record truncates the log after entry {last}, but the log ends in {Extent.Last}";
        }

        if (last.Index < Delivered.Index)
        {
            return $"a record truncates the log after entry {last}, although entry {Delivered} was committed";
        }

        // A truncation must end at a batch boundary. Skip the boundary check if the log is truncated to an entry that
        // was already purged.
        int keep = _entries.FindLastIndex(entry => entry.Last.Index <= last.Index) + 1;
        EntryId beforeEntries = Delivered.Index > Extent.Base.Index ? Delivered : Extent.Base;
        EntryId kept = keep > 0 ? _entries[keep - 1].Last : beforeEntries;
        if (last.Index >= Extent.Base.Index && kept != last)
        {
            return $"a record truncates the log after entry {last}, inside a batch (the one before ends in {kept})";
        }

        _entries.RemoveRange(keep, _entries.Count - keep);
        Extent.TruncateTo(last, recordBytes);
        return null;
    }

    /// <summary>Discards all entries, and continues the log after the entry <paramref name="last"/>.</summary>
    /// <returns>The error, or null.</returns>
    internal string? Reset(EntryId last)
    {
        if (last.Index < 0 || last.Term < 0)
        {
            return $"a record empties the log up to entry {last}, which is impossible";
        }

        if (last.Index < Delivered.Index)
        {
            return $"a record empties the log up to entry {last}, although entry {Delivered} was committed";
        }

        _entries.Clear();
        _hasPassedSnapshot = false;
        Delivered = EntryId.Zero;
        Extent.Reset(last);
        return null;
    }

    /// <summary>Delivers the batches up to an index, in order, and drops them from memory.</summary>
    /// <param name="commitIndex">Entries up to this index can no longer be truncated.</param>
    /// <param name="snapshot">
    /// Batches that the snapshot covers are dropped without delivery. Batches after the snapshot are delivered only
    /// once the log is known to match the snapshot's last entry.
    /// </param>
    /// <param name="take">Receives a batch.</param>
    internal void Deliver(long commitIndex, EntryId snapshot, Action<EntryBatch> take)
    {
        int count = 0;
        for (; count < _entries.Count && _entries[count].Last.Index <= commitIndex; count++)
        {
            (EntryId last, EntryBatch? batch) = _entries[count];
            _hasPassedSnapshot |= last == snapshot;
            if (batch is not null)
            {
                if (!_hasPassedSnapshot && Extent.Base != snapshot)
                {
                    // The log neither holds the snapshot's last entry nor begins after it, so it may be one that the
                    // snapshot has replaced.
                    break;
                }

                take(batch);
            }

            Delivered = last;
        }

        _entries.RemoveRange(0, count);
    }

    /// <summary>
    /// Checks whether the log continues from the snapshot. A log without the snapshot's last entry is discarded. The
    /// snapshot's last entry can be missing from the log if the process died after renaming the snapshot but before
    /// writing the reset record.
    /// </summary>
    /// <param name="error">Why the log and the snapshot are inconsistent, or null.</param>
    internal bool ContinuesFrom(EntryId snapshot, out string? error)
    {
        error = null;
        if (Extent.Base.Index > snapshot.Index)
        {
            error =
                $"the log begins after entry {Extent.Base}, but the newest snapshot ends in entry {snapshot}: the entries between are missing";
            return false;
        }

        bool holdsSnapshot =
            Extent.Base == snapshot || _hasPassedSnapshot || _entries.Exists(entry => entry.Last == snapshot);
        if (!holdsSnapshot && Extent.Base.Index == snapshot.Index)
        {
            error =
                $"the log begins after entry {Extent.Base}, but the newest snapshot ends in entry {snapshot}: one of them belongs to another node";
        }

        return holdsSnapshot;
    }

    /// <summary>The batches after the given index that have not been delivered.</summary>
    internal List<EntryBatch> After(long index) =>
        [.. _entries.Where(entry => entry.Last.Index > index).Select(entry => entry.Batch!)];
}
