namespace RaftStore.Cluster.Transport;

/// <summary>
/// Limits a non-member's frame rate, so that it cannot take event loop time from the members. Not thread-safe.
/// </summary>
internal sealed class NonMemberThrottle
{
    /// <summary>
    /// The maximum frames per second on one connection. The limit must not slow down a new leader that is missing from
    /// this node's member list.
    /// </summary>
    public const int MaxFrames = 1000;

    private const int WindowMs = 1000;

    private long _beganMs = long.MinValue / 2;
    private int _frames;

    public void Count() => _frames++;

    /// <summary>How long to stop reading, in milliseconds.</summary>
    public int WaitMs(long nowMs)
    {
        if (nowMs - _beganMs >= WindowMs)
        {
            _beganMs = nowMs;
            _frames = 0;
        }

        return _frames < MaxFrames ? 0 : (int)(_beganMs + WindowMs - nowMs);
    }
}
