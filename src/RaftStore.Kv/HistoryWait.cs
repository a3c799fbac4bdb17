namespace RaftStore.Kv;

/// <summary>What must happen before history gets shorter.</summary>
public enum HistoryWait
{
    /// <summary>Nothing: history already has its minimum length, and waiting will not change that.</summary>
    Nothing,

    /// <summary>Time must pass: the oldest revision may be dropped once it is old enough.</summary>
    Time,

    /// <summary>Entries must be applied: some history can be dropped, and every entry, even an empty one, drops a part of it.</summary>
    Entries,
}
