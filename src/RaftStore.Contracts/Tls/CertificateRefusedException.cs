using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;

namespace RaftStore.Contracts.Tls;

/// <summary>Why a client has refused a server's certificate. .NET's own exception says that only in its text.</summary>
public sealed class CertificateRefusedException(SslPolicyErrors errors, X509ChainStatusFlags faults)
    : AuthenticationException(
        $"The remote certificate is invalid: {(faults == X509ChainStatusFlags.NoError ? errors : faults)}"
    )
{
    /// <summary>True if the certificate does not name the server's host.</summary>
    public bool IsForAnotherHost => errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch);

    /// <summary>True if a certificate of the chain has expired, or is not valid yet.</summary>
    public bool IsExpired => faults.HasFlag(X509ChainStatusFlags.NotTimeValid);

    /// <summary>True if the chain leads to no trusted CA.</summary>
    public bool HasUnknownCa => (faults & TrustAnchors.UnknownCa) != 0;
}
