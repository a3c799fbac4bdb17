using RaftStore.Kv.Auth;
using RaftStore.Kv.Locks;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Reads;

/// <summary>
/// The store as of one applied index: its revisions, totals and tables. A view is immutable, and any thread may keep it
/// indefinitely. A view pins no key or value in memory. Keys and values are read through a <see cref="KvReader"/>.
/// </summary>
public sealed class KvView
{
    internal KvView(KvState state, ReaderRegistry readers, StateHash[] recordedHashes, TableChangeLog tableChanges)
    {
        Versions = state.Versions;
        Readers = readers;
        Summary = state.Summarize();
        RecordedHashes = recordedHashes;
        TableChanges = tableChanges.Changes;
        TablesIndex = tableChanges.LastIndex;
        ChangeCount = state.Versions.Events.End;
        KeyCount = state.Totals.LiveKeys;
        Locks = state.Locks;
        UsedBytes = state.UsedBytes;
        long unusedBytes = state.Retained.ReservedBytes - state.Retained.VersionBytes;
        UncompressedBytes = UsedBytes - unusedBytes - state.Totals.ChargedBytes + state.Totals.StoredBytes;
        LiveBytes = state.LiveBytes;
        HistoryBytes = state.HistoryBytes;
        HasDroppedRevision = state.HasDroppedRevision;
        IsFull = state.IsFull;
        TimeMs = state.Clock.TimeAt(state.ClusterTimeMs);
        EvictedRevision = state.EvictedRevision;
    }

    /// <summary>The revision of the store.</summary>
    public long Revision => Summary.Revision;

    /// <summary>The oldest revision of the shared history.</summary>
    public long CompactedRevision => Summary.CompactedRevision;

    /// <summary>Which revisions of which keys can be read.</summary>
    public HistoryBounds Past => new(Summary.DroppedRevision, CompactedRevision, Revision, Table<RetentionsView>());

    /// <summary>The revision to compact at in order to drop the older half of the readable revisions.</summary>
    public long MiddleRevision => Revision - ((Revision - CompactedRevision) / 2);

    /// <summary>True if the store has ever been compacted, even at revision 0.</summary>
    public bool IsCompacted => CompactedRevision > 0 || Table<CompactionView>().Count > 0;

    /// <summary>
    /// The oldest revision from which all changes can be listed. Usually this is <see cref="CompactedRevision"/>. If
    /// the changes made at the compacted revision were discarded, watches can start only one revision later. A node
    /// discards the changes made at the compacted revision if keeping the values that they overwrote would take many
    /// megabytes. Loading a snapshot also discards the changes of the snapshot's compacted revision.
    /// </summary>
    public long WatchableRevision => Math.Max(CompactedRevision, FirstChange);

    /// <summary>
    /// The oldest revision whose changes are still in memory for this view. This revision may be older than
    /// <see cref="WatchableRevision"/>, because compacted changes are dropped gradually.
    /// </summary>
    public long FirstChange => Summary.DroppedRevision + (HasDroppedRevision ? 0 : 1);

    /// <summary>
    /// A running count of key changes. Only the difference between the change counts of two views of the same store is
    /// meaningful.
    /// </summary>
    public long ChangeCount { get; }

    /// <summary>
    /// The revision of the last <see cref="Commands.CompactCommand"/> or bump; 0 if there was none. No watch may resume
    /// from an earlier revision, even if its keys are unchanged.
    /// </summary>
    public long ResumableRevision => Table<DroppedDeletionView>().Floor;

    /// <summary>The last applied entry.</summary>
    public long AppliedIndex => Summary.AppliedIndex;

    /// <summary>Cluster time of the last applied entry's batch, in milliseconds.</summary>
    public long ClusterTimeMs => Summary.ClusterTimeMs;

    /// <summary>
    /// The leader's time of day at the last applied entry, in milliseconds since 1970; 0 if no leader has given it.
    /// </summary>
    public long TimeMs { get; }

    /// <summary>The number of live keys.</summary>
    public long KeyCount { get; }

    /// <summary>Bytes of keys and uncompressed values of all live and retained versions.</summary>
    public long StoredBytes => Summary.StoredBytes;

    /// <summary>
    /// The bytes that count towards the quota: current and old keys and values, leases, locks, remembered results
    /// and the whole size of each retention.
    /// </summary>
    /// <remarks>A compressed value counts what it takes in memory, but at least a quarter of its length.</remarks>
    public long UsedBytes { get; }

    /// <summary>What is stored, with every value at its full length. A backup is about this long.</summary>
    public long UncompressedBytes { get; }

    /// <summary>
    /// The part of <see cref="UsedBytes"/> that compaction cannot free. This value is <see cref="UsedBytes"/> minus the
    /// size of history.
    /// </summary>
    public long LiveBytes { get; }

    /// <summary>The size of history in bytes, as limited by <see cref="KvLimits.MaxHistoryBytes"/>.</summary>
    public long HistoryBytes { get; }

    /// <summary>
    /// True after a write is refused for exceeding the quota. The store stops being full when space is freed, or when a
    /// write that needs space succeeds. Not replicated.
    /// </summary>
    public bool IsFull { get; }

    /// <summary>
    /// The latest revision that was compacted because history lacked space; 0 if none was since the store was loaded.
    /// Not replicated.
    /// </summary>
    public long EvictedRevision { get; }

    /// <summary>
    /// No entry after this index has changed what backups archive besides keys: the settings, the users, the rules
    /// version, the limits of quotas and the leaders' clocks. None of them creates a revision. This value is not
    /// replicated.
    /// </summary>
    public long TablesIndex { get; }

    /// <summary>
    /// True if readers can still list the changes made at <see cref="StateSummary.DroppedRevision"/>.
    /// </summary>
    internal bool HasDroppedRevision { get; }

    /// <summary>The holders of all locks, and their waiters.</summary>
    public LockIndex Locks { get; }

    /// <summary>The active replicated limits.</summary>
    public KvLimits Limits => Table<SettingsView>().Limits;

    /// <summary>The rules by which the next entry is applied.</summary>
    public RulesVersion Rules => Table<RulesVersionView>().Version;

    /// <summary>The state hash at <see cref="AppliedIndex"/>; see <see cref="StateHash"/>.</summary>
    public string Hash => Summary.HashText();

    /// <summary><see cref="Hash"/> as a number.</summary>
    public UInt128 HashValue => Summary.Hash();

    /// <summary>
    /// The state hashes recorded at the last few multiples of <see cref="Store.KvStore.RecordedHashInterval"/>, newest
    /// last.
    /// </summary>
    public IReadOnlyList<StateHash> RecordedHashes { get; }

    /// <inheritdoc cref="TableChangeLog.Changes"/>
    internal TableChange[] TableChanges { get; }

    /// <summary>Everything except the versions.</summary>
    internal StateSummary Summary { get; }

    /// <summary>The storage engine, which may already hold versions newer than this view.</summary>
    internal VersionStore Versions { get; }

    internal ReaderRegistry Readers { get; }

    /// <summary>The permissions of the caller that reads through this view.</summary>
    public AccountPermissions Permissions { get; private set; } = AccountPermissions.All;

    /// <summary>
    /// Opens a read scope on this view. Apply thread only, because that thread may free the view's key versions at any
    /// time. Other threads use <see cref="Store.KvStore.OpenReader"/>.
    /// </summary>
    public KvReader OpenReader(ReaderKind kind = ReaderKind.Client) => new(this, kind, FirstChange, Readers.Local);

    /// <summary>The same view with restricted permissions, which are checked before any key is looked up.</summary>
    public KvView For(AccountPermissions permissions)
    {
        KvView limited = (KvView)MemberwiseClone();
        limited.Permissions = permissions;
        return limited;
    }

    /// <summary>True if this view's permissions allow reading every key of a range.</summary>
    public bool MayRead(KvRange range) => Permissions.MayRead(range);

    /// <summary>
    /// Checks that this view's permissions allow reading a key. Call this before returning key data without a
    /// <see cref="KvReader"/>.
    /// </summary>
    /// <exception cref="AccessDeniedException">The permission is missing.</exception>
    public void Demand(ReadOnlySpan<byte> key) => Demand(Permissions.MayRead(key));

    /// <inheritdoc cref="Demand(ReadOnlySpan{byte})"/>
    public void Demand(KvRange range) => Demand(MayRead(range));

    /// <summary>
    /// How long a lease of this view lives without another renewal, in milliseconds; its whole TTL if it is renewed in
    /// memory.
    /// </summary>
    public long RemainingMsOf(KvLease lease) =>
        Math.Clamp(Table<LeasesView>().EndOf(lease) - ClusterTimeMs, 0, lease.TtlMs);

    /// <summary>
    /// Checks that this view's permissions allow reading all keys of a lease. See <see cref="DemandOneOfMany"/>.
    /// </summary>
    /// <exception cref="AccessDeniedException">A permission is missing.</exception>
    public void Demand(KvLease lease)
    {
        foreach (byte[] key in lease.Keys)
        {
            DemandOneOfMany(key);
        }
    }

    /// <summary>
    /// Checks that a key may be read. The permissions report their checks to an observer for the audit log, but this
    /// method reports only a failure, so that one request for many keys does not fill that log.
    /// </summary>
    internal void DemandOneOfMany(ReadOnlySpan<byte> key)
    {
        if (!Permissions.Readable.Contains(key))
        {
            Demand(key);
        }
    }

    /// <summary>
    /// True if a list must leave out a range, because it may not be read. This is no access, so the permissions'
    /// observer is not told.
    /// </summary>
    public bool Hides(KvRange range) => !Permissions.Readable.Contains(range);

    /// <summary>Like <see cref="Hides"/>, but true only if no key of the range may be read.</summary>
    public bool HidesAll(KvRange range) => !Permissions.Readable.Within(range).Any();

    /// <summary>One of the tables, such as the settings, as of <see cref="AppliedIndex"/>.</summary>
    public TView Table<TView>()
        where TView : TableView => Summary.Tables.Get<TView>();

    /// <summary>Like <see cref="WatchableRevision"/>, but also after the erasures that touch a range.</summary>
    public long WatchableRevisionOf(KvRange range) => Math.Max(WatchableRevision, Past.ErasedBefore(range) + 1);

    /// <exception cref="AccessDeniedException"><paramref name="isAllowed"/> is false.</exception>
    internal void Demand(bool isAllowed)
    {
        if (!isAllowed)
        {
            throw new AccessDeniedException(Permissions.IsAuthenticated);
        }
    }
}
