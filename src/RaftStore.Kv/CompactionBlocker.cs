namespace RaftStore.Kv;

/// <summary>The condition that automatic compaction is waiting for.</summary>
public enum CompactionBlocker
{
    /// <summary>No revision can be dropped, now or after waiting.</summary>
    Nothing,

    /// <summary>Time must pass: the oldest revision may be dropped once it is old enough.</summary>
    Time,

    /// <summary>More entries must be applied. Some history is ready to be dropped, and every entry (even a no-op) drops a part.</summary>
    Entries,
}
