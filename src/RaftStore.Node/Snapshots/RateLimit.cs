namespace RaftStore.Node.Snapshots;

/// <summary>Limits how many snapshot bytes are read and written per second, so that the log does not starve (etcd #2370). Snapshot thread only.</summary>
internal sealed class RateLimit(long bytesPerSecond)
{
    /// <summary>After a pause, as much may be read or written at once as the rate allows in this time. It is a little longer than the time between two checks
    /// by the event loop.</summary>
    private const long BurstMs = 50;

    private double _dueMs = double.MinValue;

    /// <summary>True if more may be done.</summary>
    public bool IsOpen(long nowMs) => _dueMs <= nowMs;

    /// <summary>Records that this many bytes were read or written.</summary>
    public void Spend(long bytes, long nowMs) => _dueMs = Math.Max(_dueMs, nowMs - BurstMs) + (1000.0 * bytes / bytesPerSecond);

    /// <summary>How long to wait until more may be done, in milliseconds.</summary>
    public long WaitMs(long nowMs) => _dueMs <= nowMs ? 0 : (long)Math.Ceiling(_dueMs - nowMs);
}
