namespace RaftStore.Kv;

/// <summary>The condition that automatic compaction is waiting for.</summary>
public enum CompactionBlocker
{
    /// <summary>Compaction has nothing to drop, and waiting will not change that.</summary>
    Nothing,

    /// <summary>Time must pass: the oldest revision may be dropped once it is old enough.</summary>
    Time,

    /// <summary>
    /// Compaction is waiting for more log entries. Applying any entry, even a no-op, removes some of the history that
    /// is ready to be dropped.
    /// </summary>
    Entries,
}
