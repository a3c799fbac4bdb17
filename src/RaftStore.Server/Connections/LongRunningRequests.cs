namespace RaftStore.Server.Connections;

/// <summary>Keeps an eighth of an HTTP/2 connection's streams free of watches and waits for locks. Otherwise the request that would end their wait could
/// not get in. Thread-safe.</summary>
/// <param name="maxStreams">How many streams the connection may have open.</param>
internal sealed class LongRunningRequests(int maxStreams)
{
    private int _count;

    /// <summary>Counts a request until <see cref="Leave"/>, even if it is refused.</summary>
    /// <returns>Null if it may run.</returns>
    public Problem? Enter() => Interlocked.Increment(ref _count) <= maxStreams / 8 * 7 ? null : new Problem(ProblemType.Overloaded,
        $"This connection already has {maxStreams / 8 * 7} watches and other requests that wait. Open another connection.");

    /// <summary>Says that a request has ended.</summary>
    public void Leave() => Interlocked.Decrement(ref _count);
}
