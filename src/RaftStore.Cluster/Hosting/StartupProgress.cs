using RaftStore.Node.Recovery;
using RaftStore.Storage;

namespace RaftStore.Cluster.Hosting;

/// <summary>
/// Reports how much data a starting node has read from disk, since startup can take minutes. Progress is logged every
/// few seconds, and is always available in the node's status.
/// </summary>
internal sealed class StartupProgress(LocalNode node)
{
    /// <summary>Time between two log lines. A startup that is faster than this logs no progress.</summary>
    private const long IntervalMs = 5000;

    private long _loggedMs = node.Clock.NowMs;
    private RecoveryProgress? _last;

    /// <summary>The progress in one sentence.</summary>
    public string Detail =>
        Volatile.Read(ref _last) is { } last ? $"the node is starting: {Describe(last)}" : "the node is starting";

    /// <summary>Recovers the node, and logs what it has found.</summary>
    /// <exception cref="OperationCanceledException">The node was stopped meanwhile.</exception>
    public async Task<RecoveredNode> RecoverAsync()
    {
        long startedMs = node.Clock.NowMs;
        NodeIdentity identity = node.DataDirectory.Identity!;
        RecoveredNode recovered = await node.Machine.RecoverAsync(node.DataDirectory, Take);
        long term = recovered.Found.HardState.Term;
        NodeLog.Recovered(
            node.Machine.Log,
            identity.Cluster,
            identity.Name,
            identity.Node,
            recovered.Start.Snapshots.Latest?.Metadata.LastIncluded.Index ?? 0,
            recovered.LastIndex,
            recovered.Start.Initial.Applied.Index,
            term,
            node.Clock.NowMs - startedMs
        );
        if (recovered.Found.TornBytes > 0)
        {
            NodeLog.TornTail(node.Machine.Log, recovered.Found.TornBytes, recovered.LastIndex, term);
        }

        return recovered;
    }

    private void Take(RecoveryProgress progress)
    {
        node.Stopping.ThrowIfCancellationRequested();
        Volatile.Write(ref _last, progress);
        long nowMs = node.Clock.NowMs;
        if (nowMs - _loggedMs >= IntervalMs)
        {
            _loggedMs = nowMs;
            NodeLog.Recovering(node.Machine.Log, Describe(progress));
        }
    }

    private static string Describe(RecoveryProgress progress) =>
        progress.Stage switch
        {
            RecoveryStage.Snapshot =>
                $"it has loaded {progress.Done >> 20} of {progress.Total >> 20} MiB of its snapshot",
            RecoveryStage.Log => $"it has read {progress.Done} of {progress.Total} segments of its log",
            _ => throw new NotSupportedException($"Unknown stage {progress.Stage}."),
        };
}
