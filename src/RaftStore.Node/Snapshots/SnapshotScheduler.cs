using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Snapshots;

/// <summary>
/// Decides when this node takes a snapshot of its state, and tracks the newest durable snapshot. Event loop only.
/// </summary>
internal sealed class SnapshotScheduler(
    LoopContext context,
    Applier applier,
    LogState log,
    LogRetention retention,
    SnapshotWorker worker,
    SnapshotFile? latest,
    Configuration initialMembers,
    long? lastIndexOfOldKeys
) : LoopComponent
{
    /// <summary>
    /// The minimum time between snapshot attempts while the disk is full. The pause between attempts also gives an
    /// operator time to free disk space.
    /// </summary>
    private const long RetryMs = 10_000;

    /// <summary>
    /// How long to wait before the next snapshot, so that the log can be purged and the disk checked again first.
    /// </summary>
    private const long SettleMs = 2_000;

    /// <summary>
    /// How long to keep disk space reserved for an incoming snapshot that did not fit. The reservation lasts long
    /// enough for the leader to retry the transfer.
    /// </summary>
    private const long IncomingReserveMs = 5_000;

    /// <summary>How often the event loop checks whether the next snapshot would still fit on the disk.</summary>
    private const long CheckIntervalMs = 50;

    /// <summary>
    /// During a burst of writes, such as an import, the replay cost that triggers a snapshot is multiplied by this
    /// factor. A snapshot taken during a burst would slow down the writes and soon be out of date.
    /// </summary>
    private const int BurstFactor = 4;

    /// <summary>
    /// Writes count as a burst if, at their current rate, they would trigger a snapshot within this many milliseconds.
    /// </summary>
    private const long BurstWindowMs = 20_000;

    /// <summary>
    /// A burst ends once the write rate has been below the burst threshold for this many milliseconds.
    /// </summary>
    private const long BurstPauseMs = 1_000;

    /// <summary>Snapshots that take less time than this are not staggered.</summary>
    private const long MinStaggerMs = 100;

    private SaveSnapshotJob? _saving;
    private long _triedBytes = long.MaxValue;
    private long _savedSteps;
    private long _checkedSteps;
    private long _burstEndMs = long.MinValue;
    private long _nextCheckMs;
    private (long Bytes, long UntilMs) _incoming;
    private long _latestBytes = latest?.Metadata.LengthBytes ?? 0;

    // The size of the state in the newest snapshot; null if that snapshot was loaded or received.
    private long? _savedStateBytes;
    private long _notBeforeMs = long.MinValue;
    private long? _dueSinceMs;
    private bool _isLatestDamaged;
    private long? _lastIndexOfOldKeys = lastIndexOfOldKeys;

    /// <summary>The last entry in the newest durable snapshot; 0 if there is none.</summary>
    public long LatestIndex { get; private set; } = latest?.Metadata.LastIncluded.Index ?? 0;

    /// <summary>
    /// True if the newest snapshot has the applied state, or if <see cref="Provide"/> may take a new snapshot now.
    /// </summary>
    public bool CanProvideCurrent => applier.Last.Index <= LatestIndex || context.NowMs >= _notBeforeMs;

    /// <summary>
    /// True if a snapshot is due: the log is long or slow to replay, the newest snapshot or the log is damaged, or the
    /// disk is nearly full. On a full disk, taking a snapshot after deletions frees the space of the log and the old
    /// snapshot.
    /// </summary>
    private bool IsDue => (IsUrgent || IsLogLong(1) || IsSlowToReplay) && applier.Last.Index > LatestIndex && CanSave;

    private bool CanSave => _saving is null && (context.NowMs >= _notBeforeMs || HasShrunk);

    /// <summary>
    /// True if a snapshot would now cover all files with an old key. It may have the same last entry as the newest
    /// snapshot. A leader may have truncated the log since the start, so having applied the whole log is enough.
    /// </summary>
    private bool CanReplaceOldKeys =>
        _lastIndexOfOldKeys is { } index
        && applier.Last.Index >= Math.Min(index, context.Core.LastEntry.Index)
        && applier.Last.Index >= Math.Max(1, LatestIndex);

    /// <summary>
    /// True if a due snapshot must start at once, instead of being staggered with the other members' snapshots.
    /// </summary>
    private bool IsUrgent =>
        _isLatestDamaged
        || retention.DamagedBeforeIndex > LatestIndex
        || !log.HasSpace
        || log.IsDueForTightDisk
        || IsLogLong(2);

    /// <summary>
    /// How long this node delays a snapshot that is due but not urgent. All members have the same log, so their
    /// snapshots become due at the same moment. The voters write their snapshots one after another, in id order, so
    /// that the voters that are not writing a snapshot can still commit quickly.
    /// </summary>
    private long StaggerMs =>
        applier.Store?.SnapshotBytes * 1000 / context.Options.SnapshotBytesPerSecond
            is >= MinStaggerMs
                and long durationMs
            ? durationMs * Math.Max(0, context.Core.AppliedConfiguration.AllVoterIds.IndexOf(context.Self))
            : 0;

    /// <summary>
    /// The approximate size of the newest snapshot with its values decompressed. The work of writing a snapshot depends
    /// on this size.
    /// </summary>
    private long LatestStateBytes =>
        Math.Max(_latestBytes, _savedStateBytes ?? applier.Store?.InitialSnapshotBytes ?? 0);

    private bool IsSlowToReplay =>
        applier.Store is { } store
        && store.Steps - _savedSteps
            > Math.Max(context.Options.SnapshotSteps, store.VersionCount / 2)
                * (context.NowMs < _burstEndMs ? BurstFactor : 1);

    /// <summary>
    /// True if a new snapshot would be less than half the size of the latest snapshot. A smaller snapshot may fit on a
    /// follower that is short of disk space.
    /// </summary>
    private bool IsMuchSmallerNow =>
        applier.Store is { } store
        && store.SnapshotBytes < LatestStateBytes / 2
        && applier.Last.Index > LatestIndex
        && KnowsMembers
        && context.NowMs >= _notBeforeMs;

    /// <summary>
    /// True if the state has shrunk by more than an eighth since the last snapshot attempt, so a retry need not wait.
    /// </summary>
    private bool HasShrunk => applier.Store is { } store && store.SnapshotBytes < _triedBytes - (_triedBytes / 8);

    /// <summary>
    /// True if this node knows the members as of its applied state. A newly joined node does not know them until it has
    /// applied a configuration entry. At first, a new node has only the member list that it received on joining. The
    /// member list from the time of joining is newer than the applied state, so a snapshot must not record it.
    /// </summary>
    private bool KnowsMembers =>
        !initialMembers.IsLearner(context.Self) || !ReferenceEquals(context.Core.AppliedConfiguration, initialMembers);

    public override long DueMs => _dueSinceMs is null && _saving is null ? Never : NextTick;

    public override void Register(InputRouter inputs)
    {
        inputs.Add<StateCaptureInput>(capture => context.Respond(capture.Completion, Capture(ReaderKind.Client)));
        inputs.Add<SnapshotSavedEvent>(Handle);
        inputs.Add<SnapshotSaveFailedEvent>(Handle);
        inputs.Add<SnapshotNoSpaceEvent>(needs => _incoming = (needs.NeededBytes, context.NowMs + IncomingReserveMs));
        inputs.Add<DamagedSnapshot>(Handle);
        inputs.Add<DamagedLog>(Handle);
    }

    public override void Tick()
    {
        retention.ReleaseWhenDue(LatestIndex);
        _saving?.Space.IsUrgent = applier.IsMemoryShort && applier.Store!.HasGarbage;

        // While a snapshot is being loaded there is no store. Reset the saved step count, because the loaded store will
        // count its steps from 0.
        _savedSteps = applier.Store is null ? 0 : _savedSteps;
        if (context.NowMs >= _nextCheckMs && applier.Store is { } store)
        {
            _nextCheckMs = context.NowMs + CheckIntervalMs;
            bool isBurst =
                (store.Steps - _checkedSteps) * (BurstWindowMs / CheckIntervalMs) > context.Options.SnapshotSteps;
            _checkedSteps = store.Steps;
            if (isBurst)
            {
                _burstEndMs = context.NowMs + BurstPauseMs;
            }

            // Entries that are accepted but not yet applied will add to the size of the state.
            long stateBytes = store.SnapshotBytes + context.Core.UnappliedBytes;
            long neededBytes = (_saving?.Space ?? SpaceFor(stateBytes)).NeededBytes(
                stateBytes,
                context.Options.LogReserveBytes
            );
            log.LeaveFree(context.NowMs < _incoming.UntilMs ? Math.Max(neededBytes, _incoming.Bytes) : neededBytes);

            // The disk must hold the previous snapshot, the next one, and the log between them. If the next one does
            // not fit, the state is too large in any case. Compacting is useless if even the keys alone have no room.
            long quotaBytes = (log.UsableBytes + _latestBytes + (_saving?.Space.WrittenBytes ?? 0)) / 3;
            context.DiskQuotaBytes =
                log.Shortage is not { FreeBytes: var freeBytes } ? Math.Max(1, quotaBytes)
                : freeBytes <= store.Current.LiveBytes ? 0
                : Math.Max(1, Math.Min(quotaBytes, store.SnapshotBytes - 1));
        }
    }

    /// <summary>
    /// Takes a snapshot if one is due. A corrupt state is never saved, because saving it would let the node purge the
    /// log entries that hold the correct data.
    /// </summary>
    public override void EndIteration()
    {
        bool isWanted = IsDue || (CanReplaceOldKeys && CanSave);
        _dueSinceMs = context.Divergence is null && isWanted && KnowsMembers ? _dueSinceMs ?? context.NowMs : null;
        if (_dueSinceMs is { } sinceMs && (IsUrgent || context.NowMs - sinceMs >= StaggerMs))
        {
            Save();
        }
    }

    /// <summary>True if the log is longer than this many times the length at which a snapshot becomes due.</summary>
    public bool IsLogLong(int factor) =>
        log.LengthBytes / factor > Math.Max(context.Options.SnapshotLogBytes, LatestStateBytes);

    /// <summary>Ensures that a snapshot covers the log at least up to <c>minIndex</c>.</summary>
    /// <returns>
    /// The last log index in the snapshot, whether the snapshot is finished or still in progress; null if no snapshot
    /// can be taken now.
    /// </returns>
    public long? Provide(long minIndex)
    {
        if (LatestIndex >= minIndex && !IsMuchSmallerNow)
        {
            return LatestIndex;
        }

        if (_saving is null || _saving.Metadata.LastIncluded.Index < minIndex)
        {
            if (!KnowsMembers)
            {
                return null;
            }

            Save();
        }

        return _saving?.Metadata.LastIncluded.Index;
    }

    /// <summary>Records a snapshot that is durable under its final name.</summary>
    public void RecordLatest(SnapshotMetadata metadata)
    {
        if (metadata.LastIncluded.Index > LatestIndex)
        {
            LatestIndex = metadata.LastIncluded.Index;
            _latestBytes = metadata.LengthBytes;
            _savedStateBytes = null;
            _isLatestDamaged = false;
        }
    }

    private void Handle(SnapshotSavedEvent saved)
    {
        Ended(saved.Metadata);
        context.Counters.SnapshotsTaken++;
        if (log.IsDiskFilling)
        {
            // Delay the next snapshot until the log is purged and the free space has been checked again.
            _notBeforeMs = Math.Max(_notBeforeMs, context.NowMs + SettleMs);
            worker.Enqueue(new CancelOldSendsJob());
        }

        if (saved.Metadata.LastIncluded.Index >= _lastIndexOfOldKeys)
        {
            _lastIndexOfOldKeys = null;
        }

        RecordLatest(saved.Metadata);
        _savedStateBytes = _triedBytes;
        retention.Purge(LatestIndex);
    }

    private void Handle(SnapshotSaveFailedEvent failed)
    {
        Ended(failed.Metadata);
        context.Counters.SnapshotsFailed++;
        bool canReleaseLog = log.BaseIndex < LatestIndex;
        _notBeforeMs = context.NowMs + (canReleaseLog ? LogRetention.ReleaseMs : RetryMs);
        if (canReleaseLog)
        {
            // Entries retained for followers may have filled the disk. Delete the entries kept for followers, which can
            // catch up from a snapshot instead.
            log.Release(LatestIndex, long.MaxValue);
        }
    }

    /// <summary>
    /// Handles damage to the newest snapshot on disk. The node writes a new snapshot from the state in memory.
    /// </summary>
    private void Handle(DamagedSnapshot damaged)
    {
        context.DamagedSnapshot = damaged;
        if (damaged.LastIncluded.Index == LatestIndex)
        {
            LatestIndex = 0;
            _isLatestDamaged = true;
        }
    }

    /// <summary>
    /// Handles damage in the applied part of the log. The damaged entries are no longer sent to followers, and a new
    /// snapshot will replace them.
    /// </summary>
    private void Handle(DamagedLog damaged)
    {
        context.DamagedLog = damaged;
        retention.Damaged(damaged, LatestIndex);
    }

    /// <summary>Captures the current state with its metadata. Returns null if the state must not be used.</summary>
    private CapturedState? Capture(ReaderKind kind) =>
        context.HasGoodState && applier.Store?.OpenReader(kind) is { } reader
            ? new(
                reader,
                new SnapshotMetadata(
                    applier.Last,
                    applier.ClusterTimeMs,
                    context.Core.AppliedConfiguration,
                    LengthBytes: 0
                ),
                applier.Dropped
            )
            : null;

    private void Save()
    {
        if (Capture(ReaderKind.Node) is not { } captured)
        {
            return;
        }

        if (!log.HasSpace)
        {
            _notBeforeMs = context.NowMs + RetryMs;
        }

        if (CanReplaceOldKeys)
        {
            _lastIndexOfOldKeys = applier.Last.Index;
        }

        _triedBytes = applier.Store!.SnapshotBytes;
        _savedSteps = applier.Store.Steps;
        _saving = new SaveSnapshotJob(captured.Reader, captured.Metadata, SpaceFor(_triedBytes));
        worker.Enqueue(_saving);
    }

    /// <summary>Creates the disk space estimator for a snapshot of the given size.</summary>
    private SnapshotSpaceEstimator SpaceFor(long stateBytes) => new(stateBytes, _latestBytes + log.PurgeableBytes);

    // Clear _saving only if it still refers to the given snapshot, because this node may already have started a newer
    // snapshot for a follower.
    private void Ended(SnapshotMetadata metadata)
    {
        _saving = _saving?.Metadata.LastIncluded == metadata.LastIncluded ? null : _saving;
    }
}
