using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Snapshots;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Store;

/// <summary>
/// The replicated state machine. One thread applies entries; any thread can read through <see cref="OpenReader"/>.
/// </summary>
/// <remarks>
/// The keys are in native memory. <see cref="Dispose"/> frees the native memory at once. If the store is not disposed,
/// finalizers free the memory later.
/// </remarks>
public sealed class KvStore : IDisposable
{
    /// <summary>The state hash is recorded each time the applied index is a multiple of this.</summary>
    public const int RecordedHashInterval = 1000;

    /// <summary>
    /// How many recorded hashes are kept. Two nodes can compare state hashes even if one node lags by 15,000 entries.
    /// </summary>
    public const int MaxRecordedHashes = 16;

    /// <summary>See <see cref="CheckReaders"/>.</summary>
    public const int ReaderCheckIntervalMs = 250;

    /// <summary>
    /// Segments are defragmented once freed bytes exceed 1/4 of the live bytes, or 1/16 if memory is low.
    /// </summary>
    private const int WasteDivisor = 4;
    private const int WasteDivisorIfMemoryShort = 16;

    private readonly KvState _state;
    private readonly ReaderRegistry _readers = new();
    private readonly TableChangeLog _tableChanges;
    private StateHash[] _recordedHashes = [];
    private KvView _current;
    private long _memoryBytes;

    private readonly ApplyContext _entry;

    /// <summary>
    /// An empty store at revision 1 and index 0, with the newest rules. A node starts with <see cref="ForNewLog"/>
    /// instead.
    /// </summary>
    public KvStore()
        : this(new KvState(KvLimits.Default)) { }

    internal KvStore(KvState state)
    {
        _state = state;
        _entry = new ApplyContext(state);
        _tableChanges = new TableChangeLog(state);
        _current = View();
        _memoryBytes = state.Versions.MemoryBytes;
        InitialSnapshotBytes = SnapshotBytes;
    }

    /// <summary>
    /// The state after the last <see cref="Publish"/>. Any thread may read this property without a lock.
    /// </summary>
    public KvView Current => Volatile.Read(ref _current);

    /// <summary>
    /// The approximate resident memory of keys and history in bytes, including memory that is not reclaimed yet.
    /// Thread-safe.
    /// </summary>
    public long MemoryBytes => Volatile.Read(ref _memoryBytes);

    /// <summary>
    /// An approximate split of <see cref="MemoryBytes"/> into memory in use and memory that can be reclaimed.
    /// Thread-safe.
    /// </summary>
    public (long UsedBytes, long ReclaimableBytes) MemoryParts
    {
        get
        {
            long total = MemoryBytes;
            long used = Math.Clamp(total - _state.Versions.FreedBytes, 0, Current.UsedBytes);
            return (used, total - used);
        }
    }

    /// <summary>
    /// True if dropped versions are still in memory, whether or not a reader pins them. Apply thread only.
    /// </summary>
    public bool HasGarbage => _state.Versions.CanReclaim(_current.FirstChange, _current.AppliedIndex);

    /// <summary>The number of live and retained versions. Apply thread only.</summary>
    public long VersionCount => _state.Totals.Versions;

    /// <summary>
    /// The most recent state hashes as of the last <see cref="Publish"/>, newest last. A hash is recorded every 1,000
    /// entries. A store loaded from a snapshot has no hashes from before the snapshot. Thread-safe.
    /// </summary>
    public IReadOnlyList<StateHash> RecordedHashes => Current.RecordedHashes;

    /// <summary>
    /// Whether automatic compaction needs more time, needs more entries, or has nothing to drop. Apply thread only.
    /// </summary>
    public CompactionBlocker CompactionBlocker => _state.CompactionBlocker;

    /// <summary>
    /// Milliseconds of cluster time until a revision can be dropped for its age; 0 if one can. Apply thread only.
    /// </summary>
    public long HistoryAgeLeftMs => _state.HistoryAgeLeftMs;

    /// <summary>True if there are leases that are not renewed in memory. Apply thread only.</summary>
    public bool HasExpiringLeases => _state.Leases.FirstEndMs != long.MaxValue;

    /// <summary>
    /// Called with true when an entry renews a lease that is <see cref="KvLease.IsRenewedInMemory"/> afterwards. Called
    /// with false when such a lease is checkpointed or ends. Apply thread only.
    /// </summary>
    public Action<KvLease, bool>? LeaseObserver
    {
        get => _state.Leases.Observer;
        set => _state.Leases.Observer = value;
    }

    /// <summary>A running count of grants and renewals of leases. Apply thread only.</summary>
    public long LeaseStarts => _state.Leases.Starts;

    /// <summary>
    /// The cluster time at which the leader should next propose <see cref="ExpireLeasesCommand"/>. Returns 0 (propose
    /// at once) if leases exist but the leader of the given term has not extended them yet. Returns
    /// <see cref="long.MaxValue"/> if there is nothing to do. Apply thread only.
    /// </summary>
    public long ExpiryMs(long term)
    {
        if (_state.Leases.Count > 0 && _state.Leases.Term != term)
        {
            return 0;
        }

        long oldestResultMs = _state.Results.OldestMs;
        return Math.Min(
            _state.Leases.FirstEndMs,
            oldestResultMs == long.MaxValue ? long.MaxValue : oldestResultMs + Idempotency.RememberedMs
        );
    }

    /// <summary>
    /// Finds a value for <see cref="ExpireLeasesCommand.CutoffMs"/> that spares the first lease that may not end yet.
    /// Apply thread only.
    /// </summary>
    /// <param name="nowMs">The highest cutoff to return.</param>
    /// <param name="maxLeases">How many leases to look at; above 0.</param>
    /// <param name="mayEnd">Decides about a lease whose time is over.</param>
    public long FindExpiryCutoff(long nowMs, long maxLeases, Func<KvLease, bool> mayEnd) =>
        _state.Leases.FindCutoff(nowMs, maxLeases, mayEnd);

    /// <summary>
    /// The ids of the leases that are renewed in memory, in ascending order from the given id. Apply thread only.
    /// </summary>
    public IEnumerable<long> FindLeasesInMemory(long fromId) => _state.Leases.FindInMemory(fromId);

    /// <summary>Maximum bytes that keys, values and tables take in a node's snapshot. Apply thread only.</summary>
    public long SnapshotBytes => KvSnapshotFormat.MaxBytesOf(_state);

    /// <summary><see cref="SnapshotBytes"/> when this store was created or loaded.</summary>
    public long InitialSnapshotBytes { get; }

    /// <summary>
    /// The work done since this store was created: entries applied, and versions written or dropped. Apply thread only.
    /// </summary>
    public long Steps => _state.Steps;

    /// <summary>
    /// The length of the compressed values that were decoded to apply entries since this store was created, in bytes.
    /// Apply thread only.
    /// </summary>
    public long DecodedBytes => _state.DecodedBytes;

    /// <summary>The mutable state, exposed so that archived changes can be replayed into an offline store.</summary>
    internal KvState State => _state;

    /// <summary>Creates a store from a loaded snapshot. The new store's state is already published.</summary>
    /// <exception cref="FormatException">The snapshot is incomplete, or does not match its own state hash.</exception>
    public static KvStore FromSnapshot(KvSnapshotLoader loader) => new(loader.Complete());

    /// <summary>Creates an empty store that takes its rules from the first command of a log.</summary>
    public static KvStore ForNewLog() => new(new KvState(KvLimits.Default) { Rules = RulesVersion.None });

    /// <summary>Checks that this build can apply the command next. Apply thread only.</summary>
    /// <exception cref="UnknownCommandException">The command is too new or too old for this build.</exception>
    public void CheckSupported(ReadOnlySpan<byte> command)
    {
        if (KvCommand.Check(command) is { } error)
        {
            throw new UnknownCommandException(error)
            {
                IsRulesUpgrade = CommandRegistry.Find(command) is CommandKind<UpgradeRulesCommand>,
            };
        }

        if (_state.Rules != RulesVersion.None)
        {
            return;
        }

        // The first command of a log must set the rules.
        if (!CommandLayout.TryRead(command, out UpgradeRulesCommand first) || first.Version < RulesVersion.Oldest)
        {
            throw new UnknownCommandException(RulesVersionTable.TooOld) { IsTooOld = true };
        }
    }

    /// <summary>Reclaims memory and applies a whole entry, however long that takes. See <see cref="Begin"/>.</summary>
    /// <returns>The result for the proposer.</returns>
    public KvResult Apply(long index, long clusterTimeMs, ReadOnlySpan<byte> command)
    {
        while (Reclaim(int.MaxValue, isMemoryShort: false)) { }

        Begin(index, clusterTimeMs, command);
        KvResult result;
        while (!Continue(int.MaxValue, out result)) { }

        return result;
    }

    /// <summary>
    /// Starts to apply an entry; <see cref="Continue"/> completes it. An empty command (a no-op) only advances the
    /// index. The effect is invisible until <see cref="Publish"/>.
    /// </summary>
    /// <param name="index">The entry's index, which must be the last applied index plus 1.</param>
    /// <param name="clusterTimeMs">Cluster time of the entry's batch; never less than the previous entry's.</param>
    /// <param name="command">
    /// A command encoded by one of the command types, or empty. If the command cannot be decoded, a newer build must
    /// have written it, and this node must stop.
    /// </param>
    /// <exception cref="UnknownCommandException">See <see cref="CheckSupported"/>; the store is unchanged.</exception>
    /// <exception cref="KvInvariantException">
    /// The index or the time is out of sequence, or another invariant is violated.
    /// </exception>
    public void Begin(long index, long clusterTimeMs, ReadOnlySpan<byte> command)
    {
        KvInvariant.Check(!_entry.IsOpen, "an entry began before the previous one had ended");
        if (!command.IsEmpty)
        {
            CheckSupported(command);
        }

        using StoreLock.LockScope scope = _state.Versions.Lock.Write();
        _entry.Begin(index, clusterTimeMs);
        if (CommandRegistry.Find(command) is { } kind)
        {
            _entry.Result = kind.Apply(command, _entry);
        }
    }

    /// <summary>
    /// Continues to apply the current log entry. Most entries need one call. An entry that touches many keys may need
    /// several calls, so that the apply thread can do other work in between.
    /// </summary>
    /// <param name="maxVersions">Maximum number of versions to write or drop; above 0.</param>
    /// <param name="result">The result for the proposer, once the entry is done.</param>
    /// <returns>True once the entry is done.</returns>
    public bool Continue(int maxVersions, out KvResult result)
    {
        KvInvariant.Check(_entry.IsOpen, "no entry is open");
        result = default;
        using StoreLock.LockScope scope = _state.Versions.Lock.Write();
        if (!_entry.Continue(ref maxVersions) || !_state.TryEndEntry(maxVersions))
        {
            return false;
        }

        result = _entry.End();
        _tableChanges.Update();
        Volatile.Write(ref _memoryBytes, _state.Versions.MemoryBytes);
        if (_state.AppliedIndex % RecordedHashInterval == 0)
        {
            ReadOnlySpan<StateHash> kept = _recordedHashes.AsSpan(
                Math.Max(0, _recordedHashes.Length - MaxRecordedHashes + 1)
            );
            _recordedHashes = [.. kept, new StateHash(_state.AppliedIndex, _state.Summarize().HashText())];
        }

        return true;
    }

    /// <summary>
    /// Prepares this state for a new cluster: raises the index and the revision, compacts shared history, and publishes
    /// the result. A state from before <see cref="RulesVersion.Oldest"/> gets the newest rules.
    /// </summary>
    /// <param name="index">
    /// The new applied index; ignored if lower than the current index. Lease ids are derived from the applied index.
    /// </param>
    /// <param name="revision">
    /// The new revision, at most <see cref="BumpRevisionCommand.MaxRevision"/>; ignored if lower than the current
    /// revision.
    /// </param>
    public void Fork(long index, long revision)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(
            Math.Max(index, revision),
            BumpRevisionCommand.MaxRevision,
            nameof(revision)
        );
        _state.BumpIndex(index);
        _state.BumpRevision(revision);
        if (_state.Rules is > RulesVersion.None and < RulesVersion.Oldest)
        {
            // No log follows a restored state, so nothing depends on its old rules.
            _state.Rules = RulesVersion.Latest;
        }

        _recordedHashes = [];
        Volatile.Write(ref _current, View());
    }

    /// <summary>Opens a read scope on the latest view. Thread-safe.</summary>
    /// <param name="continued">
    /// The caller's previous reader, which must still be open. The new reader can list every change that the previous
    /// reader can. A previous reader from a different store is ignored.
    /// </param>
    /// <returns>The reader, or null if the store is disposed.</returns>
    public KvReader? OpenReader(ReaderKind kind = ReaderKind.Client, KvReader? continued = null)
    {
        KvReader? previous = continued?.View.Readers == _readers ? continued : null;
        ReaderRegistry.Stripe stripe = previous?.Stripe ?? _readers.Local;
        lock (stripe.Gate)
        {
            KvView view = Current;
            long firstChange = Math.Min(previous?.FirstChange ?? long.MaxValue, view.FirstChange);
            return stripe.IsClosed ? null : new KvReader(view, kind, firstChange, stripe);
        }
    }

    /// <summary>
    /// Frees dropped versions that no reader needs, and empties sparse segments. Replicated state is unchanged. Do not
    /// call this method while an entry is being applied.
    /// </summary>
    /// <param name="maxVersions">
    /// Maximum number of versions to free or move, at about a microsecond each. Pass 0 to check whether there is work,
    /// without doing any.
    /// </param>
    /// <param name="isMemoryShort">True to defragment more aggressively.</param>
    /// <returns>True if another call could reclaim more memory right away.</returns>
    public bool Reclaim(int maxVersions, bool isMemoryShort)
    {
        KvInvariant.Check(!_entry.IsOpen, "memory was reclaimed in the middle of an entry");
        VersionStore versions = _state.Versions;
        int divisor = isMemoryShort ? WasteDivisorIfMemoryShort : WasteDivisor;

        // Asking the readers takes all their locks, so skip that if there is nothing to free.
        (long revision, long index) = HasGarbage
            ? _readers.OldestNeeded(_current.FirstChange, _current.AppliedIndex)
            : default;
        while (true)
        {
            bool canFree = versions.CanReclaim(revision, index);
            if (!canFree && !versions.IsFragmented(divisor))
            {
                return false;
            }

            if (maxVersions-- == 0)
            {
                return true;
            }

            using StoreLock.LockScope scope = versions.Lock.Write();
            if (canFree)
            {
                versions.ReclaimOldestEvent();
            }
            else
            {
                versions.MoveOneVersion();
            }

            Volatile.Write(ref _memoryBytes, versions.MemoryBytes);
        }
    }

    /// <summary>
    /// Expires the clients' readers, oldest first, that pin compacted versions while memory is short. A reader expires
    /// only after two such checks in a row. Call this method every <see cref="ReaderCheckIntervalMs"/>. Thread-safe.
    /// </summary>
    public void CheckReaders(bool isMemoryShort) => _readers.Check(Current.FirstChange, isMemoryShort);

    /// <summary>
    /// Frees the store's memory as soon as all internal readers are disposed. No entry may be applied after this call.
    /// </summary>
    public void Dispose() => _readers.Close(_state.Versions.Dispose);

    /// <summary>
    /// Makes everything applied since the last call visible to readers. Do not call this method while an entry is being
    /// applied.
    /// </summary>
    public void Publish()
    {
        KvInvariant.Check(!_entry.IsOpen, "an entry was published before it was fully applied");
        if (_state.AppliedIndex != _current.AppliedIndex)
        {
            Volatile.Write(ref _current, View());
        }
    }

    private KvView View() => new(_state, _readers, _recordedHashes, _tableChanges);
}
