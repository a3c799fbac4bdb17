namespace RaftStore.Kv.Mvcc;

/// <summary>
/// The addresses of the versions in history, in the order of their changes. An event keeps its position until it is
/// removed. Not thread-safe.
/// </summary>
/// <remarks>
/// The log grows in chunks, because doubling an array of millions of events would stall the apply thread.
/// </remarks>
/// <param name="range">The keys whose events the log holds; the default for all keys.</param>
internal sealed class EventLog(KvRange range = default)
{
    private const int ChunkEvents = 1024;

    private readonly List<long[]> _chunks = [];

    internal KvRange Range => range;

    /// <summary>The range cannot be read before this revision, unless another log still has the events.</summary>
    internal long ReclaimedRevision { get; set; }

    /// <summary>The position of the oldest event.</summary>
    internal long Start { get; private set; }

    /// <summary>The position at which the next event will be appended.</summary>
    internal long End { get; private set; }

    /// <summary>The memory of the chunks, in bytes.</summary>
    internal long MemoryBytes => (long)_chunks.Count * ChunkEvents * sizeof(long);

    /// <summary>
    /// The event at a position between <see cref="Start"/> (inclusive) and <see cref="End"/> (exclusive).
    /// </summary>
    internal ref long this[long position] =>
        ref _chunks[(int)((position / ChunkEvents) - (Start / ChunkEvents))][position % ChunkEvents];

    /// <summary>True if the versions of the log's range at a point in history are in memory.</summary>
    internal bool Reaches(ChangeId asOf) => !ChangeId.EndOf(ReclaimedRevision).IsAfter(asOf);

    internal void Append(long address)
    {
        if (End % ChunkEvents == 0)
        {
            _chunks.Add(new long[ChunkEvents]);
        }

        this[End++] = address;
    }

    internal void RemoveFirst()
    {
        if (++Start % ChunkEvents == 0)
        {
            _chunks.RemoveAt(0);
        }
    }
}
