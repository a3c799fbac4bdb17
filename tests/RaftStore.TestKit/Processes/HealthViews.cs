using System.Text.RegularExpressions;
using RaftStore.Contracts;

namespace RaftStore.TestKit.Processes;

/// <summary>
/// Asks everything that reports one health check: the probe, the metrics, <c>kvctl status</c>, <c>kvctl doctor</c> and
/// the dashboard.
/// </summary>
/// <param name="impact">One of <see cref="HealthImpacts"/>.</param>
/// <param name="kvctl">Runs <c>kvctl</c>, and returns its exit code and output.</param>
public sealed class HealthViews(string check, string impact, Func<string[], Task<(int Code, string Output)>> kvctl)
{
    /// <summary>Returns the text of a node's dashboard; null if the test has no browser.</summary>
    public Func<LoopbackCluster, TestNode, Task<string>>? Dashboard { get; init; }

    /// <summary>A further check, each time that the views agree; null for none.</summary>
    public Func<LoopbackCluster, TestNode, Task>? Then { get; init; }

    /// <summary>How long the views may take to agree.</summary>
    public TimeSpan Deadline { get; init; } = Eventually.Deadline;

    /// <summary>Waits until all views report that the check fails on a node.</summary>
    public Task FailAsync(LoopbackCluster cluster, TestNode node) => WaitAsync(cluster, node, fails: true);

    /// <summary>Waits until no view reports the check any more, and the node is ready.</summary>
    public Task PassAsync(LoopbackCluster cluster, TestNode node) => WaitAsync(cluster, node, fails: false);

    private async Task WaitAsync(LoopbackCluster cluster, TestNode node, bool fails)
    {
        string seen = "";
        await Eventually.HoldsAsync(
            $"{check} {(fails ? "fails" : "passes")} on {node.Name}",
            AgreeAsync,
            () => $"{seen}\n{cluster.Logs}",
            Deadline
        );
        await (Then?.Invoke(cluster, node) ?? Task.CompletedTask);

        async Task<bool> AgreeAsync()
        {
            (int ready, seen) = await node.Http.SendJsonAsync(HttpMethod.Get, "/readyz?verbose", null);
            bool isOutOfService = fails && impact == HealthImpacts.OutOfService;
            if (ready != (isOutOfService ? 503 : 200) || seen.Contains($"[+]{check} ok") == fails)
            {
                return false;
            }

            (_, string metrics) = await node.Http.SendJsonAsync(HttpMethod.Get, "/metrics", null);
            string status = await KvctlAsync(cluster, node, "status");
            string doctor = await KvctlAsync(cluster, node, "doctor");
            string? dashboard = Dashboard is null ? null : await Dashboard(cluster, node);
            seen = $"{seen}\n{status}\n{doctor}\n{dashboard}";
            string names = $@"(n\d, )*{node.Name}\b";
            return metrics.Contains(
                    $"raftstore_health_check_failing{{check=\"{check}\",impact=\"{impact}\"}} {(fails ? 1 : 0)}\n"
                )
                && Regex.IsMatch(status, $"kvctl: {check} on {names}") == fails
                && Regex.IsMatch(doctor, $@"(?m)^(error|warning) +{check} +{names}") == fails
                && (dashboard is null || Regex.IsMatch(dashboard, $@"\b{check} on {names}") == fails);
        }
    }

    private async Task<string> KvctlAsync(LoopbackCluster cluster, TestNode node, string command)
    {
        string[] tls = cluster.RootFiles is { } root
            ? ["--cacert", cluster.Certificates!.CaFile, "--cert", $"{root}.crt", "--key", $"{root}.key"]
            : [];
        (_, string output) = await kvctl([command, "--endpoints", node.ClientAddress, .. tls]);
        return output;
    }
}
