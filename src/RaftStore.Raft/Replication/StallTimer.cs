namespace RaftStore.Raft.Replication;

/// <summary>Measures how long a position, such as the commit index, has stood still although it should move.</summary>
internal sealed class StallTimer
{
    private long _position;

    /// <summary>How long the position has stood still, in milliseconds.</summary>
    public long StalledMs { get; private set; }

    /// <summary>Called at every tick.</summary>
    /// <param name="isExpectedToMove">False if there is nothing to wait for.</param>
    public void Tick(long position, bool isExpectedToMove, long elapsedMs)
    {
        StalledMs = isExpectedToMove && position == _position ? StalledMs + elapsedMs : 0;
        _position = position;
    }
}
