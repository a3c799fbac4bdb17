using System.Diagnostics;

namespace RaftStore.VersusEtcd;

/// <summary>How to start the nodes of a store. Nothing else in this program differs between the stores.</summary>
/// <param name="Flags">
/// The flags of a node, given its number and its data directory. The certificates are next to that directory.
/// </param>
internal sealed record Store(
    string Name,
    string Version,
    string[] Command,
    int BasePort,
    Func<Store, int, string, string[]> Flags
)
{
    public const int NodeCount = 3;

    /// <summary>The number of the node that joins the others later.</summary>
    public const int NewNode = NodeCount;

    public const int MaxNodes = NodeCount + 1;

    /// <summary>A node has a port for clients, one for peers, one for a relay, and one for etcd's HTTP.</summary>
    public const int PortCount = 4 * MaxNodes;

    /// <summary>Whether clients and peers use mutual TLS.</summary>
    public bool HasTls { get; init; }

    /// <summary>Whether syncs and messages between nodes have the delays of <see cref="Cloud"/>.</summary>
    public bool IsDelayed { get; init; }

    /// <summary>Whether the cluster must be told of a new node before that starts.</summary>
    public bool NeedsMemberAdd { get; private init; }

    public StoreInfo Info => new(Name, Version, string.Join(' ', Flags(this, 0, "DIR")));

    private string Scheme => HasTls ? "https://" : "http://";

    public static Store RaftStore(string path, int basePort)
    {
        string[] command = path.EndsWith(".dll") ? ["dotnet", path] : [Path.GetFullPath(path)];
        string build = command.Length > 1 || File.Exists($"{path}.dll") ? "JIT" : "native";
        return new("RaftStore", $"{VersionOf(command)} ({build})", command, basePort, (store, node, data) =>
            [
                "--name",
                $"n{node}",
                .. store.RaftStoreFlags(node, data),
                .. node == NewNode
                    ? ["--join", store.ClientUrl(0)]
                    : new[] { "--cluster", store.Members("", NodeCount) },
            ]
        );
    }

    /// <summary>Three read replicas of this store, on the ports after its own.</summary>
    public Store ReadReplicas() =>
        this with
        {
            Name = "replicas",
            BasePort = BasePort + PortCount,
            Flags = (store, node, data) =>
                ["--name", $"r{node}", .. store.RaftStoreFlags(node, data), "--join", ClientUrl(0), "--read-replica"],
        };

    // The quota is RaftStore's default; etcd's own, 2 GiB, would end a large run.
    // With TLS, etcd serves gRPC through Go's slower HTTP server, unless HTTP has a port of its own (etcd-io/etcd issue
    // 15402).
    public static Store Etcd(string path, int basePort) =>
        new("etcd", VersionOf([path]), [path], basePort, (store, node, data) =>
            [
                "--name",
                $"n{node}",
                "--data-dir",
                data,
                "--listen-client-urls",
                store.ClientUrl(node),
                "--advertise-client-urls",
                store.ClientUrl(node),
                "--listen-peer-urls",
                $"{store.Scheme}127.0.0.1:{store.PeerPort(node)}",
                "--initial-advertise-peer-urls",
                store.PeerUrl(node),
                "--initial-cluster",
                store.Members(store.Scheme, node == NewNode ? MaxNodes : NodeCount),
                "--quota-backend-bytes",
                $"{8L << 30}",
                "--log-level",
                "error",
                .. When(
                    store.HasTls,
                    "--listen-client-http-urls",
                    $"https://127.0.0.1:{store.RelayPort(node) + MaxNodes}"
                ),
                .. When(node == NewNode, "--initial-cluster-state", "existing"),
                .. store.TlsFlags(data, "--cert-file", "--key-file", "--trusted-ca-file", "--client-cert-auth"),
                .. store.TlsFlags(
                    data,
                    "--peer-cert-file",
                    "--peer-key-file",
                    "--peer-trusted-ca-file",
                    "--peer-client-cert-auth"
                ),
            ]
        )
        {
            NeedsMemberAdd = true,
        };

    public string ClientUrl(int node) => $"{Scheme}127.0.0.1:{BasePort + node}";

    public string PeerUrl(int node) => Scheme + Peer(node);

    public int PeerPort(int node) => BasePort + MaxNodes + node;

    public int RelayPort(int node) => PeerPort(node) + MaxNodes;

    private static string[] When(bool condition, params string[] flags) => condition ? flags : [];

    private static string VersionOf(string[] command)
    {
        using Process process = Process.Start(
            new ProcessStartInfo(command[0], [.. command[1..], "--version"]) { RedirectStandardOutput = true }
        )!;
        return process.StandardOutput.ReadToEnd().Split('\n')[0].Split(' ')[^1];
    }

    private string[] RaftStoreFlags(int node, string data) =>
        [
            "--data",
            data,
            "--listen",
            ClientUrl(node),
            "--peer-listen",
            $"127.0.0.1:{PeerPort(node)}",
            .. When(IsDelayed, "--peer-advertise", Peer(node)),
            .. TlsFlags(data, "--tls-cert", "--tls-key", "--tls-client-ca", "--tls-client-auth", "required"),
            .. TlsFlags(data, "--peer-tls-cert", "--peer-tls-key", "--peer-tls-ca"),
        ];

    private string[] TlsFlags(string data, string certificate, string key, string ca, params string[] more)
    {
        string Beside(string file) => Path.Combine(Path.GetDirectoryName(data)!, file);
        return When(
            HasTls,
            [
                certificate,
                Beside(Credentials.CertificateFile),
                key,
                Beside(Credentials.KeyFile),
                ca,
                Beside(Credentials.CaFile),
                .. more,
            ]
        );
    }

    /// <summary>Where the other nodes reach this one.</summary>
    private string Peer(int node) => $"127.0.0.1:{(IsDelayed ? RelayPort(node) : PeerPort(node))}";

    private string Members(string scheme, int count) =>
        string.Join(',', Enumerable.Range(0, count).Select(node => $"n{node}={scheme}{Peer(node)}"));
}
