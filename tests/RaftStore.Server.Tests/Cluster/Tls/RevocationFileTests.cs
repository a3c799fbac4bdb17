using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Tls;
using RaftStore.Testing;

namespace RaftStore.Cluster.Tests.Tls;

/// <summary>The file of <c>--tls-crl</c>. Source: https://github.com/etcd-io/etcd/issues/4034.</summary>
public sealed class RevocationFileTests : IDisposable
{
    /// <summary>From <c>openssl ca -gencrl</c>: a list of version 1, in which CN=A revokes the serial 0x82.</summary>
    private const string OfOpenSsl = """
        -----BEGIN X509 CRL-----
        MIGoME8wCgYIKoZIzj0EAwIwDDEKMAgGA1UEAwwBQRcNMjcwMTA0MTU1NTA5WhcN
        MjcwMjAzMTU1NTA5WjAVMBMCAgCCFw0yNzAxMDQxNTU1MDlaMAoGCCqGSM49BAMC
        A0kAMEYCIQDcpK86u8rTtJBjq1VFPYW0o76HsknHXzHoQotBPk4V8gIhAI6ILpZX
        xd4mdAgTEeeqMbE3xclfXtmumxZb90q7Sp6n
        -----END X509 CRL-----
        """;

    private readonly RaftStoreTestCertificates _ca = new("test");
    private readonly RaftStoreTestCertificates _other = new("other");
    private readonly string _leaked;

    public RevocationFileTests() => _leaked = _ca.IssueFiles("leaked", "web").Certificate;

    private string ListFile => _ca.CaFile + ".crl";

    public void Dispose()
    {
        _ca.Dispose();
        _other.Dispose();
    }

    [Fact]
    public void List_OfOpenSsl_IsRead()
    {
        RevocationList list = Assert.Single(RevocationList.ReadAll(OfOpenSsl));

        Assert.Equal("CN=A", list.Issuer);
        Assert.Equal(new DateTime(2027, 2, 3, 15, 55, 9, DateTimeKind.Utc), list.NextUpdate);
        Assert.Equal(0x82, Assert.Single(list.Serials));
    }

    [Fact]
    public void List_CutAnywhere_IsRefused()
    {
        byte[] der = Convert.FromBase64String(OfOpenSsl[PemEncoding.Find(OfOpenSsl).Base64Data]);
        IEnumerable<string> cutDer = Enumerable
            .Range(0, der.Length)
            .Select(length => PemEncoding.WriteString("X509 CRL", der.AsSpan(0, length)));
        IEnumerable<string> cutText = Enumerable
            .Range("-----".Length, OfOpenSsl.Length - "-----".Length)
            .Select(length => OfOpenSsl[..length]);

        Assert.All(cutDer.Concat(cutText), cut =>
            Assert.Throws<CryptographicException>(() => RevocationList.ReadAll($"{OfOpenSsl}\n{cut}"))
        );
    }

    // etcd 3.5.30 compares only the serial number, and reads only the first list of a file.
    [Fact]
    public void Serial_InTheListOfAnotherCa_RevokesNothing()
    {
        string ofOther = RevocationLists.Of(_other, days: 7, _leaked);
        RevocationFile file = Open(ofOther);
        Assert.False(file.Revokes(IdOf(_leaked)));

        Replace(file, ofOther + RevocationLists.Of(_ca, days: 7, _leaked) + RevocationLists.Of(_ca, days: 8));

        Assert.True(file.Revokes(IdOf(_leaked)));
        Assert.Null(file.Problem);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData("<html>502</html>")]
    [InlineData(OfOpenSsl + "\n-----BEGIN PKCS7-----\nMAA=\n-----END PKCS7-----\n")]
    public void File_Unusable_KeepsTheLastListsButStartsNoNode(string? text)
    {
        RevocationFile file = Open(RevocationLists.Of(_ca, days: 7, _leaked));

        Replace(file, text);

        Assert.True(file.Revokes(IdOf(_leaked)));
        Assert.Contains("cannot start", file.Problem);
        Assert.NotNull(RevocationFile.FindObstacle(ListFile));
        Assert.Throws<SettingsException>(() => new RevocationFile(ListFile, Supervisors.Strict(), NullLogger.Instance));

        Replace(file, RevocationLists.Of(_ca, days: 7));
        Assert.False(file.Revokes(IdOf(_leaked)));
        Assert.Null(file.Problem);
    }

    [Fact]
    public void List_Expired_ReplacesNoLaterOneAndHoldsUpNoOtherCa()
    {
        string ofOther = _other.IssueFiles("leaked", "web").Certificate;
        RevocationFile file = Open(RevocationLists.Of(_ca, days: 7, _leaked));

        Replace(file, RevocationLists.Of(_ca, days: -1) + RevocationLists.Of(_other, days: 7, ofOther));

        Assert.True(file.Revokes(IdOf(_leaked)));
        Assert.True(file.Revokes(IdOf(ofOther)));
        Assert.Contains("CN=test in --tls-crl expired", file.Problem);
    }

    [Fact]
    public void List_LosesARevocation_Warns()
    {
        LineLogger log = new();
        File.WriteAllText(ListFile, RevocationLists.Of(_ca, days: 7, _leaked));
        RevocationFile file = new(ListFile, Supervisors.Strict(), log);
        Assert.DoesNotContain(log.Lines, line => line.Contains("accepted again"));

        Replace(file, RevocationLists.Of(_other, days: 7));

        Assert.Contains(log.Lines, line => line.Contains("accepted again"));
    }

    [Fact]
    public void List_ExpiredAtTheStart_IsInForceAndWarns()
    {
        RevocationFile file = Open(RevocationLists.Of(_ca, days: -1, _leaked));

        Assert.True(file.Revokes(IdOf(_leaked)));
        Assert.Contains("expired", file.Problem);
    }

    // That is how cfssl prints a list.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void File_WithAListInBareBase64BesideOneInPem_IsRefused(bool isFirst)
    {
        string bare = OfOpenSsl[PemEncoding.Find(OfOpenSsl).Base64Data];
        File.WriteAllText(ListFile, isFirst ? $"{bare}\n{OfOpenSsl}" : $"{OfOpenSsl}\n{bare}");

        Assert.Contains("base64", RevocationFile.FindObstacle(ListFile));
    }

    [Fact]
    public void File_WithAListInDerAfterOneInPem_IsRefused()
    {
        File.WriteAllText(ListFile, OfOpenSsl + "\n");
        File.AppendAllBytes(ListFile, Convert.FromBase64String(OfOpenSsl[PemEncoding.Find(OfOpenSsl).Base64Data]));

        Assert.Contains("-inform DER", RevocationFile.FindObstacle(ListFile));
    }

    // cfssl 1.2 reorders the CA's name, and drops its email address.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void List_WithAnotherNameForItsCa_IsMatchedByKeyOrReported(bool hasKeyId)
    {
        using X509Certificate2 ca = X509CertificateLoader.LoadCertificateFromFile(_ca.CaFile);
        X509Extension[] keyId = [X509AuthorityKeyIdentifierExtension.CreateFromCertificate(ca, true, false)];

        RevocationFile file = Open(RevocationLists.With("CN=test, O=acme", _leaked, hasKeyId ? keyId : [], []));
        file.KnownCas = [ca];
        file.Reload();

        Assert.Equal(hasKeyId, file.Revokes(IdOf(_leaked, ca)));
        Assert.Equal(hasKeyId ? null : true, file.Problem?.Contains("matches no known CA"));
    }

    [Fact]
    public void List_OfAnUnknownCa_IsInForceAndReportedUntilItsCaIsAdded()
    {
        using X509Certificate2 ca = X509CertificateLoader.LoadCertificateFromFile(_ca.CaFile);
        List<X509Certificate2> known = [];
        RevocationFile file = Open(RevocationLists.Of(_ca, days: 7, _leaked));
        file.KnownCas = known;

        file.Reload();
        Assert.Contains("CN=test in --tls-crl matches no known CA", file.Problem);
        Assert.True(file.Revokes(IdOf(_leaked)));

        known.Add(ca);
        file.Reload();
        Assert.Null(file.Problem);
    }

    [Theory]
    [InlineData("2.5.29.27", true, false, true)] // deltaCRLIndicator
    [InlineData("2.5.29.29", true, true, true)] // certificateIssuer
    [InlineData("1.2.3.4", true, false, true)]
    [InlineData("1.2.3.4", false, false, false)]
    [InlineData("2.5.29.28", true, false, false)] // issuingDistributionPoint
    public void List_WithAnExtension_IsInForceAndReportedIfItIsUnsupported(
        string oid,
        bool isCritical,
        bool isOfEntry,
        bool isReported
    )
    {
        X509Extension[] extension = [new(oid, [0x30, 0], isCritical)];

        RevocationFile file = Open(
            RevocationLists.With("CN=test", _leaked, isOfEntry ? [] : extension, isOfEntry ? extension : [])
        );

        Assert.True(file.Revokes(IdOf(_leaked)));
        Assert.Equal(isReported ? true : null, file.Problem?.Contains("unsupported critical extension"));
    }

    [Fact]
    public void List_ExpiredBesideAFreshDelta_StillWarnsOfItsExpiry()
    {
        string delta = RevocationLists.With("CN=test", _leaked, [new("2.5.29.27", [2, 1, 1], critical: true)], []);

        RevocationFile file = Open(RevocationLists.Of(_ca, days: -1) + delta);

        Assert.Contains("expired", file.Problem);
        Assert.Contains("delta", file.Problem);
    }

    [Fact]
    public void Watch_ChainIsRevoked_ClosesOnlyItsOpenConnections()
    {
        RevocationFile file = Open(RevocationLists.Of(_ca, days: 7));
        List<string> closed = [];
        using IDisposable open = file.Watch(IdOf(_leaked), () => closed.Add("open"));
        using IDisposable innocent = file.Watch(IdOf(_ca.NodeFile), () => closed.Add("innocent"));
        file.Watch(IdOf(_leaked), () => closed.Add("ended")).Dispose();

        Replace(file, RevocationLists.Of(_ca, days: 7, _leaked));
        using IDisposable late = file.Watch(IdOf(_leaked), () => closed.Add("late"));

        Assert.Equal(["open", "late"], closed);
    }

    private static CertificateId[] IdOf(string file, params X509Certificate2[] cas)
    {
        using X509Certificate2 certificate = X509CertificateLoader.LoadCertificateFromFile(file);
        return [CertificateId.Of(certificate, cas)];
    }

    private RevocationFile Open(string text)
    {
        File.WriteAllText(ListFile, text);
        return new RevocationFile(ListFile, Supervisors.Strict(), NullLogger.Instance);
    }

    /// <param name="text">Null to delete the file.</param>
    private void Replace(RevocationFile file, string? text)
    {
        File.Delete(ListFile);
        if (text is not null)
        {
            File.WriteAllText(ListFile, text);
        }

        file.Reload();
    }
}
