namespace RaftStore.Kvctl.Terminal;

/// <summary>
/// Limits how often a long command reports its progress. The first report is due after one period. Not thread-safe.
/// </summary>
internal sealed class ProgressTimer
{
    private const int PeriodMs = 2000;

    private long _reportedAtMs = Environment.TickCount64;

    /// <summary>True if a report is due. The next period then begins.</summary>
    public bool TryPass()
    {
        if (Environment.TickCount64 - _reportedAtMs < PeriodMs)
        {
            return false;
        }

        _reportedAtMs = Environment.TickCount64;
        return true;
    }
}
