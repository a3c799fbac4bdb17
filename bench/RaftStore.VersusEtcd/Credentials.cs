using System.Net.Security;
using RaftStore.Testing;

namespace RaftStore.VersusEtcd;

/// <summary>The certificates of this run, for the nodes of both stores and for their clients.</summary>
internal sealed class Credentials
{
    /// <summary>The certificates' common name, which both stores take as the user's name.</summary>
    public const string User = "benchmark";

    public const string CaFile = "ca.crt";
    public const string CertificateFile = "node.crt";
    public const string KeyFile = "node.key";

    private static readonly Credentials Issued = new();

    private readonly string _ca;
    private readonly (string Certificate, string Key) _node;
    private readonly SslClientAuthenticationOptions _client;

    private Credentials()
    {
        using RaftStoreTestCertificates ca = new();
        _ca = File.ReadAllText(ca.CaFile);
        _node = ca.Issue(User);
        _client = ca.ClientOptions(User);
    }

    /// <summary>Every connection makes a full handshake, as that of a new process does.</summary>
    public static SslClientAuthenticationOptions ClientOptions() =>
        new()
        {
            ClientCertificateContext = Issued._client.ClientCertificateContext,
            CertificateChainPolicy = Issued._client.CertificateChainPolicy!.Clone(),
            AllowTlsResume = false,
        };

    public static void Write(string directory)
    {
        File.WriteAllText(Path.Combine(directory, CaFile), Issued._ca);
        File.WriteAllText(Path.Combine(directory, CertificateFile), Issued._node.Certificate);
        File.WriteAllText(Path.Combine(directory, KeyFile), Issued._node.Key);
    }
}
