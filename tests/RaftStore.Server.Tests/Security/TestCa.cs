using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Tls;

namespace RaftStore.Server.Tests.Security;

/// <summary>A CA, and certificates of it, in a temporary directory.</summary>
internal sealed class TestCa : IDisposable
{
    private static readonly DateTimeOffset Now = DateTimeOffset.UtcNow;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("raftstore-tls-");
    private readonly X509Certificate2 _ca;

    /// <param name="name">Its common name.</param>
    /// <param name="parent">The CA that signs this one; null for a root.</param>
    /// <param name="days">How long it is valid from now.</param>
    public TestCa(string name = "test", TestCa? parent = null, int days = 730)
    {
        var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new("CN=" + name, key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        _ca = parent is null ? request.CreateSelfSigned(Now.AddYears(-2), Now.AddDays(days))
            : request.Create(parent._ca, Now.AddYears(-2), Now.AddDays(days), RandomNumberGenerator.GetBytes(16)).CopyWithPrivateKey(key);
        File.WriteAllText(CaPath, _ca.ExportCertificatePem());
    }

    public string CaPath => Path.Combine(_directory.FullName, "ca.crt");

    /// <summary>Trusts this CA alone.</summary>
    public X509ChainPolicy Policy => new()
    {
        TrustMode = X509ChainTrustMode.CustomRootTrust,
        RevocationMode = X509RevocationMode.NoCheck,
        CustomTrustStore = { _ca },
    };

    /// <summary>Makes a certificate, or replaces the one in the same files.</summary>
    /// <param name="file">The name of the files.</param>
    /// <param name="host">Whom it names.</param>
    /// <param name="isExpired">Whether it was valid until yesterday.</param>
    /// <param name="issuerUrl">Where it says that its CA can be fetched.</param>
    /// <param name="onlyUsage">The OID of its only extended key usage; null for any.</param>
    public TlsPaths Issue(string file, string host, bool isExpired = false, string? issuerUrl = null, string? onlyUsage = null)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new("CN=" + host, key, HashAlgorithmName.SHA256);
        SubjectAlternativeNameBuilder names = new();
        if (IPAddress.TryParse(host, out IPAddress? address))
        {
            names.AddIpAddress(address);
        }
        else
        {
            names.AddDnsName(host);
        }

        if (issuerUrl is not null)
        {
            request.CertificateExtensions.Add(new X509AuthorityInformationAccessExtension(ocspUris: null, [issuerUrl]));
        }

        if (onlyUsage is not null)
        {
            request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid(onlyUsage)], critical: false));
        }

        request.CertificateExtensions.Add(names.Build());

        // Unlike the other overload, this one allows a certificate to outlive its CA, as openssl does.
        using ECDsa signer = _ca.GetECDsaPrivateKey()!;
        using X509Certificate2 made = request.Create(_ca.SubjectName, X509SignatureGenerator.CreateForECDsa(signer),
            Now.AddYears(-1), isExpired ? Now.AddDays(-1) : Now.AddYears(1), RandomNumberGenerator.GetBytes(16));
        TlsPaths paths = new(Path.Combine(_directory.FullName, file + ".crt"), Path.Combine(_directory.FullName, file + ".key"), CaPath);
        File.WriteAllText(paths.Key, key.ExportPkcs8PrivateKeyPem());
        File.WriteAllText(paths.Certificate, made.ExportCertificatePem());
        return paths;
    }

    /// <summary>The certificate of a node.</summary>
    public TlsFiles Files(string host, ILogger log, bool isExpired = false) => new(Issue(host + isExpired, host, isExpired), "nodes", (_, _) => [], log);

    public void Dispose()
    {
        _ca.Dispose();
        _directory.Delete(recursive: true);
    }
}
