using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftStore.Testing;

/// <summary>The CA of a test cluster with TLS, and its PEM files. The files are in a temporary directory, which is deleted with the cluster.</summary>
public sealed class RaftStoreTestCertificates
{
    private const int ValidDays = 365;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("raftstore-tls-");
    private (string Certificate, string Key) _authority;

    internal RaftStoreTestCertificates() => ReplaceCa();

    /// <summary>The CA that has signed the nodes' certificate, and that the nodes trust for client certificates.</summary>
    public string CaFile => Path.Combine(_directory.FullName, "ca.crt");

    /// <summary>The certificate and the key of all nodes. The nodes reload this file within seconds, and when they restart.</summary>
    public string NodeFile => Path.Combine(_directory.FullName, "node.pem");

    /// <summary>A client certificate with its key. It names no user.</summary>
    internal string ClientFile => Path.Combine(_directory.FullName, "client.pem");

    /// <summary>Issues a certificate for a client, or for a node on this machine.</summary>
    /// <param name="name">The common name. A client with this certificate is the user of that name.</param>
    /// <param name="notBefore">The start of the validity; a day ago by default.</param>
    /// <param name="notAfter">The end of the validity; in a year by default.</param>
    /// <returns>The certificate and its private key, as PEM text.</returns>
    public (string Certificate, string Key) Issue(string name, DateTimeOffset? notBefore = null, DateTimeOffset? notAfter = null)
    {
        (string caCertificate, string caKey) = _authority;
        using var authority = X509Certificate2.CreateFromPem(caCertificate, caKey);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new($"CN={name}", key, HashAlgorithmName.SHA256);
        SubjectAlternativeNameBuilder hosts = new();
        hosts.AddDnsName("localhost");
        hosts.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(hosts.Build());
        DateTimeOffset now = DateTimeOffset.UtcNow;
        using X509Certificate2 certificate =
            request.Create(authority, notBefore ?? now.AddDays(-1), notAfter ?? now.AddDays(ValidDays), RandomNumberGenerator.GetBytes(16));
        return (certificate.ExportCertificatePem() + "\n", key.ExportPkcs8PrivateKeyPem() + "\n");
    }

    /// <summary>Replaces the CA, and rewrites all files of the cluster. Restart the nodes afterwards.</summary>
    public void ReplaceCa()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new($"CN=RaftStore test CA {RandomNumberGenerator.GetHexString(8)}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        using X509Certificate2 authority = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-ValidDays), DateTimeOffset.UtcNow.AddDays(10 * ValidDays));
        _authority = (authority.ExportCertificatePem() + "\n", key.ExportPkcs8PrivateKeyPem());
        File.WriteAllText(CaFile, _authority.Certificate);
        Write(NodeFile, Issue("node"));
        Write(ClientFile, Issue("test-client"));

        static void Write(string path, (string Certificate, string Key) pair) => File.WriteAllText(path, pair.Certificate + pair.Key);
    }

    internal void Delete()
    {
        if (Directory.Exists(_directory.FullName))
        {
            _directory.Delete(recursive: true);
        }
    }
}
