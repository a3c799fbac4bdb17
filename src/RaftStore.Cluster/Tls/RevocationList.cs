using System.Formats.Asn1;
using System.Numerics;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.RegularExpressions;

namespace RaftStore.Cluster.Tls;

/// <summary>What a revocation list knows a certificate by. A serial number is unique only within one issuer.</summary>
/// <param name="IssuerNames">
/// The issuer's distinguished name and key identifier. Either identifies it, because cfssl rewrites the name in a list.
/// </param>
internal readonly record struct CertificateId(string[] IssuerNames, BigInteger Serial)
{
    /// <param name="cas">The CAs among which its issuer may be.</param>
    public static CertificateId Of(X509Certificate2 certificate, IEnumerable<X509Certificate2> cas) =>
        new(
            [certificate.Issuer, .. cas.Where(ca => ca.Subject == certificate.Issuer).SelectMany(KeyIdsOf)],
            new BigInteger(certificate.SerialNumberBytes.Span, isBigEndian: true)
        );

    /// <summary>The ids of a certificate and of all its CAs.</summary>
    public static CertificateId[] AllOf(X509Chain chain)
    {
        var certificates = chain.ChainElements.Select(element => element.Certificate);
        return [.. certificates.Select(certificate => Of(certificate, certificates))];
    }

    /// <summary>A CA's subject key identifier in hexadecimal, if it has one.</summary>
    public static IEnumerable<string> KeyIdsOf(X509Certificate2 ca) =>
        ca.Extensions.OfType<X509SubjectKeyIdentifierExtension>().Select(id => id.SubjectKeyIdentifier!);
}

/// <summary>The certificates that one CA has revoked (RFC 5280, section 5).</summary>
/// <remarks>
/// .NET builds such lists, but has no public way to read their fields. The signature is not checked, because the file
/// is trusted as the CA files are.
/// </remarks>
/// <param name="Issuer">The CA's distinguished name.</param>
/// <param name="NextUpdate">When the list expires, in UTC.</param>
/// <param name="IssuerNames">That name, and the list's authority key identifiers in hexadecimal.</param>
/// <param name="IsSupported">
/// False if it has a critical extension that we do not know, as delta lists and indirect lists have.
/// </param>
internal sealed record RevocationList(
    string Issuer,
    DateTime NextUpdate,
    IReadOnlySet<BigInteger> Serials,
    HashSet<string> IssuerNames,
    bool IsSupported
)
{
    private const string Label = "X509 CRL";
    private const string AuthorityKeyOid = "2.5.29.35";

    /// <summary>This critical extension only says which certificates a list covers.</summary>
    private const string DistributionPointOid = "2.5.29.28";

    /// <summary>Reads the lists in a PEM text. Several lists of one CA are merged.</summary>
    /// <exception cref="CryptographicException">There is no list, or one is incomplete or malformed.</exception>
    public static RevocationList[] ReadAll(string pem)
    {
        List<RevocationList> lists = [];
        ReadOnlySpan<char> rest = pem;
        string outside = "";
        while (PemEncoding.TryFind(rest, out PemFields fields))
        {
            outside += rest[..fields.Location.Start].ToString();
            if (rest[fields.Label] is Label)
            {
                lists.Add(Decode(Convert.FromBase64String(rest[fields.Base64Data].ToString())));
            }

            rest = rest[fields.Location.End..];
        }

        // A broken block, or a list with another label, would be skipped along with its revocations.
        int blocks = pem.AsSpan().Count("-BEGIN ") - pem.AsSpan().Count("-BEGIN CERTIFICATE");
        if (lists.Count != blocks || rest.Contains("-----", StringComparison.Ordinal))
        {
            throw new CryptographicException($"A list in it is incomplete, or is no {Label}");
        }

        // TryFind also skips a list in DER, which has the tag of an object identifier, and one in bare base64, as cfssl
        // prints it. Comments and OpenSSL's descriptions have neither.
        if (lists.Count == 0 || Regex.IsMatch(outside + rest.ToString(), @"\x06|MI[\w+/]{60}"))
        {
            throw new CryptographicException(
                "It must hold lists in PEM format. Convert one in DER with 'openssl crl -inform DER -in FILE', and decode one in base64 first"
            );
        }

        return
        [
            .. lists
                .GroupBy(list => list.Issuer)
                .Select(same => new RevocationList(
                    same.Key,
                    // A delta list does not renew its base.
                    same.Max(list => (list.IsSupported, list.NextUpdate)).NextUpdate,
                    same.SelectMany(list => list.Serials).ToHashSet(),
                    [.. same.SelectMany(list => list.IssuerNames)],
                    same.All(list => list.IsSupported)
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
        HashSet<string> names = [issuer.Name];
        bool isSupported = true;
        if (IsNext(content, Asn1Tag.Sequence))
        {
            AsnReader entries = content.ReadSequence();
            while (entries.HasData)
            {
                AsnReader entry = entries.ReadSequence();
                serials.Add(entry.ReadInteger());

                // Skip the date of the revocation.
                entry.ReadEncodedValue();
                ReadExtensions(entry);
            }
        }

        if (content.HasData)
        {
            ReadExtensions(content.ReadSequence(content.PeekTag()));
        }

        return new RevocationList(issuer.Name, nextUpdate, serials, names, isSupported);

        void ReadExtensions(AsnReader rest)
        {
            AsnReader extensions = rest.HasData ? rest.ReadSequence() : rest;
            while (extensions.HasData)
            {
                AsnReader extension = extensions.ReadSequence();
                string oid = extension.ReadObjectIdentifier();
                bool isCritical = IsNext(extension, Asn1Tag.Boolean) && extension.ReadBoolean();
                isSupported &= !isCritical || oid == DistributionPointOid;
                if (
                    oid == AuthorityKeyOid
                    && new X509AuthorityKeyIdentifierExtension(extension.ReadOctetString()).KeyIdentifier is { } key
                )
                {
                    names.Add(Convert.ToHexString(key.Span));
                }
            }
        }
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
