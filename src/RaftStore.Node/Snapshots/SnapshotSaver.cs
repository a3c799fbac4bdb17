using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Snapshots;

/// <summary>Writes a captured state to a snapshot file. Snapshot thread only.</summary>
internal sealed class SnapshotSaver(SnapshotStore store, SnapshotRateLimiter rate)
{
    /// <summary>
    /// A callback that blocks until the given time, and then returns the current time. If the callback is null,
    /// snapshots are written without waiting.
    /// </summary>
    public Func<long, long>? WaitUntil { get; set; }

    /// <summary>Writes the file and makes it durable under its final name.</summary>
    /// <returns>Null if the disk is full; the unfinished file is deleted.</returns>
    public SnapshotFile? Save(SaveSnapshotJob job, long nowMs)
    {
        try
        {
            using KvReader reader = job.Reader;

            // The SHA-256 can take a third of the CPU time, and nodes do not check it (ADR 45).
            using SnapshotFileWriter writer = store.Create(job.Metadata, hasSha256: false);
            reader.WriteCompressedSnapshot(writer, new WriteThrottle(rate, WaitUntil, job.Space, nowMs).Progress);

            // Syncing the file may be slow, so first dispose of the reader, which keeps old key versions in memory.
            reader.Dispose();
            return writer.Commit();
        }
        catch (StorageIoException failure) when (failure.IsDiskFull)
        {
            return null;
        }
    }

    /// <summary>
    /// Limits how fast one snapshot is written. The rate counts uncompressed bytes, so that it limits the CPU time too.
    /// </summary>
    private sealed class WriteThrottle(
        SnapshotRateLimiter rate,
        Func<long, long>? waitUntil,
        SnapshotSpaceEstimator space,
        long nowMs
    )
    {
        /// <summary>
        /// The shortest wait. Several short waits are combined into one, because on a busy machine the thread wakes up
        /// late from every wait.
        /// </summary>
        private const long MinWaitMs = 20;

        private long _nowMs = nowMs;
        private long _spent;

        public void Progress(long bytes, long uncompressedBytes)
        {
            rate.Spend(space.IsUrgent ? 0 : uncompressedBytes - _spent, _nowMs);
            _spent = uncompressedBytes;
            space.WrittenBytes = bytes;
            long waitMs = rate.WaitMs(_nowMs);
            if (waitMs >= MinWaitMs && waitUntil is not null)
            {
                _nowMs = waitUntil(_nowMs + waitMs);
            }
        }
    }
}
