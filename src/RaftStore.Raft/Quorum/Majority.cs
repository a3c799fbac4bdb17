namespace RaftStore.Raft.Quorum;

/// <summary>Pure functions that compute majorities.</summary>
internal static class Majority
{
    /// <summary>
    /// The smallest number that is more than half of <paramref name="voters"/>. Any two majorities have a voter in
    /// common, even if the number of voters is even.
    /// </summary>
    public static int Of(int voters)
    {
        Invariant.Check(voters > 0, $"{voters} voters have no majority");
        return (voters / 2) + 1;
    }

    /// <summary>
    /// The highest N such that a majority of the values is at least N (Figure 2: "a majority of matchIndex[i] ≥ N").
    /// Reorders <paramref name="values"/>.
    /// </summary>
    public static long Reached(Span<long> values)
    {
        // Clusters are small, so an insertion sort beats anything more general.
        for (int i = 1; i < values.Length; i++)
        {
            long value = values[i];
            int position = i;
            while (position > 0 && values[position - 1] < value)
            {
                values[position] = values[position - 1];
                position--;
            }

            values[position] = value;
        }

        return values[Of(values.Length) - 1];
    }
}
