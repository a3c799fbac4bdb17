namespace RaftStore.Kv;

/// <summary>
/// Counts the range checks during one hold of a store's lock. Permissions, quotas and watches all check keys against
/// ranges, so the count shows work that grows with their number. The simulator needs it, because on its one thread
/// nobody ever waits for the lock. A server leaves it off.
/// </summary>
internal static class LockMeter
{
    [ThreadStatic]
    private static long _checks;

    [ThreadStatic]
    private static long _mostChecks;

    private static bool _isOn;

    /// <summary>The most checks during one hold on this thread, since <see cref="Restart"/>.</summary>
    internal static long MostChecks => _mostChecks;

    /// <summary>Turns the meter on, and forgets this thread's earlier holds.</summary>
    internal static void Restart()
    {
        _isOn = true;
        _mostChecks = 0;
    }

    internal static void CountCheck()
    {
        if (_isOn)
        {
            _checks++;
        }
    }

    internal static void BeginHold()
    {
        if (_isOn)
        {
            _checks = 0;
        }
    }

    internal static void EndHold()
    {
        if (_isOn)
        {
            _mostChecks = Math.Max(_mostChecks, _checks);
        }
    }
}
