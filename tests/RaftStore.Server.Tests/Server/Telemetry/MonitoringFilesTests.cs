using System.Text.RegularExpressions;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Health;

namespace RaftStore.Server.Tests.Telemetry;

/// <summary>
/// The files in <c>deploy/monitoring</c> agree with the documents. The integration suite <c>Monitoring</c> runs them
/// with Prometheus.
/// </summary>
public sealed class MonitoringFilesTests
{
    [Fact]
    public void Alerts_Each_HasATestThatFiresItAndALinkToItsRunbook()
    {
        string[] alerts = Find("deploy/monitoring/alerts.yml", @"- alert: (\w+)");

        Assert.NotEmpty(alerts);
        Assert.Equal(
            alerts,
            Find("deploy/monitoring/alerts.test.yml", @"alertname: (\w+)\s+eval_time: \w+\s+exp_alerts:\s+- exp_labels")
        );
        Assert.Equal(alerts, Find("docs/troubleshooting.md", @"\n### (RaftStore\w+)"));
        Assert.Equal(
            alerts.Select(alert => alert.ToLowerInvariant()),
            Find("deploy/monitoring/alerts.yml", @"runbook_url: docs/troubleshooting\.md#(\w+)")
        );
    }

    [Theory]
    [InlineData("deploy/monitoring/alerts.yml")]
    [InlineData("deploy/monitoring/grafana-dashboard.json")]
    public void Queries_EveryMetric_IsInTheReference(string path)
    {
        string[] used = Find(path, @"\b((?:raftstore|process|dotnet)_\w+?)(?:_bucket)?\b");

        Assert.NotEmpty(used);
        Assert.Empty(used.Except(Find("docs/reference/metrics.md", @"\n\| `(\w+)`")));
    }

    [Fact]
    public async Task HealthChecks_Each_IsDocumentedWithItsImpact()
    {
        await using TestServer server = TestServer.Start();

        Assert.Equal(
            server
                .Service<HealthService>()
                .Checks.Select(check => $"`{check.Name}` | {check.Impact.Replace('-', ' ')}"),
            Find("docs/monitoring.md", @"\n\| (`\w+` \| [\w ]+) \|")
        );
    }

    private static string[] Find(string path, string pattern) =>
        [.. Regex.Matches(Repository.Read(path), pattern).Select(match => match.Groups[1].Value)];
}
