using System.Diagnostics;

namespace RaftStore.Integration.Kubernetes;

/// <summary>
/// Three nodes of RaftStore or of etcd, with kubeadm's certificates and its settings for etcd. A node's command never
/// changes.
/// </summary>
internal sealed class Store : ILauncher, IDisposable
{
    private readonly string _pki;
    private readonly bool _isEtcd;
    private readonly Dictionary<TestNode, int> _tlsPorts;

    public Store(string pki, bool isEtcd)
    {
        _pki = pki;
        _isEtcd = isEtcd;
        Cluster = new LoopbackCluster(this, 3);
        _tlsPorts = Cluster.Nodes.ToDictionary(node => node, _ => Ports.Next());
    }

    /// <summary>The nodes. Their usual client ports serve only probes and metrics.</summary>
    public LoopbackCluster Cluster { get; }

    /// <summary>The client addresses, separated by commas.</summary>
    public string Endpoints => string.Join(',', Cluster.Nodes.Select(ClientUrl));

    /// <summary>The processor time of the running nodes, and the sum of their highest resident memory.</summary>
    public (TimeSpan Cpu, long PeakBytes) Usage =>
        Cluster
            .Nodes.Select(node => Process.GetProcessById(node.Process.Id))
            .Aggregate((Cpu: TimeSpan.Zero, PeakBytes: 0L), (sum, node) =>
                (sum.Cpu + node.TotalProcessorTime, sum.PeakBytes + node.PeakWorkingSet64)
            );

    private TestNode First => Cluster.Nodes[0];

    private string EtcdMembers => Cluster.InitialMembers.Replace("=", "=https://");

    private string[] Credentials =>
        [
            "--cacert",
            $"{_pki}/etcd/ca.crt",
            "--cert",
            $"{_pki}/apiserver-etcd-client.crt",
            "--key",
            $"{_pki}/apiserver-etcd-client.key",
        ];

    /// <summary>Starts the nodes that are down, and waits until all probes pass.</summary>
    public Task StartAsync()
    {
        Cluster.Nodes.Where(node => !node.IsRunning).ToList().ForEach(node => node.Start());
        return Cluster.AllReadyAsync();
    }

    public void Kill() => Cluster.Nodes.Where(node => node.IsRunning).ToList().ForEach(node => node.Kill());

    /// <summary>The command of <c>kvctl</c> for the first node.</summary>
    public string[] KvctlCommand(params string[] arguments) =>
        [.. Programs.Kvctl, .. arguments, "--endpoints", ClientUrl(First), .. Credentials];

    /// <summary>Runs <c>etcdctl</c> on the first node.</summary>
    public Task<(int Code, string Output)> EtcdctlAsync(params string[] arguments) =>
        Programs.TryRunAsync(["etcdctl", "--endpoints", ClientUrl(First), .. Credentials, .. arguments]);

    public async Task<TestNode> FindLeaderAsync()
    {
        string[] lines = (
            await Programs.RunAsync(["etcdctl", "endpoint", "status", "--endpoints", Endpoints, .. Credentials])
        ).Split('\n');
        return Cluster.Nodes.Single(node =>
            lines.Any(line => line.Split(", ") is [var url, _, _, _, "true", ..] && url == ClientUrl(node))
        );
    }

    /// <summary>
    /// Loses all data, and restores a backup at the same addresses, as <c>docs/proxies-and-pods.md</c> says.
    /// </summary>
    public async Task RestoreAsync(string backup)
    {
        Kill();
        Array.ForEach(Directory.GetDirectories(Cluster.Directory), data => Directory.Delete(data, recursive: true));
        if (_isEtcd)
        {
            await Task.WhenAll(
                Cluster.Nodes.Select(node =>
                    Programs.RunAsync(["etcdutl", "snapshot", "restore", backup, .. EtcdMemberFlags(node)])
                )
            );
            await StartAsync();
            return;
        }

        await Programs.RunAsync([
            .. Programs.Kvctl,
            "snapshot",
            "restore",
            backup,
            "--data",
            First.DataPath,
            "--name",
            First.Name,
            "--peer",
            First.PeerAddress,
        ]);
        foreach (TestNode node in Cluster.Nodes)
        {
            node.Start();
            await Cluster.AllReadyAsync();
            await Cluster.HoldsAsync($"{node.Name} has a vote", async () =>
                await node.Http.SendJsonAsync(HttpMethod.Get, "/readyz/non_learner", null) is (200, _)
            );
        }
    }

    public void Dispose() => Cluster.Dispose();

    IRunningProgram ILauncher.Start(IReadOnlyList<string> arguments)
    {
        TestNode node = Cluster.Nodes.Single(node => arguments.Contains(node.DataPath));
        return ServerProcess.StartProgram(_isEtcd ? EtcdCommand(node) : Command(node));
    }

    private string ClientUrl(TestNode node) => $"https://localhost:{_tlsPorts[node]}";

    private string[] Command(TestNode node) =>
        [
            .. ServerProgram.Command,
            .. node.Arguments.Select(argument => argument == "--listen" ? "--metrics-listen" : argument),
            "--listen",
            $"https://127.0.0.1:{_tlsPorts[node]}",
            "--tls-client-auth",
            "required",
            "--tls-cert",
            $"{_pki}/etcd/server.crt",
            "--tls-key",
            $"{_pki}/etcd/server.key",
            "--tls-client-ca",
            $"{_pki}/etcd/ca.crt",
            "--peer-tls-cert",
            $"{_pki}/etcd/peer.crt",
            "--peer-tls-key",
            $"{_pki}/etcd/peer.key",
            "--peer-tls-ca",
            $"{_pki}/etcd/ca.crt",
        ];

    private string[] EtcdMemberFlags(TestNode node) =>
        [
            "--name",
            node.Name,
            "--data-dir",
            node.DataPath,
            "--initial-advertise-peer-urls",
            $"https://{node.PeerAddress}",
            "--initial-cluster",
            EtcdMembers,
        ];

    private string[] EtcdCommand(TestNode node) =>
        [
            "etcd",
            .. EtcdMemberFlags(node),
            "--listen-client-urls",
            $"https://127.0.0.1:{_tlsPorts[node]}",
            "--advertise-client-urls",
            ClientUrl(node),
            "--listen-peer-urls",
            $"https://{node.PeerAddress}",
            "--listen-metrics-urls",
            node.ClientAddress,
            "--log-level",
            "error",
            "--snapshot-count",
            "10000",
            "--cert-file",
            $"{_pki}/etcd/server.crt",
            "--key-file",
            $"{_pki}/etcd/server.key",
            "--trusted-ca-file",
            $"{_pki}/etcd/ca.crt",
            "--client-cert-auth",
            "--peer-cert-file",
            $"{_pki}/etcd/peer.crt",
            "--peer-key-file",
            $"{_pki}/etcd/peer.key",
            "--peer-trusted-ca-file",
            $"{_pki}/etcd/ca.crt",
            "--peer-client-cert-auth",
        ];
}
