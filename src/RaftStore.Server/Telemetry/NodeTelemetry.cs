using System.Diagnostics;
using System.Diagnostics.Metrics;
using RaftStore.Node;

namespace RaftStore.Server.Telemetry;

/// <summary>
/// Records metrics about the stages of a write and about peers, and logs slow entries. The node calls these methods on
/// its event loop.
/// </summary>
internal sealed partial class NodeTelemetry(Meter meter, ILogger<NodeTelemetry> log) : INodeObserver
{
    private readonly Histogram<double> _sync = Create(
        meter,
        "raftstore_log_sync_duration_seconds",
        "Time to write a batch to the log and sync it."
    );

    private readonly Histogram<double> _commit = Create(
        meter,
        "raftstore_raft_commit_duration_seconds",
        "Time from appending a batch of proposals to committing it. Only a leader records it."
    );

    private readonly Histogram<double> _apply = Create(
        meter,
        "raftstore_raft_apply_duration_seconds",
        "Time to apply a group of committed batches to the state machine."
    );

    private readonly Histogram<double> _roundTrip = Create(
        meter,
        "raftstore_peer_round_trip_duration_seconds",
        "Round-trip time to a `peer`, including its event loop. A leader polls each voter every second."
    );

    private readonly Counter<long> _sendFailures = meter.CreateCounter<long>(
        "raftstore_peer_send_failures_total",
        description: "Frames not sent to a `peer` because its connection was down or its queue was full."
    );

    /// <inheritdoc/>
    public ActivitySource Tracing => RequestTelemetry.Source;

    /// <inheritdoc/>
    public void LogSynced(TimeSpan duration) => _sync.Record(duration.TotalSeconds);

    /// <inheritdoc/>
    public void Committed(TimeSpan duration) => _commit.Record(duration.TotalSeconds);

    /// <inheritdoc/>
    public void Applied(TimeSpan duration) => _apply.Record(duration.TotalSeconds);

    /// <inheritdoc/>
    public void SlowEntryApplied(long index, string? account, TimeSpan duration) =>
        LogSlowEntry(log, index, account ?? "none", (long)duration.TotalMilliseconds);

    /// <inheritdoc/>
    public void PeerResponded(string peer, TimeSpan roundTrip) =>
        _roundTrip.Record(roundTrip.TotalSeconds, new KeyValuePair<string, object?>("peer", peer));

    /// <inheritdoc/>
    public void PeerSendFailed(string peer) => _sendFailures.Add(1, new KeyValuePair<string, object?>("peer", peer));

    [LoggerMessage(
        1160,
        LogLevel.Warning,
        "Entry {Index} (account: {Account}) took {DurationMs} ms to apply, and later writes waited. If the machine was not busy, lower requestCostMax"
    )]
    private static partial void LogSlowEntry(ILogger logger, long index, string account, long durationMs);

    private static Histogram<double> Create(Meter meter, string name, string help) =>
        meter.CreateHistogram(name, "s", help, advice: RequestTelemetry.LatencyBuckets);
}
