using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Contracts.Tls;

namespace RaftStore.Cluster.Tls;

/// <summary>A certificate with its key and chain, and the CAs that validate the other side's certificate.</summary>
/// <param name="Certificate">The certificate that this side presents.</param>
/// <param name="Authorities">The trusted CAs; null if this side does not ask for certificates.</param>
internal sealed record TlsCredentials(SslStreamCertificateContext Certificate, X509Certificate2Collection? Authorities)
{
    private const string RsaOid = "1.2.840.113549.1.1.1";
    private const string EllipticCurveOid = "1.2.840.10045.2.1";

    /// <summary>The longest warning before an expiry.</summary>
    private static readonly TimeSpan MaxNotice = TimeSpan.FromDays(30);

    public DateTime NotAfter => Certificate.TargetCertificate.NotAfter.ToUniversalTime();

    /// <summary>
    /// The time at which any CA in the certificate's chain has expired, or all trusted CAs have expired, whichever
    /// comes first. Null if the files hold no CA.
    /// </summary>
    public DateTime? CaNotAfter => CaValidity?.NotAfter;

    /// <summary>The earlier of <see cref="NotAfter"/> and <see cref="CaNotAfter"/>.</summary>
    public DateTime FirstExpiry => CaNotAfter is { } ca && ca < NotAfter ? ca : NotAfter;

    /// <summary>The certificate's intermediate CAs, and the trusted CAs.</summary>
    public IEnumerable<X509Certificate2> Cas => Certificate.IntermediateCertificates.Concat(Authorities ?? []);

    private Validity? CaValidity { get; init; }

    /// <summary>Reads the credentials from the text of PEM files.</summary>
    /// <exception cref="CryptographicException">
    /// A certificate or key is missing or unsupported, or the key does not match the certificate.
    /// </exception>
    public static TlsCredentials Read(string certificate, string key, string? authorities)
    {
        X509Certificate2Collection chain = [];
        chain.ImportFromPem(certificate);
        if (chain is [var first, ..] && first.GetKeyAlgorithm() is not (RsaOid or EllipticCurveOid))
        {
            throw new CryptographicException(
                "Its type of key is not supported: use RSA or ECDSA, not Ed25519 or RSA-PSS"
            );
        }

        if (key.Contains("BEGIN ENCRYPTED") || key.Contains(",ENCRYPTED"))
        {
            throw new CryptographicException("Its key is encrypted: remove the password with 'openssl pkey'");
        }

        X509Certificate2 own = PemCertificate.Load(certificate, key);
        X509Certificate2Collection? trusted = null;
        if (authorities is not null)
        {
            trusted = [];
            trusted.ImportFromPem(authorities);
            if (trusted.Count == 0)
            {
                throw new CryptographicException("The CA file holds no certificate in PEM format");
            }
        }

        return new TlsCredentials(SslStreamCertificateContext.Create(own, [.. chain.Skip(1)], offline: true), trusted)
        {
            CaValidity = FindFirstExpiringCa(own, chain, trusted ?? []),
        };
    }

    /// <summary>
    /// Accepts only certificates that one of the CAs has signed; see <see cref="TrustAnchors.FaultsOf"/>.
    /// </summary>
    public X509ChainPolicy? TrustOnlyAuthorities() => Authorities is null ? null : TrustAnchors.PolicyFor(Authorities);

    /// <summary>Warns of the first expiry that is near, or of a certificate that is not valid yet.</summary>
    /// <param name="purpose">"clients" or "nodes".</param>
    /// <param name="now">The time in UTC.</param>
    /// <returns>A sentence without its full stop; null if no expiry is near.</returns>
    public string? DescribeExpiry(string purpose, DateTime now)
    {
        Validity own = Validity.Of(Certificate.TargetCertificate);
        if (now < own.NotBefore)
        {
            return $"The certificate for {purpose} is not valid until {own.NotBefore:u}, according to this machine's clock";
        }

        // If both the CA and the certificate are about to expire, name the one that expires first.
        if (CaValidity is { } ca && ca.IsEnding(now) && (ca.NotAfter <= own.NotAfter || !own.IsEnding(now)))
        {
            return $"The CA for {purpose} {ca.DescribeEnd(now)}";
        }

        return own.IsEnding(now) ? $"The certificate for {purpose} {own.DescribeEnd(now)}" : null;
    }

    /// <remarks>
    /// Of the trusted CAs, only the one that expires last is considered, because the others may be left over from a CA
    /// rotation. In the certificate's own chain, the expiry of every CA is considered.
    /// </remarks>
    private static Validity? FindFirstExpiringCa(
        X509Certificate2 own,
        X509Certificate2Collection intermediates,
        X509Certificate2Collection trusted
    )
    {
        using X509Chain chain = new() { ChainPolicy = TrustAnchors.PolicyFor(trusted) };
        chain.ChainPolicy.ExtraStore.AddRange(intermediates);
        chain.Build(own);
        List<Validity> needed = [.. chain.ChainElements.Skip(1).Select(element => Validity.Of(element.Certificate))];
        if (trusted.Count > 0)
        {
            needed.Add(trusted.Select(Validity.Of).MaxBy(validity => validity.NotAfter)!);
        }

        return needed.MinBy(validity => validity.NotAfter);
    }

    /// <summary>The period in which a certificate is valid, in UTC.</summary>
    private sealed record Validity(DateTime NotBefore, DateTime NotAfter)
    {
        public static Validity Of(X509Certificate2 certificate) =>
            new(certificate.NotBefore.ToUniversalTime(), certificate.NotAfter.ToUniversalTime());

        /// <summary>
        /// True in the last fifth of the period, but for at most <see cref="MaxNotice"/>. By default, cert-manager
        /// renews a certificate when a third is left, so a warning means that a renewal was missed.
        /// </summary>
        public bool IsEnding(DateTime now) => NotAfter - now < MaxNotice && NotAfter - now < (NotAfter - NotBefore) / 5;

        public string DescribeEnd(DateTime now) => $"{(now < NotAfter ? "expires" : "expired")} at {NotAfter:u}";
    }
}
