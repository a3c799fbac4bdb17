using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Archive;

/// <summary>Rolls a store from a backup forward, by applying archived changes up to a revision or a time. Not thread-safe.</summary>
/// <remarks>Keys keep their original revisions, versions and leases. Each revision is applied completely or not at all. Each archived change list also holds a
/// copy of the users and settings. The replay restores the newest copy that was written at or before the target time. Lease renewals, locks and logins are not
/// archived, so their state at the target time is unknown. The replay therefore removes all locks and logins. Leases that have keys are renewed, and all other
/// leases are removed. The replay compacts history as it goes, so it needs no more memory than a node.</remarks>
public sealed class ChangeArchiveReplayer
{
    /// <summary>The TTL for a restored lease whose original TTL is unknown. The archive lacks the TTL if the lease had already ended when its key was archived.
    /// A TTL of ten minutes gives an operator time to inspect the restored key before it expires.</summary>
    internal const long UnknownTtlMs = 10 * 60_000;

    /// <summary>The number of revisions to replay between two passes that reclaim memory.</summary>
    private const int ReclaimInterval = 64;

    private readonly KvStore _store;
    private readonly KvState _state;
    private readonly long _lastRevision;
    private readonly long _lastTimeMs;

    // All changes up to this revision have been applied. The store's revision can be lower than this field if a change list ends with revisions that changed no
    // key. The replay skips those trailing revisions if they might be later than the target time.
    private long _covered;

    /// <summary>Prepares a store for the replay. The replayer needs exclusive access to the store.</summary>
    /// <param name="lastRevision">The last revision to apply; at least the store's revision.</param>
    /// <param name="lastTimeMs">The target time, in milliseconds since 1970. The replay stops before the first revision that is later than the target
    /// time.</param>
    public ChangeArchiveReplayer(KvStore store, long lastRevision = long.MaxValue, long lastTimeMs = long.MaxValue)
    {
        (_store, _state, _lastRevision, _lastTimeMs) = (store, store.State, lastRevision, lastTimeMs);
        (AppliedIndex, _covered) = (_state.AppliedIndex, _state.Revision);
        _state.Tables.Get<LoginTable>().Clear();

        // The replay does not advance cluster time, so the backup's clocks would misplace the replayed revisions.
        _state.Clock.Clear();
        foreach (KvLease lease in store.Current.Table<LeasesView>().All)
        {
            _state.Locks.Remove(lease.Id);
            _state.Leases.Renew(lease, _state.ClusterTimeMs);
            RemoveIfUnused(lease.Id);
        }

        BeginRevision(_state.Revision + 1);
        EndRevision(publishes: true);
    }

    /// <summary>The log index, in the original cluster, from which the restored users and settings date.</summary>
    public long AppliedIndex { get; private set; }

    /// <summary>Applies the changes that the store lacks, up to the target revision or time. Always reads the whole change list, and then makes the new state
    /// visible to readers.</summary>
    /// <returns>False if the replay has reached its target, so the caller must not apply further change lists. The target is reached when a list goes beyond
    /// the target revision, or has a change after the target time. A list that was merely written after the target time does not end the replay, because its
    /// author may have been partitioned and missed earlier changes.</returns>
    /// <exception cref="FormatException">The change list is invalid or too old, begins after the store's revision, or does not continue the backup's history.
    /// A failed replay leaves the store unusable.</exception>
    public bool Apply(ChangeArchiveReader changes)
    {
        ChangeArchiveHeader header = changes.Header;
        long known = _state.Revision;
        if (header.AfterRevision > _covered)
        {
            throw ChangeArchiveReader.Invalid($"The changes of revisions {_covered + 1} to {header.AfterRevision} are missing.");
        }

        bool isInTime = header.TimeMs <= _lastTimeMs;
        long end = Math.Min(header.Revision, _lastRevision);
        BeginRevision(known + 1);
        while (changes.TryRead(out ArchivedChange change))
        {
            if (change.Revision > _state.Revision)
            {
                if (change.Revision > _lastRevision || change.TimeMs > _lastTimeMs)
                {
                    end = Math.Min(end, change.Revision - 1);
                    changes.ReadToEnd();
                    break;
                }

                EndRevision(publishes: _state.AppliedIndex % ReclaimInterval == 0);

                // Archived changes may depend on the rules version of their list. If the list raises the rules version, restore its users, settings and other
                // tables even if it was written after the target time.
                if (isInTime || changes.Tables.Get<RulesVersionTable>().Version > _state.Rules)
                {
                    UseTables(changes);
                }

                BeginRevision(change.Revision);
            }

            if (change.Revision > known)
            {
                Apply(change);
            }
        }

        // Some revisions change no key, such as those created by lock operations.
        bool isWhole = end == header.Revision;
        _covered = Math.Max(_covered, end);
        _state.BumpRevision(isInTime ? end : 0);
        if (isWhole && isInTime)
        {
            UseTables(changes);
        }

        RulesVersionTable.RequireSupported(_state.Tables, hasKeys: _state.Totals.Versions > 0);
        EndRevision(publishes: true);
        return _state.Revision != header.Revision || _state.Totals.LiveKeys == header.Keys
            ? isWhole : throw Diverged($"revision {header.Revision} has {_state.Totals.LiveKeys} keys instead of {header.Keys}");
    }

    private static FormatException Diverged(FormattableString how) =>
        ChangeArchiveReader.Invalid($"The changes belong to another history than the backup: {FormattableString.Invariant(how)}.");

    /// <summary>Begins applying a log entry, and compacts all history. <paramref name="revision"/> is assigned to the first change in the log entry.</summary>
    private void BeginRevision(long revision)
    {
        _state.BeginEntry(_state.AppliedIndex + 1, _state.ClusterTimeMs);
        _state.BumpRevision(revision - 1);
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

    private void UseTables(ChangeArchiveReader changes)
    {
        if (changes.Header.AppliedIndex > AppliedIndex)
        {
            AppliedIndex = changes.Header.AppliedIndex;
            _state.Limits = changes.Tables.Get<SettingsTable>().Limits;
            _state.Rules = changes.Tables.Get<RulesVersionTable>().Version;
            _state.Auth.CopyFrom(changes.Tables.Get<AuthTable>());
            _state.Tables.Get<FormerAccountTable>().CopyFrom(changes.Tables.Get<FormerAccountTable>());
            UseQuotas(changes.Tables.Get<QuotaTable>());
        }
    }

    /// <summary>Restores the archived quota limits. Quota usage is not archived, so it is recomputed from the restored keys. Quotas are not enforced during the
    /// replay.</summary>
    private void UseQuotas(QuotaTable archived)
    {
        IEnumerable<SetQuotaCommand> removals = _state.Quotas.Freeze().All.Where(quota => archived.Find(quota.Prefix.Span) is null)
            .Select(quota => new SetQuotaCommand(quota.Prefix));
        IEnumerable<SetQuotaCommand> updates = archived.Freeze().All
            .Where(quota => _state.Quotas.Find(quota.Prefix.Span) is not { } own || (own.MaxBytes, own.MaxKeys) != (quota.MaxBytes, quota.MaxKeys))
            .Select(quota => new SetQuotaCommand(quota.Prefix, quota.MaxBytes, quota.MaxKeys));
        foreach (SetQuotaCommand command in removals.Concat(updates))
        {
            foreach (object? _ in command.Execute(_state))
            {
            }
        }
    }

    private void Apply(in ArchivedChange change)
    {
        KeyLookupResult was = _state.Versions.Find(change.Key.Span);
        VersionMetadata live = was.Live?.Stamp ?? default;
        if (change.Version == 0 ? !was.IsLive : change.Version != live.Version + 1)
        {
            throw Diverged($"revision {change.Revision} changes a key from version {live.Version} to version {change.Version}");
        }

        _state.Attribution = change.Attribution;
        if (change.Version == 0)
        {
            _state.Delete(was);
        }
        else
        {
            _state.Put(was, change.Key.Span, change.Value.Span, change.Lease is { } lease ? Grant(lease) : 0);
        }

        RemoveIfUnused(live.Lease);
    }

    /// <summary>Creates a lease, or updates its time to live.</summary>
    /// <returns>The lease's id.</returns>
    private long Grant(KvLease archived)
    {
        if (_state.Leases.Find(archived.Id) is not { } existing)
        {
            _state.Leases.Add(archived with { TtlMs = archived.TtlMs == 0 ? UnknownTtlMs : archived.TtlMs, RenewedMs = _state.ClusterTimeMs });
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
