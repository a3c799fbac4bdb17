using RaftStore.Kv.Snapshots;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Recovery;

/// <summary>The verified contents of a data directory.</summary>
/// <param name="Start">What a <see cref="Runtime.Replica"/> needs to start.</param>
/// <param name="Log">The open log. The code that runs the log writer must dispose of the log.</param>
/// <param name="Found">What the log contained.</param>
public sealed record RecoveredNode(NodeInitialState Start, WriteAheadLog Log, RecoveredLog Found)
{
    /// <summary>The index of the last entry.</summary>
    public long LastIndex => Found.Batches.Count == 0 ? Found.Base.Index : Found.Batches[^1].LastIndex;

    /// <summary>Finds the members as of the last entry, which need not be committed.</summary>
    public Configuration FindMembers()
    {
        Configuration members = Start.Initial.Configuration;
        foreach (EntryBatch batch in Start.Initial.Batches.Where(batch => batch.Kind == EntryKind.Configuration))
        {
            foreach (Entry entry in batch)
            {
                members = entry.DecodeConfiguration();
            }
        }

        return members;
    }
}

/// <summary>
/// Reads a data directory when a node starts: loads the newest snapshot, then replays the committed entries that follow
/// it. Production and simulation use the same code.
/// </summary>
public static class NodeRecovery
{
    /// <summary>Recovers a node of a formed cluster.</summary>
    /// <param name="directory">
    /// The open directory. It holds the node's files open, so dispose of it only after the log.
    /// </param>
    /// <param name="nowMs">Monotonic milliseconds, on the same clock as <see cref="Runtime.Replica.RunOnce"/>.</param>
    /// <param name="microseconds">A monotonic clock for the measurements of the log writer and the event loop.</param>
    /// <param name="report">Called periodically with the progress; may be null.</param>
    /// <param name="logCacheBytes">How much of the applied log to keep in memory for followers.</param>
    /// <exception cref="DataDirectoryException">
    /// Something in the directory is damaged, or the replayed state differs from the recorded checkpoint. The
    /// exception's message names the file.
    /// </exception>
    /// <exception cref="ApplyException">An entry cannot be applied.</exception>
    public static RecoveredNode Recover(
        IFileSystem files,
        DataDirectory directory,
        NodeIdentity identity,
        WalOptions wal,
        long nowMs,
        Func<long> microseconds,
        Action<RecoveryProgress>? report = null,
        long logCacheBytes = RaftOptions.DefaultCatchUpBytes
    )
    {
        GuardedFileSystem guarded = directory.Guard();
        SnapshotStore snapshots = SnapshotStore.OpenReadOnly(
            guarded,
            directory.SnapshotPath,
            identity.Cluster,
            directory.Keys
        );
        StateReplay replay = new(snapshots, identity.InitialMembers, logCacheBytes, report)
        {
            Checkpoint = ReadCheckpoint(files, directory, identity),
            Keys = directory.Keys,
        };

        // Write nothing until the data is known to be supported and correct. If this build refuses the directory, an
        // older build can then still use it.
        ReplaySink sink = replay.Intake with
        {
            BeforeOpening = tail =>
            {
                replay.CheckFirstCommand(tail);
                replay.ApplyUpToCheckpoint([.. tail]);
                ThrowIfMismatch(replay, directory);
                snapshots.PrepareForWriting();
            },
        };
        WalOptions options = wal with { Keys = directory.Keys };
        WriteAheadLog log = WriteAheadLog.Open(
            guarded,
            directory.WalPath,
            identity.Cluster,
            options,
            replay.Snapshot,
            out RecoveredLog found,
            sink
        );
        found = replay.Unapplied(found);

        // An older snapshot may remain if the previous run stopped during a transfer to a follower.
        snapshots.DeleteOlder();
        RaftInitialState initial = new()
        {
            Configuration = replay.BaseConfiguration,
            HardState = found.HardState,
            Base = replay.Base,
            BaseClusterTimeMs = replay.BaseClusterTimeMs,
            Applied = replay.Applied,
            Batches = [.. replay.Kept, .. found.Batches],
            CommitIndex = found.CommitIndex,
            NowMs = nowMs,
        };

        // Files with an old encryption key remain until a new snapshot covers them.
        bool snapshotHasOldKey = snapshots.Latest is { } latest && latest.Key != directory.Keys.Current;
        NodeInitialState start = new(
            initial,
            replay.Store,
            new LogWriter(log, microseconds) { Files = guarded },
            snapshots,
            directory.Quarantine,
            identity.InitialMembers,
            microseconds
        )
        {
            LastIndexOfOldKeys = log.LastIndexOfOldKeys ?? (snapshotHasOldKey ? replay.Snapshot.Index : null),
        };
        return new RecoveredNode(start, log, found);
    }

    /// <summary>Reads the members as of the last entry, without loading the store or changing any file.</summary>
    /// <param name="readsLog">False to stop at the snapshot, which is much quicker.</param>
    /// <returns>The last members that could be read. <see cref="Recover"/> reports any damage.</returns>
    public static Configuration ReadMembers(
        IFileSystem files,
        DataDirectory directory,
        NodeIdentity identity,
        bool readsLog
    )
    {
        Configuration members = identity.InitialMembers;
        try
        {
            SnapshotMetadata? snapshot = SnapshotStore
                .OpenReadOnly(files, directory.SnapshotPath, identity.Cluster, directory.Keys)
                .Latest?.Metadata;
            members = snapshot?.Configuration ?? members;
            if (!readsLog)
            {
                return members;
            }

            RecoveredLog log = WriteAheadLog.Read(
                files,
                directory.WalPath,
                identity.Cluster,
                new WalOptions { Keys = directory.Keys },
                snapshot?.LastIncluded ?? EntryId.Zero,
                new ReplaySink(Note, (_, _) => { })
            );
            foreach (EntryBatch batch in log.Batches)
            {
                Note(batch);
            }
        }
        catch (StorageException)
        {
            // The start reads the same files next, and its error says more.
        }

        return members;

        void Note(EntryBatch batch)
        {
            if (batch.Kind != EntryKind.Configuration)
            {
                return;
            }

            foreach (Entry entry in batch)
            {
                members = entry.DecodeConfiguration();
            }
        }
    }

    /// <summary>
    /// The checkpoint that a replay must match. A quarantined node has no checkpoint, because its recorded hash is
    /// known to be wrong.
    /// </summary>
    internal static Checkpoint ReadCheckpoint(IFileSystem files, DataDirectory directory, NodeIdentity identity) =>
        directory.Quarantine.Read() is null ? CheckpointFile.Read(files, directory.WalPath, identity.Cluster) : default;

    /// <summary>Loads a new state machine from a snapshot file.</summary>
    /// <exception cref="DataDirectoryException">The file is damaged.</exception>
    public static KvStore LoadSnapshot(
        SnapshotStore snapshots,
        SnapshotFile file,
        Action<RecoveryProgress>? report = null
    )
    {
        KvSnapshotLoader loader = new() { Offload = Offload.RunAsync };
        long loadedBytes = 0;
        try
        {
            using SnapshotFileReader reader = snapshots.OpenContent(file);
            for (ReadOnlyMemory<byte> block = reader.ReadBlock(); !block.IsEmpty; block = reader.ReadBlock())
            {
                report?.Invoke(new RecoveryProgress(RecoveryStage.Snapshot, loadedBytes, file.Metadata.LengthBytes));
                loader.Add(block.Span);
                loadedBytes += block.Length;
            }

            return KvStore.FromSnapshot(loader);
        }
        catch (FormatException exception)
        {
            throw new DataDirectoryException(snapshots.PathOf(file), offsetBytes: -1, exception.Message);
        }
    }

    private static void ThrowIfMismatch(StateReplay replay, DataDirectory directory)
    {
        if (replay.Mismatch is { } mismatch)
        {
            throw new DataDirectoryException(
                CheckpointFile.PathIn(directory.WalPath),
                offsetBytes: -1,
                $"{mismatch}. Acknowledged writes could be lost, so the node does not start. After an upgrade, start the previous version again and "
                    + "report this. Otherwise check the machine's memory, and see 'A replay differs' in docs/troubleshooting.md"
            );
        }
    }
}

/// <summary>What a starting node is reading.</summary>
public enum RecoveryStage
{
    /// <summary>The node is reading the newest snapshot. Progress is measured in bytes.</summary>
    Snapshot,

    /// <summary>The node is reading the log. Progress is measured in segments.</summary>
    Log,
}

/// <summary>How much of its disk a starting node has read.</summary>
/// <param name="Stage">What the node is reading.</param>
/// <param name="Done">How many bytes or log segments have been read so far.</param>
/// <param name="Total">The total number of bytes or log segments to read.</param>
public sealed record RecoveryProgress(RecoveryStage Stage, long Done, long Total);
