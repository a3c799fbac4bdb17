namespace RaftStore.Cluster.Transport;

/// <summary>Limits the frame rate of a node that is not a known member, because its frames share the event loop with the members' frames. Not
/// thread-safe.</summary>
internal sealed class NonMemberThrottle
{
    /// <summary>The maximum frames per second on one connection. A leader that this node does not know yet needs far fewer.</summary>
    public const int MaxFrames = 1000;

    private const int WindowMs = 1000;

    private long _beganMs = long.MinValue / 2;
    private int _frames;

    /// <summary>Counts a frame.</summary>
    public void Count() => _frames++;

    /// <summary>How long to stop reading, in milliseconds.</summary>
    public int WaitMs(long nowMs)
    {
        if (nowMs - _beganMs >= WindowMs)
        {
            (_beganMs, _frames) = (nowMs, 0);
        }

        return _frames < MaxFrames ? 0 : (int)(_beganMs + WindowMs - nowMs);
    }
}
