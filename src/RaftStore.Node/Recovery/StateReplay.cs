using RaftStore.Storage.Encryption;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Recovery;

/// <summary>
/// Replays the log on top of a snapshot while the log is being read. Applied batches are discarded, so startup takes no
/// more memory than the running node did. Only the most recent batches are kept, because followers may still need them.
/// Not thread-safe.
/// </summary>
internal sealed class StateReplay
{
    private readonly Queue<EntryBatch> _kept = new();
    private readonly long _maxKeptBytes;
    private long _keptBytes;

    /// <summary>Loads the newest snapshot, if there is one.</summary>
    /// <param name="initialMembers">The configuration to start from if there is no snapshot.</param>
    /// <param name="maxKeptBytes">Maximum bytes of applied batches to keep.</param>
    /// <param name="report">Called periodically with the progress; may be null.</param>
    /// <exception cref="DataDirectoryException">The snapshot is damaged.</exception>
    public StateReplay(
        SnapshotStore snapshots,
        Configuration initialMembers,
        long maxKeptBytes,
        Action<RecoveryProgress>? report = null
    )
    {
        _maxKeptBytes = maxKeptBytes;
        Store = snapshots.Latest is { } file ? NodeRecovery.LoadSnapshot(snapshots, file, report) : KvStore.ForNewLog();
        SnapshotMetadata? snapshot = snapshots.Latest?.Metadata;
        Snapshot = Base = Applied = snapshot?.LastIncluded ?? EntryId.Zero;
        BaseClusterTimeMs = snapshot?.ClusterTimeMs ?? 0;
        BaseConfiguration = snapshot?.Configuration ?? initialMembers;
        Intake = new ReplaySink(Apply, (number, count) =>
            report?.Invoke(new RecoveryProgress(RecoveryStage.Log, Done: number - 1, Total: count))
        );
    }

    public KvStore Store { get; }

    /// <summary>Receives the log's committed batches.</summary>
    public ReplaySink Intake { get; }

    /// <summary>The last entry in the snapshot; (0, 0) if there is none.</summary>
    public EntryId Snapshot { get; }

    /// <summary>The last entry applied.</summary>
    public EntryId Applied { get; private set; }

    /// <summary>The entry before <see cref="Kept"/>.</summary>
    public EntryId Base { get; private set; }

    /// <summary>Cluster time at <see cref="Base"/>, in milliseconds.</summary>
    public long BaseClusterTimeMs { get; private set; }

    /// <summary>The cluster configuration at the entry <see cref="Base"/>.</summary>
    public Configuration BaseConfiguration { get; private set; }

    /// <summary>The last applied batches.</summary>
    public IReadOnlyCollection<EntryBatch> Kept => _kept;

    /// <summary>The entry and state hash that the previous run recorded.</summary>
    public Checkpoint Checkpoint { get; init; }

    /// <summary>
    /// The encryption keys. The hash in the <see cref="Checkpoint"/> may be concealed with one of them.
    /// </summary>
    public DataKeys Keys { get; init; } = DataKeys.None;

    /// <summary>The index of the first entry to skip, and the callback that receives each skipped entry.</summary>
    public (long Index, Action<Entry> OnSkipped) Stop { get; init; } = (long.MaxValue, static _ => { });

    /// <summary>
    /// Describes how the replayed state differs from the <see cref="Checkpoint"/>. The value is null if the state
    /// matches, or if the replay has not reached the checkpoint.
    /// </summary>
    public string? Mismatch { get; private set; }

    /// <summary>
    /// Applies the remaining log entries up to the <see cref="Checkpoint"/>. The previous run applied the checkpoint's
    /// entry, so that entry and all earlier ones are committed. The commit index stored in the log may lag behind the
    /// checkpoint, because a new commit index is stored only with the next log write.
    /// </summary>
    /// <param name="tail">The batches that are not applied yet.</param>
    public void ApplyUpToCheckpoint(List<EntryBatch> tail)
    {
        // If no batch ends at the checkpoint, the count is 0.
        int count = tail.FindIndex(batch => batch.Last == Checkpoint.Entry) + 1;
        tail[..count].ForEach(Apply);
    }

    /// <summary>Returns the part of a log that is not applied yet.</summary>
    public RecoveredLog Unapplied(RecoveredLog log) =>
        log with
        {
            Base = Applied,
            Batches = [.. log.Batches.Where(batch => batch.FirstIndex > Applied.Index)],
            CommitIndex = Math.Max(log.CommitIndex, Applied.Index),
        };

    /// <summary>
    /// If no command has been applied yet, checks that this build supports the rules that the log begins with.
    /// </summary>
    /// <param name="tail">The batches that are not applied yet.</param>
    /// <exception cref="ApplyException">The log's rules are too old or too new.</exception>
    public void CheckFirstCommand(IReadOnlyList<EntryBatch> tail)
    {
        if (
            Store.Current.Rules != RulesVersion.None
            || tail.FirstOrDefault(batch => batch.Kind == EntryKind.Command) is not { } commands
        )
        {
            return;
        }

        EntryBatch.Enumerator entries = commands.GetEnumerator();
        entries.MoveNext();
        try
        {
            Store.CheckSupported(entries.Current.Payload);
        }
        catch (UnknownCommandException cause)
        {
            throw new ApplyException(entries.Current.Id, cause);
        }
    }

    /// <summary>Applies a batch.</summary>
    /// <exception cref="ApplyException">An entry cannot be applied.</exception>
    public void Apply(EntryBatch batch)
    {
        foreach (Entry entry in batch)
        {
            if (entry.Id.Index >= Stop.Index)
            {
                Stop.OnSkipped(entry);
                continue;
            }

            try
            {
                Store.Apply(
                    entry.Id.Index,
                    batch.ClusterTimeMs,
                    entry.Kind == EntryKind.Command ? entry.Payload : default
                );
            }
            catch (Exception cause)
            {
                throw new ApplyException(entry.Id, cause);
            }
        }

        // Publish every batch, because only then can the store free the memory of compacted key versions.
        Store.Publish();
        Applied = batch.Last;

        // Before the first command the state is empty, and its hash depends on the build's defaults.
        if (Applied == Checkpoint.Entry && Applied.Index < Stop.Index && Store.Current.Rules != RulesVersion.None)
        {
            Mismatch = Keys.Matches(Store.Current.HashValue, Checkpoint.StateHash)
                ? null
                : $"replaying the log up to entry {Applied.Index} gives the state hash {Store.Current.Hash}, but its writer had {Checkpoint.StateHash:x32}";
        }

        _kept.Enqueue(batch);
        _keptBytes += batch.LengthBytes;
        while (_keptBytes > _maxKeptBytes)
        {
            Forget(_kept.Dequeue());
        }
    }

    private void Forget(EntryBatch batch)
    {
        _keptBytes -= batch.LengthBytes;
        Base = batch.Last;
        BaseClusterTimeMs = batch.ClusterTimeMs;
        if (batch.Kind != EntryKind.Configuration)
        {
            return;
        }

        foreach (Entry entry in batch)
        {
            BaseConfiguration = entry.DecodeConfiguration();
        }
    }
}
