using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftStore.Testing;

/// <summary>
/// The CA of a test cluster with TLS, and its PEM files. The files are in a temporary directory, which is deleted with
/// the cluster.
/// </summary>
public sealed class RaftStoreTestCertificates : IDisposable
{
    internal const int ValidDays = 365;
    private const int CaValidDays = 10 * ValidDays;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("raftstore-tls-");
    private X509Certificate2 _authority = null!;

    /// <param name="name">The CA's common name; null for one that no other CA has.</param>
    /// <param name="parent">The CA that signs this one; null for a root.</param>
    /// <param name="days">How long the CA is valid from now.</param>
    internal RaftStoreTestCertificates(
        string? name = null,
        RaftStoreTestCertificates? parent = null,
        int days = CaValidDays
    ) => CreateCa(name, parent, days);

    /// <summary>
    /// The CA that has signed the nodes' certificate, and that the nodes trust for client certificates.
    /// </summary>
    public string CaFile => Path.Combine(_directory.FullName, "ca.crt");

    /// <summary>
    /// The certificate and the key of all nodes. The nodes reload this file within seconds, and when they restart.
    /// </summary>
    public string NodeFile => Path.Combine(_directory.FullName, "node.pem");

    /// <summary>A client certificate with its key. It names no user.</summary>
    internal string ClientFile => Path.Combine(_directory.FullName, "client.pem");

    /// <summary>Trusts this CA alone.</summary>
    internal X509ChainPolicy Policy =>
        new()
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            CustomTrustStore = { _authority },
        };

    /// <summary>Issues a certificate for a client, or for a node on this machine.</summary>
    /// <param name="name">The common name. A client with this certificate is the user of that name.</param>
    /// <param name="notBefore">The start of the validity; a day ago by default.</param>
    /// <param name="notAfter">The end of the validity; in a year by default.</param>
    /// <returns>The certificate and its private key, as PEM text.</returns>
    public (string Certificate, string Key) Issue(
        string name,
        DateTimeOffset? notBefore = null,
        DateTimeOffset? notAfter = null
    )
    {
        // Strict clients, such as Python 3.13, demand the identifier of the CA's key.
        var issuer = X509AuthorityKeyIdentifierExtension.CreateFromCertificate(
            _authority,
            includeKeyIdentifier: true,
            includeIssuerAndSerial: false
        );
        return Sign(
            name,
            notBefore ?? InDays(-1),
            notAfter ?? InDays(ValidDays),
            [HostNames("localhost", "127.0.0.1"), issuer]
        );
    }

    /// <summary>Replaces the CA, and rewrites all files of the cluster. Restart the nodes afterwards.</summary>
    public void ReplaceCa() => CreateCa(name: null, parent: null, CaValidDays);

    void IDisposable.Dispose() => Dispose();

    /// <summary>Deletes the files.</summary>
    internal void Dispose()
    {
        if (Directory.Exists(_directory.FullName))
        {
            _directory.Delete(recursive: true);
        }
    }

    internal static DateTimeOffset InDays(int days) => DateTimeOffset.UtcNow.AddDays(days);

    private static void WritePem(string path, (string Certificate, string Key) pair) =>
        File.WriteAllText(path, pair.Certificate + pair.Key);

    internal static X509Extension HostNames(params string[] hosts)
    {
        SubjectAlternativeNameBuilder names = new();
        foreach (string host in hosts)
        {
            if (IPAddress.TryParse(host, out IPAddress? address))
            {
                names.AddIpAddress(address);
            }
            else
            {
                names.AddDnsName(host);
            }
        }

        return names.Build();
    }

    private void CreateCa(string? name, RaftStoreTestCertificates? parent, int days)
    {
        name ??= $"RaftStore test CA {RandomNumberGenerator.GetHexString(8)}";
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new($"CN={name}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, critical: true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        if (parent is null)
        {
            _authority = request.CreateSelfSigned(InDays(-ValidDays), InDays(days));
        }
        else
        {
            using X509Certificate2 signed = parent.Sign(request, InDays(-ValidDays), InDays(days));
            _authority = signed.CopyWithPrivateKey(key);
        }

        File.WriteAllText(CaFile, _authority.ExportCertificatePem() + "\n");
        WritePem(NodeFile, Issue("node"));
        WritePem(ClientFile, Issue("test-client"));
    }

    internal (string Certificate, string Key) Sign(
        string name,
        DateTimeOffset notBefore,
        DateTimeOffset notAfter,
        X509Extension[] extensions
    )
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new($"CN={name}", key, HashAlgorithmName.SHA256);
        Array.ForEach(extensions, request.CertificateExtensions.Add);
        using X509Certificate2 certificate = Sign(request, notBefore, notAfter);
        return (certificate.ExportCertificatePem() + "\n", key.ExportPkcs8PrivateKeyPem() + "\n");
    }

    // Unlike the other overload of Create, this one allows a certificate to outlive its CA, as openssl does.
    internal X509Certificate2 Sign(CertificateRequest request, DateTimeOffset notBefore, DateTimeOffset notAfter)
    {
        using ECDsa key = _authority.GetECDsaPrivateKey()!;
        return request.Create(
            _authority.SubjectName,
            X509SignatureGenerator.CreateForECDsa(key),
            notBefore,
            notAfter,
            RandomNumberGenerator.GetBytes(16)
        );
    }
}
