using RaftStore.Kv;
using RaftStore.Kv.Commands.Transactions;

namespace RaftStore.Services.Fairness;

/// <summary>The cost of a write, in seats. One seat is the work for one small key.</summary>
internal static class RequestCost
{
    /// <summary>Copying, replicating and syncing this many bytes takes about as long as applying one key.</summary>
    private const int BytesPerSeat = 2 << 10;

    /// <summary>The guess for a range, whose size is known only afterwards. At the lowest limit, a node then has four ranges in the log at a time.</summary>
    private const int RangeSeats = 64;

    /// <summary>Estimates the cost before the command is proposed.</summary>
    /// <param name="bytes">The length of the encoded command.</param>
    public static long Estimate<TCommand>(int bytes)
        where TCommand : IKvCommand, allows ref struct => (typeof(TCommand) == typeof(DeleteRangeCommand) ? RangeSeats : 1) + (bytes / BytesPerSeat);

    /// <inheritdoc cref="Estimate{TCommand}"/>
    public static long Estimate(KvTransaction transaction, int bytes) =>
        Math.Max(1, transaction.Parts + ((long)transaction.Ranges * RangeSeats)) + (bytes / BytesPerSeat);

    /// <summary>The cost that shows only in the result: the keys that were deleted or counted.</summary>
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
