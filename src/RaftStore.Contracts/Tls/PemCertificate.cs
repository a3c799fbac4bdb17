using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftStore.Contracts.Tls;

/// <summary>Loads a certificate with its private key, in a form that TLS can use on every system.</summary>
public static class PemCertificate
{
    /// <summary>Parses the first certificate of a PEM text, and its unencrypted key.</summary>
    /// <exception cref="CryptographicException">A text is malformed, or the key is not the certificate's.</exception>
    /// <exception cref="ArgumentException">The key is not the certificate's.</exception>
    public static X509Certificate2 Load(string certificate, string key)
    {
        X509Certificate2 inMemory = X509Certificate2.CreateFromPem(certificate, key);
        if (!OperatingSystem.IsWindows())
        {
            return inMemory;
        }

        // Windows' TLS stack cannot use a key that exists only in memory (dotnet/runtime issue 23749). Loading PKCS #12
        // puts the key into the user's key store, until the certificate is disposed of or collected.
        using (inMemory)
        {
            return X509CertificateLoader.LoadPkcs12(inMemory.Export(X509ContentType.Pkcs12), password: null);
        }
    }
}
