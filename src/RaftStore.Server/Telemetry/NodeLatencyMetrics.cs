using System.Diagnostics.Metrics;
using RaftStore.Node;
using RaftStore.Server.Middleware;

namespace RaftStore.Server.Telemetry;

/// <summary>Histograms of the three stages of a write. The node calls this on its event loop.</summary>
internal sealed class NodeLatencyMetrics(Meter meter) : INodeObserver
{
    private readonly Histogram<double> _sync = Create(meter, "raftstore_log_sync_duration_seconds", "Time to write a batch to the log and sync it.");

    private readonly Histogram<double> _commit =
        Create(meter, "raftstore_raft_commit_duration_seconds", "Time from appending a batch of proposals to committing it. Only a leader records it.");

    private readonly Histogram<double> _apply =
        Create(meter, "raftstore_raft_apply_duration_seconds", "Time to apply a group of committed batches to the state machine.");

    /// <inheritdoc/>
    public void LogSynced(TimeSpan duration) => _sync.Record(duration.TotalSeconds);

    /// <inheritdoc/>
    public void Committed(TimeSpan duration) => _commit.Record(duration.TotalSeconds);

    /// <inheritdoc/>
    public void Applied(TimeSpan duration) => _apply.Record(duration.TotalSeconds);

    private static Histogram<double> Create(Meter meter, string name, string help) =>
        meter.CreateHistogram(name, "s", help, advice: RequestTelemetry.LatencyBuckets);
}
