using System.Text.RegularExpressions;
using RaftStore.Contracts;

namespace RaftStore.Cluster.Tests.Harness;

/// <summary>Asks everything that reports a node's health. The dashboard reads the same <c>/v1/status</c> as <c>kvctl</c>.</summary>
internal static class HealthViews
{
    /// <summary>Waits until the probe, the metrics, <c>status</c> and <c>doctor</c> all report that a check fails.</summary>
    public static Task FailsAsync(this TestCluster cluster, TestNode node, string check, string impact) => WaitAsync(cluster, node, check, impact, fails: true);

    /// <summary>Waits until none of them reports the check any more, and the node is ready.</summary>
    public static Task PassesAsync(this TestCluster cluster, TestNode node, string check, string impact) =>
        WaitAsync(cluster, node, check, impact, fails: false);

    private static Task WaitAsync(TestCluster cluster, TestNode node, string check, string impact, bool fails)
    {
        string seen = "";
        return Eventually.HoldsAsync($"{check} {(fails ? "fails" : "passes")} on {node.Name}", AgreeAsync, () => $"{seen}\n{cluster.Logs}");

        async Task<bool> AgreeAsync()
        {
            (int ready, string probe) = await node.Http.SendJsonAsync(HttpMethod.Get, "/readyz?verbose", null);
            (_, string metrics) = await node.Http.SendJsonAsync(HttpMethod.Get, "/metrics", null);
            string status = await KvctlAsync("status");
            string doctor = await KvctlAsync("doctor");
            seen = $"{probe}\n{status}\n{doctor}";
            bool isOutOfService = fails && impact == HealthImpacts.OutOfService;
            return ready == (isOutOfService ? 503 : 200)
                && probe.Contains($"[+]{check} ok") != fails
                && metrics.Contains($"raftstore_health_check_failing{{check=\"{check}\",impact=\"{impact}\"}} {(fails ? 1 : 0)}\n")
                && Regex.IsMatch(status, $@"kvctl: {check} on [^:]*\b{node.Name}\b") == fails
                && Regex.IsMatch(doctor, $@"\n(error|warning) +{check} +(n\d, )*{node.Name}[,:]") == fails;
        }

        async Task<string> KvctlAsync(string command)
        {
            string[] tls = cluster.Certificates is { } ca ? ["--cacert", ca.CaFile, "--cert", RootFile(ca), "--key", RootFile(ca)] : [];
            (_, string output) = await InProcessKvctl.RunAsync([command, "--endpoints", node.ClientAddress, .. tls]);
            return output;
        }

        string RootFile(Testing.RaftStoreTestCertificates ca)
        {
            string path = Path.Combine(cluster.Directory, "root.pem");
            if (!File.Exists(path))
            {
                (string certificate, string key) = ca.Issue("root");
                File.WriteAllText(path, $"{certificate}\n{key}");
            }

            return path;
        }
    }
}
