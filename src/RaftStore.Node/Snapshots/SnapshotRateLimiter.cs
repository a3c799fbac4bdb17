namespace RaftStore.Node.Snapshots;

/// <summary>
/// Limits how many snapshot bytes are read and written per second, so that log writes are not starved (etcd #2370).
/// Snapshot thread only.
/// </summary>
internal sealed class SnapshotRateLimiter(long bytesPerSecond)
{
    /// <summary>
    /// The burst size, in milliseconds of I/O at the full rate. A burst lasts longer than the interval between two
    /// ticks of the event loop.
    /// </summary>
    private const long BurstMs = 50;

    private double _dueMs = double.MinValue;

    /// <summary>True if the limit allows more I/O now.</summary>
    public bool IsOpen(long nowMs) => _dueMs <= nowMs;

    /// <summary>Records that this many bytes were read or written.</summary>
    public void Spend(long bytes, long nowMs) =>
        _dueMs = Math.Max(_dueMs, nowMs - BurstMs) + (1000.0 * bytes / bytesPerSecond);

    /// <summary>How long to wait until the limit allows more I/O, in milliseconds.</summary>
    public long WaitMs(long nowMs) => _dueMs <= nowMs ? 0 : (long)Math.Ceiling(_dueMs - nowMs);
}
