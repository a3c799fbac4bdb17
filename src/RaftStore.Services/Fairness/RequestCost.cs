using RaftStore.Kv;
using RaftStore.Kv.History;

namespace RaftStore.Services.Fairness;

/// <summary>Computes the cost of a write, in the seats of fair queuing. Writing one small key costs one seat.</summary>
internal static class RequestCost
{
    /// <summary>A write costs one seat (the unit of concurrency in fair queuing) for this many bytes. Copying, replicating and syncing this many bytes takes
    /// about as long as applying one key.</summary>
    private const int BytesPerSeat = 2 << 10;

    /// <summary>The cost of a range, apart from its <see cref="CommandCost.Writes"/>: the range is counted, and a short result is copied while the entry is
    /// applied. Even at the lowest concurrency limit, four small ranges can run at once.</summary>
    private const int RangeSeats = 64;

    /// <summary>Estimates the cost before the command is proposed.</summary>
    /// <param name="bytes">The length of the encoded command.</param>
    public static long Estimate<TCommand>(int bytes)
        where TCommand : IKvCommand, allows ref struct => (typeof(TCommand) == typeof(DeleteRangeCommand) ? RangeSeats : 1) + (bytes / BytesPerSeat);

    /// <inheritdoc cref="Estimate{TCommand}"/>
    public static long Estimate(KvTransaction transaction, int bytes) =>
        Math.Max(1, transaction.Parts + ((long)transaction.Ranges * RangeSeats)) + (bytes / BytesPerSeat);

    /// <summary>Estimates the cost of a revert: that of putting all the keys that it examines.</summary>
    public static long Estimate(RevertPreview preview) => 1 + preview.Cost + (preview.WrittenBytes / BytesPerSeat);

    /// <summary>How many keys a write really deleted or counted. For a revoked lease, that is known only afterwards.</summary>
    public static long Extra(in KvResult result)
    {
        long keys = result.Deleted;
        for (int i = 0; i < result.Parts.Count; i++)
        {
            keys += Extra(result.Parts[i]);
        }

        return keys;
    }
}
