using Grpc.Core;
using Tag = System.Collections.Generic.KeyValuePair<string, object?>;

namespace RaftStore.Server.Telemetry;

/// <summary>
/// Exports our metrics under the names that etcd's alert rules use. <c>docs/monitoring.md</c> lists the differences.
/// </summary>
internal static class EtcdMetrics
{
    /// <summary>
    /// Adds etcd's metric names as aliases. Declare RaftStore's own instruments before you call this method.
    /// </summary>
    /// <param name="methods">All gRPC methods that the server has.</param>
    public static void AddTo(PrometheusExporter exporter, IEnumerable<IMethod> methods)
    {
        Dictionary<string, IMethod> byName = methods.ToDictionary(method => method.FullName.TrimStart('/'));
        Add("etcd_disk_backend_commit_duration_seconds", "raftstore_raft_apply_duration_seconds");
        Add("etcd_disk_wal_fsync_duration_seconds", "raftstore_log_sync_duration_seconds");

        // The database's total size equals its size in use, because RaftStore has no fragmentation. The reported
        // database size excludes old revisions, because the store drops them whenever it needs space for new writes.
        Add("etcd_mvcc_db_total_size_in_bytes", "raftstore_quota_live_bytes");
        Add("etcd_mvcc_db_total_size_in_use_in_bytes", "raftstore_quota_live_bytes");
        Add("etcd_network_peer_round_trip_time_seconds", "raftstore_peer_round_trip_duration_seconds");
        Add("etcd_network_peer_sent_failures_total", "raftstore_peer_send_failures_total");
        Add("etcd_server_has_leader", "raftstore_raft_has_leader");
        Add("etcd_server_leader_changes_seen_total", "raftstore_raft_leaders_seen_total");
        Add("etcd_server_proposals_failed_total", "raftstore_writes_failed_total");
        Add("etcd_server_quota_backend_bytes", "raftstore_quota_limit_bytes");
        Add("grpc_server_handled_total", "raftstore_grpc_requests_total");
        Add("grpc_server_handling_seconds", "raftstore_grpc_request_duration_seconds");

        void Add(string name, string original) =>
            exporter.AddAlias(name, original, tags => [.. tags.SelectMany(tag => Translate(tag, byName))]);
    }

    private static Tag[] Translate(Tag tag, Dictionary<string, IMethod> methods) =>
        tag switch
        {
            { Key: "peer" } => [new("To", tag.Value)],
            { Key: "code" } => [new("grpc_code", tag.Value is nameof(StatusCode.Cancelled) ? "Canceled" : tag.Value)],
            { Key: "method", Value: string name } when methods.TryGetValue(name, out IMethod? method) =>
            [
                new("grpc_type", NameOf(method.Type)),
                new("grpc_service", method.ServiceName),
                new("grpc_method", method.Name),
            ],
            _ => [tag],
        };

    private static string NameOf(MethodType type) =>
        type switch
        {
            MethodType.Unary => "unary",
            MethodType.ClientStreaming => "client_stream",
            MethodType.ServerStreaming => "server_stream",
            MethodType.DuplexStreaming => "bidi_stream",
            _ => throw new NotSupportedException($"Unknown method type {type}."),
        };
}
