namespace RaftStore.Server.Overload;

/// <summary>
/// Reserves an eighth of an HTTP/2 connection's streams for requests other than watches and lock waits. If watches and
/// lock waits used every stream, the client could not send the write or unlock that they are waiting for. Thread-safe.
/// </summary>
/// <param name="maxStreams">How many streams the connection may have open.</param>
internal sealed class LongRunningRequestLimiter(int maxStreams)
{
    private int _count;

    /// <summary>
    /// Records that a request has begun. Always call <see cref="Leave"/> afterwards, even if the request is refused.
    /// </summary>
    /// <returns>The error, or null if the request may run.</returns>
    public Problem? Enter() =>
        Interlocked.Increment(ref _count) <= maxStreams / 8 * 7
            ? null
            : new Problem(
                ProblemType.Overloaded,
                $"This connection already has {maxStreams / 8 * 7} watches and other requests that wait. Open another connection."
            );

    /// <summary>Records that a request has ended.</summary>
    public void Leave() => Interlocked.Decrement(ref _count);
}
