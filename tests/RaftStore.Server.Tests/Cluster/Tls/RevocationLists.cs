using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Testing;

namespace RaftStore.Cluster.Tests.Tls;

/// <summary>Writes revocation lists for tests.</summary>
internal static class RevocationLists
{
    /// <summary>A CA's list in PEM. It is signed with a key of its own, because nodes check no signature.</summary>
    /// <param name="days">When it expires, counted from now.</param>
    /// <param name="revoked">The files of the certificates whose serial numbers it has.</param>
    public static string Of(RaftStoreTestCertificates ca, int days, params string[] revoked)
    {
        CertificateRevocationListBuilder list = new();
        foreach (string file in revoked)
        {
            using X509Certificate2 certificate = X509CertificateLoader.LoadCertificateFromFile(file);
            list.AddEntry(certificate, reason: X509RevocationReason.KeyCompromise);
        }

        using X509Certificate2 issuer = X509CertificateLoader.LoadCertificateFromFile(ca.CaFile);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        byte[] der = list.Build(
            issuer.SubjectName,
            X509SignatureGenerator.CreateForECDsa(key),
            crlNumber: 1,
            nextUpdate: DateTimeOffset.UtcNow.AddDays(days),
            HashAlgorithmName.SHA256,
            X509AuthorityKeyIdentifierExtension.CreateFromCertificate(issuer, true, false),
            thisUpdate: DateTimeOffset.UtcNow.AddDays(-100)
        );
        return PemEncoding.WriteString("X509 CRL", der) + "\n";
    }

    /// <summary>An unsigned list in PEM that revokes one certificate, with any name and extensions.</summary>
    public static string With(string issuer, string revoked, X509Extension[] ofList, X509Extension[] ofEntry)
    {
        using X509Certificate2 certificate = X509CertificateLoader.LoadCertificateFromFile(revoked);
        AsnWriter der = new(AsnEncodingRules.DER);
        using (der.PushSequence())
        using (der.PushSequence())
        {
            der.WriteInteger(1);
            der.PushSequence().Dispose();
            der.WriteEncodedValue(new X500DistinguishedName(issuer).RawData);
            der.WriteUtcTime(DateTimeOffset.UtcNow);
            der.WriteUtcTime(DateTimeOffset.UtcNow.AddDays(7));
            using (der.PushSequence())
            using (der.PushSequence())
            {
                der.WriteInteger(certificate.SerialNumberBytes.Span);
                der.WriteUtcTime(DateTimeOffset.UtcNow);
                Write(der, ofEntry);
            }

            using (der.PushSequence(new Asn1Tag(TagClass.ContextSpecific, 0)))
            {
                Write(der, ofList);
            }
        }

        return PemEncoding.WriteString("X509 CRL", der.Encode()) + "\n";
    }

    private static void Write(AsnWriter der, X509Extension[] extensions)
    {
        using AsnWriter.Scope all = der.PushSequence();
        foreach (X509Extension extension in extensions)
        {
            using AsnWriter.Scope one = der.PushSequence();
            der.WriteObjectIdentifier(extension.Oid!.Value!);
            if (extension.Critical)
            {
                der.WriteBoolean(true);
            }

            der.WriteOctetString(extension.RawData);
        }
    }
}
