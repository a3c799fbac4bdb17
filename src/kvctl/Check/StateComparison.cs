using RaftStore.Contracts;

namespace RaftStore.Kvctl.Check;

/// <summary>Whether all nodes have the same state.</summary>
/// <param name="AreEqual">Null if the states could not be compared.</param>
/// <param name="Index">The applied index that was compared.</param>
/// <param name="Hashes">Each node's state hash at the compared index.</param>
/// <param name="Problem">Why the states could not be compared.</param>
internal sealed record StateComparison(
    bool? AreEqual,
    long Index,
    IReadOnlyDictionary<string, string> Hashes,
    string? Problem
)
{
    /// <summary>Waits until all nodes have applied the same index, and compares their states at that index.</summary>
    /// <param name="wait">Called with the reason each time the states cannot be compared yet.</param>
    /// <param name="stop">
    /// Ends the wait. Cancellation does not throw: the result says that the states were not compared.
    /// </param>
    public static async Task<StateComparison> MakeAsync(
        IReadOnlyList<NodeConnection> nodes,
        Func<string, Task> wait,
        CancellationToken stop
    )
    {
        string problem = "there was no time left";
        try
        {
            while (!stop.IsCancellationRequested)
            {
                (StateComparison? made, problem) = await TryAsync(nodes, stop);
                if (made is not null)
                {
                    return made;
                }

                await wait(problem);
                await CheckContext.DelayAsync(TimeSpan.FromMilliseconds(100), stop);
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // On cancellation, return a result that says why the last comparison failed.
        }

        return new StateComparison(AreEqual: null, Index: 0, new Dictionary<string, string>(), problem);
    }

    /// <summary>
    /// Adjusts the result for members that were left out of the comparison. If a voter was left out, the result never
    /// says that all states are equal.
    /// </summary>
    public StateComparison Without(IReadOnlyList<SkippedMember> skipped)
    {
        string[] voters = [.. skipped.Where(member => !member.IsLearner).Select(member => member.Name)];
        return AreEqual == true && voters.Length > 0
            ? this with
            {
                AreEqual = null,
                Problem = $"the state of {string.Join(", ", voters)} is unknown; the others are equal",
            }
            : this;
    }

    /// <summary>Makes one attempt. Returns the comparison, or else null and the reason.</summary>
    private static async Task<(StateComparison? Made, string Problem)> TryAsync(
        IReadOnlyList<NodeConnection> nodes,
        CancellationToken cancellationToken
    )
    {
        NodeStatus?[] statuses = await Task.WhenAll(
            nodes.Select(node => node.GetAsync("/v1/status", ApiJson.Default.NodeStatus, cancellationToken))
        );
        int silent = Array.FindIndex(statuses, status => status is null);
        if (silent >= 0)
        {
            return (null, $"{nodes[silent].Node.Name} does not respond");
        }

        // A node that is still starting has no role and no applied index. It counts as -1.
        long[] applied =
        [
            .. statuses.Select(status => status is { Role: null, AppliedIndex: 0 } ? -1 : status!.AppliedIndex),
        ];
        if (applied.Distinct().Count() > 1 || applied[0] < 0)
        {
            return (
                null,
                $"the nodes have applied different entries: "
                    + $"{string.Join(", ", nodes.Select((node, i) => $"{node.Node.Name} is at {applied[i].ToString()}"))}"
            );
        }

        NodeStatus?[] asked = await Task.WhenAll(
            nodes.Select(node =>
                node.GetAsync($"/v1/status?at={applied[0]}", ApiJson.Default.NodeStatus, cancellationToken)
            )
        );
        var hashes = new SortedDictionary<string, string>(StringComparer.Ordinal);
        for (int i = 0; i < nodes.Count; i++)
        {
            if (asked[i]?.StateHash is not { } hash || hash.Index != applied[0])
            {
                return (null, $"{nodes[i].Node.Name} applied more entries before it was asked for its hash");
            }

            hashes[nodes[i].Node.Name] = hash.Hash ?? string.Empty;
        }

        bool areEqual = hashes.Values.Distinct().Count() == 1;
        return (new StateComparison(areEqual, applied[0], hashes, Problem: null), string.Empty);
    }
}
