using RaftStore.Node.Recovery;

namespace RaftStore.Cluster.Hosting;

/// <summary>
/// Reports how much data a starting node has read from disk, since startup can take minutes. Progress is logged every
/// few seconds, and is always available in the node's status.
/// </summary>
internal sealed class StartupProgress(ILogger log)
{
    /// <summary>Time between two log lines. A startup that is faster than this logs no progress.</summary>
    private const long IntervalMs = 5000;

    private long _loggedMs = Environment.TickCount64;
    private RecoveryProgress? _last;
    private volatile bool _isAbandoned;

    /// <summary>The progress in one sentence.</summary>
    public string Detail =>
        Volatile.Read(ref _last) is { } last ? $"the node is starting: {Describe(last)}" : "the node is starting";

    public bool IsAbandoned => _isAbandoned;

    /// <summary>Cancels the startup the next time that it reports progress.</summary>
    public void Abandon() => _isAbandoned = true;

    /// <summary>Records progress. Called on the thread that starts the node.</summary>
    /// <exception cref="OperationCanceledException">The start was abandoned.</exception>
    public void Take(RecoveryProgress progress)
    {
        if (_isAbandoned)
        {
            throw new OperationCanceledException("The node was stopped while it started.");
        }

        Volatile.Write(ref _last, progress);
        long nowMs = Environment.TickCount64;
        if (nowMs - _loggedMs >= IntervalMs)
        {
            _loggedMs = nowMs;
            NodeLog.Recovering(log, Describe(progress));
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
