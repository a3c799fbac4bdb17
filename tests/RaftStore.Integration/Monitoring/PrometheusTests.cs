using System.Text.Json;
using System.Text.RegularExpressions;
using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.Integration.Monitoring;

public sealed class PrometheusTests(ITestOutputHelper output)
{
    private const string QuorumLost = """ALERTS{alertname="RaftStoreQuorumLost", alertstate="firing"}""";

    /// <summary>
    /// The metrics and labels that the alerts in etcd's <c>contrib/mixin</c> read, with their values during the test's
    /// outage.
    /// </summary>
    private static readonly string[] EtcdQueries =
    [
        "etcd_server_has_leader == 0",
        "etcd_server_leader_changes_seen_total > 0",
        "etcd_server_proposals_failed_total > 0",
        """etcd_network_peer_sent_failures_total{To!=""} > 0""",
        """etcd_network_peer_round_trip_time_seconds_bucket{To!=""} > 0""",
        "etcd_disk_wal_fsync_duration_seconds_bucket > 0",
        "etcd_disk_backend_commit_duration_seconds_bucket > 0",
        "etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 0 < 0.5",
        "etcd_mvcc_db_total_size_in_use_in_bytes / etcd_mvcc_db_total_size_in_bytes == 1",
        """grpc_server_handled_total{grpc_type="unary", grpc_service="etcdserverpb.KV", grpc_method="Put", grpc_code="Unavailable"} > 0""",
        """grpc_server_handling_seconds_bucket{grpc_type="unary", grpc_method="Put"} > 0""",
    ];

    [Fact]
    public async Task Rules_Promtool_AcceptsThemAndPassesTheirTests()
    {
        Requires.Programs("promtool");

        output.WriteLine(
            await Programs.RunAsync("promtool", "check", "rules", "--lint-fatal", Prometheus.PathOf("alerts.yml"))
        );
        output.WriteLine(await Programs.RunAsync("promtool", "test", "rules", Prometheus.PathOf("alerts.test.yml")));
    }

    [Fact]
    public async Task Cluster_LosesItsQuorum_FiresTheAlertAndEveryQueryHasData()
    {
        Requires.Programs("prometheus", "promtool");
        using LoopbackCluster cluster = new(3, "--request-timeout", "1s");
        await Programs.RunAsync([
            .. Programs.Kvctl,
            "tls",
            "init",
            Path.Combine(cluster.Directory, "certs"),
            .. cluster.Nodes.Select(node => node.Name),
        ]);
        await StartAsync(cluster);

        // The metrics of prefix quotas exist only while there is one.
        await Programs.RunAsync([
            .. Programs.Kvctl,
            "quota",
            "set",
            "team/",
            "1MiB",
            "--keys",
            "10",
            "--endpoints",
            cluster.Nodes[0].ClientAddress,
        ]);
        using Prometheus prometheus = new(cluster);
        await prometheus.ReturnsDataAsync("count(raftstore_raft_has_leader == 1) == 3");

        // Some queries have data only while there is a leader, and others only after errors.
        TestNode survivor = await cluster.LeaderAsync();
        using EtcdCaller etcd = new(survivor.ClientUrl, lifetimeMinutes: 10);
        List<string> queries =
        [
            .. DashboardQueries(),
            .. (await prometheus.RulesAsync()).SelectMany(SelectorsOf).Distinct(),
            .. EtcdQueries,
        ];
        int count = queries.Count;
        await prometheus.ReturnsDataAsync("raftstore_backup_last_success_timestamp_seconds > 0");
        await cluster.HoldsAsync("Prometheus has seen requests", () =>
            RequestAndQueryAsync("sum(rate(raftstore_grpc_requests_total{code=\"OK\"}[1m])) > 0")
        );
        Assert.False(await prometheus.HasDataAsync("ALERTS{alertstate=\"firing\"}"));

        cluster.Nodes.Where(node => node != survivor).ToList().ForEach(node => node.Kill());
        await cluster.HoldsAsync("the alert for a lost quorum fires", () => RequestAndQueryAsync(QuorumLost));

        Assert.True(queries.Count == 0, $"These queries never returned data:\n{string.Join('\n', queries)}");
        Assert.All(await prometheus.RulesAsync(), rule => Assert.Equal("ok", rule.Text("health")));
        Assert.True(await prometheus.HasDataAsync("ALERTS{alertname=\"RaftStoreMembersDown\"}"));
        await CheckMetricsAsync(cluster, survivor);
        await StartAsync(cluster);
        await prometheus.ReturnsDataAsync($"absent({QuorumLost})");
        output.WriteLine($"{count} queries returned data.");

        async Task<bool> RequestAndQueryAsync(string goal)
        {
            await survivor.Http.PutAsync("a", "1");
            Assert.True(
                await Record.ExceptionAsync(() =>
                    etcd.CallAsync(EtcdMethods.Put, new PutRequest { Key = "a"u8.ToArray() })
                )
                    is null
                        or RpcException
            );
            bool isReached = await prometheus.HasDataAsync(goal);
            foreach (string query in queries.ToArray())
            {
                _ = await prometheus.HasDataAsync(query) && queries.Remove(query);
            }

            return isReached;
        }
    }

    /// <summary>Starts the nodes that are down, with every feature that has its own metrics.</summary>
    private static Task StartAsync(LoopbackCluster cluster)
    {
        foreach (TestNode node in cluster.Nodes.Where(node => !node.IsRunning))
        {
            string certificates = Path.Combine(cluster.Directory, "certs");
            node.Start([
                "env",
                $"RAFTSTORE_PEER_TLS_CA={certificates}/ca.crt",
                $"RAFTSTORE_PEER_TLS_CERT={certificates}/{node.Name}-peer.crt",
                $"RAFTSTORE_PEER_TLS_KEY={certificates}/{node.Name}-peer.key",
                $"RAFTSTORE_AUDIT_LOG={node.DataPath}.audit",
                $"RAFTSTORE_BACKUP_TO={cluster.Directory}/backups",
            ]);
        }

        return cluster.AllReadyAsync();
    }

    private static async Task CheckMetricsAsync(LoopbackCluster cluster, TestNode node)
    {
        using HttpClient http = new();
        string path = Path.Combine(cluster.Directory, "metrics.txt");
        await File.WriteAllTextAsync(path, await http.GetStringAsync($"{node.ClientAddress}/metrics"));
        Assert.Equal("", await Programs.RunAsync("sh", "-c", "promtool check metrics <\"$0\"", path));
    }

    /// <summary>The queries of all panels, with the variables that Grafana would fill in.</summary>
    private static IEnumerable<string> DashboardQueries() =>
        JsonElement
            .Parse(Repository.Read("deploy/monitoring/grafana-dashboard.json"))
            .Items("panels")
            .Where(panel => panel.Text("type") != "row")
            .SelectMany(panel => panel.Items("targets"))
            .Select(target => target.Text("expr")!)
            .Select(query =>
                query.Replace("$namespace", ".*").Replace("$job", Prometheus.Job).Replace("$__rate_interval", "1m")
            );

    /// <summary>
    /// A whole rule returns data only during its fault, which promtool tests. Its selectors must match real series.
    /// </summary>
    private static IEnumerable<string> SelectorsOf(JsonElement rule) =>
        Regex.Matches(rule.Text("query")!, @"raftstore_\w+(\{[^}]*\})?").Select(match => match.Value);
}
