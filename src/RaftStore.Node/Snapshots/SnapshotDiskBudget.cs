using RaftStore.Node.Loop;

namespace RaftStore.Node.Snapshots;

/// <summary>
/// Keeps enough disk space free for the next snapshot, and works out how large a state the disk can hold. Event loop
/// only.
/// </summary>
/// <param name="latestBytes">The length of the newest snapshot file; 0 if there is none.</param>
internal sealed class SnapshotDiskBudget(LoopContext context, LogState log, long latestBytes)
{
    /// <summary>
    /// How long to keep disk space reserved for an incoming snapshot that did not fit. The reservation lasts long
    /// enough for the leader to retry the transfer.
    /// </summary>
    private const long IncomingReserveMs = 5_000;

    private long _incomingBytes;
    private long _incomingUntilMs;

    /// <summary>The length of the newest snapshot file. The next snapshot gives this space back.</summary>
    public long LatestBytes { get; set; } = latestBytes;

    /// <summary>Keeps space free for a while for a snapshot from the leader that did not fit.</summary>
    public void ReserveForIncoming(long bytes)
    {
        _incomingBytes = bytes;
        _incomingUntilMs = context.NowMs + IncomingReserveMs;
    }

    /// <summary>Creates the disk space estimator for a snapshot of the given size.</summary>
    public SnapshotSpaceEstimator SpaceFor(long stateBytes) => new(stateBytes, LatestBytes + log.PurgeableBytes);

    /// <summary>
    /// Tells the log how much space to leave free, and updates <see cref="LoopContext.DiskQuotaBytes"/>.
    /// </summary>
    /// <param name="saving">The snapshot that is being written, if any.</param>
    public void Update(KvStore store, SnapshotSpaceEstimator? saving)
    {
        log.LeaveFree(NeededBytes(store, saving));
        context.DiskQuotaBytes = QuotaBytes(store, saving);
    }

    private long NeededBytes(KvStore store, SnapshotSpaceEstimator? saving)
    {
        // Entries that are accepted but not yet applied will add to the size of the state.
        long stateBytes = store.SnapshotBytes + context.Core.UnappliedBytes;
        SnapshotSpaceEstimator space = saving ?? SpaceFor(stateBytes);
        long neededBytes = space.NeededBytes(stateBytes, context.Options.LogReserveBytes);
        return context.NowMs < _incomingUntilMs ? Math.Max(neededBytes, _incomingBytes) : neededBytes;
    }

    private long QuotaBytes(KvStore store, SnapshotSpaceEstimator? saving)
    {
        // The disk must hold the previous snapshot, the next one, and the log between them.
        long quotaBytes = (log.UsableBytes + LatestBytes + (saving?.WrittenBytes ?? 0)) / 3;
        if (log.Shortage is { } shortage)
        {
            if (shortage.FreeBytes <= store.Current.LiveBytes)
            {
                // Compacting is useless if even the keys alone have no room.
                return 0;
            }

            // The next snapshot does not fit, so the state is too large in any case.
            quotaBytes = Math.Min(quotaBytes, store.SnapshotBytes - 1);
        }

        return Math.Max(1, quotaBytes);
    }
}
