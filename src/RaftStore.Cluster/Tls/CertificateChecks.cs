using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Cluster.Settings;
using RaftStore.Contracts.Tls;

namespace RaftStore.Cluster.Tls;

/// <summary>
/// Validates this node's certificates as the other side of a connection would, and explains how to fix each error.
/// </summary>
internal static class CertificateChecks
{
    /// <summary>OpenSSL refuses shorter RSA keys at its usual security level.</summary>
    private const int MinRsaBits = 2048;

    /// <summary>P-256, P-384 and P-521: the curves of ECDSA in RFC 8446, section 4.2.3.</summary>
    private static readonly string?[] TlsCurves = ["1.2.840.10045.3.1.7", "1.3.132.0.34", "1.3.132.0.35"];

    /// <summary>RSA with MD5, RSA with SHA-1, and ECDSA with SHA-1 (RFC 3279, section 2.2).</summary>
    private static readonly string?[] WeakSignatures =
    [
        "1.2.840.113549.1.1.4",
        "1.2.840.113549.1.1.5",
        "1.2.840.10045.4.1",
    ];

    private static readonly Oid ServerAuth = new("1.3.6.1.5.5.7.3.1");
    private static readonly Oid ClientAuth = new("1.3.6.1.5.5.7.3.2");

    /// <summary>
    /// Requires a node's certificate to have both serverAuth and clientAuth. A user's certificate needs only the
    /// clientAuth key usage, and the certificate of the client port needs only serverAuth.
    /// </summary>
    public static X509ChainPolicy PeerPolicy(TlsCredentials credentials)
    {
        X509ChainPolicy policy = credentials.TrustOnlyAuthorities()!;
        policy.ApplicationPolicy.Add(ServerAuth);
        policy.ApplicationPolicy.Add(ClientAuth);
        return policy;
    }

    /// <summary>
    /// Whether a certificate is valid for the given host name or IP address. A wildcard in the certificate matches
    /// exactly one DNS label.
    /// </summary>
    public static bool Names(this X509Certificate2 certificate, string host) =>
        Uri.CheckHostName(host) != UriHostNameType.Unknown
        && certificate.MatchesHostname(host, allowWildcards: true, allowCommonName: false);

    /// <summary>
    /// Lists why other nodes would refuse these credentials. Each reason completes a sentence that begins with "The
    /// certificate". Expiry is checked elsewhere.
    /// </summary>
    public static IEnumerable<string> ForPeers(TlsCredentials credentials, ServerSettings settings)
    {
        X509Certificate2 own = credentials.Certificate.TargetCertificate;
        string host = HostPort.TryParse(settings.PeerAdvertise, out HostPort address) ? address.Host : settings.Name;
        return new[]
        {
            DescribePeerFaults(ChainFaults(credentials, PeerPolicy(credentials))),
            CheckKey(own),
            CheckIssuers(credentials),
            own.Names(settings.Name) || own.Names(host)
                ? null
                : $"names neither {settings.Name} nor {host}: add one to its subject alternative names",
        }.OfType<string>();
    }

    /// <summary>
    /// Lists why clients would refuse these credentials. Each reason, such as "is self-signed", completes a sentence
    /// that begins with "The certificate".
    /// </summary>
    /// <param name="current">
    /// The credentials in use; null at startup. Clients are assumed to trust the CA of the current certificate.
    /// </param>
    public static IEnumerable<string> ForClients(
        TlsCredentials credentials,
        TlsCredentials? current,
        ServerSettings settings
    )
    {
        X509Certificate2 own = credentials.Certificate.TargetCertificate;

        // A certificate without this extension may be used for anything.
        bool mayServe = own
            .Extensions.OfType<X509EnhancedKeyUsageExtension>()
            .All(usage => usage.EnhancedKeyUsages[ServerAuth.Value!] is not null);
        X509Certificate2? old = current?.Certificate.TargetCertificate;

        // The root CA that clients presumably trust. If another CA has issued the new certificate, clients need that
        // CA's certificate too.
        string? knownRoot = current?.Certificate.IntermediateCertificates.LastOrDefault()?.Issuer
            ?? current?.Authorities?.FirstOrDefault(authority => authority.Subject == old!.Issuer)?.Subject;
        bool lacksChain =
            knownRoot is not null
            && knownRoot != own.Issuer
            && credentials.Certificate.IntermediateCertificates.Count == 0
            && credentials.Authorities?.Any(authority => authority.Subject == own.Issuer) != true;
        bool becameSelfSigned = old is not null && old.Issuer != old.Subject && own.Issuer == own.Subject;
        string host = ClientUrl.TryParse(settings.Advertise, out ClientUrl url) ? url.Endpoint.Host : "";
        return new[]
        {
            mayServe ? null : "lacks the extended key usage serverAuth: ask for a server certificate",
            CheckKey(own),
            CheckIssuers(credentials),
            // This node does not know which CAs its clients trust, so an unknown CA is no fault.
            DescribeFaults(ChainFaults(credentials, TrustAnchors.PolicyFor([])) & ~TrustAnchors.UnknownCa),
            becameSelfSigned ? "is self-signed, unlike the one in use: if clients trust it, restart the node" : null,
            lacksChain
                ? $"comes without the certificate of {own.Issuer}: append that to the file; if clients trust it as a root, restart the node"
                : null,
            own.Names(host)
                ? null
                : $"does not name {host}, the host of --advertise: add that to its subject alternative names",
        }.OfType<string>();
    }

    /// <summary>
    /// Describes what is wrong with a node's certificate chain; null if nothing is wrong. The text completes a sentence
    /// that begins with "The certificate".
    /// </summary>
    public static string? DescribePeerFaults(X509ChainStatusFlags faults) =>
        faults switch
        {
            _ when faults.HasFlag(X509ChainStatusFlags.UntrustedRoot) =>
                "is not signed by a CA in --peer-tls-ca: add its CA there, or append the intermediate certificates to its file",
            _ when faults.HasFlag(X509ChainStatusFlags.NotValidForUsage) =>
                "lacks one of the extended key usages serverAuth and clientAuth: a node needs both, so ask for a certificate with both",
            _ => DescribeFaults(faults),
        };

    /// <summary>Like <see cref="DescribePeerFaults"/>, for a client's certificate.</summary>
    public static string? DescribeClientFaults(X509ChainStatusFlags faults) =>
        faults switch
        {
            _ when faults.HasFlag(X509ChainStatusFlags.UntrustedRoot) =>
                "is not signed by a CA in --tls-client-ca: add its CA there, or let the client send the intermediate certificates",
            _ when faults.HasFlag(X509ChainStatusFlags.NotValidForUsage) =>
                "lacks the extended key usage clientAuth: ask for a client certificate",
            _ => DescribeFaults(faults),
        };

    private static string? DescribeFaults(X509ChainStatusFlags faults) =>
        faults switch
        {
            X509ChainStatusFlags.NoError => null,
            X509ChainStatusFlags.Revoked => "or its CA is revoked in --tls-crl: ask for a new certificate",
            _ when faults.HasFlag(X509ChainStatusFlags.NotTimeValid) =>
                "or its CA has expired or is not valid yet: renew it, and check the clocks",
            _ => $"has an invalid chain ({faults}): ask its CA for another",
        };

    /// <summary>Validates this node's own chain, except for the dates of its first certificate.</summary>
    private static X509ChainStatusFlags ChainFaults(TlsCredentials credentials, X509ChainPolicy policy)
    {
        X509Certificate2 own = credentials.Certificate.TargetCertificate;
        using X509Chain chain = new() { ChainPolicy = policy };
        chain.ChainPolicy.ExtraStore.AddRange(credentials.Certificate.IntermediateCertificates.ToArray());
        chain.Build(own);
        X509ChainStatusFlags faults = TrustAnchors.FaultsOf(chain);
        return own.NotBefore > DateTime.Now || own.NotAfter < DateTime.Now
            ? faults & ~X509ChainStatusFlags.NotTimeValid
            : faults;
    }

    /// <summary>Finds weak signatures, and weak or expired intermediate CAs. Any of them fails a handshake.</summary>
    private static string? CheckIssuers(TlsCredentials credentials)
    {
        IEnumerable<X509Certificate2> issuers = credentials.Certificate.IntermediateCertificates;
        IEnumerable<X509Certificate2> chain = issuers.Append(credentials.Certificate.TargetCertificate);
        if (chain.Any(sent => WeakSignatures.Contains(sent.SignatureAlgorithm.Value)))
        {
            return "or its CA is signed with SHA-1 or MD5: ask for a signature with SHA-256";
        }

        if (issuers.Any(issuer => RsaBitsOf(issuer) is < MinRsaBits))
        {
            return $"has a CA whose RSA key is shorter than {MinRsaBits} bits: use another CA";
        }

        if (issuers.Any(issuer => issuer.NotAfter < DateTime.Now))
        {
            return DescribeFaults(X509ChainStatusFlags.NotTimeValid);
        }

        return null;
    }

    /// <returns>Null if the key is not an RSA key.</returns>
    private static int? RsaBitsOf(X509Certificate2 certificate)
    {
        using RSA? key = certificate.GetRSAPublicKey();
        return key?.KeySize;
    }

    /// <returns>Why TLS cannot use the certificate's key; null if it can.</returns>
    private static string? CheckKey(X509Certificate2 certificate)
    {
        int? bits = RsaBitsOf(certificate);
        using ECDsa? curveKey = certificate.GetECDsaPublicKey();
        if (bits is < MinRsaBits)
        {
            return $"has an RSA key of {bits} bits: use at least {MinRsaBits}";
        }

        if (bits is null)
        {
            string? curve = curveKey?.ExportParameters(includePrivateParameters: false).Curve.Oid?.Value;
            if (!TlsCurves.Contains(curve))
            {
                return "has a key that TLS 1.3 cannot use here: use RSA, or one of the curves P-256, P-384 and P-521";
            }
        }

        IEnumerable<X509KeyUsageExtension> usages = certificate.Extensions.OfType<X509KeyUsageExtension>();
        if (usages.Any(usage => !usage.KeyUsages.HasFlag(X509KeyUsageFlags.DigitalSignature)))
        {
            return "lacks the key usage digitalSignature, which TLS 1.3 requires: ask for a certificate with it";
        }

        return null;
    }
}
