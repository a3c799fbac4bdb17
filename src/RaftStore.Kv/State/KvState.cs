using RaftStore.Kv.Auth;
using RaftStore.Kv.Locks;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.State;

/// <summary>
/// The apply thread's mutable copy of the replicated state: the versions, their history, and their totals. The commands
/// themselves are implemented in <c>Commands</c>.
/// </summary>
/// <remarks>History is a list of events in revision order, one for each version after the dropped revision. Dropping a
/// revision removes the versions that the revision overwrote or deleted. All earlier revisions become unreadable. The
/// tombstones of a dropped revision are removed too, because they no longer hide any older version. Each node later
/// reclaims the memory of the removed versions (<see cref="Store.KvStore.Reclaim"/>). The replicated state must not
/// depend on when a node reclaims memory.
/// <para>
/// That is the shared history. If a key has a retention, <see cref="RetainedHistory"/> takes over its events instead,
/// and drops them later.
/// </para>
/// <para>
/// A compaction request only advances the compacted revision. Revisions that are compacted but not yet dropped are
/// called the backlog. Compacted revisions are unreadable, but until they are dropped they still count towards the
/// state's hash and size.
/// </para>
/// <para>
/// <see cref="MayDrop"/> decides which events can be dropped. Each log entry has a budget that limits how many old
/// events it may drop. An entry's budget is the number of events that the entry created, plus <see cref="SpareTrims"/>.
/// The budget grows by <see cref="TrimsPerMs"/> events for each millisecond of cluster time since the previous entry.
/// Dropping one event is called a trim. The budget spreads a large compaction over many entries, and so leaves most of
/// the apply thread's time for writes. The events of one revision are always dropped by the same log entry. If one log
/// entry drops more events than its budget allows, the excess is deducted from later entries' budgets. A log entry also
/// drops old history if its writes need the space.
/// </para>
/// </remarks>
#pragma warning disable CA1001 // KvStore disposes of the versions, once their readers have ended.
internal sealed class KvState
#pragma warning restore CA1001
{
    /// <summary>
    /// The number of old events that a log entry may drop even if it creates no events. This allowance lets history
    /// shrink even if cluster time does not advance. The per-entry allowance must be small, because a single batch may
    /// have a thousand entries.
    /// </summary>
    internal const int SpareTrims = 1;

    /// <summary>
    /// How fast the budget for dropping history grows, in events per millisecond of cluster time. Dropping an event
    /// takes 1 to 4 µs, so dropping at the maximum rate takes at most about a tenth of the apply thread's time.
    /// </summary>
    internal const int TrimsPerMs = 32;

    /// <summary>
    /// At most this many milliseconds since the previous entry count towards an entry's budget for dropping history.
    /// Even after a long idle period, an entry drops only about a thousand extra events, which takes a few
    /// milliseconds.
    /// </summary>
    internal const int TrimWindowMs = 32;

    /// <summary>
    /// The cost of dropping one event from history, in parts: the unit of the budget. Dropping a key's creation event
    /// costs only one part, because there is no previous version to free.
    /// </summary>
    private const int PartsPerTrim = 16;

    /// <summary>The limit of <see cref="OwedTrims"/>: the budget of one second.</summary>
    private const long MaxOwedParts = 1000L * TrimsPerMs * PartsPerTrim;

    private VersionTotals _totals;

    // The total size of the versions that were overwritten or deleted at DroppedRevision.
    private long _droppedBytes;

    // True once the current entry has gone on to the retentions. What they drop can make more shared history due, and
    // the result must not depend on where the entry's work is interrupted.
    private bool _isSharedTrimmed;

    // _changes counts the current entry's changes. _usedBytesBefore is the value of UsedBytes before the entry began.
    private int _changes;
    private long _usedBytesBefore;

    // Whether the current entry has created a revision.
    private bool _hasRevision;

    // The current entry's remaining budget for dropping history; negative if the entry has exceeded its budget.
    private long _budgetParts;

    // How many bytes of the quota were free when a write was last refused for lack of space. This field returns to null
    // when a write that needs space is accepted.
    private long? _freeBytesAtRefusal;

    private readonly SettingsTable _settings;
    private readonly RulesVersionTable _rules;

    internal KvState(KvLimits limits, StateTableSet? tables = null, VersionStore? versions = null)
    {
        Versions = versions ?? new VersionStore();
        Tables = tables ?? new StateTableSet();
        _settings = Tables.Get<SettingsTable>();
        _rules = Tables.Get<RulesVersionTable>();
        Leases = Tables.Get<LeaseTable>();
        SharedClaims = Tables.Get<SharedClaimTable>();
        Results = Tables.Get<IdempotencyTable>();
        Auth = Tables.Get<AuthTable>();
        Quotas = Tables.Get<QuotaTable>();
        Clock = Tables.Get<ClockTable>();
        DroppedDeletions = Tables.Get<DroppedDeletionTable>();
        Notes = Tables.Get<NoteTable>();
        Retained = new RetainedHistory(this);
        _settings.Limits = limits;
        _rules.Version = RulesVersion.Latest;
    }

    internal VersionStore Versions { get; }

    /// <summary>The tables: data other than keys, such as the settings.</summary>
    internal StateTableSet Tables { get; }

    internal LeaseTable Leases { get; }

    /// <summary>The keys that are claims on locks.</summary>
    internal LockIndex Locks { get; private set; } = LockIndex.Empty;

    internal SharedClaimTable SharedClaims { get; }

    /// <summary>The results of commands with an idempotency key.</summary>
    internal IdempotencyTable Results { get; }

    /// <summary>Users, roles and tokens.</summary>
    internal AuthTable Auth { get; }

    /// <summary>
    /// The quotas of prefixes. This class updates each quota's usage whenever a key changes, but the commands enforce
    /// the limits.
    /// </summary>
    internal QuotaTable Quotas { get; }

    /// <summary>The time of day, as the leaders gave it.</summary>
    internal ClockTable Clock { get; }

    /// <summary>Where history has dropped deletions.</summary>
    internal DroppedDeletionTable DroppedDeletions { get; }

    /// <summary>The time and the author that the current entry's changes get.</summary>
    internal Attribution Attribution { get; set; }

    /// <summary>The note that the current entry's revision gets; null for none.</summary>
    internal ChangeNote? Note { get; set; }

    internal NoteTable Notes { get; }

    internal RetainedHistory Retained { get; }

    /// <summary>Which revisions can be read.</summary>
    internal HistoryBounds Past => new(DroppedRevision, CompactedRevision, Revision, Retained.Current);

    /// <summary>The position of the oldest shared event that is not dropped.</summary>
    internal long OldestPosition { get; private set; }

    /// <summary>True if the current entry may drop more history than it must.</summary>
    internal bool HasBudget => _budgetParts > 0;

    /// <summary>The active settings; only an entry changes them.</summary>
    internal KvLimits Limits
    {
        get => _settings.Limits;
        set => _settings.Limits = value;
    }

    /// <summary>The rules by which the current entry is applied.</summary>
    internal RulesVersion Rules
    {
        get => _rules.Version;
        set => _rules.Version = value;
    }

    /// <summary>
    /// The account of the current entry's caller; 0 if it is anonymous. This value is not replicated.
    /// </summary>
    internal long Account { get; set; }

    /// <summary>
    /// The newest revision. An empty store is at revision 1, as in etcd, so 0 is never a valid revision.
    /// </summary>
    internal long Revision { get; private set; } = 1;

    internal long CompactedRevision { get; private set; }

    /// <summary>
    /// The revision up to which history has been dropped. It never exceeds <see cref="CompactedRevision"/>.
    /// </summary>
    internal long DroppedRevision { get; private set; }

    /// <summary>
    /// True if a watch can still start at <see cref="DroppedRevision"/>, because that revision's events are still in
    /// memory. The dropped revision's events no longer count towards the quota, so a node keeps them only if they use
    /// little memory. This flag is not replicated.
    /// </summary>
    internal bool HasDroppedRevision { get; private set; }

    /// <summary>
    /// How much more history earlier log entries dropped than their budgets allowed, in parts (see
    /// <see cref="PartsPerTrim"/>). This excess is deducted from the next entry's budget for dropping history.
    /// </summary>
    internal long OwedTrims { get; private set; }

    internal long AppliedIndex { get; private set; }

    internal long ClusterTimeMs { get; private set; }

    /// <summary>
    /// A work counter: entries started, versions written or dropped, and batches of keys compared. This counter is not
    /// replicated.
    /// </summary>
    internal long Steps { get; set; }

    /// <summary>How many lease ids the store has chosen for the current entry.</summary>
    internal int LeasesOfEntry { get; set; }

    /// <summary>
    /// Another work counter: the uncompressed length of the compressed values in the applied commands. This counter is
    /// not replicated.
    /// </summary>
    internal long DecodedBytes { get; set; }

    /// <summary>The total size, count and hash of all key versions.</summary>
    internal ref readonly VersionTotals Totals => ref _totals;

    /// <summary>The size of the shared history, which <see cref="KvLimits.MaxHistoryBytes"/> limits.</summary>
    internal long HistoryBytes => _totals.HistoryCost - Retained.VersionBytes;

    /// <summary>
    /// The size of the old notes that no retention pays for. They go with the shared history, but take none of its
    /// share of the quota, so that a deletion needs no more of that share for its keys' notes.
    /// </summary>
    internal long SharedNoteBytes => Math.Max(0, Notes.OldBytes - Retained.NoteBytes);

    /// <summary>The bytes charged to the quota: keys, values, history and tables.</summary>
    internal long UsedBytes => LiveBytes + HistoryBytes + SharedNoteBytes;

    /// <summary>
    /// The part of <see cref="UsedBytes"/> that the store cannot free when a put needs space. History is not counted as
    /// live bytes, because the store can drop history to make room. The whole size of each retention is.
    /// </summary>
    internal long LiveBytes =>
        Tables.StoredBytes
        + _totals.LiveCost
        + Leases.ExtraBytes
        + Locks.MemoryBytes
        + Results.ExtraBytes
        + Retained.ReservedBytes;

    /// <summary>The part of the quota that is unused, or holds shared history; negative above the quota.</summary>
    internal long FreeBytes => Limits.EffectiveQuotaBytes - LiveBytes;

    /// <inheritdoc cref="Reads.KvView.IsFull"/>
    internal bool IsFull => FreeBytes <= _freeBytesAtRefusal;

    /// <inheritdoc cref="Reads.KvView.EvictedRevision"/>
    internal long EvictedRevision { get; private set; }

    /// <summary>The id of the latest change. A read as of this id sees the current state.</summary>
    internal ChangeId LastChange => _hasRevision ? new ChangeId(Revision, _changes - 1) : ChangeId.EndOf(Revision);

    /// <summary>Whether automatic compaction needs more time, needs more entries, or has nothing to drop.</summary>
    internal CompactionBlocker CompactionBlocker
    {
        get
        {
            if (Retained.DueMs <= ClusterTimeMs || (OldestEvent is { } oldest && MayDrop(oldest)))
            {
                return CompactionBlocker.Entries;
            }

            return AgedMs == long.MaxValue ? CompactionBlocker.Nothing : CompactionBlocker.Time;
        }
    }

    /// <summary>Milliseconds of cluster time until an event can be dropped for its age; 0 if one already can.</summary>
    internal long HistoryAgeLeftMs => Math.Max(0, AgedMs - ClusterTimeMs);

    /// <summary>The cluster time at which the first event can be dropped for its age, in any history.</summary>
    private long AgedMs =>
        OldestEvent is { } oldest
        && Revision - oldest.ModRevision >= Limits.MinHistoryRevisions
        && Limits.HistoryAgeMs != KvLimits.None
            ? Math.Min(Retained.DueMs, oldest.Stamp.ClusterTimeMs + Limits.HistoryAgeMs)
            : Retained.DueMs;

    /// <summary>
    /// The memory that <see cref="HasDroppedRevision"/> may cost: 1/16 of the quota, but 2 to 32 MiB.
    /// </summary>
    private long MaxDroppedBytes => Math.Clamp(Limits.EffectiveQuotaBytes / 16, 2 << 20, 32 << 20);

    private KeyVersion? OldestEvent => OldestPosition < Versions.Events.End ? Versions.EventAt(OldestPosition) : null;

    /// <summary>
    /// True if history exceeds its share of the quota, or if history and live data together exceed the quota.
    /// </summary>
    private bool IsHistoryTooLarge => HistoryBytes > Math.Clamp(FreeBytes - SharedNoteBytes, 0, Limits.MaxHistoryBytes);

    /// <summary>True if the quota allows a write. Also updates <see cref="IsFull"/>.</summary>
    /// <param name="growthBytes">How much the write increases <see cref="LiveBytes"/>.</param>
    internal bool HasCapacityFor(long growthBytes)
    {
        if (Limits.IsReadOnly)
        {
            return false;
        }

        if (growthBytes <= 0)
        {
            return true;
        }

        long freeBytes = FreeBytes;
        _freeBytesAtRefusal = growthBytes <= freeBytes ? null : freeBytes;
        return _freeBytesAtRefusal is null;
    }

    /// <summary>
    /// Whether the caller may renew or revoke a lease, given the lease's keys. Also returns true if the lease does not
    /// exist.
    /// </summary>
    internal bool MayControlLease(long id, AccountPermissions permissions) =>
        Leases.Find(id) is not { } lease || lease.MayBeControlledBy(Account, permissions);

    /// <summary>Starts an entry.</summary>
    internal void BeginEntry(long index, long clusterTimeMs)
    {
        LeasesOfEntry = 0;
        Note = null;
        if (index != AppliedIndex + 1)
        {
            KvInvariant.Broken($"entry {index} cannot be applied after entry {AppliedIndex}");
        }

        if (clusterTimeMs < ClusterTimeMs)
        {
            KvInvariant.Broken(
                $"entry {index} has cluster time {clusterTimeMs} ms, but the entry before it has {ClusterTimeMs} ms"
            );
        }

        long elapsedMs = clusterTimeMs - ClusterTimeMs;
        AppliedIndex = index;
        ClusterTimeMs = clusterTimeMs;
        _hasRevision = false;
        _isSharedTrimmed = false;
        _changes = 0;
        _usedBytesBefore = UsedBytes;
        _budgetParts = ((SpareTrims + (TrimsPerMs * Math.Min(elapsedMs, TrimWindowMs))) * PartsPerTrim) - OwedTrims;
        Steps++;
    }

    /// <summary>Attributes the current entry's changes to an account, at the entry's time.</summary>
    internal void Attribute(long account) =>
        Attribution = Clock.IsSet ? new Attribution(Clock.TimeAt(ClusterTimeMs), account) : default;

    /// <summary>
    /// Starts a new revision, unless the entry already has one. All changes of an entry share one revision.
    /// </summary>
    internal void BeginRevision()
    {
        Revision += _hasRevision ? 0 : 1;
        _hasRevision = true;
    }

    /// <summary>Sets the value of a key in the current revision.</summary>
    /// <param name="was">The key's state before the write, as returned by <c>Find</c>.</param>
    /// <param name="lease">The id of the key's lease, which must exist; 0 for none.</param>
    /// <param name="contentHash">See <see cref="VersionTotals.Add(in KvItemSpan, UInt128?)"/>.</param>
    /// <returns>The new version.</returns>
    internal KeyVersion Put(
        in KeyLookupResult was,
        ReadOnlySpan<byte> key,
        StoredValue value,
        long lease = 0,
        UInt128? contentHash = null
    )
    {
        BeginRevision();
        VersionMetadata live = was.Live?.Stamp ?? new VersionMetadata { CreateRevision = Revision };
        KeyVersion version = Write(was, key, value, live.CreateRevision, live.Version + 1, lease, contentHash);
        bool leaseExists = Reindex(key, live, version.Stamp);
        KvInvariant.Check(leaseExists, "a key was put under a lease that does not exist");
        return version;
    }

    /// <summary>Deletes an existing key in the current revision.</summary>
    /// <param name="expiredLease">
    /// The id of the lease whose expiry deletes the key; 0 if a client deletes the key.
    /// </param>
    internal void Delete(in KeyLookupResult was, long expiredLease = 0)
    {
        BeginRevision();
        KeyVersion tombstone = Write(
            was,
            key: [],
            value: default,
            createRevision: 0,
            number: 0,
            expiredLease,
            contentHash: null
        );
        VersionMetadata before = was.Newest!.Value.Stamp;
        if (before.Lease != 0)
        {
            Reindex(tombstone.Key, before, after: default);
        }
    }

    /// <summary>
    /// Records a key's change in what follows from the keys: the key lists of the leases, and the index of the locks.
    /// </summary>
    /// <param name="before">The key's live version before the change; the default if there was none.</param>
    /// <param name="after">The key's live version after the change; the default if there is none.</param>
    /// <returns>False if the new version's lease does not exist.</returns>
    internal bool Reindex(ReadOnlySpan<byte> key, in VersionMetadata before, in VersionMetadata after)
    {
        if (!Leases.Move(key, before.Lease, after.Lease))
        {
            return false;
        }

        if (LockClaim.IsClaim(key, before.Lease))
        {
            Locks = Locks.Remove(new LockClaim(key.ToArray(), before.Lease, before.CreateRevision, before.ModRevision));
            if (after.Lease != before.Lease)
            {
                SharedClaims.Remove(before.CreateRevision, before.Lease);
                Leases.NoteClaim(before.Lease, before.CreateRevision, exists: false);
            }
        }

        if (LockClaim.IsClaim(key, after.Lease))
        {
            string? owner = Leases.NoteClaim(after.Lease, after.CreateRevision, exists: true);
            Locks = Locks.Add(
                new LockClaim(key.ToArray(), after.Lease, after.CreateRevision, after.ModRevision) { Owner = owner }
            );
        }

        return true;
    }

    /// <summary>
    /// Compacts history up to a revision. The revision must be above the compacted revision, and at most the current
    /// revision.
    /// </summary>
    internal void Compact(long revision)
    {
        KvInvariant.Check(
            revision > CompactedRevision && revision <= Revision,
            "the compacted revision is outside the history"
        );
        CompactedRevision = revision;

        // As in etcd, no watch may begin before a compaction that somebody asked for, even if its keys are unchanged.
        DroppedDeletions.AddAll(revision);
    }

    /// <summary>
    /// Finishes applying the current log entry, after dropping as much old history as the entry's budget allows.
    /// </summary>
    /// <param name="maxEvents">Maximum number of events to drop in this call.</param>
    /// <returns>True if the entry is finished; false if more history must be dropped first.</returns>
    internal bool TryEndEntry(int maxEvents)
    {
        while (!_isSharedTrimmed && OldestPosition < Versions.Events.End)
        {
            KeyVersion oldest = Versions.EventAt(OldestPosition);

            // An event is due if a part of its revision is already dropped, if it may be dropped and budget is left, or
            // if this entry has made the store grow beyond its limits. The first and the last reason ignore the budget.
            bool isDue =
                oldest.ModRevision == DroppedRevision
                || (HasBudget && MayDrop(oldest))
                || (IsHistoryTooLarge && UsedBytes > _usedBytesBefore);
            if (!isDue)
            {
                break;
            }

            if (maxEvents-- == 0)
            {
                return false;
            }

            // A new revision is being dropped. It stays watchable unless Drop finds that too costly.
            if (oldest.ModRevision != DroppedRevision)
            {
                _droppedBytes = 0;
                HasDroppedRevision = true;
            }

            // Nobody has compacted this revision; it goes for lack of space.
            if (oldest.ModRevision > CompactedRevision && IsHistoryTooLarge)
            {
                EvictedRevision = oldest.ModRevision;
            }

            bool isRetained = Retained.TryTake(oldest, continuesRevision: oldest.ModRevision == DroppedRevision);
            DroppedRevision = oldest.ModRevision;
            Clock.NoteDropped(oldest.Stamp.ClusterTimeMs);
            CompactedRevision = Math.Max(CompactedRevision, DroppedRevision);
            OldestPosition++;
            if (oldest.IsTombstone)
            {
                Versions.PrefetchDeletedAfter(OldestPosition);
                DroppedDeletions.Add(oldest.Key, oldest.ModRevision);
            }

            if (isRetained)
            {
                _budgetParts--;
            }
            else
            {
                Drop(oldest);
            }
        }

        _isSharedTrimmed = true;
        if (!Retained.TryDropDue(maxEvents))
        {
            return false;
        }

        // If this entry dropped more events than its budget allows, later entries drop fewer to make up for it. Cap the
        // amount carried over, so that dropping one large revision does not stall compaction for long.
        OwedTrims = Math.Clamp(-_budgetParts, 0, MaxOwedParts);
        return true;
    }

    /// <summary>
    /// The events that history would drop to shrink by some bytes, oldest first. The events of a revision are dropped
    /// together.
    /// </summary>
    internal IEnumerable<KeyVersion> EventsToDrop(long bytes)
    {
        long revision = 0;
        for (long position = OldestPosition; position < Versions.Events.End; position++)
        {
            KeyVersion oldest = Versions.EventAt(position);
            if (bytes <= 0 && oldest.ModRevision != revision)
            {
                yield break;
            }

            revision = oldest.ModRevision;
            bytes -= HistoryBytesOf(oldest);
            yield return oldest;
        }
    }

    /// <summary>What dropping an event frees. Version 1 created its key, and replaced nothing.</summary>
    internal long HistoryBytesOf(in KeyVersion change) =>
        change.Version == 1
            ? 0
            : Versions[ReplacedAddress(change)].ChargedBytes
                + KvLimits.VersionOverheadBytes
                + (change.IsTombstone ? KvLimits.TombstoneBytes : 0);

    /// <summary>The address of the version that an event replaced. Version 1 replaced none.</summary>
    internal long ReplacedAddress(in KeyVersion version)
    {
        long? address = version.IsTombstone
            ? version.DeletedAddress
            : Versions.FindReplaced(version.Key, version.Stamp)?.Address;
        KvInvariant.Check(address is not null, "history holds an event, but not the version that it replaced");
        return address.Value;
    }

    /// <summary>Takes the value that an event replaced out of the state hash.</summary>
    internal void EraseReplaced(in KeyVersion change) => _totals.Erase(Versions.ItemAt(ReplacedAddress(change)));

    /// <summary>Drops an event for good, and removes the version that it replaced. Version 1 replaced none.</summary>
    internal void Drop(in KeyVersion change)
    {
        Steps++;
        _budgetParts -= change.Version == 1 ? 1 : PartsPerTrim;
        if (change.Version == 1)
        {
            return;
        }

        KvItemSpan replaced = Versions.ItemAt(ReplacedAddress(change));
        _totals.Remove(
            replaced,
            VersionTotals.ContentHashIf(Retained.Current.IsErased(replaced.Key, change.ModRevision))
        );
        RemoveFromNote(replaced.ModRevision);
        _droppedBytes += replaced.ChargedBytes + KvLimits.VersionOverheadBytes;
        HasDroppedRevision &= _droppedBytes <= MaxDroppedBytes;
        if (change.IsTombstone)
        {
            _totals.Remove(change.AsSpan());
            RemoveFromNote(change.ModRevision);

            // The key no longer counts once its last version is gone.
            _totals.Keys -= Versions.IsNewest(change) ? 1 : 0;
        }
    }

    /// <summary>Raises the revision to at least the given value, and compacts the shared history.</summary>
    internal void BumpRevision(long revision)
    {
        Retained.Skip(revision);
        Revision = Math.Max(Revision, revision);
        CompactedRevision = Revision;

        // An earlier revision may be that of another store, about whose changes nothing is known.
        DroppedDeletions.AddAll(Revision);
    }

    /// <summary>
    /// Raises the applied index to at least the given value. Do not call this method while an entry is being applied.
    /// </summary>
    internal void BumpIndex(long index) => AppliedIndex = Math.Max(AppliedIndex, index);

    /// <summary>The whole state except the versions.</summary>
    internal StateSummary Summarize() =>
        new()
        {
            Revision = Revision,
            CompactedRevision = CompactedRevision,
            DroppedRevision = DroppedRevision,
            OwedTrims = OwedTrims,
            AppliedIndex = AppliedIndex,
            ClusterTimeMs = ClusterTimeMs,
            EntryCount = _totals.Keys,
            StoredBytes = _totals.StoredBytes,
            VersionSum = _totals.HashSum,
            Tables = Tables.Freeze(),
        };

    /// <summary>Completes the loading of a snapshot, whose versions are in <see cref="Versions"/>.</summary>
    /// <param name="history">Has counted the versions after the dropped revision.</param>
    /// <exception cref="FormatException">A revision lacks one of its changes.</exception>
    internal void Restore(StateSummary header, in VersionTotals totals, EventCounts history)
    {
        Revision = header.Revision;
        CompactedRevision = header.CompactedRevision;
        DroppedRevision = header.DroppedRevision;
        OwedTrims = header.OwedTrims;
        AppliedIndex = header.AppliedIndex;
        ClusterTimeMs = header.ClusterTimeMs;
        _totals = totals;
        if (!Versions.EndLoading(DroppedRevision, history))
        {
            throw new FormatException("The snapshot's history lacks a change, or has one twice.");
        }

        Notes.RemoveUnused();
        Retained.Restore();
    }

    private KeyVersion Write(
        in KeyLookupResult was,
        ReadOnlySpan<byte> key,
        StoredValue value,
        long createRevision,
        long number,
        long lease,
        UInt128? contentHash
    )
    {
        VersionMetadata stamp = new(createRevision, Revision, number, lease, ClusterTimeMs, _changes, Attribution);
        KeyVersion version = Versions.Append(was, key, value, stamp);
        _totals.Add(version.AsSpan(), contentHash);
        if (Note is not null)
        {
            Notes.AddVersion(Revision, isLive: !stamp.IsTombstone, Note);
        }

        int replacedBytes = 0;
        if (was.Live is { } live)
        {
            KvItemSpan replaced = live.AsSpan();
            _totals.Supersede(replaced);
            Notes.Supersede(replaced.ModRevision);
            replacedBytes = replaced.Length;
        }

        if (Quotas.Count > 0)
        {
            Quotas.Charge(version.Key, QuotaUsageDelta.Of(replacedBytes, key.Length + value.Length));
        }

        // Count the key as new if its tombstone was already dropped from history, even if that tombstone is still in
        // memory.
        bool isCounted =
            replacedBytes > 0
            || (
                was.Newest is { } newest
                && newest.ModRevision > Retained.Current.DroppedRevisionOf(key, DroppedRevision)
            );
        _totals.Keys += isCounted ? 0 : 1;
        _changes++;
        _budgetParts += PartsPerTrim;
        Steps++;
        return version;
    }

    /// <summary>
    /// True if the oldest revision may be dropped: it is compacted or too old, or history is too large.
    /// </summary>
    private bool MayDrop(in KeyVersion oldest) =>
        oldest.ModRevision <= CompactedRevision
        || IsHistoryTooLarge
        || (
            Revision - oldest.ModRevision >= Limits.MinHistoryRevisions
            && ClusterTimeMs - oldest.Stamp.ClusterTimeMs >= Limits.HistoryAgeMs
        );

    private void RemoveFromNote(long revision)
    {
        if (Notes.RemoveVersion(revision) is { } note && revision > Versions.ReclaimedRevision)
        {
            Versions.DroppedNotes.Add(revision, note);
        }
    }
}
