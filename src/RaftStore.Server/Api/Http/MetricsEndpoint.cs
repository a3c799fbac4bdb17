using System.Diagnostics;
using System.Text;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Tls;
using RaftStore.Cluster.Transport;
using RaftStore.Kv.Reads;
using RaftStore.Node;
using RaftStore.Raft;
using RaftStore.Server.Connections;
using RaftStore.Server.Metrics;
using RaftStore.Server.Middleware;
using RaftStore.Services.Memory;
using RaftStore.Services.Status;

namespace RaftStore.Server.Api.Http;

/// <summary><c>/metrics</c>. Names and labels are listed in <c>docs/http-api.md</c>.</summary>
internal sealed class MetricsEndpoint(
    NodeService host, HttpMetrics http, AccessControl access, ConnectionLimiter connections, CommonHeaders common, ServerSettings settings,
    Func<MemoryUsage> measureMemory)
{
    /// <summary>Answers a scrape.</summary>
    public void Write(HttpContext context)
    {
        PrometheusText text = new();
        text.Family("raftstore_build_info", "gauge", "Always 1; its label is the version.");
        text.Sample("raftstore_build_info", $"version=\"{ServerVersion.Text}\"", 1);
        text.Single("raftstore_formed", "gauge", "1 once the node belongs to a formed cluster.", host.IsStarted ? 1 : 0);
        if (host.IsStarted)
        {
            text.CommonLabels = $"group=\"{host.Group}\"";
            WriteRaft(text, host.Status, host.Clock.NowMs);
            WriteWork(text, host.Counters);
            if (host.View is { } view)
            {
                WriteStore(text, view, QuotaUse.Of(view, settings.QuotaBytes));
            }

            text.CommonLabels = "";
            WriteMemory(text, host.Status, measureMemory());
        }

        text.Family("raftstore_certificate_expiry_timestamp_seconds", "gauge", "When a certificate of this node stops being valid.");
        foreach (TlsFiles files in host.Certificates)
        {
            double expiry = (files.Current.NotAfter - DateTime.UnixEpoch).TotalSeconds;
            text.Sample("raftstore_certificate_expiry_timestamp_seconds", $"for=\"{files.Purpose}\"", expiry);
        }

        if (access.AuditLinesDropped is { } dropped)
        {
            text.Single("raftstore_audit_lines_dropped_total", "counter", "Lines of the audit log that could not be written.", dropped);
        }

        text.Single("raftstore_client_connections", "gauge", "Open connections of clients.", connections.Count);
        text.Single("raftstore_client_connections_limit", "gauge", "The most connections of clients.", connections.Limit);
        text.Single("raftstore_client_connections_closed_total", "counter", "Connections closed because a limit was reached.", connections.ClosedCount);
        WritePeers(text, host.PeerCounters);
        http.Write(text);
        WriteProcess(text);
        common.Apply(context.Response);
        WholeBody.Write(context.Response, PrometheusText.MediaType, Encoding.UTF8.GetBytes(text.ToString()));
    }

    private static void WriteRaft(PrometheusText text, NodeStatus status, long nowMs)
    {
        text.Family("raftstore_raft_role", "gauge", "1 for the node's current role.");
        foreach (RaftRole role in Enum.GetValues<RaftRole>())
        {
            text.Sample("raftstore_raft_role", $"role=\"{ClusterEndpoints.RoleName(role)}\"", role == status.Role ? 1 : 0);
        }

        text.Single("raftstore_raft_term", "gauge", "The node's term, which rises with every election.", status.Term);
        text.Single("raftstore_raft_has_leader", "gauge", "1 while the node knows a leader.", status.Leader.IsNone ? 0 : 1);
        text.Single("raftstore_raft_commit_index", "gauge", "The last entry known to be committed.", status.CommitIndex);
        text.Single("raftstore_raft_applied_index", "gauge", "The last entry applied here.", status.AppliedIndex);
        text.Single("raftstore_raft_durable_index", "gauge", "The last entry synced to this node's disk.", status.DurableIndex);
        text.Single("raftstore_raft_unapplied_bytes", "gauge", "Bytes of the log not applied yet. Above 64 MiB, new writes are refused.",
            status.UnappliedBytes);
        text.Single("raftstore_raft_first_index", "gauge", "The first log entry kept in memory for followers that are behind.", status.FirstIndex);
        text.Single("raftstore_raft_snapshot_index", "gauge", "The last entry in the latest durable snapshot.", status.SnapshotIndex);
        text.Single("raftstore_raft_members", "gauge", "Voters in the current configuration.", status.Configuration.Voters.Length);
        text.Single("raftstore_raft_learners", "gauge", "Members without a vote in the current configuration.", status.Configuration.Learners.Length);
        text.Single("raftstore_quarantined", "gauge", "1 while the node's state is known to differ from the others' and is not repaired.",
            status.Divergence is null ? 0 : 1);
        text.Single("raftstore_loading", "gauge", "1 while the node loads a snapshot and serves no data.", status.Loading is null
            ? 0 : 1);
        text.Single("raftstore_log_has_space", "gauge", "0 while the disk is full and new entries are refused.", status.HasLogSpace ? 1 : 0);
        text.Family("raftstore_log_sync_seconds", "gauge", "Duration of a log write with its sync, over the last 1,024 writes.");
        text.Sample("raftstore_log_sync_seconds", "quantile=\"0.5\"", status.SyncLatency.P50Microseconds / 1e6);
        text.Sample("raftstore_log_sync_seconds", "quantile=\"0.99\"", status.SyncLatency.P99Microseconds / 1e6);
        text.Sample("raftstore_log_sync_seconds", "quantile=\"1\"", status.SyncLatency.MaxMicroseconds / 1e6);
        if (status.FreshAsOfMs >= 0)
        {
            text.Single("raftstore_raft_staleness_seconds", "gauge", "The most that a stale read on this node could be behind.",
                Math.Max(0, nowMs - status.FreshAsOfMs) / 1e3);
        }
    }

    private static void WriteWork(PrometheusText text, in NodeCounters counters)
    {
        text.Single("raftstore_raft_campaigns_total", "counter", "Elections that this node started.", counters.Campaigns);
        text.Single("raftstore_raft_leader_changes_total", "counter", "How often the known leader changed, or was lost.", counters.LeaderChanges);
        text.Single("raftstore_raft_proposals_total", "counter", "Commands that this node appended as leader.", counters.Proposals);
        text.Single("raftstore_raft_applied_batches_total", "counter", "Batches applied. Entries divided by batches is the size of a group commit.",
            counters.AppliedBatches);
        text.Single("raftstore_raft_applied_entries_total", "counter", "Entries applied.", counters.AppliedEntries);
        text.Single("raftstore_raft_appends_dropped_total", "counter",
            "AppendEntries refused because this node's disk was full or too much was waiting to be applied.", counters.AppendsDropped);
        text.Single("raftstore_reads_confirmed_total", "counter", "Linearizable reads confirmed.", counters.ConfirmedReads);
        text.Single("raftstore_read_rounds_total", "counter", "Confirmation rounds. One round serves every read that waits.", counters.ReadRounds);
        text.Single("raftstore_writes_forwarded_total", "counter", "Writes forwarded to the leader.", counters.ForwardedWrites);
        text.Single("raftstore_writes_served_for_peers_total", "counter", "Writes proposed for other members.", counters.ForwardedWritesServed);
        text.Single("raftstore_writes_refused_total", "counter", "Writes refused because a queue, a table, the memory or the disk was full.",
            counters.RefusedWrites);
        text.Single("raftstore_writes_timed_out_total", "counter", "Writes that timed out.", counters.TimedOutWrites);
        text.Single("raftstore_waiters", "gauge", "Requests that are waiting for the cluster.", counters.Waiters);
        text.Single("raftstore_snapshots_taken_total", "counter", "Snapshots written.", counters.SnapshotsTaken);
        text.Single("raftstore_snapshots_failed_total", "counter", "Snapshots abandoned because the disk was full.", counters.SnapshotsFailed);
        text.Single("raftstore_snapshots_sent_total", "counter", "Snapshots that were sent and installed by a follower.", counters.SnapshotsSent);
        text.Single("raftstore_snapshots_installed_total", "counter", "Snapshots received and installed.", counters.SnapshotsInstalled);
        text.Single("raftstore_snapshots_refused_total", "counter", "Snapshots received damaged and dropped.", counters.SnapshotsRefused);
        text.Single("raftstore_node_frames_sent_total", "counter", "Frames handed to the peer connections.", counters.FramesSent);
        text.Single("raftstore_node_frames_dropped_total", "counter", "Frames dropped because a connection or the input queue was full.",
            counters.FramesDropped);
        text.Single("raftstore_node_frames_refused_total", "counter", "Frames that were malformed or not from a member.", counters.FramesRefused);
    }

    private static void WriteStore(PrometheusText text, KvView view, QuotaUse quota)
    {
        text.Single("raftstore_store_revision", "gauge", "The store's revision.", view.Revision);
        text.Single("raftstore_store_compacted_revision", "gauge", "The oldest revision that can be read.", view.CompactedRevision);
        text.Single("raftstore_store_keys", "gauge", "Live keys.", view.KeyCount);
        text.Single("raftstore_store_bytes", "gauge", "Bytes of keys and values, old versions included.", view.StoredBytes);
        text.Single("raftstore_quota_used_bytes", "gauge", "What counts towards the quota.", view.UsedBytes);
        text.Single("raftstore_quota_history_bytes", "gauge", "The part of that which is history, and gives way to puts.", view.HistoryBytes);
        text.Single("raftstore_quota_limit_bytes", "gauge", "The quota. When it is reached, puts are refused.", quota.LimitBytes);
        text.Single("raftstore_quota_alarm", "gauge", "1 if the store is nearly full, or read-only.", quota.HasAlarm ? 1 : 0);
        text.Single("raftstore_store_cluster_time_seconds", "gauge", "Cluster time of the last applied entry.", view.ClusterTimeMs / 1e3);
    }

    private static void WriteMemory(PrometheusText text, NodeStatus status, MemoryUsage memory)
    {
        text.Single("raftstore_has_memory", "gauge", "0 while the node is short of memory and, as leader, refuses puts.", status.HasMemory ? 1 : 0);
        text.Single("raftstore_memory_used_bytes", "gauge", "Resident memory of the process.", memory.ResidentBytes);
        text.Single("raftstore_memory_limit_bytes", "gauge", "The memory budget, --max-memory.", memory.LimitBytes);
        text.Family("raftstore_memory_part_bytes", "gauge", "Where that memory is, roughly.");
        Array.ForEach(memory.Parts, part => text.Sample("raftstore_memory_part_bytes", $"part=\"{part.Name}\"", part.Bytes));
    }

    private static void WritePeers(PrometheusText text, PeerCounters counters)
    {
        text.Single("raftstore_peer_connections", "gauge", "Open connections to and from peers.", counters.ConnectionsOpen);
        text.Single("raftstore_peer_sent_bytes_total", "counter", "Bytes written to peers.", counters.BytesSent);
        text.Single("raftstore_peer_received_bytes_total", "counter", "Bytes read from peers.", counters.BytesReceived);
        text.Single("raftstore_peer_frames_dropped_total", "counter", "Frames not sent because a queue was full or a connection was missing.",
            counters.FramesDropped);
        text.Single("raftstore_peer_frames_refused_total", "counter", "Connections closed because of malformed frames.", counters.FramesRefused);
        text.Single("raftstore_peer_handshakes_refused_total", "counter", "Connections closed because the other side was not the expected node.",
            counters.HandshakesRefused);
    }

    private static void WriteProcess(PrometheusText text)
    {
        using Process process = Process.GetCurrentProcess();
        text.Single("process_cpu_seconds_total", "counter", "Processor time used.", process.TotalProcessorTime.TotalSeconds);
        text.Single("process_resident_memory_bytes", "gauge", "Resident memory.", process.WorkingSet64);
        text.Single("process_threads", "gauge", "Threads.", process.Threads.Count);
        text.Single("process_start_time_seconds", "gauge", "When the process started, in seconds since 1970.",
            new DateTimeOffset(process.StartTime).ToUnixTimeMilliseconds() / 1e3);
        text.Family("dotnet_gc_collections_total", "counter", "Garbage collections, by generation.");
        for (int generation = 0; generation <= GC.MaxGeneration; generation++)
        {
            text.Sample("dotnet_gc_collections_total", $"generation=\"{generation}\"", GC.CollectionCount(generation));
        }

        text.Single("dotnet_gc_heap_bytes", "gauge", "Bytes on the garbage-collected heap after the last collection.", GC.GetGCMemoryInfo().HeapSizeBytes);
        text.Single("dotnet_gc_allocated_bytes_total", "counter", "Bytes allocated on that heap.", GC.GetTotalAllocatedBytes());
        text.Single("dotnet_gc_pause_seconds_total", "counter", "Time that garbage collections paused the process.", GC.GetTotalPauseDuration().TotalSeconds);
        text.Single("dotnet_threadpool_queue_length", "gauge", "Work items waiting for a pool thread.", ThreadPool.PendingWorkItemCount);
    }
}
