using System.Diagnostics;

namespace RaftStore.Integration.Monitoring;

/// <summary>
/// Operators learn to ignore a check that fails for no reason. So a cluster that only does its everyday work must raise
/// none.
/// </summary>
public sealed class HealthyLoadTests(ITestOutputHelper output)
{
    private const int Keys = 1000;

    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(
        int.Parse(Environment.GetEnvironmentVariable("HEALTHY_SECONDS") ?? "60")
    );

    [Fact]
    public async Task Cluster_WritesSnapshotsBackupsAndRotatedLogs_RaisesNoCheckAndNoAlert()
    {
        Requires.Programs("prometheus");
        using TempDirectory backups = new();
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(
            3,
            "--backup-to",
            backups.PathOf("backups"),
            "--backup-interval",
            "5m",
            "--snapshot-log-size",
            "32MiB"
        );
        await RestartWithAuditLogsAsync(cluster);
        using Prometheus prometheus = new(cluster);
        await prometheus.ReturnsDataAsync("count(raftstore_raft_has_leader == 1) == 3");

        // In an hour, the nodes take snapshots and recycle their segments, but a backup still fits into its interval.
        string value = new('x', 4000);
        int rounds = 0;
        Stopwatch elapsed = Stopwatch.StartNew();
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(50));
        while (elapsed.Elapsed < Duration)
        {
            TestNode node = cluster.Nodes[rounds % cluster.Nodes.Count];
            string key = $"keys/{rounds % Keys}";
            await cluster.PutAsync(node, key, value);
            await cluster.GetAsync(node, key);
            (int status, string probe) = await node.Http.SendJsonAsync(HttpMethod.Get, "/readyz?verbose", null);
            Assert.True(
                status == 200 && !probe.Contains("[!]"),
                $"After {elapsed.Elapsed}, {node.Name} reported:\n{probe}\n{cluster.Logs}"
            );
            rounds++;
            if (rounds % Keys == 0)
            {
                File.Move(AuditLogOf(node), AuditLogOf(node) + ".1", overwrite: true);
            }

            await pace.WaitForNextTickAsync();
        }

        Assert.True(await prometheus.HasDataAsync("count(max_over_time(raftstore_health_check_failing[1d])) > 0"));
        Assert.False(await prometheus.HasDataAsync("max_over_time(raftstore_health_check_failing[1d]) > 0"));
        Assert.False(await prometheus.HasDataAsync("""max_over_time(ALERTS{alertstate="firing"}[1d])"""));
        output.WriteLine(
            $"{rounds} rounds of a put, a get and a probe in {elapsed.Elapsed.TotalSeconds:F0} s raised nothing."
        );
    }

    private static string AuditLogOf(TestNode node) => $"{node.DataPath}.audit";

    private static async Task RestartWithAuditLogsAsync(LoopbackCluster cluster)
    {
        foreach (TestNode node in cluster.Nodes)
        {
            Assert.Equal(0, await node.StopAsync());
            node.Start(["env", $"RAFTSTORE_AUDIT_LOG={AuditLogOf(node)}"]);
            await cluster.AllReadyAsync();
        }
    }
}
