using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftStore.Client;

/// <summary>Builds TLS options from the files that <see cref="RaftStoreClientOptions"/> names.</summary>
internal static class PemFiles
{
    /// <returns>Null if there are no files.</returns>
    /// <exception cref="ArgumentException">A file is missing or invalid.</exception>
    public static SslClientAuthenticationOptions? Read(RaftStoreClientOptions options) => (options.CaFile ?? options.CertificateFile) is null ? null : new()
    {
        CertificateChainPolicy = options.CaFile is { } authorities ? Load($"CaFile '{authorities}'", () => Trust(authorities)) : null,
        ClientCertificateContext = options.CertificateFile is { } own
            ? Load($"CertificateFile '{own}' with KeyFile '{options.KeyFile ?? own}'", () => Identify(own, options.KeyFile)) : null,
    };

    private static X509ChainPolicy Trust(string path)
    {
        X509ChainPolicy policy = new()
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
        };
        policy.CustomTrustStore.ImportFromPemFile(path);
        return policy.CustomTrustStore.Count > 0 ? policy : throw new CryptographicException("It holds no certificate.");
    }

    private static SslStreamCertificateContext Identify(string path, string? keyPath)
    {
        X509Certificate2Collection chain = [];
        chain.ImportFromPemFile(path);
        X509Certificate2 own = X509Certificate2.CreateFromPemFile(path, keyPath);
        if (OperatingSystem.IsWindows())
        {
            // Windows' TLS stack cannot use a key that exists only in memory.
#if NET9_0_OR_GREATER
            own = X509CertificateLoader.LoadPkcs12(own.Export(X509ContentType.Pkcs12), password: null);
#else
            own = new X509Certificate2(own.Export(X509ContentType.Pkcs12));
#endif
        }

        return SslStreamCertificateContext.Create(own, [.. chain.Skip(1)], offline: true);
    }

    private static T Load<T>(string what, Func<T> load)
    {
        try
        {
            return load();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException or CryptographicException)
        {
            throw new ArgumentException($"{what} cannot be used: {e.Message}", e);
        }
    }
}
