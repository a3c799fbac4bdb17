using RaftStore.Cluster.Settings;
using RaftStore.Testing;

namespace RaftStore.EndToEnd.Tests;

/// <summary>
/// A node with its own address, which gets a DNS name instead of a list of initial members. It also gets the cluster's
/// extra arguments.
/// </summary>
internal sealed class DiscoveringNode : IDisposable
{
    public const string DnsName = "raftstore.test";

    private readonly ILauncher _launcher;
    private readonly string[] _arguments;
    private IRunningProgram? _server;

    /// <param name="certificates">
    /// The CA for clients and peers; null for no TLS. The node is the user <see cref="Host"/>, and <see cref="Http"/>
    /// is root.
    /// </param>
    public DiscoveringNode(
        LoopbackCluster cluster,
        string name,
        int host,
        int peerPort,
        DnsResponder dns,
        int expect,
        string? directory = null,
        RaftStoreTestCertificates? certificates = null
    )
    {
        _launcher = cluster.Launcher;
        Name = name;
        DataPath = Path.Combine(cluster.Directory, directory ?? name);
        Host = $"127.0.0.{host}";
        PeerAddress = $"{Host}:{peerPort}";
        string client = $"{(certificates is null ? "http" : "https")}://{Host}:{Ports.Next()}";
        Http = new NodeClient(client, certificates?.ClientOptions("root"));
        _arguments =
        [
            "--name",
            name,
            "--data",
            DataPath,
            "--listen",
            client,
            "--peer-listen",
            PeerAddress,
            "--discover",
            $"dns://{DnsName}:{peerPort}?server={dns.EndPoint}",
            "--bootstrap-expect",
            expect.ToString(),
            .. cluster.ExtraArguments,
        ];
        if (certificates is not null)
        {
            TlsPaths tls = certificates.IssueFiles(directory ?? name, Host);
            _arguments =
            [
                .. _arguments,
                "--tls-cert",
                tls.Certificate,
                "--tls-key",
                tls.Key,
                "--tls-client-ca",
                certificates.CaFile,
                "--peer-tls-cert",
                tls.Certificate,
                "--peer-tls-key",
                tls.Key,
                "--peer-tls-ca",
                certificates.CaFile,
            ];
        }
    }

    public string Name { get; }

    public string DataPath { get; }

    /// <summary>Further arguments for the next start.</summary>
    public string[] Flags { get; set; } = [];

    public string Host { get; }

    public string PeerAddress { get; }

    public NodeClient Http { get; }

    /// <summary>Its current or last run.</summary>
    public IRunningProgram Server => _server ?? throw new InvalidOperationException($"{Name} was not started.");

    public string Output => _server?.Output ?? "";

    public void Start()
    {
        _server?.Dispose();
        _server = _launcher.Start([.. _arguments, .. Flags]);
    }

    public void Dispose()
    {
        _server?.Dispose();
        Http.Dispose();
    }
}
