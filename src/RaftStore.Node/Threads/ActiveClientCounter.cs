namespace RaftStore.Node.Threads;

/// <summary>
/// Counts recently active clients, as a measure of load for <see cref="IProcessTuning"/>. Thread-safe, unless marked
/// otherwise.
/// </summary>
/// <remarks>
/// Connections alone would miss a client that multiplexes its requests. Waiting requests alone would miss stale reads,
/// which never wait.
/// </remarks>
public sealed class ActiveClientCounter
{
    private int _period = 1;
    private int _count;
    private int _peakWaiting;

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

    /// <summary>Records how many requests are waiting now. Event loop only.</summary>
    internal void NoteWaiting(int requests) => _peakWaiting = Math.Max(_peakWaiting, requests);

    /// <summary>Returns the count of active clients, and resets it. Event loop only.</summary>
    /// <returns>
    /// The connections that were active since the last call, or the most requests that waited at once, whichever is
    /// higher.
    /// </returns>
    internal int Take()
    {
        Interlocked.Increment(ref _period);
        int peak = _peakWaiting;
        _peakWaiting = 0;
        return Math.Max(Interlocked.Exchange(ref _count, 0), peak);
    }
}
