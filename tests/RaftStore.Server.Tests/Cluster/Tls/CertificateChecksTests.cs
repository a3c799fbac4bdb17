using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Tls;
using RaftStore.Testing;

namespace RaftStore.Cluster.Tests.Tls;

/// <summary>A renewed certificate is used only if the other side would take it.</summary>
public sealed class CertificateChecksTests : IDisposable
{
    private const string ServerAuth = "1.3.6.1.5.5.7.3.1",
        ClientAuth = "1.3.6.1.5.5.7.3.2";

    private static readonly ServerSettings Node = new()
    {
        Name = "n1",
        DataPath = "",
        InitialMembers = [],
        Listen = [],
        PeerListen = "",
        PeerAdvertise = "n1.store.test:7500",
        Advertise = "https://n1.store.test:7400",
    };

    private readonly RaftStoreTestCertificates _ca = new();
    private readonly LineLogger _log = new();

    public void Dispose() => _ca.Dispose();

    // The pods of a StatefulSet mount one secret, often with a wildcard. Public CAs now issue only serverAuth.
    [Theory]
    [InlineData(true, "*.store.test", null, null)]
    [InlineData(true, "*.test", null, "names neither n1 nor n1.store.test")]
    [InlineData(true, "n1.store.test", ServerAuth, "clientAuth")]
    [InlineData(false, "n1.store.test", ServerAuth, null)]
    [InlineData(false, "n1.store.test", ClientAuth, "serverAuth")]
    [InlineData(false, "n2.store.test", null, "does not name n1.store.test")]
    public void Renewal_IsTakenOrRefusedWithTheReason(bool isForPeers, string host, string? onlyUsage, string? reason)
    {
        using TlsFiles files = Open(isForPeers);
        TlsCredentials old = files.Current;

        _ca.IssueFiles(
            "node",
            host,
            extensions: onlyUsage is null
                ? []
                : [new X509EnhancedKeyUsageExtension([new Oid(onlyUsage)], critical: false)]
        );
        files.Reload();

        Assert.Equal(reason is not null, ReferenceEquals(old, files.Current));
        Assert.Contains(reason ?? host, _log.Lines.Last());
    }

    [Fact]
    public void Renewal_ByACaThatNodesDoNotTrustYet_IsTakenOnceTheyDo()
    {
        using TlsFiles files = Open(isForPeers: true);
        using RaftStoreTestCertificates next = new("next");
        (TlsPaths used, TlsPaths renewed) = (_ca.IssueFiles("node", "n1"), next.IssueFiles("node", "n1"));
        File.Copy(renewed.Certificate, used.Certificate, overwrite: true);
        File.Copy(renewed.Key, used.Key, overwrite: true);

        files.Reload();
        Assert.Contains("--peer-tls-ca", _log.Lines.Last());
        File.AppendAllText(_ca.CaFile, "\n" + File.ReadAllText(next.CaFile));
        files.Reload();

        Assert.Equal(
            "next",
            files.Current.Certificate.TargetCertificate.GetNameInfo(X509NameType.SimpleName, forIssuer: true)
        );
    }

    // Authorities rotate their intermediates, and somebody deploys cert.pem instead of fullchain.pem.
    [Fact]
    public void Renewal_WithoutItsChain_IsRefused()
    {
        using RaftStoreTestCertificates first = new("first", _ca),
            second = new("second", _ca);
        (TlsPaths used, TlsPaths renewed) = (
            first.IssueFiles("node", "n1.store.test") with
            {
                Authorities = null,
            },
            second.IssueFiles("node", "n1.store.test")
        );
        File.AppendAllText(used.Certificate, "\n" + File.ReadAllText(first.CaFile));
        using TlsFiles files = new(
            used,
            "clients",
            (next, current) => CertificateChecks.ForClients(next, current, Node),
            Supervisors.Strict(),
            _log
        );
        File.Copy(renewed.Certificate, used.Certificate, overwrite: true);
        File.Copy(renewed.Key, used.Key, overwrite: true);

        files.Reload();

        Assert.Contains("without the certificate of CN=second", _log.Lines.Last());
    }

    [Theory]
    [InlineData("1.3.132.0.10", "P-256")]
    [InlineData("1.3.132.0.34", "self-signed")]
    [InlineData("1.3.132.0.34", "digitalSignature", X509KeyUsageFlags.CrlSign)]
    public void Renewal_WithAnOddKeyOrSelfSigned_IsRefused(
        string curve,
        string reason,
        X509KeyUsageFlags usage = X509KeyUsageFlags.DigitalSignature
    )
    {
        using TlsFiles files = Open(isForPeers: false);
        using var key = ECDsa.Create(ECCurve.CreateFromValue(curve));
        CertificateRequest request = new("CN=n1", key, HashAlgorithmName.SHA256)
        {
            CertificateExtensions = { new X509KeyUsageExtension(usage, true) },
        };
        using X509Certificate2 made = request.CreateSelfSigned(DateTime.Now, DateTime.Now.AddDays(1));

        IEnumerable<string> faults = CertificateChecks.ForClients(
            TlsCredentials.Read(made.ExportCertificatePem(), key.ExportPkcs8PrivateKeyPem(), null),
            files.Current,
            Node
        );

        Assert.Contains(reason, faults.First());
    }

    [Theory]
    [InlineData(30, true, "is CN=n1.store.test")]
    [InlineData(30, false, "without the certificate of CN=issuing")]
    [InlineData(-1, true, "its CA has expired")]
    public void Renewal_ByANewIntermediate_NeedsAValidChain(int days, bool hasChain, string logged)
    {
        using TlsFiles files = Open(isForPeers: false);
        using RaftStoreTestCertificates issuing = new("issuing", _ca, days);
        (TlsPaths used, TlsPaths renewed) = (
            _ca.IssueFiles("node", "n1.store.test"),
            issuing.IssueFiles("node", "n1.store.test")
        );
        File.WriteAllText(
            used.Certificate,
            $"{File.ReadAllText(renewed.Certificate)}\n{(hasChain ? File.ReadAllText(issuing.CaFile) : "")}"
        );
        File.Copy(renewed.Key, used.Key, overwrite: true);

        files.Reload();

        Assert.Contains(logged, _log.Lines.Last());
    }

    // OpenSSL 3.0 validates such a chain, but fails every handshake with "ca md too weak".
    [Fact]
    public void Certificate_SignedWithSha1_IsRefusedOnBothPorts()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 made = new CertificateRequest("CN=n1", key, HashAlgorithmName.SHA1).Create(
            new X500DistinguishedName("CN=old"),
            new Sha1Signer(key),
            DateTime.Now,
            DateTime.Now.AddDays(1),
            [1]
        );
        var read = TlsCredentials.Read(
            made.ExportCertificatePem(),
            key.ExportPkcs8PrivateKeyPem(),
            File.ReadAllText(_ca.CaFile)
        );

        Assert.All(
            [CertificateChecks.ForPeers(read, Node), CertificateChecks.ForClients(read, current: null, Node)],
            faults => Assert.Contains(faults, fault => fault.Contains("SHA-256"))
        );
    }

    [Fact]
    public void Files_Unusable_AreNamedWithTheReason()
    {
        TlsPaths paths = _ca.IssueFiles("node", "n1");
        File.WriteAllText(_ca.CaFile, "");
        Assert.Contains(_ca.CaFile, Error());

        using var key = ECDsa.Create();
        File.WriteAllText(
            paths.Key,
            key.ExportEncryptedPkcs8PrivateKeyPem(
                "secret",
                new(PbeEncryptionAlgorithm.Aes128Cbc, HashAlgorithmName.SHA256, 1)
            )
        );
        Assert.Contains("remove the password", Error());

        string Error() =>
            Assert
                .Throws<SettingsException>(() => new TlsFiles(paths, "test", (_, _) => [], Supervisors.Strict(), _log))
                .Message;
    }

    private TlsFiles Open(bool isForPeers) =>
        new(
            _ca.IssueFiles("node", "n1.store.test"),
            "test",
            (next, current) =>
                isForPeers ? CertificateChecks.ForPeers(next, Node) : CertificateChecks.ForClients(next, current, Node),
            Supervisors.Strict(),
            _log
        );

    /// <summary>.NET's own signers refuse SHA-1.</summary>
    private sealed class Sha1Signer(ECDsa key) : X509SignatureGenerator
    {
        public override byte[] GetSignatureAlgorithmIdentifier(HashAlgorithmName hashAlgorithm) =>
            Convert.FromHexString("300906072A8648CE3D0401");

        public override byte[] SignData(byte[] data, HashAlgorithmName hashAlgorithm) =>
            key.SignData(data, hashAlgorithm, DSASignatureFormat.Rfc3279DerSequence);

        protected override PublicKey BuildPublicKey() => new(key);
    }
}
