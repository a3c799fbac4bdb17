namespace RaftStore.Cluster.Transport;

/// <summary>Slows down a node that is not a member here. Above a number of frames per second it has to wait, because it shares the event loop with the
/// members. Not thread-safe.</summary>
internal sealed class NonMemberThrottle
{
    /// <summary>Frames per second on one connection: far more than the heartbeats, votes and entries of a leader that this node does not know yet.</summary>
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
