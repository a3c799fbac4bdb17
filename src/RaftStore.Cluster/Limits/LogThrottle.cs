namespace RaftStore.Cluster.Limits;

/// <summary>Limits how often a log line is written, so that an attacker cannot fill the disk.</summary>
internal sealed class LogThrottle(int intervalMs)
{
    private readonly Lock _gate = new();
    private long _lastMs = long.MinValue;
    private int _held;

    /// <summary>True if the line may be written now.</summary>
    /// <param name="nowMs">Monotonic milliseconds.</param>
    /// <param name="held">How many lines were suppressed since the last one.</param>
    public bool TryPass(long nowMs, out int held)
    {
        lock (_gate)
        {
            held = _held;
            if (_lastMs != long.MinValue && nowMs - _lastMs < intervalMs)
            {
                _held++;
                return false;
            }

            _lastMs = nowMs;
            _held = 0;
            return true;
        }
    }
}
