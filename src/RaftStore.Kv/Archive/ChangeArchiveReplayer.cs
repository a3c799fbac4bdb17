using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Archive;

/// <summary>
/// Rolls a store from a backup forward, by applying archived changes up to a revision or a time. Not thread-safe.
/// </summary>
/// <remarks>
/// The archive is a series of lists of changes (<see cref="ChangeArchiveFormat"/>). "Tables" here means the users,
/// settings and quotas. Keys keep their original revisions, versions and leases. Each revision is applied completely or
/// not at all. Each list also holds a copy of the users and settings, and says when they changed. The replay takes the
/// copy that was in force at the target. Lease renewals, locks and logins are not archived, so their state at the
/// target is unknown. The replay therefore removes all locks and logins. Leases that have keys are renewed, and all
/// other leases are removed. History keeps to the store's limits, so the replay needs no more memory than a node.
/// <para>
/// The leaders' clocks cannot always tell whether a change lies before or after a target time. Such a change is "in
/// doubt". The replay stops before the first one, and reads on only to report how far the doubt extends.
/// </para>
/// </remarks>
public sealed class ChangeArchiveReplayer
{
    /// <summary>
    /// The TTL for a restored lease whose original TTL is unknown. The archive lacks the TTL if the lease had already
    /// ended when its key was archived. A TTL of ten minutes gives an operator time to inspect the restored key before
    /// it expires.
    /// </summary>
    internal const long UnknownTtlMs = 10 * 60_000;

    /// <summary>The number of revisions to replay between two passes that reclaim memory.</summary>
    private const int ReclaimInterval = 64;

    private readonly KvStore _store;
    private readonly KvState _state;
    private readonly ReplayTarget _target;

    // Lists whose tables are newer than the store's, and have not been found to lie before the target. Oldest first.
    private readonly List<ChangeArchiveReader> _laterTables = [];

    // The log index, in the original cluster, at which the store's users and settings were in force.
    private long _tablesIndex;

    // All changes up to this revision have been applied. The store's revision can be lower than this field if a change
    // list ends with revisions that changed no key. The replay skips those trailing revisions if they might be later
    // than the target time.
    private long _coveredRevision;

    // The revision of the last applied change, or at first the backup's. It is known to lie before the target.
    private long _lastChangeRevision;

    /// <summary>Prepares a store for the replay. The replayer needs exclusive access to the store.</summary>
    /// <param name="target">Where to stop; at or after the store's state.</param>
    public ChangeArchiveReplayer(KvStore store, ReplayTarget target)
    {
        _store = store;
        _state = store.State;
        _target = target;
        _tablesIndex = _state.AppliedIndex;
        _coveredRevision = _state.Revision;
        _lastChangeRevision = _state.Revision;
        _state.Tables.Get<LoginTable>().Clear();
    }

    /// <summary>
    /// The revisions that the store may have had at the target time, if the times of changes leave a choice. The replay
    /// stops at the first.
    /// </summary>
    public (long First, long Last)? KeysInDoubt { get; private set; }

    /// <summary>
    /// If the archive lacks the users and settings that were in force at the target: the revisions between which they
    /// may have changed. The replay keeps the earlier ones.
    /// </summary>
    public (long First, long Last)? TablesInDoubt
    {
        get
        {
            foreach (ChangeArchiveReader list in _laterTables)
            {
                TableChange[] changes = [.. UnappliedTableChanges(list)];

                // A list's first table change stands for all earlier ones, whose positions are unknown. Those matter
                // only if the store lacks them, and no list before this one names them.
                bool hasUnknownChanges = list == _laterTables[0] && list.TableChanges[0].Index > _tablesIndex;
                if (hasUnknownChanges || Array.Exists(changes, change => OrderOf(change, list) != ReplayOrder.After))
                {
                    return (hasUnknownChanges ? list.Header.AfterRevision : changes[0].Revision, changes[^1].Revision);
                }
            }

            return null;
        }
    }

    /// <summary>
    /// Applies the changes that the store lacks, up to the target. Always reads the whole list, and then makes the new
    /// state visible to readers.
    /// </summary>
    /// <returns>
    /// False if the list has a revision after the target, so the caller must not apply further lists. A list that was
    /// merely written after the target time does not end the replay, because its author may have been partitioned and
    /// missed earlier changes.
    /// </returns>
    /// <exception cref="FormatException">
    /// The change list is invalid, begins after the store's revision, or does not continue the backup's history. A
    /// failed replay leaves the store unusable.
    /// </exception>
    public bool Apply(ChangeArchiveReader changes)
    {
        ChangeArchiveHeader header = changes.Header;
        if (KeysInDoubt is not null)
        {
            return SkipChangesInDoubt(changes, first: null);
        }

        if (header.AfterRevision > _coveredRevision)
        {
            throw ChangeArchiveReader.Invalid(
                $"The changes of revisions {_coveredRevision + 1} to {header.AfterRevision} are missing."
            );
        }

        BeginRevision(_state.Revision + 1);
        if (header.AppliedIndex > _tablesIndex)
        {
            // A retention that was set within this list must keep the list's changes.
            _state.Clock.Use(changes.Tables.Get<ClockTable>().History);
            UseRetentions(changes, mayShorten: header.Revision < _target.Revision && header.TimeMs <= _target.TimeMs);
        }

        ArchivedChange? next = ApplyUpToTarget(changes);

        // Some revisions change no key, such as those that a revision bump skips.
        long lastReached = next is { } unapplied ? unapplied.Revision - 1 : header.Revision;
        long end = Math.Min(lastReached, _target.Revision);
        _coveredRevision = Math.Max(_coveredRevision, end);

        // Such revisions have no time of their own, so the store takes them only if the whole list lies before the
        // target time.
        SkipTo(header.TimeMs <= _target.TimeMs ? end : 0);
        UseTablesUpToTarget(changes);
        RulesVersionTable.RequireRules(_state.Tables, hasKeys: _state.Totals.Versions > 0);
        EndRevision(publishes: true);
        if (_state.Revision == header.Revision && _state.Totals.LiveKeys != header.Keys)
        {
            throw Diverged($"revision {header.Revision} has {_state.Totals.LiveKeys} keys instead of {header.Keys}");
        }

        return next is null ? end == header.Revision : SkipChangesInDoubt(changes, next);
    }

    /// <summary>
    /// Takes the users and settings of a list that the replay did not need for its keys, if they settle
    /// <see cref="TablesInDoubt"/>.
    /// </summary>
    public void ApplyTables(ChangeArchiveReader changes)
    {
        changes.ReadToEnd();
        BeginRevision(_state.Revision + 1);
        UseTablesUpToTarget(changes);
        EndRevision(publishes: true);
    }

    /// <summary>Ends the replay: renews the leases, and forgets the clocks that came after the target.</summary>
    public void Finish()
    {
        BeginRevision(_state.Revision + 1);
        _state.BumpRevision(0);
        _state.Clock.Use(
            _state
                .Clock.History.Periods.Where(period =>
                    period.FirstRevision <= _state.Revision && period.ClusterTimeMs <= _state.ClusterTimeMs
                )
                .Aggregate(ClockHistory.Empty, (history, period) => history.With(period))
        );
        foreach (KvLease lease in _store.Current.Table<LeasesView>().All)
        {
            _state.Leases.Renew(lease, _state.ClusterTimeMs);
            RemoveIfUnused(lease.Id);
        }

        EndRevision(publishes: true);
    }

    private static FormatException Diverged(FormattableString how) =>
        ChangeArchiveReader.Invalid(
            $"The changes belong to another history than the backup: {FormattableString.Invariant(how)}."
        );

    /// <summary>
    /// Begins applying a log entry. <paramref name="revision"/> is assigned to the first change in the log entry.
    /// </summary>
    private void BeginRevision(long revision, long clusterTimeMs = 0)
    {
        _state.BeginEntry(_state.AppliedIndex + 1, Math.Max(_state.ClusterTimeMs, clusterTimeMs));
        SkipTo(revision - 1);
    }

    private void SkipTo(long revision)
    {
        if (revision > _state.Revision)
        {
            _state.BumpRevision(revision);
        }
    }

    private void EndRevision(bool publishes)
    {
        _state.TryEndEntry(int.MaxValue);
        if (publishes)
        {
            _store.Publish();
            _store.Reclaim(int.MaxValue, isMemoryShort: false);
        }
    }

    /// <returns>The first change that was not applied; null at the end of the list.</returns>
    private ArchivedChange? ApplyUpToTarget(ChangeArchiveReader changes)
    {
        // The list may begin with changes that the store has already.
        long revisionAtStart = _state.Revision;
        while (changes.TryRead(out ArchivedChange change))
        {
            bool beginsRevision = change.Revision > _state.Revision;
            if (beginsRevision)
            {
                if (_target.OrderOf(change) != ReplayOrder.Before)
                {
                    return change;
                }

                EndRevision(publishes: _state.AppliedIndex % ReclaimInterval == 0);

                // A backup from before the log's first command has no rules, and a store with keys needs them.
                if (_state.Rules == RulesVersion.None)
                {
                    UseTables(changes);
                }

                _lastChangeRevision = change.Revision;
                BeginRevision(change.Revision, change.Attribution.IsKnown ? change.TimeMs : 0);
                _state.Note = change.Note;
            }

            if (change.Revision > revisionAtStart)
            {
                Apply(change);
            }
        }

        return null;
    }

    /// <summary>
    /// Reads the rest of a list without applying it. Extends <see cref="KeysInDoubt"/> over the changes that are not
    /// known to lie after the target time.
    /// </summary>
    /// <param name="first">A change that was already read, but not applied; null for none.</param>
    /// <returns>True if the next list may hold more such changes.</returns>
    private bool SkipChangesInDoubt(ChangeArchiveReader changes, ArchivedChange? first)
    {
        ArchivedChange change = first.GetValueOrDefault();
        bool isDated = true;
        bool hasChange = first is not null || changes.TryRead(out change);
        while (hasChange)
        {
            if (change.Revision > (KeysInDoubt?.Last ?? _state.Revision))
            {
                if (_target.OrderOf(change) == ReplayOrder.After)
                {
                    changes.ReadToEnd();
                    return false;
                }

                KeysInDoubt = (_coveredRevision, change.Revision);
                isDated = change.Attribution.IsKnown;
            }

            hasChange = changes.TryRead(out change);
        }

        // A change without a time is never known to be later than the target, so the doubt would spread over the rest
        // of the archive. Let it end with this list, which was written after the target.
        return isDated;
    }

    /// <summary>The list's changes of tables that the store does not have.</summary>
    private IEnumerable<TableChange> UnappliedTableChanges(ChangeArchiveReader list) =>
        list.TableChanges.Where(change => change.Index > _tablesIndex);

    /// <summary>
    /// Whether a change of tables lies before or after the target. Its revision usually decides. Only a change at the
    /// restored revision needs its time.
    /// </summary>
    private ReplayOrder OrderOf(TableChange change, ChangeArchiveReader list)
    {
        if (change.Revision < _lastChangeRevision)
        {
            return ReplayOrder.Before;
        }

        if (change.Revision > _coveredRevision)
        {
            return ReplayOrder.After;
        }

        return _target.OrderOf(change, list.Header.TimeMs);
    }

    /// <summary>
    /// Adds a list to those with later tables, and takes the newest tables that are known to lie before the target. An
    /// earlier list is checked again, because the replay has moved on since.
    /// </summary>
    private void UseTablesUpToTarget(ChangeArchiveReader changes)
    {
        if (changes.Header.AppliedIndex <= _tablesIndex)
        {
            return;
        }

        _laterTables.Add(changes);
        foreach (
            ChangeArchiveReader list in _laterTables.ToArray().Where(list => list.Header.AppliedIndex > _tablesIndex)
        )
        {
            if (HasTablesOfTarget(list))
            {
                UseTables(list);
                _laterTables.RemoveAll(earlier => earlier.Header.AppliedIndex <= _tablesIndex);
            }
        }
    }

    /// <summary>Whether the list's copy of the tables is known to be no later than the target.</summary>
    private bool HasTablesOfTarget(ChangeArchiveReader list)
    {
        TableChange[] changes = [.. UnappliedTableChanges(list)];
        if (changes.Length == 0)
        {
            // A list leaves out the changes from before its first revision, which only the lists before it can place.
            return list == _laterTables[0];
        }

        // Tables that equal the store's prove nothing, because the changes may have undone each other.
        return Array.TrueForAll(changes, change => OrderOf(change, list) == ReplayOrder.Before);
    }

    private void UseTables(ChangeArchiveReader changes)
    {
        if (changes.Header.AppliedIndex > _tablesIndex)
        {
            _tablesIndex = changes.Header.AppliedIndex;
            _state.Limits = changes.Tables.Get<SettingsTable>().Limits;
            _state.Rules = changes.Tables.Get<RulesVersionTable>().Version;
            _state.Auth.CopyFrom(changes.Tables.Get<AuthTable>());
            _state.Tables.Get<FormerAccountTable>().CopyFrom(changes.Tables.Get<FormerAccountTable>());
            UseQuotas(changes.Tables.Get<QuotaTable>());
            UseRetentions(changes, mayShorten: true);
        }
    }

    /// <summary>Gives the store a list's retentions.</summary>
    /// <param name="mayShorten">False to leave out what would drop history, which the target may need.</param>
    private void UseRetentions(ChangeArchiveReader changes, bool mayShorten)
    {
        RetainedHistory history = _state.Retained;
        RetentionsView archived = changes.Tables.Get<RetentionTable>().Current;
        foreach (
            Retention own in history.Current.All.Where(own =>
                mayShorten && !archived.All.Any(one => one.Range.IsSameAs(own.Range))
            )
        )
        {
            history.Set(own.Range.Start, ageMs: 0, maxBytes: 0);
        }

        // A deleted retention must be gone before one that overlaps it is set.
        history.TryDropDue(int.MaxValue, ignoresBudget: true);
        foreach (Retention wanted in archived.All)
        {
            Retention? own = mayShorten ? null : history.Current.Find(wanted.Range.Start.Span);
            history.Set(
                wanted.Range.Start,
                Math.Max(wanted.AgeMs, own?.AgeMs ?? 0),
                Math.Max(wanted.MaxBytes, own?.MaxBytes ?? 0),
                isForced: true
            );
            if (mayShorten)
            {
                history.DropAsFarAs(wanted);
            }
        }

        foreach (
            HistoryGap erasure in archived.Gaps.Where(gap => mayShorten && gap.IsErasure && gap.End <= _state.Revision)
        )
        {
            foreach (object? _ in history.Erase(erasure, isForced: true)) { }
        }
    }

    /// <summary>
    /// Restores the archived quota limits. Quota usage is not archived, so it is recomputed from the restored keys.
    /// Quotas are not enforced during the replay.
    /// </summary>
    private void UseQuotas(QuotaTable archived)
    {
        IEnumerable<SetQuotaCommand> removals = _state
            .Quotas.Freeze()
            .All.Where(quota => archived.Find(quota.Prefix.Span) is null)
            .Select(quota => new SetQuotaCommand(quota.Prefix));
        IEnumerable<SetQuotaCommand> updates = archived
            .Freeze()
            .All.Where(quota =>
                _state.Quotas.Find(quota.Prefix.Span) is not { } own
                || (own.MaxBytes, own.MaxKeys) != (quota.MaxBytes, quota.MaxKeys)
            )
            .Select(quota => new SetQuotaCommand(quota.Prefix, quota.MaxBytes, quota.MaxKeys));
        foreach (SetQuotaCommand command in removals.Concat(updates))
        {
            // Execute works in lazy steps. Run them all.
            foreach (object? _ in command.Execute(_state)) { }
        }
    }

    private void Apply(in ArchivedChange change)
    {
        KeyLookupResult was = _state.Versions.Find(change.Key.Span);
        VersionMetadata live = was.Live?.Stamp ?? default;
        bool isDeletion = change.Version == 0;
        bool continuesHistory = isDeletion ? was.IsLive : change.Version == live.Version + 1;
        if (!continuesHistory)
        {
            throw Diverged(
                $"revision {change.Revision} changes a key from version {live.Version} to version {change.Version}"
            );
        }

        _state.Attribution = change.Attribution;
        if (isDeletion)
        {
            _state.Delete(was);
        }
        else
        {
            byte[] buffer = StoredValue.RentBuffer(change.Value.Length);
            StoredValue value = StoredValue.Compress(change.Value.Span, buffer);
            _state.Put(was, change.Key.Span, value, change.Lease is { } lease ? Grant(lease) : 0);
            ArrayPool<byte>.Shared.Return(buffer);
        }

        RemoveIfUnused(live.Lease);
    }

    /// <summary>Creates a lease, or updates its time to live.</summary>
    /// <returns>The lease's id.</returns>
    private long Grant(KvLease archived)
    {
        if (_state.Leases.Find(archived.Id) is not { } existing)
        {
            _state.Leases.Add(
                archived with
                {
                    TtlMs = archived.TtlMs == 0 ? UnknownTtlMs : archived.TtlMs,
                    RenewedMs = _state.ClusterTimeMs,
                }
            );
        }
        else if (archived.TtlMs != 0 && archived.TtlMs != existing.TtlMs)
        {
            _state.Leases.Renew(existing, _state.ClusterTimeMs, archived.TtlMs);
        }

        return archived.Id;
    }

    private void RemoveIfUnused(long leaseId)
    {
        if (_state.Leases.Find(leaseId) is { Keys.Count: 0 } lease)
        {
            _state.Leases.Remove(lease);
        }
    }
}
