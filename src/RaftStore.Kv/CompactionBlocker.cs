namespace RaftStore.Kv;

/// <summary>What must happen before history gets shorter.</summary>
public enum CompactionBlocker
{
    /// <summary>Nothing: history already has its minimum length, and waiting will not change that.</summary>
    Nothing,

    /// <summary>Time must pass: the oldest revision may be dropped once it is old enough.</summary>
    Time,

    /// <summary>More entries must be applied. Some history is ready to be dropped, and each entry drops part of it, even an empty entry.</summary>
    Entries,
}
