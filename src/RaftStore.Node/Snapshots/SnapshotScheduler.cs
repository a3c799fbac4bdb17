using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Snapshots;

/// <summary>
/// Decides when this node takes a snapshot of its state, and tracks the newest durable snapshot. Event loop only.
/// </summary>
/// <remarks>
/// <see cref="IsDue"/> makes the decision. <see cref="SnapshotDiskBudget"/> keeps disk space free for the snapshot, and
/// <see cref="ReplayCostTracker"/> tells when a restart would be too slow without one.
/// </remarks>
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

    /// <summary>How often the event loop checks the disk space and the write rate.</summary>
    private const long CheckIntervalMs = 50;

    /// <summary>Snapshots that take less time than this are not staggered.</summary>
    private const long MinStaggerMs = 100;

    private readonly SnapshotDiskBudget _disk = new(context, log, latest?.Metadata.LengthBytes ?? 0);
    private readonly ReplayCostTracker _replayCost = new(context, CheckIntervalMs);
    private SaveSnapshotJob? _saving;
    private long _nextCheckMs;
    private long _notBeforeMs = long.MinValue;
    private long? _dueSinceMs;
    private bool _isLatestDamaged;

    // The size of the state when the last snapshot was started, whether or not that snapshot succeeded.
    private long _triedBytes = long.MaxValue;

    // The size of the state in the newest snapshot; null if that snapshot was loaded or received.
    private long? _savedStateBytes;

    // A snapshot up to this index replaces all files with an old encryption key; null if there are no such files.
    private long? _lastIndexOfOldKeys = lastIndexOfOldKeys;

    /// <summary>The last entry in the newest durable snapshot; 0 if there is none.</summary>
    public long LatestIndex { get; private set; } = latest?.Metadata.LastIncluded.Index ?? 0;

    /// <summary>
    /// True if the newest snapshot has the applied state, or if <see cref="Provide"/> may take a new snapshot now.
    /// </summary>
    public bool CanProvideCurrent => !HasNewEntries || !IsBackingOff;

    /// <summary>
    /// True if a member that needs a snapshot should get a new one, because the log after the newest is long. The
    /// member would write that log twice, since a growing log fills each new segment with zeros first. While writes
    /// wait, a new snapshot would be throttled, and the member would wait too long for it.
    /// </summary>
    public bool ShouldSkipLog =>
        applier.Store is { } store
        && log.LengthBytes > Math.Max(context.Options.SnapshotLogBytes, store.SnapshotBytes / 4)
        && HasNewEntries
        && !context.AreWritesWaiting
        && !IsBackingOff
        && !log.IsDiskFilling;

    public override long DueMs => _dueSinceMs is null && _saving is null ? Never : NextTick;

    private bool HasNewEntries => applier.Last.Index > LatestIndex;

    private bool IsSlowToReplay => applier.Store is { } store && _replayCost.IsSlowToReplay(store);

    /// <summary>
    /// True if a snapshot must start at once, without staggering: the newest snapshot or the log is damaged, the disk
    /// is nearly full, or the log is far too long. On a full disk, taking a snapshot after deletions frees the space of
    /// the log and the old snapshot.
    /// </summary>
    private bool IsUrgent =>
        _isLatestDamaged
        || retention.DamagedBeforeIndex > LatestIndex
        || !log.HasSpace
        || log.IsDueForTightDisk
        || IsLogLong(2);

    /// <summary>True during the pause after a snapshot that failed, or that was taken on a nearly full disk.</summary>
    private bool IsBackingOff => context.NowMs < _notBeforeMs;

    /// <summary>
    /// True if the state has shrunk by more than an eighth since the last snapshot attempt, so a retry need not wait.
    /// </summary>
    private bool HasShrunk => applier.Store is { } store && store.SnapshotBytes < _triedBytes - (_triedBytes / 8);

    /// <summary>
    /// True if this node knows the members as of its applied state. Until a new node has applied a configuration entry,
    /// it has only the member list that it received on joining. That list is newer than the applied state, so a
    /// snapshot must not record it.
    /// </summary>
    private bool KnowsMembers =>
        !initialMembers.IsLearner(context.Self) || !ReferenceEquals(context.Core.AppliedConfiguration, initialMembers);

    /// <summary>
    /// The approximate size of the newest snapshot, with its values counted as the quota counts them. The work of
    /// writing a snapshot depends on this size.
    /// </summary>
    private long LatestStateBytes =>
        Math.Max(_disk.LatestBytes, _savedStateBytes ?? applier.Store?.InitialSnapshotBytes ?? 0);

    public override void Register(InputRouter inputs)
    {
        inputs.Add<StateCaptureInput>(capture => context.Respond(capture.Completion, Capture(ReaderKind.Client)));
        inputs.Add<SnapshotSavedEvent>(Handle);
        inputs.Add<SnapshotSaveFailedEvent>(Handle);
        inputs.Add<SnapshotNoSpaceEvent>(needs => _disk.ReserveForIncoming(needs.NeededBytes));
        inputs.Add<DamagedSnapshot>(Handle);
        inputs.Add<DamagedLog>(Handle);
    }

    public override void Tick()
    {
        retention.ReleaseWhenDue(LatestIndex);

        _saving?.Space.IsUrgent = MayHurry(_saving);
        if (applier.Store is not { } store)
        {
            _replayCost.Restart(store: null);
            return;
        }

        if (context.NowMs >= _nextCheckMs)
        {
            _nextCheckMs = context.NowMs + CheckIntervalMs;
            _replayCost.Sample(store);
            _disk.Update(store, _saving?.Space);
        }
    }

    /// <summary>Takes a snapshot if one is due, and if it is urgent or this node's turn has come.</summary>
    public override void EndIteration()
    {
        if (!IsDue())
        {
            _dueSinceMs = null;
            return;
        }

        _dueSinceMs ??= context.NowMs;

        // One thread writes and sends snapshots, so a new one would halt a transfer. It would also purge the entries
        // that the receiver needs next.
        if (IsUrgent || (retention.InTransfer.Count == 0 && context.NowMs - _dueSinceMs >= StaggerMs()))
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
        if (LatestIndex >= minIndex && !ShouldReplaceWithSmaller())
        {
            // A transfer begins only after the snapshot in progress, and then sends that one.
            return Math.Max(LatestIndex, _saving?.Metadata.LastIncluded.Index ?? 0);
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
            _disk.LatestBytes = metadata.LengthBytes;
            _savedStateBytes = null;
            _isLatestDamaged = false;
        }
    }

    /// <summary>
    /// Decides whether this node should take a snapshot. <see cref="EndIteration"/> may still stagger it.
    /// </summary>
    private bool IsDue()
    {
        bool hasReason = (IsUrgent || IsLogLong(1) || IsSlowToReplay) && HasNewEntries;
        if (!hasReason && !CanReplaceOldKeys())
        {
            return false;
        }

        bool mustWait = _saving is not null || (IsBackingOff && !HasShrunk);
        if (mustWait)
        {
            return false;
        }

        // A corrupt state is never saved, because saving it would let the node purge the log entries that hold the
        // correct data.
        return context.Divergence is null && KnowsMembers;
    }

    /// <summary>
    /// True to lift the rate limit of the snapshot in progress: it keeps dropped key versions in memory that is short,
    /// or a member waits for it while no write does.
    /// </summary>
    private bool MayHurry(SaveSnapshotJob saving)
    {
        if (applier.IsMemoryShort && applier.Store!.HasGarbage)
        {
            return true;
        }

        return retention.InTransfer.ContainsValue(saving.Metadata.LastIncluded.Index) && !context.AreWritesWaiting;
    }

    /// <summary>
    /// True if a snapshot would now cover all files with an old encryption key. It may have the same last entry as the
    /// newest snapshot.
    /// </summary>
    private bool CanReplaceOldKeys()
    {
        if (_lastIndexOfOldKeys is not { } index)
        {
            return false;
        }

        // A leader may have truncated the log since the start, so having applied the whole log is enough.
        long appliedIndex = applier.Last.Index;
        return appliedIndex >= Math.Min(index, context.Core.LastEntry.Index)
            && appliedIndex >= Math.Max(1, LatestIndex);
    }

    /// <summary>
    /// How long this node delays a snapshot that is due but not urgent. All members have the same log, so their
    /// snapshots become due at the same moment. The voters write their snapshots one after another, in id order, so
    /// that the voters that are not writing a snapshot can still commit quickly.
    /// </summary>
    private long StaggerMs()
    {
        if (applier.Store is not { } store)
        {
            return 0;
        }

        // The rate counts the values uncompressed.
        long savedBytes = store.Current.UncompressedBytes - store.Current.UsedBytes;
        long durationMs = (store.SnapshotBytes + savedBytes) * 1000 / context.Options.SnapshotBytesPerSecond;
        if (durationMs < MinStaggerMs)
        {
            return 0;
        }

        int votersAhead = Math.Max(0, context.Core.AppliedConfiguration.AllVoterIds.IndexOf(context.Self));
        return durationMs * votersAhead;
    }

    /// <summary>
    /// True if a new snapshot can be taken, and would be less than half the size of the newest one. A smaller snapshot
    /// may fit on a follower that is short of disk space.
    /// </summary>
    private bool ShouldReplaceWithSmaller()
    {
        bool isMuchSmaller = applier.Store is { } store && store.SnapshotBytes < LatestStateBytes / 2;
        return isMuchSmaller && HasNewEntries && KnowsMembers && !IsBackingOff;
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
    private CapturedState? Capture(ReaderKind kind)
    {
        if (!context.HasGoodState || applier.Store?.OpenReader(kind) is not { } reader)
        {
            return null;
        }

        SnapshotMetadata metadata = new(
            applier.Last,
            applier.ClusterTimeMs,
            context.Core.AppliedConfiguration,
            LengthBytes: 0
        );
        return new CapturedState(reader, metadata, applier.Dropped);
    }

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

        if (CanReplaceOldKeys())
        {
            // This snapshot replaces the old keys, even if the log was truncated below the original index.
            _lastIndexOfOldKeys = applier.Last.Index;
        }

        _triedBytes = applier.Store!.SnapshotBytes;
        _replayCost.Restart(applier.Store);
        _saving = new SaveSnapshotJob(captured.Reader, captured.Metadata, _disk.SpaceFor(_triedBytes));
        worker.Enqueue(_saving);
    }

    // Clear _saving only if it still refers to the given snapshot, because this node may already have started a newer
    // snapshot for a follower.
    private void Ended(SnapshotMetadata metadata)
    {
        if (_saving?.Metadata.LastIncluded == metadata.LastIncluded)
        {
            _saving = null;
        }
    }
}
