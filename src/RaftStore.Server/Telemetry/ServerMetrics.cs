using System.Diagnostics;
using System.Diagnostics.Metrics;
using RaftStore.Cluster.Overload;
using RaftStore.Kv;
using RaftStore.Node.Membership;
using RaftStore.Server.Connections;
using RaftStore.Services.Audit;
using RaftStore.Services.Backup;
using RaftStore.Services.Health;
using RaftStore.Services.Memory;
using RaftStore.Services.Overload;

namespace RaftStore.Server.Telemetry;

/// <summary>
/// The observable instruments, read at each scrape. To add an instrument, declare it here, and regenerate
/// <c>docs/reference/metrics.md</c>.
/// </summary>
/// <param name="audit">Null without <c>--audit-log</c>.</param>
/// <param name="backups">Null without <c>--backup-to</c>.</param>
internal sealed class ServerMetrics(
    Meter meter,
    LocalNode node,
    MemoryUsageService memory,
    ClientConnections connections,
    ServerSettings settings,
    FairQueuing fairness,
    KvService store,
    HealthService health,
    AuditLog? audit = null,
    BackupScheduler? backups = null
)
{
    public void Declare()
    {
        DeclareRaft();
        DeclareWork();
        DeclareStore();
        DeclarePrefixQuotas();
        DeclareServer();
        DeclareQueues();
        DeclareBackups();
        DeclareProcess();
    }

    private static int Flag(bool isSet) => isSet ? 1 : 0;

    private static double OfProcess(Func<Process, double> read)
    {
        using Process process = Process.GetCurrentProcess();
        return read(process);
    }

    private void DeclareRaft()
    {
        AddWhenStarted("raftstore_raft_role", "1 for the node's current `role`, 0 for the others.", "role", () =>
            Enum.GetValues<RaftRole>()
                .Select(role =>
                    (
                        JsonNamingPolicy.KebabCaseLower.ConvertName(role.ToString()),
                        (double)Flag(role == node.Status.Role)
                    )
                )
        );
        AddWhenStarted("raftstore_raft_term", "The node's term, which rises with every election.", () =>
            node.Status.Term
        );
        AddWhenStarted("raftstore_raft_has_leader", "1 while the node knows a leader.", () =>
            Flag(!node.Status.Leader.IsNone)
        );
        AddWhenStarted("raftstore_raft_commit_index", "The last entry known to be committed.", () =>
            node.Status.CommitIndex
        );
        AddWhenStarted("raftstore_raft_applied_index", "The last entry applied on this node.", () =>
            node.Status.AppliedIndex
        );
        AddWhenStarted("raftstore_raft_durable_index", "The last entry synced to this node's disk.", () =>
            node.Status.DurableIndex
        );
        AddWhenStarted(
            "raftstore_raft_unapplied_bytes",
            "Bytes of the log not applied yet. Above 64 MiB, new writes are rejected.",
            () => node.Status.UnappliedBytes
        );
        AddWhenStarted(
            "raftstore_raft_first_index",
            "The first log entry kept in memory for followers that are behind.",
            () => node.Status.FirstIndex
        );
        AddWhenStarted("raftstore_raft_snapshot_index", "The last entry in the latest durable snapshot.", () =>
            node.Status.SnapshotIndex
        );
        AddWhenStarted("raftstore_raft_members", "Voters in the current configuration.", () =>
            node.Status.Configuration.Voters.Length
        );
        AddWhenStarted(
            "raftstore_raft_learners",
            "Learners in the current configuration, without the read replicas.",
            () => node.Status.Configuration.Learners.Count(learner => !learner.IsReadReplica)
        );
        AddWhenStarted("raftstore_raft_read_replicas", "Read replicas in the current configuration.", () =>
            node.Status.Configuration.Learners.Count(learner => learner.IsReadReplica)
        );
        AddWhenStarted("raftstore_read_replica", "1 if this node is a read replica.", () => Flag(node.IsReadReplica));
        AddWhenStarted(
            "raftstore_zone_loss_survivable",
            "1 if the voters outside `lost_zone` are a quorum, whether or not they are up now.",
            "lost_zone",
            () =>
            {
                var zones = ZoneFailureTolerance.Of(node.Status.Configuration);
                return zones.Zones.Select(zone => (zone, (double)Flag(zones.Survives(zone))));
            }
        );
        AddWhenStarted(
            "raftstore_raft_staleness_seconds",
            "The maximum staleness of a read on this node. Missing until a leader has contacted the node.",
            () =>
                node.Status.FreshAsOfMs is >= 0 and long freshMs ? Math.Max(0, node.Clock.NowMs - freshMs) / 1e3 : null
        );
        AddWhenStarted(
            "raftstore_raft_quorum_round_trip_seconds",
            "A voter's shortest round trip to a quorum in the last 3 s, in steps of about 10 ms.",
            () => node.Status.QuorumRoundTripMs is >= 0 and long roundTripMs ? roundTripMs / 1e3 : null
        );
        AddWhenStarted(
            "raftstore_raft_silence_timeout_seconds",
            "How long a leader may be silent before this node gives it up. Pauses and false alarms raise it.",
            () => node.Status.SilenceTimeoutMs / 1e3
        );
    }

    private void DeclareWork()
    {
        AddWhenStarted("raftstore_raft_campaigns_total", "Elections that this node started.", () =>
            node.Counters.Campaigns
        );
        AddWhenStarted("raftstore_raft_leader_changes_total", "How often the known leader changed, or was lost.", () =>
            node.Counters.LeaderChanges
        );
        AddWhenStarted(
            "raftstore_raft_leader_failures_total",
            "How often the node gave up its leader early, because it was down or silent.",
            () => node.Status.LeaderFailures
        );
        AddWhenStarted("raftstore_raft_leaders_seen_total", "How often the node found a new leader.", () =>
            node.Counters.LeadersSeen
        );
        AddWhenStarted(
            "raftstore_raft_transfers_total",
            "Leadership transfers that this node started, by `reason`: transfer, no-capacity, slow-links or priority.",
            "reason",
            () =>
                TransferAttempt.Reasons.Select(reason =>
                    (
                        JsonNamingPolicy.KebabCaseLower.ConvertName(reason.ToString()),
                        (double)node.Status.Transfers.GetValueOrDefault(reason)
                    )
                )
        );
        AddWhenStarted("raftstore_raft_proposals_total", "Commands that this node appended as leader.", () =>
            node.Counters.Proposals
        );
        AddWhenStarted(
            "raftstore_raft_applied_batches_total",
            "Batches applied. Entries per batch is the size of a group commit.",
            () => node.Counters.AppliedBatches
        );
        AddWhenStarted("raftstore_raft_applied_entries_total", "Entries applied.", () => node.Counters.AppliedEntries);
        AddWhenStarted(
            "raftstore_raft_appends_dropped_total",
            "AppendEntries dropped because the disk was full or too much was waiting to be applied.",
            () => node.Counters.AppendsDropped
        );
        AddWhenStarted("raftstore_reads_confirmed_total", "Linearizable reads confirmed.", () =>
            node.Counters.ConfirmedReads
        );
        AddWhenStarted("raftstore_read_rounds_total", "ReadIndex rounds. One round serves every read that waits.", () =>
            node.Counters.ReadRounds
        );
        AddWhenStarted("raftstore_writes_forwarded_total", "Writes forwarded to the leader.", () =>
            node.Counters.ForwardedWrites
        );
        AddWhenStarted(
            "raftstore_writes_retried_total",
            "Forwarded writes retried because the log showed that their leader never committed them.",
            () => node.Counters.ForwardedWritesRetried
        );
        AddWhenStarted("raftstore_writes_served_for_peers_total", "Writes proposed for other members.", () =>
            node.Counters.ForwardedWritesServed
        );
        AddWhenStarted(
            "raftstore_writes_refused_total",
            "Writes rejected because a queue, a table, memory or the disk was full.",
            () => node.Counters.RefusedWrites
        );
        AddWhenStarted("raftstore_writes_timed_out_total", "Writes that timed out.", () =>
            node.Counters.TimedOutWrites
        );
        AddWhenStarted(
            "raftstore_writes_failed_total",
            "Writes from this node's clients that failed in Raft, for any reason.",
            () => node.Counters.FailedWrites
        );
        AddWhenStarted("raftstore_waiters", "Requests that are waiting for the cluster.", () =>
            node.StartedReplica.Waiters
        );
        AddWhenStarted("raftstore_snapshots_taken_total", "Snapshots written.", () => node.Counters.SnapshotsTaken);
        AddWhenStarted("raftstore_snapshots_failed_total", "Snapshots abandoned because the disk was full.", () =>
            node.Counters.SnapshotsFailed
        );
        AddWhenStarted("raftstore_snapshots_sent_total", "Snapshots sent to a follower and installed there.", () =>
            node.Counters.SnapshotsSent
        );
        AddWhenStarted("raftstore_snapshots_installed_total", "Snapshots received and installed.", () =>
            node.Counters.SnapshotsInstalled
        );
        AddWhenStarted("raftstore_snapshots_refused_total", "Snapshots received damaged and dropped.", () =>
            node.Counters.SnapshotsRefused
        );
        AddWhenStarted("raftstore_node_frames_sent_total", "Frames passed to the peer connections.", () =>
            node.Counters.FramesSent
        );
        AddWhenStarted(
            "raftstore_node_frames_dropped_total",
            "Frames dropped because a connection or the input queue was full.",
            () => node.Counters.FramesDropped
        );
        AddWhenStarted("raftstore_node_frames_refused_total", "Frames that were malformed or not from a member.", () =>
            node.Counters.FramesRefused
        );
    }

    private void DeclareStore()
    {
        AddWhenStarted("raftstore_store_revision", "The store's revision.", () => node.View?.Revision);
        AddWhenStarted("raftstore_store_compacted_revision", "The oldest revision that can be read.", () =>
            node.View?.CompactedRevision
        );
        AddWhenStarted("raftstore_store_keys", "Live keys.", () => node.View?.KeyCount);
        AddWhenStarted("raftstore_store_bytes", "Bytes of keys and uncompressed values, old versions included.", () =>
            node.View?.StoredBytes
        );
        AddWhenStarted("raftstore_store_cluster_time_seconds", "Cluster time of the last applied entry.", () =>
            node.View?.ClusterTimeMs / 1e3
        );
        AddWhenStarted("raftstore_quota_used_bytes", "Bytes that count towards the quota.", () => node.View?.UsedBytes);
        AddWhenStarted(
            "raftstore_quota_live_bytes",
            "The bytes that must stay below the limit. History counts only towards a node's own --quota.",
            () => Quota()?.UsedBytes
        );
        AddWhenStarted(
            "raftstore_quota_history_bytes",
            "The part of the used quota that is history. Puts displace it.",
            () => node.View?.HistoryBytes
        );
        AddWhenStarted("raftstore_quota_limit_bytes", "The quota. When it is reached, puts are rejected.", () =>
            Quota()?.LimitBytes
        );
    }

    private void DeclarePrefixQuotas()
    {
        Declare(
            "raftstore_prefix_quota_used_bytes",
            "Bytes of the keys and values under a `prefix` that has a quota.",
            quota => quota.UsedBytes
        );
        Declare("raftstore_prefix_quota_limit_bytes", "The quota of a `prefix`, if it limits bytes.", quota =>
            quota.MaxBytes
        );
        Declare("raftstore_prefix_quota_used_keys", "Keys under a `prefix` that has a quota.", quota => quota.UsedKeys);
        Declare("raftstore_prefix_quota_limit_keys", "The quota of a `prefix`, if it limits keys.", quota =>
            quota.MaxKeys
        );
        Declare(
            "raftstore_prefix_quota_refusals_total",
            "Writes that the quota of a `prefix` refused. Every node counts each one.",
            quota => quota.Refusals
        );

        void Declare(string name, string help, Func<PrefixQuota, long> read) =>
            AddWhenStarted(name, help, "prefix", () =>
                node.View?.Table<QuotasView>()
                    .All.Where(quota => read(quota) != KvLimits.None)
                    .Select(quota => (quota.Name, (double)read(quota)))
                ?? []
            );
    }

    private void DeclareServer()
    {
        Add("raftstore_build_info", "Always 1. Its label is the `version`.", "version", () =>
            [(ServerVersion.Text, 1)]
        );
        Observe(
            "raftstore_health_check_failing",
            "1 while a health `check` fails. Its `impact` is out-of-service, degraded or warning.",
            () =>
                health.Checks.Select(check => new Measurement<double>(
                    Flag(check.Find() is not null),
                    new("check", check.Name),
                    new("impact", check.Impact)
                ))
        );
        Add("raftstore_memory_used_bytes", "Resident memory of the process.", () => Memory()?.ResidentBytes);
        Add("raftstore_memory_limit_bytes", "The memory budget, --max-memory.", () => Memory()?.LimitBytes);
        Add("raftstore_memory_part_bytes", "Estimated memory by `part`, as memory.parts in /v1/status.", "part", () =>
            Memory()?.Parts.Select(part => (part.Name, (double)part.Bytes)) ?? []
        );
        Add(
            "raftstore_certificate_expiry_timestamp_seconds",
            "When this node's certificate `for` clients or nodes, or its CA, expires, in seconds since 1970.",
            "for",
            () =>
                node.Machine.Certificates.Select(files =>
                    (files.Purpose, (files.Current.FirstExpiry - DateTime.UnixEpoch).TotalSeconds)
                )
        );
        Add(
            "raftstore_audit_lines_dropped_total",
            "Lines of the audit log that could not be written. Only with --audit-log.",
            () => audit?.Dropped
        );
        Add(
            "raftstore_contained_failures_total",
            "Unexpected errors that ended only a request, a connection or a background job. The log has details.",
            () => node.Supervisor.ContainedCount
        );
        Add("raftstore_client_connections", "Open client connections.", () => connections.Limiter.Count);
        Add("raftstore_client_connections_limit", "The limit on client connections.", () => connections.Limit.Count);
        Add("raftstore_client_connections_closed_total", "Connections closed because a limit was reached.", () =>
            connections.Limiter.ClosedCount
        );
        Add("raftstore_peer_connections", "Open connections to and from peers.", () => Peers.ConnectionsOpen);
        Add("raftstore_peer_sent_bytes_total", "Bytes written to peers.", () => Peers.BytesSent);
        Add("raftstore_peer_received_bytes_total", "Bytes read from peers.", () => Peers.BytesReceived);
        Add(
            "raftstore_peer_frames_dropped_total",
            "Frames not sent because a queue was full or a connection was down.",
            () => Peers.FramesDropped
        );
        Add("raftstore_peer_frames_refused_total", "Peer connections closed because of malformed frames.", () =>
            Peers.FramesRefused
        );
        Add(
            "raftstore_peer_handshakes_refused_total",
            "Peer connections closed because the other side was not the expected node.",
            () => Peers.HandshakesRefused
        );
    }

    private void DeclareQueues()
    {
        Level("raftstore_queue_seats", "The current limit on the cost in flight, by priority `level`.", load =>
            load.Seats
        );
        Level("raftstore_queue_used_seats", "The cost in flight, by priority `level`.", load => load.UsedSeats);
        Level("raftstore_queue_waiting", "Requests that wait for their fair share, by priority `level`.", load =>
            load.Waiting
        );
        Level(
            "raftstore_queue_queued_total",
            "Requests, or slices of scans, that had to wait, by priority `level`.",
            load => load.Totals.Queued
        );
        Level("raftstore_queue_wait_seconds_total", "The time that those requests waited, by priority `level`.", load =>
            load.Totals.WaitedUs / 1e6
        );
        Level("raftstore_queue_rejected_total", "Requests that left the queue with 429, by priority `level`.", load =>
            load.Totals.Rejected
        );
        Add(
            "raftstore_request_cost_total",
            "The metered cost of the requests that this node served, in the unit of requestCostMax.",
            () => store.TotalCost
        );

        void Level(string name, string help, Func<PriorityLevelStats, double> read) =>
            Add(name, help, "level", () => fairness.Totals.Select(total => (total.Level, read(total.Load))));
    }

    private void DeclareBackups()
    {
        Add(
            "raftstore_backup_last_success_timestamp_seconds",
            "When the newest verified backup was taken, in seconds since 1970; 0 if there is none. Only with --backup-to.",
            () =>
                backups is null ? null : ((backups.LastSuccess ?? DateTime.UnixEpoch) - DateTime.UnixEpoch).TotalSeconds
        );
        Add("raftstore_backup_interval_seconds", "The time between two full backups. Only with --backup-to.", () =>
            backups is null ? null : settings.BackupIntervalMs / 1e3
        );
        Add(
            "raftstore_backup_archived_revision",
            "The newest revision that can be restored. Only with --backup-to.",
            () => backups?.ArchivedRevision
        );
    }

    private void DeclareProcess()
    {
        Add("process_cpu_seconds_total", "Processor time used.", () => Environment.CpuUsage.TotalTime.TotalSeconds);
        Add("process_resident_memory_bytes", "Resident memory.", () => Environment.WorkingSet);
        Add("process_threads", "Threads of the process.", () => OfProcess(process => process.Threads.Count));
        Add("process_start_time_seconds", "When the process started, in seconds since 1970.", () =>
            OfProcess(process => new DateTimeOffset(process.StartTime).ToUnixTimeMilliseconds() / 1e3)
        );
        Add("dotnet_gc_collections_total", "Garbage collections, by `generation`.", "generation", () =>
            [("0", GC.CollectionCount(0)), ("1", GC.CollectionCount(1)), ("2", GC.CollectionCount(2))]
        );
        Add("dotnet_gc_heap_bytes", "Bytes on the managed heap after the last collection.", () =>
            GC.GetGCMemoryInfo().HeapSizeBytes
        );
        Add("dotnet_gc_allocated_bytes_total", "Bytes allocated on the managed heap.", () =>
            GC.GetTotalAllocatedBytes()
        );
        Add("dotnet_gc_pause_seconds_total", "Time that garbage collections paused the process.", () =>
            GC.GetTotalPauseDuration().TotalSeconds
        );
        Add("dotnet_threadpool_queue_length", "Work items waiting for a pool thread.", () =>
            ThreadPool.PendingWorkItemCount
        );
    }

    private QuotaUsage? Quota() => node.View is { } view ? QuotaUsage.Of(view, settings.QuotaBytes) : null;

    private Cluster.Transport.PeerCounters Peers => node.Machine.Bootstrap.Peers.Sockets.Meter.Snapshot;

    private MemoryUsage? Memory() => node.Running is not null ? memory.Measure() : null;

    /// <summary>
    /// Declares a metric with one series. The series is omitted whenever the <paramref name="read"/> callback returns
    /// null.
    /// </summary>
    private void Add(string name, string help, Func<double?> read) =>
        Observe(name, help, () => read() is { } value ? [new(value)] : []);

    /// <summary>Declares a metric with one series for each value of a label.</summary>
    private void Add(string name, string help, string label, Func<IEnumerable<(string Label, double Value)>> read) =>
        Observe(name, help, () =>
            read()
                .Select(one => new Measurement<double>(one.Value, new KeyValuePair<string, object?>(label, one.Label)))
        );

    /// <summary>Declares a metric that is omitted until the node has started as a member of a cluster.</summary>
    private void AddWhenStarted(string name, string help, Func<double?> read) =>
        Add(name, help, () => node.Running is not null ? read() : null);

    private void AddWhenStarted(
        string name,
        string help,
        string label,
        Func<IEnumerable<(string Label, double Value)>> read
    ) => Add(name, help, label, () => node.Running is not null ? read() : []);

    /// <summary>As usual in Prometheus, a name that ends in <c>_total</c> is a counter.</summary>
    private void Observe(string name, string help, Func<IEnumerable<Measurement<double>>> read)
    {
        if (name.EndsWith("_total", StringComparison.Ordinal))
        {
            meter.CreateObservableCounter(name, read, description: help);
        }
        else
        {
            meter.CreateObservableGauge(name, read, description: help);
        }
    }
}
