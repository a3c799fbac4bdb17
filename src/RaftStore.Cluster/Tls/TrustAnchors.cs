using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace RaftStore.Cluster.Tls;

/// <summary>Trusts the CAs of a file, as etcd does: also an intermediate one without its root, which is what cert-manager and Vault often hand out.
/// .NET alone trusts only roots. Both programs use it.</summary>
public static class TrustAnchors
{
    /// <summary>A policy that builds chains up to these CAs, and fetches nothing.</summary>
    public static X509ChainPolicy PolicyFor(X509Certificate2Collection authorities)
    {
        X509ChainPolicy policy = new()
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,

            // Otherwise an attacker's certificate can name any URL for its issuer, and this process fetches that and waits.
            DisableCertificateDownloads = true,
        };
        policy.CustomTrustStore.AddRange(authorities);
        return policy;
    }

    /// <summary>Makes a client trust only these CAs.</summary>
    public static void Trust(this SslClientAuthenticationOptions options, X509Certificate2Collection authorities)
    {
        options.CertificateChainPolicy = PolicyFor(authorities);
        if (authorities.Any(authority => authority.Subject != authority.Issuer))
        {
            // Only for an intermediate CA: with a callback, an error no longer says what is wrong.
            options.RemoteCertificateValidationCallback = (_, _, chain, errors)
                => (errors & ~SslPolicyErrors.RemoteCertificateChainErrors) == SslPolicyErrors.None && FaultsOf(chain) == X509ChainStatusFlags.NoError;
        }
    }

    /// <summary>What is wrong with a chain that was built by <see cref="PolicyFor"/>. It may end with, or pass through, any of the CAs.</summary>
    public static X509ChainStatusFlags FaultsOf(X509Chain? chain)
    {
        const X509ChainStatusFlags Unknown = X509ChainStatusFlags.PartialChain | X509ChainStatusFlags.UntrustedRoot;
        X509ChainStatusFlags faults = chain?.ChainStatus.Aggregate(X509ChainStatusFlags.NoError, (all, one) => all | one.Status) ?? Unknown;
        return chain is not null && AnchorOf(chain) is not null ? faults & ~Unknown : faults | X509ChainStatusFlags.UntrustedRoot;
    }

    /// <summary>The last certificate of such a chain that is one of the CAs; null if none is.</summary>
    public static X509Certificate2? AnchorOf(X509Chain chain) => chain.ChainElements.Select(element => element.Certificate)
        .LastOrDefault(shown => chain.ChainPolicy.CustomTrustStore.Any(trusted => trusted.RawDataMemory.Span.SequenceEqual(shown.RawDataMemory.Span)));
}
