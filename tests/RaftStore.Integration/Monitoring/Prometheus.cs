using System.Text.Json;

namespace RaftStore.Integration.Monitoring;

/// <summary>A real Prometheus that scrapes a cluster every second, and evaluates our alert rules.</summary>
internal sealed class Prometheus : IDisposable
{
    public const string Job = "raftstore";

    private readonly ServerProcess _process;
    private readonly NodeClient _http;

    public Prometheus(LoopbackCluster cluster)
    {
        string configuration = Path.Combine(cluster.Directory, "prometheus.yml");
        string tls = cluster.RootFiles is { } root
            ? $"ca_file: {cluster.Certificates!.CaFile}, cert_file: {root}.crt, key_file: {root}.key"
            : "";
        File.WriteAllText(
            configuration,
            $$"""
            global: { scrape_interval: 1s, evaluation_interval: 1s }
            rule_files: ["{{PathOf("alerts.yml")}}"]
            scrape_configs:
              - job_name: {{Job}}
                scheme: {{cluster.Nodes[0].ClientUrl.Scheme}}
                tls_config: { {{tls}} }
                static_configs:
                  - targets: [{{string.Join(", ", cluster.Nodes.Select(node => $"\"127.0.0.1:{node.ClientPort}\""))}}]
            """
        );
        string address = $"127.0.0.1:{Ports.Next()}";
        _http = new NodeClient($"http://{address}");
        _process = ServerProcess.StartProgram([
            "prometheus",
            $"--config.file={configuration}",
            $"--storage.tsdb.path={cluster.Directory}/tsdb",
            $"--web.listen-address={address}",
        ]);
    }

    /// <summary>The full path of a file in <c>deploy/monitoring</c>.</summary>
    public static string PathOf(string file) => Path.Combine(Repository.Root, "deploy", "monitoring", file);

    /// <summary>True if the query returns at least one number other than NaN.</summary>
    public async Task<bool> HasDataAsync(string query) =>
        await _http.JsonAsync($"/api/v1/query?query={Uri.EscapeDataString(query)}") is { } response
        && response
            .GetProperty("data")
            .Items("result")
            .Any(series => series.GetProperty("value")[1].GetString() != "NaN");

    /// <summary>Waits until a query returns data.</summary>
    public Task ReturnsDataAsync(string query) =>
        Eventually.HoldsAsync($"{query} returns data", () => HasDataAsync(query), () => _process.Output);

    /// <summary>The alert rules, with their <c>name</c>, <c>query</c>, <c>state</c> and <c>health</c>.</summary>
    public async Task<JsonElement[]> RulesAsync() =>
        [
            .. (await _http.JsonAsync("/api/v1/rules"))!
                .Value.GetProperty("data")
                .GetProperty("groups")[0]
                .Items("rules"),
        ];

    public void Dispose()
    {
        _process.Dispose();
        _http.Dispose();
    }
}
