namespace RaftStore.Node.Threads;

/// <summary>Counts the connections that were busy lately, so that <see cref="IProcessTuning"/> notices a load of stale reads. Any thread.</summary>
public sealed class RecentClients
{
    private int _period = 1;
    private int _count;

    /// <summary>Something has arrived on a connection.</summary>
    /// <param name="last">Belongs to the connection; 0 at first.</param>
    public void Note(ref int last)
    {
        int period = Volatile.Read(ref _period);
        if (last != period)
        {
            last = period;
            Interlocked.Increment(ref _count);
        }
    }

    /// <summary>Begins to count anew.</summary>
    /// <returns>The connections since the last call.</returns>
    internal int Take()
    {
        Interlocked.Increment(ref _period);
        return Interlocked.Exchange(ref _count, 0);
    }
}
