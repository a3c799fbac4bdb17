namespace RaftStore.Node.Threads;

/// <summary>Counts recently active client connections, as a measure of load for <see cref="IProcessTuning"/>. Thread-safe.</summary>
public sealed class ActiveClientCounter
{
    private int _period = 1;
    private int _count;

    /// <summary>Records that data has arrived on a connection.</summary>
    /// <param name="last">Per-connection state, initially 0.</param>
    public void Note(ref int last)
    {
        int period = Volatile.Read(ref _period);
        if (last != period)
        {
            last = period;
            Interlocked.Increment(ref _count);
        }
    }

    /// <summary>Returns the count of active connections, and resets it.</summary>
    /// <returns>The number of connections that were active since the last call.</returns>
    internal int Take()
    {
        Interlocked.Increment(ref _period);
        return Interlocked.Exchange(ref _count, 0);
    }
}
