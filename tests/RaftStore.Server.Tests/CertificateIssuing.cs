using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Cluster.Settings;
using static RaftStore.Testing.RaftStoreTestCertificates;

namespace RaftStore.Testing;

/// <summary>Issues the certificates that a test cluster has no use for.</summary>
internal static class CertificateIssuing
{
    /// <summary>Issues a certificate for one host, or replaces the one in the same files.</summary>
    /// <param name="ca">The issuer, in whose directory the files are written.</param>
    /// <param name="file">The name of the files, without an extension.</param>
    /// <param name="host">A DNS name or an IP address, which is also the common name.</param>
    /// <param name="isExpired">Whether it was valid until yesterday.</param>
    /// <param name="extensions">What it says besides its host.</param>
    public static TlsPaths IssueFiles(
        this RaftStoreTestCertificates ca,
        string file,
        string host,
        bool isExpired = false,
        X509Extension[]? extensions = null
    )
    {
        (string certificate, string key) = ca.Sign(
            host,
            InDays(-ValidDays),
            InDays(isExpired ? -1 : ValidDays),
            [HostNames(host), .. extensions ?? []]
        );
        string directory = Path.GetDirectoryName(ca.CaFile)!;
        TlsPaths paths = new(Path.Combine(directory, file + ".crt"), Path.Combine(directory, file + ".key"), ca.CaFile);
        File.WriteAllText(paths.Key, key);
        File.WriteAllText(paths.Certificate, certificate);
        return paths;
    }

    /// <summary>Issues a certificate with any subject, which may be empty.</summary>
    /// <returns>The certificate with its private key.</returns>
    public static X509Certificate2 IssueWithSubject(
        this RaftStoreTestCertificates ca,
        string subject,
        params string[] hosts
    )
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new(subject, key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(HostNames(hosts));
        using X509Certificate2 certificate = ca.Sign(request, InDays(-1), InDays(ValidDays));
        return certificate.CopyWithPrivateKey(key);
    }
}
