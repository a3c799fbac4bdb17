using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Contracts.Tls;

namespace RaftStore.Integration.Hostile;

/// <summary>
/// Nodes with TLS and users, each in its own cgroup. They have the default settings, and find their memory limit
/// themselves.
/// </summary>
internal sealed class ConfinedCluster : ILauncher, IDisposable
{
    /// <summary>
    /// Hostile accounts may read and write the keys with these prefixes: many short ones, and long ones that fill the
    /// store.
    /// </summary>
    public const string ShortKeys = "shared/short/",
        LongKeys = "shared/long/";

    public const int ShortKeyCount = 100_000;

    private readonly List<Cgroup> _groups = [];
    private readonly int[] _tlsPorts;
    private readonly long _limitBytes;
    private readonly X509Certificate2Collection _authorities = [];
    private string? _rootToken;

    /// <param name="limitMiB">The memory of each cgroup. A node takes three quarters of it as its budget.</param>
    public ConfinedCluster(int size = 3, long limitMiB = 512, params string[] flags)
    {
        _tlsPorts = [.. Enumerable.Range(0, size).Select(_ => Ports.Next())];
        _limitBytes = limitMiB << 20;
        Cluster = new LoopbackCluster(this, size, flags);
    }

    public int Size => _tlsPorts.Length;

    /// <summary>The nodes. Their usual client ports serve only probes and metrics.</summary>
    public LoopbackCluster Cluster { get; }

    public IReadOnlyList<Cgroup> Groups => _groups;

    private string Certificates => Path.Combine(Cluster.Directory, "certs");

    public async Task StartAsync()
    {
        while (_groups.Count < Size)
        {
            _groups.Add(Cgroup.Create(_limitBytes));
        }

        await Programs.RunAsync([
            .. Programs.Kvctl,
            "tls",
            "init",
            Certificates,
            .. Cluster.Nodes.Select(node => node.Name),
        ]);
        _authorities.ImportFromPemFile($"{Certificates}/ca.crt");
        Cluster.Nodes.ToList().ForEach(node => node.Start());
        await Cluster.AllReadyAsync();
        using AccountClient anonymous = Connect(0, null);
        _rootToken = await anonymous.EnableAuthAsync();
    }

    IRunningProgram ILauncher.Start(IReadOnlyList<string> arguments)
    {
        int index = Cluster.Nodes.Index().Single(node => arguments.Contains(node.Item.DataPath)).Index;
        string files = $"{Certificates}/{Cluster.Nodes[index].Name}";
        return ServerProcess.Start(
            [
                .. arguments.Select(argument => argument == "--listen" ? "--metrics-listen" : argument),
                "--listen",
                $"https://{EndpointOf(index)}",
                "--tls-cert",
                $"{files}.crt",
                "--tls-key",
                $"{files}.key",
                "--peer-tls-cert",
                $"{files}-peer.crt",
                "--peer-tls-key",
                $"{files}-peer.key",
                "--peer-tls-ca",
                $"{Certificates}/ca.crt",
            ],
            _groups[index].Runner
        );
    }

    public AccountClient ConnectAsRoot() => Connect(0, _rootToken);

    public async Task<string> AddUserAsync(string name, string prefix)
    {
        using AccountClient root = Connect(0, _rootToken);
        return await root.AddUserAsync(name, prefix);
    }

    /// <summary>Writes keys that do not compress, until they take this share of the quota.</summary>
    public async Task FillAsync(double share, Random random)
    {
        const int ValueBytes = 8 << 10,
            Overhead = 100;
        using AccountClient root = Connect(0, _rootToken);
        await root.WriteAsync(
            Enumerable
                .Range(0, ShortKeyCount)
                .Select(index => Operations.Put($"{ShortKeys}{index}", "short"u8.ToArray())),
            Overhead
        );
        Dictionary<string, double> metrics = await root.MetricsAsync();
        Assert.InRange(metrics["raftstore_memory_limit_bytes"], _limitBytes / 2, _limitBytes);

        byte[] value = new byte[ValueBytes];
        random.NextBytes(value);
        int count =
            (int)((share * metrics["raftstore_quota_limit_bytes"]) - metrics["raftstore_quota_live_bytes"])
            / (ValueBytes + Overhead);
        await root.WriteAsync(
            Enumerable.Range(0, count).Select(index => Operations.Put($"{LongKeys}{index}", value)),
            ValueBytes
        );
    }

    public IPEndPoint EndpointOf(int node) => new(IPAddress.Loopback, _tlsPorts[node]);

    public SslClientAuthenticationOptions TlsOptions()
    {
        SslClientAuthenticationOptions options = new() { TargetHost = "localhost" };
        options.Trust(_authorities);
        return options;
    }

    /// <param name="open">Opens the client's sockets; null for ordinary ones.</param>
    public AccountClient Connect(
        int node,
        string? token,
        Func<Task<Socket>>? open = null,
        CancellationToken cancel = default
    )
    {
        SocketsHttpHandler handler = new()
        {
            SslOptions = TlsOptions(),
            ConnectCallback = open is null ? null : async (_, _) => new NetworkStream(await open(), ownsSocket: true),
        };
        return new AccountClient($"https://{EndpointOf(node)}", token, handler, cancel);
    }

    public void Dispose()
    {
        Cluster.Dispose();
        _groups.ForEach(group => group.Dispose());
    }
}
