namespace RaftStore.Kv;

/// <summary>The condition that automatic compaction is waiting for.</summary>
public enum CompactionBlocker
{
    /// <summary>No revision can be dropped, now or after waiting.</summary>
    Nothing,

    /// <summary>Time must pass: the oldest revision may be dropped once it is old enough.</summary>
    Time,

    /// <summary>Compaction is waiting for more log entries. Applying any entry, even a no-op, removes some of the history that is ready to be
    /// dropped.</summary>
    Entries,
}
