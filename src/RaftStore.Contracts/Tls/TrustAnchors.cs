using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace RaftStore.Contracts.Tls;

/// <summary>
/// Trusts every CA in a file, as etcd does. An intermediate CA is trusted even without its root, because cert-manager
/// and Vault often omit the root. By default .NET trusts only roots. The server and its clients share this rule.
/// </summary>
public static class TrustAnchors
{
    /// <summary>The errors of a chain that leads to no trusted CA.</summary>
    public const X509ChainStatusFlags UnknownCa =
        X509ChainStatusFlags.PartialChain | X509ChainStatusFlags.UntrustedRoot;

    /// <summary>A policy that builds chains up to these CAs, and never downloads certificates.</summary>
    public static X509ChainPolicy PolicyFor(X509Certificate2Collection authorities)
    {
        X509ChainPolicy policy = new()
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,

            // Never download issuer certificates: an attacker's certificate could make this process fetch any URL and
            // wait for it.
            DisableCertificateDownloads = true,
        };
        policy.CustomTrustStore.AddRange(authorities);
        return policy;
    }

    /// <summary>Makes a client trust only these CAs.</summary>
    public static void Trust(this SslClientAuthenticationOptions options, X509Certificate2Collection authorities)
    {
        options.CertificateChainPolicy = PolicyFor(authorities);
        options.RemoteCertificateValidationCallback = (_, _, chain, errors) =>
        {
            X509ChainStatusFlags faults = FaultsOf(chain);
            return
                (errors & ~SslPolicyErrors.RemoteCertificateChainErrors) == 0 && faults == X509ChainStatusFlags.NoError
                ? true
                : throw new CertificateRefusedException(errors, faults);
        };
    }

    /// <summary>
    /// Makes a client that has no callback throw <see cref="CertificateRefusedException"/>. It accepts the same as
    /// before.
    /// </summary>
    /// <returns>The client's callback.</returns>
    public static RemoteCertificateValidationCallback ExplainRefusals(this SslClientAuthenticationOptions options) =>
        options.RemoteCertificateValidationCallback ??= (_, _, chain, errors) =>
            errors == SslPolicyErrors.None ? true : throw new CertificateRefusedException(errors, StatusOf(chain));

    /// <summary>
    /// The validation errors of a chain built with <see cref="PolicyFor"/>. A trusted CA may be either the root of the
    /// chain or an intermediate.
    /// </summary>
    public static X509ChainStatusFlags FaultsOf(X509Chain? chain)
    {
        X509ChainStatusFlags faults = StatusOf(chain);
        return chain is not null && AnchorOf(chain) is not null
            ? faults & ~UnknownCa
            : faults | X509ChainStatusFlags.UntrustedRoot;
    }

    /// <summary>The last certificate in the chain that is a trusted CA; null if there is none.</summary>
    public static X509Certificate2? AnchorOf(X509Chain chain) =>
        chain
            .ChainElements.Select(element => element.Certificate)
            .LastOrDefault(shown =>
                chain.ChainPolicy.CustomTrustStore.Any(trusted =>
                    trusted.RawDataMemory.Span.SequenceEqual(shown.RawDataMemory.Span)
                )
            );

    private static X509ChainStatusFlags StatusOf(X509Chain? chain) =>
        chain?.ChainStatus.Aggregate(X509ChainStatusFlags.NoError, (all, one) => all | one.Status) ?? UnknownCa;
}
