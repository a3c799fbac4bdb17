using RaftStore.Kv;

namespace RaftStore.Services.Overload;

/// <summary>Computes the cost of a write, in the seats of fair queuing. Writing one small key costs one seat.</summary>
internal static class RequestCost
{
    /// <summary>
    /// A write costs one seat (the unit of concurrency in fair queuing) for this many bytes. Copying, replicating and
    /// syncing this many bytes takes about as long as applying one key.
    /// </summary>
    private const int BytesPerSeat = 2 << 10;

    /// <summary>
    /// The cost of a range, apart from its keys: the range is counted, and a short result is copied while the entry is
    /// applied. Even at the lowest concurrency limit, four small ranges can run at once.
    /// </summary>
    public const int RangeSeats = 64;

    /// <summary>A node can delete about this many keys of a range in the time that it serves one put.</summary>
    public const int CostPerSeat = 16;

    /// <summary>Estimates the cost of a command without a range, before it is proposed.</summary>
    /// <param name="bytes">The length of the encoded command, with its values uncompressed.</param>
    public static long Estimate(long bytes) => 1 + (bytes / BytesPerSeat);

    /// <summary>Estimates the cost of a transaction, apart from the keys in its ranges.</summary>
    public static long Estimate(KvTransaction transaction, long bytes) =>
        Math.Max(1, transaction.Parts + ((long)transaction.Ranges * RangeSeats)) + (bytes / BytesPerSeat);

    /// <summary>Converts the metered cost of a write, <see cref="KvResult.Cost"/>, into seats.</summary>
    public static long SeatsOf(long cost) => cost / CostPerSeat;
}
