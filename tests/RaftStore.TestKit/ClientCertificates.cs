using System.Net.Security;
using RaftStore.Contracts.Tls;
using RaftStore.Testing;

namespace RaftStore.TestKit;

internal static class ClientCertificates
{
    /// <summary>The TLS options of a client that trusts the CA, and presents a new certificate of a user.</summary>
    public static SslClientAuthenticationOptions ClientOptions(this RaftStoreTestCertificates ca, string user)
    {
        (string certificate, string key) = ca.Issue(user);
        return new SslClientAuthenticationOptions
        {
            ClientCertificateContext = SslStreamCertificateContext.Create(
                PemCertificate.Load(certificate, key),
                null,
                offline: true
            ),
            CertificateChainPolicy = ca.Policy,
        };
    }
}
