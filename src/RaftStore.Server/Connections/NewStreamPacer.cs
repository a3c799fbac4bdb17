namespace RaftStore.Server.Connections;

/// <summary>
/// Decides how many new HTTP/2 streams Kestrel gets from one read. Kestrel allocates all of them before any can be
/// charged or refused, and a few kilobytes can open hundreds. The next read is parsed only after these have had their
/// turn on the thread pool. Thread-safe.
/// </summary>
/// <param name="maxStreams">The new streams that all connections with a burst divide among themselves.</param>
internal sealed class NewStreamPacer(int maxStreams)
{
    /// <summary>
    /// A read with more streams is a burst. This many fit into <see cref="ConnectionMemory.FreeBytes"/>.
    /// </summary>
    public const int MinStreams = 2;

    /// <summary>
    /// Kestrel frees ended streams only at the connection's next read, or after a second. So even a single burst is
    /// divided.
    /// </summary>
    private const int MaxStreamsPerRead = 32;

    private int _bursts;

    /// <summary>Counts a burst until <see cref="EndBurst"/>.</summary>
    /// <returns>How many of its streams may begin now.</returns>
    public int BeginBurst() =>
        Math.Clamp(maxStreams / Interlocked.Increment(ref _bursts), MinStreams, MaxStreamsPerRead);

    /// <summary>Records that those streams have had their turn.</summary>
    public void EndBurst() => Interlocked.Decrement(ref _bursts);
}
