using RaftStore.Verification.Operations;

namespace RaftStore.Verification;

/// <summary>
/// Explains why a history of stale reads is not linearizable. It has thousands of violations, and the clearest says
/// enough.
/// </summary>
public static class StaleReads
{
    /// <summary>Finds the read whose value had been overwritten for the longest time; null if there is none.</summary>
    public static Violation? FindOldest(IReadOnlyList<Operation> history, long unitsPerSecond)
    {
        Dictionary<string, Operation[]> puts = history
            .Where(one => one is { Kind: OperationKind.Put, Outcome: OperationOutcome.Ok, Changed: true })
            .GroupBy(put => put.Key)
            .ToDictionary(same => same.Key, same => same.OrderBy(put => put.Revision).ToArray());
        Dictionary<string, long[]> revisions = puts.ToDictionary(
            key => key.Key,
            key => key.Value.Select(put => put.Revision).ToArray()
        );
        Operation[]? oldest = null;
        long longest = 0;
        foreach (
            Operation read in history.Where(one =>
                one is { Kind: OperationKind.Get, Outcome: OperationOutcome.Ok, AtRevision: < 0, ModRevision: > 0 }
            )
        )
        {
            if (!puts.TryGetValue(read.Key, out Operation[]? written))
            {
                continue;
            }

            // The first put of the key after the one whose value the read returned.
            int found = Array.BinarySearch(revisions[read.Key], read.ModRevision);
            int next = found >= 0 ? found + 1 : ~found;
            if (next < written.Length && read.InvokedAt - written[next].CompletedAt > longest)
            {
                longest = read.InvokedAt - written[next].CompletedAt;
                oldest = [written[next], read];
            }
        }

        if (oldest is not [var write, var stale])
        {
            return null;
        }

        string explanation =
            $"Client {stale.Client} read the old value '{stale.Value}', although '{write.Value}' had replaced it "
            + $"{OperationFormatter.Time(longest, unitsPerSecond)} before. A stale read comes from one node's own copy, "
            + "which is out of date while that node lags or is cut off.";
        return new Violation(
            stale.Key,
            "A read returned an overwritten value",
            oldest,
            [.. oldest.Select(one => OperationFormatter.Describe(one, unitsPerSecond)), explanation],
            IsShortest: true
        );
    }
}
