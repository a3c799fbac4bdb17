using System.Net;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftStore.VersusEtcd;

/// <summary>A CA that lives as long as this process, and one P-256 certificate that all nodes and clients use.</summary>
internal static class Certificates
{
    /// <summary>The certificate's common name, which both stores take as the user's name.</summary>
    public const string User = "benchmark";

    public const string CaFile = "ca.crt";
    public const string CertificateFile = "node.crt";
    public const string KeyFile = "node.key";

    private static readonly X509Certificate2 Ca = CreateCa();
    private static readonly ECDsa Key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
    private static readonly X509Certificate2 Leaf = CreateLeaf();
    private static readonly SslStreamCertificateContext ClientContext = SslStreamCertificateContext.Create(Leaf, null, offline: true);

    /// <summary>Every connection makes a full handshake, as that of a new process does.</summary>
    public static SslClientAuthenticationOptions ClientOptions() => new()
    {
        ClientCertificateContext = ClientContext,
        AllowTlsResume = false,
        CertificateChainPolicy = new()
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            CustomTrustStore = { Ca },
            RevocationMode = X509RevocationMode.NoCheck,
        },
    };

    public static void Write(string directory)
    {
        File.WriteAllText(Path.Combine(directory, CaFile), Ca.ExportCertificatePem());
        File.WriteAllText(Path.Combine(directory, CertificateFile), Leaf.ExportCertificatePem());
        File.WriteAllText(Path.Combine(directory, KeyFile), Key.ExportPkcs8PrivateKeyPem());
    }

    private static X509Certificate2 CreateCa()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new("CN=benchmark CA", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        return request.CreateSelfSigned(DateTimeOffset.UtcNow.AddHours(-1), DateTimeOffset.UtcNow.AddDays(7));
    }

    private static X509Certificate2 CreateLeaf()
    {
        const string ServerAuth = "1.3.6.1.5.5.7.3.1", ClientAuth = "1.3.6.1.5.5.7.3.2";
        SubjectAlternativeNameBuilder names = new();
        names.AddIpAddress(IPAddress.Loopback);
        CertificateRequest request = new($"CN={User}", Key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid(ServerAuth), new Oid(ClientAuth)], critical: false));
        using X509Certificate2 issued = request.Create(Ca, Ca.NotBefore, Ca.NotAfter, serialNumber: [1]);
        return issued.CopyWithPrivateKey(Key);
    }
}
