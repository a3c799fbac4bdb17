using System.Diagnostics;

namespace RaftStore.Integration.Kubernetes;

/// <summary>Three nodes of RaftStore or of etcd, with kubeadm's certificates and its settings for etcd. A node's command never changes.</summary>
internal sealed class Store(string pki, bool isEtcd) : IDisposable
{
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("raftstore-store-");
    private readonly (int Client, int Peer, int Probes)[] _ports = [.. Nodes.Select(_ => (Ports.Next(), Ports.Next(), Ports.Next()))];
    private readonly ServerProcess?[] _processes = new ServerProcess?[Nodes.Length];

    public static int[] Nodes { get; } = [0, 1, 2];

    /// <summary>The client addresses, separated by commas.</summary>
    public string Endpoints => string.Join(',', Nodes.Select(ClientUrl));

    /// <summary>The processor time of the running nodes, and the sum of their highest resident memory.</summary>
    public (TimeSpan Cpu, long PeakBytes) Usage => _processes.Select(node => Process.GetProcessById(node!.Id))
        .Aggregate((Cpu: TimeSpan.Zero, PeakBytes: 0L), (sum, node) => (sum.Cpu + node.TotalProcessorTime, sum.PeakBytes + node.PeakWorkingSet64));

    private string Logs => string.Join("\n\n", _processes.Select(node => string.Join('\n', (node?.Output ?? "").Split('\n').TakeLast(20))));

    private string EtcdMembers => string.Join(',', Nodes.Select(node => $"n{node}=https://{Peer(node)}"));

    private string[] Credentials =>
        ["--cacert", $"{pki}/etcd/ca.crt", "--cert", $"{pki}/apiserver-etcd-client.crt", "--key", $"{pki}/apiserver-etcd-client.key"];

    /// <summary>Starts nodes, and waits until their probes pass.</summary>
    public async Task StartAsync(params int[] nodes)
    {
        foreach (int node in nodes)
        {
            _processes[node]?.Dispose();
            _processes[node] = ServerProcess.StartProgram(isEtcd ? EtcdCommand(node) : Command(node));
        }

        foreach (int node in nodes)
        {
            using NodeClient probe = new($"http://127.0.0.1:{_ports[node].Probes}");
            await Eventually.HoldsAsync($"n{node} is ready", probe.IsReadyAsync, () => Logs);
        }
    }

    public void Kill(int node) => _processes[node]?.Kill();

    public Task StopAsync(int node)
    {
        _processes[node]!.Signal(Signals.Terminate);
        return _processes[node]!.ExitCodeAsync();
    }

    /// <summary>The command of <c>kvctl</c> for the first node. An etcd that it reads has the same certificates.</summary>
    public string[] KvctlCommand(params string[] arguments) =>
    [
        "env", "--default-signal=INT", .. Credentials.Chunk(2).Select(flag => $"ETCDCTL_{flag[0][2..].ToUpperInvariant()}={flag[1]}"),
        .. Programs.Kvctl, .. arguments, "--endpoints", ClientUrl(0), .. Credentials,
    ];

    /// <summary>Runs <c>etcdctl</c> on the first node.</summary>
    public Task<(int Code, string Output)> EtcdctlAsync(params string[] arguments)
        => Programs.TryRunAsync(["etcdctl", "--endpoints", ClientUrl(0), .. Credentials, .. arguments]);

    public async Task<int> FindLeaderAsync()
    {
        string[] lines = (await Programs.RunAsync(["etcdctl", "endpoint", "status", "--endpoints", Endpoints, .. Credentials])).Split('\n');
        return Nodes.Single(node => lines.Any(line => line.Split(", ") is [var url, _, _, _, "true", ..] && url == ClientUrl(node)));
    }

    /// <summary>Loses all data, and restores a backup at the same addresses, as <c>docs/deployment.md</c> says.</summary>
    public async Task RestoreAsync(string backup)
    {
        Array.ForEach(Nodes, Kill);
        _data.Delete(recursive: true);
        _data.Create();
        if (isEtcd)
        {
            await Task.WhenAll(Nodes.Select(node => Programs.RunAsync("etcdutl", "snapshot", "restore", backup, "--data-dir", $"{_data}/{node}",
                "--name", $"n{node}", "--initial-advertise-peer-urls", $"https://{Peer(node)}", "--initial-cluster", EtcdMembers)));
            await StartAsync(Nodes);
            return;
        }

        await Programs.RunAsync([.. Programs.Kvctl, "snapshot", "restore", backup, "--data", $"{_data}/0", "--name", "n0", "--peer", Peer(0)]);
        await StartAsync(0);
        foreach (int node in Nodes[1..])
        {
            await StartAsync(node);
            using NodeClient probe = new($"http://127.0.0.1:{_ports[node].Probes}");
            await Eventually.HoldsAsync($"n{node} has a vote",
                async () => (await probe.SendJsonAsync(HttpMethod.Get, "/readyz/non_learner", null)).Status == 200, () => Logs);
        }
    }

    public void Dispose()
    {
        Array.ForEach(_processes, node => node?.Dispose());
        _data.Delete(recursive: true);
    }

    private string ClientUrl(int node) => $"https://localhost:{_ports[node].Client}";

    private string Peer(int node) => $"127.0.0.1:{_ports[node].Peer}";

    private string[] Command(int node) =>
    [
        .. ServerProgram.Command, "--name", $"n{node}", "--data", $"{_data}/{node}", "--listen", $"https://127.0.0.1:{_ports[node].Client}",
        "--peer-listen", Peer(node), "--cluster", string.Join(',', Nodes.Select(other => $"n{other}={Peer(other)}")),
        "--metrics-listen", $"http://127.0.0.1:{_ports[node].Probes}",
        "--tls-cert", $"{pki}/etcd/server.crt", "--tls-key", $"{pki}/etcd/server.key", "--tls-client-ca", $"{pki}/etcd/ca.crt", "--tls-client-auth", "required",
        "--peer-tls-cert", $"{pki}/etcd/peer.crt", "--peer-tls-key", $"{pki}/etcd/peer.key", "--peer-tls-ca", $"{pki}/etcd/ca.crt",
    ];

    private string[] EtcdCommand(int node) =>
    [
        "etcd", "--name", $"n{node}", "--data-dir", $"{_data}/{node}", "--listen-client-urls", $"https://127.0.0.1:{_ports[node].Client}",
        "--advertise-client-urls", ClientUrl(node), "--listen-peer-urls", $"https://{Peer(node)}", "--initial-advertise-peer-urls", $"https://{Peer(node)}",
        "--initial-cluster", EtcdMembers,
        "--listen-metrics-urls", $"http://127.0.0.1:{_ports[node].Probes}", "--log-level", "error", "--snapshot-count", "10000",
        "--cert-file", $"{pki}/etcd/server.crt", "--key-file", $"{pki}/etcd/server.key", "--trusted-ca-file", $"{pki}/etcd/ca.crt", "--client-cert-auth",
        "--peer-cert-file", $"{pki}/etcd/peer.crt", "--peer-key-file", $"{pki}/etcd/peer.key", "--peer-trusted-ca-file", $"{pki}/etcd/ca.crt",
        "--peer-client-cert-auth",
    ];
}
