using RaftStore.Verification.Keys;
using RaftStore.Verification.Operations;

namespace RaftStore.Verification.Revisions;

/// <summary>
/// Tracks when any client first saw each revision, across all keys. Checks each request against the revisions that were
/// seen before it was sent.
/// </summary>
/// <remarks>
/// The store has a single revision that only increases. A request sent after a response must be ordered after that
/// response. After a response at revision S, a new read must return at least S, and a new write must create a revision
/// above S.
/// </remarks>
internal sealed class ObservedRevisions
{
    // Parallel arrays, ordered by response time.
    // _highest[i] is the index of the highest revision among responses 0 to i.
    private readonly Operation[] _completed;
    private readonly long[] _times;
    private readonly int[] _highest;
    private readonly long[] _revisions;

    public ObservedRevisions(IEnumerable<Operation> history)
    {
        _completed =
        [
            .. history
                .Where(operation => operation.Outcome == OperationOutcome.Ok && HighestRevision(operation) >= 0)
                .OrderBy(operation => operation.CompletedAt),
        ];
        _times = [.. _completed.Select(operation => operation.CompletedAt)];
        _revisions = [.. _completed.Select(HighestRevision)];
        _highest = new int[_completed.Length];
        for (int i = 1; i < _completed.Length; i++)
        {
            _highest[i] = _revisions[i] > _revisions[_highest[i - 1]] ? i : _highest[i - 1];
        }
    }

    /// <summary>The highest revision in any response before a given time.</summary>
    public RevisionLowerBound Before(long time)
    {
        int index = IndexBefore(time);
        return index >= 0 ? new RevisionLowerBound(_revisions[index], _completed[index]) : RevisionLowerBound.None;
    }

    /// <summary>
    /// Finds impossible revisions and stale responses. A response is stale if a client had seen a higher revision
    /// before the request was sent.
    /// </summary>
    public IEnumerable<HistoryContradiction> Check(IEnumerable<Operation> history)
    {
        foreach (Operation operation in history.Where(operation => operation.Outcome == OperationOutcome.Ok))
        {
            int index = operation.Revision < 0 ? -1 : IndexBefore(operation.InvokedAt);
            long before = index < 0 ? -1 : _revisions[index];
            bool createdRevision = operation.IsWrite && operation.Changed;
            bool isStale = createdRevision ? before >= 0 && operation.Revision <= before : operation.Revision < before;
            if (isStale)
            {
                yield return new HistoryContradiction(
                    createdRevision
                        ? $"a write got revision {operation.Revision}, although revision {before} had been returned before it began"
                        : $"a response was at revision {operation.Revision}, although revision {before} had been returned before the request was sent",
                    _completed[index],
                    operation
                );
            }

            if (operation.Revision >= 0 && ImpossibleRevision(operation) is { } impossible)
            {
                yield return new HistoryContradiction(impossible, operation);
            }
        }
    }

    /// <summary>
    /// The highest revision in a response: either the store's revision or the revision of a returned item.
    /// </summary>
    private static long HighestRevision(Operation operation)
    {
        long told = Math.Max(operation.Revision, Math.Max(operation.ModRevision, operation.AtRevision));
        foreach (RangeReadItem item in operation.Items)
        {
            told = Math.Max(told, item.ModRevision);
        }

        return told;
    }

    /// <summary>Says how the revisions within one response contradict each other; null if they do not.</summary>
    private static string? ImpossibleRevision(Operation operation)
    {
        if (operation.AtRevision > operation.Revision)
        {
            return $"revision {operation.AtRevision} was read when the store was only at revision {operation.Revision}";
        }

        long at = operation.AtRevision >= 0 ? operation.AtRevision : operation.Revision;
        long shown = operation
            .Items.Select(item => item.ModRevision)
            .Append(operation.Changed ? -1 : operation.ModRevision)
            .Max();
        return shown > at ? $"a response at revision {at} shows something written later, at revision {shown}" : null;
    }

    /// <summary>The index of the highest revision among the responses before a time; -1 if there is none.</summary>
    private int IndexBefore(long time)
    {
        int low = 0;
        int high = _times.Length;
        while (low < high)
        {
            int middle = low + ((high - low) / 2);
            if (_times[middle] < time)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low == 0 ? -1 : _highest[low - 1];
    }
}
