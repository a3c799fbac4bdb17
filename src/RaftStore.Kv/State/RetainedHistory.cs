using System.Collections;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.State;

/// <summary>
/// Maintains the retentions and the gaps of a state: takes over the events that the shared history drops, drops them
/// later, and erases prefixes (ADR 62). Apply thread only.
/// </summary>
internal sealed class RetainedHistory(KvState state)
{
    private readonly RetentionTable _table = state.Tables.Get<RetentionTable>();

    // The retention that took over the previous event of the shared history; null if none did.
    private Retention? _lastKeeper;

    /// <inheritdoc cref="RetentionTable.Current"/>
    internal RetentionsView Current => _table.Current;

    /// <summary>What the retentions count towards the quota.</summary>
    internal long ReservedBytes { get; private set; }

    /// <summary>The size of the old versions and tombstones that only retentions keep.</summary>
    internal long VersionBytes { get; private set; }

    /// <summary>What the retentions pay for notes.</summary>
    internal long NoteBytes { get; private set; }

    /// <summary>The cluster time from which a retention has something to drop.</summary>
    internal long DueMs { get; private set; } = long.MaxValue;

    /// <summary>A running count of the changes that commands have made to the table. Not replicated.</summary>
    internal long Changes { get; private set; }

    /// <summary>Adds or changes the retention of a prefix. A size and an age of 0 delete it.</summary>
    /// <param name="isForced">True to ignore the quota, as a restore does.</param>
    /// <returns><see cref="KvStatus.Done"/>, or why nothing was changed.</returns>
    internal KvStatus Set(ReadOnlyMemory<byte> prefix, long ageMs, long maxBytes, bool isForced = false)
    {
        Retention wanted = new(prefix);
        Retention? found = Array.Find(Current.Items, one => one.Range.Overlaps(wanted.Range));
        bool exists = found?.Range.IsSameAs(wanted.Range) == true;
        KvStatus status = true switch
        {
            _ when maxBytes == 0 => exists && found!.MaxBytes > 0 ? KvStatus.Done : KvStatus.RetentionNotFound,
            _ when !exists && found is not null => KvStatus.RetentionOverlaps,
            _ when !exists && Current.Items.Length == Retention.MaxCount => KvStatus.TooManyPrefixes,
            _ when !isForced && maxBytes - (found?.ReservedBytes ?? 0) > Math.Max(0, state.FreeBytes) =>
                KvStatus.NoRoomForRetention,
            _ => KvStatus.Done,
        };
        if (status != KvStatus.Done)
        {
            return status;
        }

        if (found is null)
        {
            // What is compacted but not yet dropped must not become readable again.
            long backlogEnd = state.Versions.FindEventAfter(ChangeId.EndOf(state.CompactedRevision));
            found = wanted;
            found.DroppedMs =
                backlogEnd > state.OldestPosition
                    ? state.Versions.EventAt(backlogEnd - 1).Stamp.ClusterTimeMs
                    : state.Clock.DroppedMs;
            found.DroppedRevision = state.CompactedRevision;
            found.Events = state.Versions.AddLog(found.Range, found.DroppedRevision);
            _table.Replace([.. Current.Items, found], Current.Gaps);
        }

        found.IsShortened &= maxBytes <= found.MaxBytes && ageMs >= found.AgeMs;
        found.AgeMs = ageMs;
        found.MaxBytes = maxBytes;
        NoteCommand();
        return KvStatus.Done;
    }

    /// <summary>In a restore: drops what an archived retention had dropped, which may have been erased.</summary>
    internal void DropAsFarAs(Retention archived)
    {
        if (Current.Find(archived.Range.Start.Span) is { } own && own.DroppedRevision < archived.DroppedRevision)
        {
            while (OldestOf(own) is { } oldest && oldest.ModRevision <= archived.DroppedRevision)
            {
                Drop(own, oldest);
            }

            own.DroppedRevision = archived.DroppedRevision;
            own.DroppedMs = archived.DroppedMs;
            NoteCommand();
        }
    }

    /// <summary>Hands an event that leaves the shared history over to its key's retention.</summary>
    /// <param name="continuesRevision">True if the previous event belongs to the same revision.</param>
    /// <returns>False if no retention keeps the event.</returns>
    internal bool TryTake(in KeyVersion change, bool continuesRevision)
    {
        Retention? found = Current.Find(change.Key);
        Retention? keeper = change.ModRevision > found?.DroppedRevision ? found : null;
        if (continuesRevision && keeper != _lastKeeper)
        {
            keeper?.MixedRevision = change.ModRevision;
            _lastKeeper?.MixedRevision = change.ModRevision;
        }

        _lastKeeper = keeper;
        if (keeper is null)
        {
            return false;
        }

        state.Versions.Retain(state.OldestPosition, keeper.Events);
        Charge(keeper, change, sign: 1);
        Schedule(keeper);
        return true;
    }

    /// <summary>
    /// Drops the events that are too old or too many, by the rule of the shared history: within the entry's budget,
    /// unless a revision is dropped in part or the entry has made a retention grow beyond its size.
    /// </summary>
    /// <returns>False if more than <paramref name="maxEvents"/> events must be dropped.</returns>
    internal bool TryDropDue(int maxEvents, bool ignoresBudget = false)
    {
        if (DueMs > state.ClusterTimeMs)
        {
            return true;
        }

        foreach (Retention retention in Current.Items)
        {
            while (
                retention.DueMs <= state.ClusterTimeMs
                && OldestOf(retention) is { } oldest
                && (
                    ignoresBudget
                    || state.HasBudget
                    || oldest.ModRevision == retention.DroppedRevision
                    || retention.UsedBytes > retention.ReservedBytes
                )
            )
            {
                if (maxEvents-- == 0)
                {
                    return false;
                }

                Drop(retention, oldest);
            }

            if (retention.MaxBytes == 0 && OldestOf(retention) is null)
            {
                Release(retention);
                _table.Replace(Current.Items.Except([retention]), Current.Gaps);
            }
        }

        Recount();
        return true;
    }

    /// <summary>Makes the revisions between the store's and a later one unreadable.</summary>
    internal void Skip(long end)
    {
        if (Current.Items.Length > 0 && end > state.Revision + 1)
        {
            _table.Replace(Current.Items, GapsWith(new HistoryGap(Range: default, state.Revision + 1, end)));
        }
    }

    /// <summary>The gaps after adding one, without those that no longer hide anything.</summary>
    internal HistoryGap[] GapsWith(HistoryGap added)
    {
        bool IsNeeded(HistoryGap gap) =>
            (
                gap.End > state.DroppedRevision
                || Current.Items.Any(one => one.Range.Overlaps(gap.Range) && one.DroppedRevision < gap.End)
            ) && !(gap.IsErasure && added.IsErasure && added.End >= gap.End && added.Range.Contains(gap.Range));

        return [.. Current.Gaps.Where(IsNeeded), added];
    }

    /// <summary>
    /// Erases the values that a prefix's changes up to a revision have replaced. They keep their place and their size
    /// until history drops them, but leave the state hash, and snapshots hold zeros instead. Runs lazily.
    /// </summary>
    /// <param name="isForced">True to keep the erasure as it is even if it finds no value, as a restore does.</param>
    internal IEnumerable Erase(HistoryGap erasure, bool isForced = false)
    {
        if (Current.IsErased(erasure.Range.Start.Span, erasure.End))
        {
            yield break;
        }

        bool hasErased = false;
        Action<KeyVersion> erase = change =>
        {
            if (
                change.Version != 1
                && change.ModRevision > Current.DroppedRevisionOf(change.Key, state.DroppedRevision)
                && !Current.IsErased(change.Key, change.ModRevision)
            )
            {
                state.EraseReplaced(change);
                hasErased = true;
            }
        };
        for (VersionScan scan = new(state.Versions, erasure.Range, after: 0, erasure.End); scan.Step(erase); )
        {
            yield return null;
        }

        // A mistyped prefix must not end the history of the ranges around it. But it still needs a gap, because a
        // watch can read the dropped revision.
        long end = hasErased || isForced ? erasure.End : Math.Min(erasure.End, state.Past.OldestKept(erasure.Range));
        _table.Replace(Current.Items, GapsWith(erasure with { End = end }));
        NoteCommand();
    }

    /// <summary>Rebuilds the retentions' logs and their usage from the loaded versions.</summary>
    internal void Restore()
    {
        foreach (Retention retention in Current.Items)
        {
            List<(ChangeId Id, long Address)> events = [];
            VersionScan scan = new(state.Versions, retention.Range, retention.DroppedRevision, state.DroppedRevision);
            while (scan.Step(change => events.Add((change.Stamp.Id, change.Address)))) { }

            events.Sort();
            retention.Events = state.Versions.AddLog(retention.Range, retention.DroppedRevision);
            foreach ((_, long address) in events)
            {
                retention.Events.Append(address);
                Charge(retention, state.Versions[address], sign: 1);
            }
        }

        NoteCommand();
    }

    private KeyVersion? OldestOf(Retention retention) =>
        retention.OldestEvent < retention.Events.End ? state.Versions[retention.Events[retention.OldestEvent]] : null;

    private void Drop(Retention retention, in KeyVersion oldest)
    {
        retention.DroppedRevision = oldest.ModRevision;
        retention.DroppedMs = oldest.Stamp.ClusterTimeMs;
        retention.IsShortened =
            state.ClusterTimeMs - retention.DroppedMs < retention.AgeMs
            && !Current.IsErased(retention.Range.Start.Span, oldest.ModRevision);
        retention.OldestEvent++;
        Charge(retention, oldest, sign: -1);
        Release(retention);
        state.Drop(oldest);
        Schedule(retention);
    }

    private void Release(Retention retention) =>
        state.Versions.Release(retention.Events, state.OldestPosition, state.AppliedIndex);

    /// <summary>Adds or subtracts the versions that an event keeps, and their notes.</summary>
    private void Charge(Retention retention, in KeyVersion change, int sign)
    {
        long bytes = state.HistoryBytesOf(change);
        VersionBytes += sign * bytes;
        retention.UsedBytes += sign * bytes;
        if (change.Version != 1)
        {
            ChargeNote(retention, state.Versions[state.ReplacedAddress(change)].ModRevision, sign);
        }

        if (change.IsTombstone)
        {
            ChargeNote(retention, change.ModRevision, sign);
        }

        _table.NoteChange();
    }

    /// <summary>A retention pays for a note once, while it keeps any version of that revision.</summary>
    private void ChargeNote(Retention retention, long revision, int sign)
    {
        if (state.Notes.Freeze().Notes.TryGetValue(revision, out ChangeNote? note))
        {
            retention.NotedVersions.Remove(revision, out int before);
            if (before + sign > 0)
            {
                retention.NotedVersions.Add(revision, before + sign);
            }

            int bytes = (Math.Sign(before + sign) - Math.Sign(before)) * note.ChargedBytes;
            NoteBytes += bytes;
            retention.UsedBytes += bytes;
        }
    }

    private void Schedule(Retention retention)
    {
        retention.DueMs = OldestOf(retention) switch
        {
            _ when retention.MaxBytes == 0 || retention.UsedBytes > retention.MaxBytes => 0,
            null => long.MaxValue,
            { ModRevision: var revision }
                when revision == retention.DroppedRevision || Current.IsErased(retention.Range.Start.Span, revision) =>
                0,
            { } oldest => oldest.Stamp.ClusterTimeMs + retention.AgeMs,
        };
        DueMs = Math.Min(DueMs, retention.DueMs);
    }

    private void NoteCommand()
    {
        Array.ForEach(Current.Items, Schedule);
        Recount();
        _table.NoteChange();
        Changes++;
    }

    private void Recount()
    {
        ReservedBytes = 0;
        DueMs = long.MaxValue;
        foreach (Retention retention in Current.Items)
        {
            retention.ReservedBytes = Math.Max(retention.MaxBytes, retention.UsedBytes);
            ReservedBytes += retention.ReservedBytes;
            DueMs = Math.Min(DueMs, retention.DueMs);
        }
    }
}
