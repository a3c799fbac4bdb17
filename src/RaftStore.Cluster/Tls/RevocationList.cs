using System.Formats.Asn1;
using System.Numerics;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftStore.Cluster.Tls;

/// <summary>What a revocation list knows a certificate by. A serial number is unique only within one issuer.</summary>
internal readonly record struct CertificateId(string Issuer, BigInteger Serial)
{
    public static CertificateId Of(X509Certificate2 certificate) =>
        new(certificate.IssuerName.Name, new BigInteger(certificate.SerialNumberBytes.Span, isBigEndian: true));

    /// <summary>The ids of a certificate and of all its CAs.</summary>
    public static CertificateId[] AllOf(X509Chain chain) =>
        [.. chain.ChainElements.Select(element => Of(element.Certificate))];
}

/// <summary>The certificates that one CA has revoked (RFC 5280, section 5).</summary>
/// <remarks>
/// .NET builds such lists, but has no public way to read their fields. The signature is not checked, because the file
/// is trusted as the CA files are.
/// </remarks>
/// <param name="Issuer">The CA's distinguished name.</param>
/// <param name="NextUpdate">When the list expires, in UTC.</param>
internal sealed record RevocationList(string Issuer, DateTime NextUpdate, IReadOnlySet<BigInteger> Serials)
{
    private const string Label = "X509 CRL";

    /// <summary>Reads the lists in a PEM text. Several lists of one CA are merged.</summary>
    /// <exception cref="CryptographicException">There is no list, or one is incomplete or malformed.</exception>
    public static RevocationList[] ReadAll(string pem)
    {
        List<RevocationList> lists = [];
        ReadOnlySpan<char> rest = pem;
        while (PemEncoding.TryFind(rest, out PemFields fields))
        {
            if (rest[fields.Label] is Label)
            {
                lists.Add(Decode(Convert.FromBase64String(rest[fields.Base64Data].ToString())));
            }

            rest = rest[fields.Location.End..];
        }

        // TryFind skips a broken block, which would take back that list's revocations.
        if (lists.Count != pem.AsSpan().Count($"BEGIN {Label}") || rest.Contains("-----", StringComparison.Ordinal))
        {
            throw new CryptographicException("A list in it is incomplete");
        }

        if (lists.Count == 0)
        {
            throw new CryptographicException(
                "It holds no list in PEM format. Convert one in DER with 'openssl crl -inform DER -in FILE'"
            );
        }

        return
        [
            .. lists
                .GroupBy(list => list.Issuer)
                .Select(same => new RevocationList(
                    same.Key,
                    same.Max(list => list.NextUpdate),
                    same.SelectMany(list => list.Serials).ToHashSet()
                )),
        ];
    }

    private static RevocationList Decode(byte[] der)
    {
        try
        {
            return ReadContent(new AsnReader(der, AsnEncodingRules.DER).ReadSequence().ReadSequence());
        }
        catch (AsnContentException malformed)
        {
            throw new CryptographicException("A list in it is malformed", malformed);
        }
    }

    /// <summary>Reads the structure TBSCertList.</summary>
    private static RevocationList ReadContent(AsnReader content)
    {
        // Skip the optional version, and the signature's algorithm.
        if (IsNext(content, Asn1Tag.Integer))
        {
            content.ReadInteger();
        }

        content.ReadSequence();
        X500DistinguishedName issuer = new(content.ReadEncodedValue().Span);

        // Skip thisUpdate. A list without nextUpdate never expires.
        ReadTime(content);
        DateTime nextUpdate = ReadTime(content) ?? DateTime.MaxValue;
        HashSet<BigInteger> serials = [];
        if (IsNext(content, Asn1Tag.Sequence))
        {
            AsnReader entries = content.ReadSequence();
            while (entries.HasData)
            {
                serials.Add(entries.ReadSequence().ReadInteger());
            }
        }

        return new RevocationList(issuer.Name, nextUpdate, serials);
    }

    /// <returns>Null if the next value is not a time.</returns>
    private static DateTime? ReadTime(AsnReader reader)
    {
        if (IsNext(reader, Asn1Tag.UtcTime))
        {
            return reader.ReadUtcTime().UtcDateTime;
        }

        return IsNext(reader, Asn1Tag.GeneralizedTime) ? reader.ReadGeneralizedTime().UtcDateTime : null;
    }

    private static bool IsNext(AsnReader reader, Asn1Tag tag) => reader.HasData && reader.PeekTag() == tag;
}
