namespace RaftStore.Kv;

/// <summary>
/// Counts the work of one request while it is done (ADR 52). The unit is one key that is read. Not
/// thread-safe.
/// </summary>
/// <remarks>
/// Work that the request's own length bounds, such as a put, is free. A write must cost the same on every node, so it
/// is charged only for live keys and for versions above the compacted revision.
/// </remarks>
internal sealed class CostMeter
{
    /// <summary>
    /// Deleting a key also drops the history that it displaces. Together, that took up to a microsecond.
    /// </summary>
    internal const int DeleteCost = 2;

    /// <summary>The end of a lease must also look each key up.</summary>
    internal const long RevokeCost = 3;

    /// <summary>Long keys pay by their length instead: this many bytes take as long as reading a key.</summary>
    internal const int KeyBytesPerCost = 32;

    /// <summary>The work of a read's time slice. It takes about as long as sending one chunk of a response.</summary>
    private const int SliceCost = 8192;

    /// <summary>Finding the bounds of a range takes about as long as reading this many keys.</summary>
    private const int SearchCost = 32;

    private long _sliceUsed;

    /// <summary>The request's allowance.</summary>
    internal long Limit { get; private set; } = long.MaxValue;

    internal long Used { get; private set; }

    internal bool IsExceeded => Used > Limit;

    /// <summary>Begins a request.</summary>
    internal void Reset(long limit)
    {
        Limit = limit;
        Used = 0;
    }

    internal void Charge(long cost)
    {
        Used += cost;
        _sliceUsed += cost;
    }

    /// <summary>
    /// Counts a search in the index towards the time slice, so that many empty ranges take turns too.
    /// </summary>
    internal void CountSearch() => _sliceUsed += SearchCost;

    /// <summary>If the time slice is used up, begins the next one and returns true. The read must then yield.</summary>
    internal bool TryEndSlice()
    {
        if (_sliceUsed < SliceCost)
        {
            return false;
        }

        _sliceUsed = 0;
        return true;
    }

    /// <summary>The result of a request that has exceeded its allowance.</summary>
    internal KvResult Refusal(long revision) => new(KvStatus.TooCostly, revision, Version: Limit);

    /// <summary>Adds the cost to the request's result.</summary>
    internal KvResult Report(in KvResult result) => result with { Cost = Math.Min(Used, Limit) };
}
