using System.Security.Cryptography.X509Certificates;
using RaftStore.Server.Security;
using RaftStore.Server.Settings;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Security;

/// <summary>A renewed certificate is used only if the other side would take it.</summary>
public sealed class CertificateChecksTests : IDisposable
{
    private const string ServerAuth = "1.3.6.1.5.5.7.3.1", ClientAuth = "1.3.6.1.5.5.7.3.2";

    private static readonly ServerSettings Node = new()
    {
        Name = "n1",
        DataPath = "",
        Founders = [],
        Listen = [],
        PeerListen = "",
        PeerAdvertise = "n1.store.test:7500",
        Advertise = "https://n1.store.test:7400",
    };

    private readonly TestAuthority _authority = new();
    private readonly LineLogger _log = new();

    public void Dispose() => _authority.Dispose();

    // The pods of a StatefulSet mount one secret, often with a wildcard. Public authorities now issue only serverAuth.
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

        _authority.Issue("node", host, onlyUsage: onlyUsage);
        files.Look();

        Assert.Equal(reason is not null, ReferenceEquals(old, files.Current));
        Assert.Contains(reason ?? host, _log.Lines.Last(), StringComparison.Ordinal);
    }

    [Fact]
    public void Renewal_ByAnAuthorityThatNodesDoNotTrustYet_IsTakenOnceTheyDo()
    {
        using TlsFiles files = Open(isForPeers: true);
        using TestAuthority next = new("next");
        (TlsPaths used, TlsPaths renewed) = (_authority.Issue("node", "n1"), next.Issue("node", "n1"));
        File.Copy(renewed.Certificate, used.Certificate, overwrite: true);
        File.Copy(renewed.Key, used.Key, overwrite: true);

        files.Look();
        Assert.Contains("--peer-tls-ca", _log.Lines.Last(), StringComparison.Ordinal);
        File.AppendAllText(_authority.AuthorityPath, "\n" + File.ReadAllText(next.AuthorityPath));
        files.Look();

        Assert.Equal("next", files.Current.Certificate.TargetCertificate.GetNameInfo(X509NameType.SimpleName, forIssuer: true));
    }

    private TlsFiles Open(bool isForPeers) => new(_authority.Issue("node", "n1.store.test"), "test",
        (next, current) => isForPeers ? CertificateChecks.ForPeers(next, Node) : CertificateChecks.ForClients(next, current, Node), _log);
}
