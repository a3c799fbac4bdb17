using System.Text.RegularExpressions;

namespace RaftStore.Server.Tests.Telemetry;

/// <summary>The files in <c>deploy/monitoring</c> agree with the documents. The integration suite <c>Monitoring</c> runs them with Prometheus.</summary>
public sealed class MonitoringFilesTests
{
    [Fact]
    public void Alerts_Each_HasATestThatFiresItAndALinkToItsRunbook()
    {
        string[] alerts = Find("deploy/monitoring/alerts.yml", @"- alert: (\w+)");

        Assert.NotEmpty(alerts);
        Assert.Equal(alerts, Find("deploy/monitoring/alerts.test.yml", @"alertname: (\w+)\s+eval_time: \w+\s+exp_alerts:\s+- exp_labels"));
        Assert.Equal(alerts, Find("docs/runbooks.md", @"\n## (\w+)"));
        Assert.Equal(alerts.Select(alert => alert.ToLowerInvariant()), Find("deploy/monitoring/alerts.yml", @"runbook_url: docs/runbooks\.md#(\w+)"));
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

    private static string[] Find(string path, string pattern) => [.. Regex.Matches(Repository.Read(path), pattern).Select(match => match.Groups[1].Value)];
}
