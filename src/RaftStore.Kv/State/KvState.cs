using RaftStore.Kv.Index;
using RaftStore.Kv.Snapshots;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Versions;

namespace RaftStore.Kv.State;

/// <summary>The replicated state, as the applying thread changes it: the index, its history, and the sums over both. It knows versions and revisions;
/// the files in <c>Commands</c> know what a command means.</summary>
/// <remarks>
/// History. Every version since the dropped revision is an event, ordered by revision. The oldest revision in history may be dropped when the compacted
/// revision has reached it. It may also be dropped when at least <see cref="KvLimits.HistoryRevisionsMin"/> revisions follow it, and either it is older than
/// <see cref="KvLimits.HistoryAgeMs"/> of cluster time or history is larger than <see cref="KvLimits.HistoryBytesMax"/>. Dropping revision R makes R the
/// oldest readable one. The versions that its events replaced are removed, and so are its tombstones, because a missing key and one that ended at R read the
/// same from R onwards.
/// <para>A compaction request moves only the compacted revision, and does so at once. The revisions between it and the dropped revision are the backlog. No
/// view reads them, but they belong to the state, its hash and its size until they are dropped.</para>
/// <para>Each applied entry drops as many events as it created, <see cref="SpareTrims"/> more, and <see cref="TrimsPerMs"/> for each millisecond of cluster
/// time since the previous entry. So the backlog does not grow while entries arrive. If many events become droppable at once, they are dropped slowly, and
/// the applying thread keeps most of its time for writes. All nodes drop the same events at the same index. Revisions are dropped whole: if one has more
/// events than the entry's share, the next entries drop fewer until that is made up for.</para>
/// </remarks>
internal sealed class KvState
{
    /// <summary>How many events each entry drops on top of those it created, so that history shrinks even if time stands still. One is enough: a thousand
    /// entries applied together then drop at most a thousand events beyond their own.</summary>
    internal const int SpareTrims = 1;

    /// <summary>How many events are dropped per millisecond of cluster time. At 1 to 4 µs each, that is at most about a tenth of the applying thread.</summary>
    internal const int TrimsPerMs = 32;

    /// <summary>An entry drops events for the time since the previous entry, but for no more than this, in milliseconds. With <see cref="TrimsPerMs"/> that
    /// is a thousand events, a few milliseconds of work.</summary>
    internal const int TrimWindowMs = 32;

    private readonly VersionTree _tree = new();
    private readonly EventLog _events = new();
    private VersionSum _versionSum;

    // The events of the current entry, if it may write its keys in any order; null otherwise.
    private List<KvChange>? _unsorted;

    // Whether the current entry has created a revision.
    private bool _hasRevision;

    // How many events the current entry may still drop; below 0 if it has already dropped too many.
    private long _share;

    private readonly SettingsTable _settings;
    private readonly RulesTable _rules;

    internal KvState(KvLimits limits, TableSet? tables = null)
    {
        Tables = tables ?? new TableSet();
        _settings = Tables.Get<SettingsTable>();
        _rules = Tables.Get<RulesTable>();
        Leases = Tables.Get<LeaseTable>();
        Locks = Tables.Get<LockTable>();
        Results = Tables.Get<ResultTable>();
        Auth = Tables.Get<AuthTable>();
        _settings.Limits = limits;
    }

    /// <summary>The tables: data other than keys, such as the settings.</summary>
    internal TableSet Tables { get; }

    /// <summary>All leases.</summary>
    internal LeaseTable Leases { get; }

    /// <summary>All locks.</summary>
    internal LockTable Locks { get; }

    /// <summary>The results of commands with an idempotency key.</summary>
    internal ResultTable Results { get; }

    /// <summary>Who may do what.</summary>
    internal AuthTable Auth { get; }

    /// <summary>The settings in force; only an entry changes them.</summary>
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

    /// <summary>The account that asked for the current entry; 0 for nobody with an account. Not part of the replicated state.</summary>
    internal long Account { get; set; }

    /// <summary>Collects the changes for a <see cref="ChangeObserver"/>; null if there is none. Not part of the replicated state.</summary>
    internal List<KvChange>? Changes { get; set; }

    /// <summary>The newest revision. An empty store is at 1, as in etcd, so that 0 is never the revision of anything.</summary>
    internal long Revision { get; private set; } = 1;

    internal long CompactedRevision { get; private set; }

    /// <summary>Everything up to this revision is dropped; never above <see cref="CompactedRevision"/>.</summary>
    internal long DroppedRevision { get; private set; }

    /// <summary>True if readers still see the events of that revision. Not part of the replicated state.</summary>
    internal bool HasDroppedRevision => DroppedRevision > 0 && _events.RemovedRevision == DroppedRevision;

    /// <summary>How many more events than their share the entries so far have dropped. The next entry may drop that many fewer.</summary>
    internal long OwedTrims { get; private set; }

    internal long AppliedIndex { get; private set; }

    internal long ClusterTimeMs { get; private set; }

    /// <summary>Entries started, and versions written and dropped, since this object was created. Not part of the state.</summary>
    internal long Steps { get; private set; }

    /// <summary>Bytes of keys and values of all versions.</summary>
    internal long StoredBytes { get; private set; }

    /// <summary>Maximum bytes of keys, versions and tables in a snapshot. Each key has a header, and so has each version, which is either an event
    /// or the version before its key's first event.</summary>
    internal long SnapshotBytes => StoredBytes + (_tree.EntryCount * (SnapshotFormat.KeyHeaderBytes + SnapshotFormat.VersionHeaderBytes))
        + (EventCount * SnapshotFormat.VersionHeaderBytes) + Tables.StoredBytes;

    /// <summary>The cost of the versions that are not live, as <see cref="KvLimits.HistoryBytesMax"/> counts it.</summary>
    internal long HistoryBytes { get; private set; }

    /// <summary>The current index; valid until the next change.</summary>
    internal TreeRoot Root => _tree.Root;

    /// <summary>The number of events still in history.</summary>
    internal long EventCount => _events.Count;

    /// <summary>What must happen before history gets shorter.</summary>
    internal HistoryWait HistoryWait
    {
        get
        {
            if (!_events.TryPeek(out KeyVersion? oldest))
            {
                return HistoryWait.Nothing;
            }

            if (MayDrop(oldest))
            {
                return HistoryWait.Entries;
            }

            return Revision - oldest.ModRevision >= Limits.HistoryRevisionsMin ? HistoryWait.Time : HistoryWait.Nothing;
        }
    }

    /// <summary>Cluster time until the oldest event is old enough to drop, in milliseconds; 0 if it already is, or if there is none.</summary>
    internal long HistoryAgeLeftMs => _events.TryPeek(out KeyVersion? oldest) ? Math.Max(0, oldest.ClusterTimeMs + Limits.HistoryAgeMs - ClusterTimeMs) : 0;

    /// <summary>True if the quota allows this many more bytes. Keys, values, history and tables all count.</summary>
    internal bool HasRoomFor(long bytes) => UsedBytes + bytes <= Limits.QuotaBytes && !Limits.IsReadOnly;

    /// <summary>What counts towards the quota.</summary>
    internal long UsedBytes => StoredBytes + Tables.StoredBytes;

    /// <summary>Whether the entry's sender may renew or end a lease, with its keys and its lock. True if there is no such lease.</summary>
    internal bool MayControlLease(long id, AccountRights rights)
        => Leases.Find(id) is not { } lease || lease.MayBeControlledBy(Account, rights, Locks.Find(id)?.Name);

    /// <summary>Starts an entry.</summary>
    internal void BeginEntry(long index, long clusterTimeMs)
    {
        if (index != AppliedIndex + 1)
        {
            KvInvariant.Broken($"entry {index} cannot be applied after entry {AppliedIndex}");
        }

        if (clusterTimeMs < ClusterTimeMs)
        {
            KvInvariant.Broken($"entry {index} has cluster time {clusterTimeMs} ms, but the entry before it has {ClusterTimeMs} ms");
        }

        long elapsedMs = clusterTimeMs - ClusterTimeMs;
        AppliedIndex = index;
        ClusterTimeMs = clusterTimeMs;
        _hasRevision = false;
        _share = SpareTrims + (TrimsPerMs * Math.Min(elapsedMs, TrimWindowMs)) - OwedTrims;
        Steps++;
    }

    /// <summary>Starts the revision that all changes of the entry share, unless it has already started.</summary>
    internal void BeginRevision()
    {
        Revision += _hasRevision ? 0 : 1;
        _hasRevision = true;
    }

    /// <summary>Call this if the current entry may write its keys in any order. History lists the events of a revision in the order of their keys, so they
    /// are then sorted at the end.</summary>
    internal void SortEvents() => _unsorted ??= [];

    /// <summary>Sets the value of a key in the current revision.</summary>
    /// <param name="was">The index's current contents for the key.</param>
    /// <param name="lease">The id of the key's lease, which must exist; 0 for none.</param>
    /// <returns>The new version.</returns>
    internal KeyVersion Put(VersionedKey was, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long lease = 0)
    {
        BeginRevision();
        KeyVersion? live = was.Live;
        VersionStamp stamp = new(
            CreateRevision: live?.CreateRevision ?? Revision,
            ModRevision: Revision,
            Version: (live?.Version ?? 0) + 1,
            Lease: lease,
            ClusterTimeMs: ClusterTimeMs);
        KeyVersion version = new(key, value, stamp);
        Write(was, version);
        KvInvariant.Check(Leases.Move(key, live?.Stamp.Lease ?? 0, lease), "a key was put under a lease that does not exist");
        return version;
    }

    /// <summary>Deletes an existing key in the current revision.</summary>
    /// <param name="expiredLease">The id of the lease whose end deletes it; 0 if a client deleted it.</param>
    internal void Delete(VersionedKey was, long expiredLease = 0)
    {
        KvInvariant.Check(was.IsLive, "a key that does not exist was deleted");
        BeginRevision();
        VersionStamp stamp = new(CreateRevision: 0, ModRevision: Revision, Version: 0, Lease: expiredLease, ClusterTimeMs: ClusterTimeMs);
        Write(was, new KeyVersion(was.Newest.Key, [], stamp));
        Leases.Move(was.Newest.Key, was.Newest.Stamp.Lease, 0);
    }

    /// <summary>Makes a revision the oldest readable one. It must be above the present oldest one, and not above the current revision.</summary>
    internal void Compact(long revision)
    {
        KvInvariant.Check(revision > CompactedRevision && revision <= Revision, "the compacted revision is outside the history");
        CompactedRevision = revision;
    }

    /// <summary>Ends an entry, after it has dropped its share of history.</summary>
    /// <param name="eventsMax">Maximum number of events to drop in this call.</param>
    /// <returns>False if there is more to drop: the entry has not ended.</returns>
    internal bool TryEndEntry(int eventsMax)
    {
        if (_unsorted is { } unsorted)
        {
            _unsorted = null;
            unsorted.Sort((left, right) => left.Version.Key.SequenceCompareTo(right.Version.Key));
            unsorted.ForEach(Record);
        }

        // A revision is dropped whole, even beyond the share.
        while (_events.TryPeek(out KeyVersion? oldest) && (oldest.ModRevision == DroppedRevision || (_share > 0 && MayDrop(oldest))))
        {
            if (eventsMax-- == 0)
            {
                return false;
            }

            DroppedRevision = oldest.ModRevision;
            CompactedRevision = Math.Max(CompactedRevision, DroppedRevision);
            _events.RemoveFirst();
            DropWhatEnded(oldest);
            _share--;
            Steps++;
        }

        OwedTrims = Math.Max(0, -_share);
        return true;
    }

    /// <summary>Skips ahead to a revision, if it is a later one, and compacts everything before the current one.</summary>
    internal void BumpRevision(long revision) => CompactedRevision = Revision = Math.Max(Revision, revision);

    /// <summary>Skips ahead to an index, if it is a later one. Only between two entries.</summary>
    internal void BumpIndex(long index) => AppliedIndex = Math.Max(AppliedIndex, index);

    /// <summary>Freezes the index for readers.</summary>
    internal TreeRoot Freeze() => _tree.Freeze();

    /// <summary>The current events of history, for readers.</summary>
    internal EventHistory FreezeEvents() => _events.Freeze();

    /// <summary>The whole state except the versions.</summary>
    internal StateSummary Summarise() => new()
    {
        Revision = Revision,
        CompactedRevision = CompactedRevision,
        DroppedRevision = DroppedRevision,
        OwedTrims = OwedTrims,
        AppliedIndex = AppliedIndex,
        ClusterTimeMs = ClusterTimeMs,
        EntryCount = _tree.EntryCount,
        StoredBytes = StoredBytes,
        VersionSum = _versionSum.Value,
        Tables = Tables.Freeze(),
    };

    /// <summary>Adds a key from a snapshot. The keys must come in order, each once.</summary>
    /// <returns>False if its lease does not exist.</returns>
    internal bool RestoreKey(VersionedKey entry)
    {
        _tree.Insert(entry);
        Count(entry.Newest);
        HistoryBytes += entry.IsLive ? 0 : HistoryCost(entry.Newest);
        for (int place = 0; place < (entry.Older?.Count ?? 0); place++)
        {
            Count(entry.Older![place]);
            HistoryBytes += HistoryCost(entry.Older[place]);
        }

        return Leases.Move(entry.Newest.Key, 0, entry.Live?.Stamp.Lease ?? 0);
    }

    /// <summary>Completes the loading of a snapshot.</summary>
    /// <param name="header">The snapshot's header.</param>
    /// <param name="events">The versions since the dropped revision, in the order of <see cref="EventLog"/>.</param>
    internal void RestoreCounters(StateSummary header, ReadOnlySpan<KeyVersion> events)
    {
        Revision = header.Revision;
        CompactedRevision = header.CompactedRevision;
        DroppedRevision = header.DroppedRevision;
        OwedTrims = header.OwedTrims;
        AppliedIndex = header.AppliedIndex;
        ClusterTimeMs = header.ClusterTimeMs;
        foreach (KeyVersion version in events)
        {
            _events.Append(version);
        }
    }

    private static long HistoryCost(KeyVersion version) => version.StoredBytes + KvLimits.VersionOverheadBytes;

    private void Write(VersionedKey was, KeyVersion version)
    {
        if (was.IsPresent)
        {
            _tree.Replace(was, was.With(version));
            HistoryBytes += was.IsLive ? HistoryCost(was.Newest) : 0;
        }
        else
        {
            _tree.Insert(was.With(version));
        }

        HistoryBytes += version.IsTombstone ? HistoryCost(version) : 0;
        Count(version);
        if (_unsorted is { } unsorted)
        {
            unsorted.Add(new KvChange(version, was.Live));
        }
        else
        {
            Record(new KvChange(version, was.Live));
        }

        _share++;
        Steps++;
    }

    private void Record(KvChange change)
    {
        _events.Append(change.Version);
        Changes?.Add(change);
    }

    private void Count(KeyVersion version)
    {
        StoredBytes += version.StoredBytes;
        _versionSum.Add(version);
    }

    private bool MayDrop(KeyVersion oldest) =>
        oldest.ModRevision <= CompactedRevision
        || (Revision - oldest.ModRevision >= Limits.HistoryRevisionsMin
            && (ClusterTimeMs - oldest.ClusterTimeMs >= Limits.HistoryAgeMs || HistoryBytes > Limits.HistoryBytesMax));

    // The event's own revision has just become the dropped one. Events are dropped in order, so the only older version of its key is the one that the event
    // replaced, and there is none if that was a tombstone.
    private void DropWhatEnded(KeyVersion version)
    {
        if (version.Version == 1)
        {
            return;
        }

        VersionedKey was = _tree.Root.Find(version.Key);
        KvInvariant.Check(was.IsPresent, "history holds an event of a key that the index does not hold");
        VersionHistory? older = was.Older;
        if (older is not null && older.Oldest.ModRevision < version.ModRevision)
        {
            Forget(older.Oldest);
            older = older.DropOldest();
        }

        if (!version.IsTombstone)
        {
            _tree.Replace(was, new VersionedKey(was.Newest, older));
            return;
        }

        Forget(version);
        if (older is null)
        {
            _tree.Remove(was);
        }
        else
        {
            _tree.Replace(was, new VersionedKey(was.Newest, older.DropOldest()));
        }
    }

    private void Forget(KeyVersion version)
    {
        StoredBytes -= version.StoredBytes;
        HistoryBytes -= HistoryCost(version);
        _versionSum.Remove(version);
    }
}
