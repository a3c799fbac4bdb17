using RaftStore.Node;

namespace RaftStore.Cluster.Hosting;

/// <summary>What a node does between the start of its replica and being up to date.</summary>
internal static class CatchUp
{
    /// <summary>
    /// How long a starting node waits to catch up with the leader, in milliseconds. After this timeout, clients get
    /// errors instead of waiting.
    /// </summary>
    private const int TimeoutMs = 30_000;

    /// <summary>The pause between two looks at what no signal announces, in milliseconds.</summary>
    private const int RetryMs = 10;

    /// <exception cref="OperationCanceledException">The node is stopping.</exception>
    public static async Task RunAsync(LocalNode node)
    {
        // Any other refusal, such as a missing leader, ends the wait too, so that the node can serve stale reads.
        while (
            await node.ConfirmReadAsync(TimeoutMs).WaitAsync(node.Stopping)
                is RefusalReason.Loading
                    or RefusalReason.Overloaded
            || !HasState(node.State)
        )
        {
            await node.Changes.WaitUntilAsync(() => HasState(node.State), cancellationToken: node.Stopping);
            await node.DelayAsync(RetryMs, node.Stopping);
        }

        node.Phase = NodePhase.Running;

        // Behind a slow link, only a read shows that the node is up to date.
        while (!node.HasCaughtUp)
        {
            await node.TryReadWhenAsync(HasState, node.Stopping);
        }

        node.Changes.Notify();
        if (node.IsReadReplica)
        {
            await node.Supervisor.RunAsync(Job.RejoinCleanup, () => DiscardOldCopyAsync(node));
        }
    }

    private static bool HasState(NodeState state) => state is { IsNewReadReplica: false, Status.Loading: null };

    /// <summary>Deletes what a read replica had before it joined again, once its new copy is durable.</summary>
    private static async Task DiscardOldCopyAsync(LocalNode node)
    {
        // A node may apply entries before they are on its own disk.
        long caughtUpIndex = node.Status.AppliedIndex;
        while (node.Status.DurableIndex < caughtUpIndex)
        {
            await node.DelayAsync(RetryMs, node.Stopping);
        }

        node.DataDirectory.DiscardSetAside();
    }
}
