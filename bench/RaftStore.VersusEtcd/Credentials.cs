using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Contracts.Tls;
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
    private readonly SslStreamCertificateContext _client;
    private readonly X509ChainPolicy _trust;

    private Credentials()
    {
        using RaftStoreTestCertificates ca = new();
        _ca = File.ReadAllText(ca.CaFile);
        _node = ca.Issue(User);
        (string certificate, string key) = ca.Issue(User);
        _client = SslStreamCertificateContext.Create(PemCertificate.Load(certificate, key), null, offline: true);
        _trust = ca.Policy;
    }

    /// <summary>Every connection makes a full handshake, as that of a new process does.</summary>
    public static SslClientAuthenticationOptions ClientOptions() =>
        new()
        {
            ClientCertificateContext = Issued._client,
            CertificateChainPolicy = Issued._trust.Clone(),
            AllowTlsResume = false,
        };

    public static void Write(string directory)
    {
        File.WriteAllText(Path.Combine(directory, CaFile), Issued._ca);
        File.WriteAllText(Path.Combine(directory, CertificateFile), Issued._node.Certificate);
        File.WriteAllText(Path.Combine(directory, KeyFile), Issued._node.Key);
    }
}
