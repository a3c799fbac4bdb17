using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Cluster.Tls;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>Builds TLS client options from PEM files.</summary>
internal static class TlsFiles
{
    /// <summary>Reads PEM files.</summary>
    /// <param name="names">The names of the options or environment variables that supplied the files, for error messages.</param>
    /// <param name="caFile">The CAs to trust; null for the system's trust store.</param>
    /// <param name="certificate">The client certificate; null for none.</param>
    /// <param name="key">The certificate's key.</param>
    /// <returns>Null if there are no files.</returns>
    /// <exception cref="UsageException">A file is missing or invalid.</exception>
    public static SslClientAuthenticationOptions? Read((string CaFile, string Certificate, string Key) names, string? caFile, string? certificate,
        string? key)
    {
        if (caFile is null && certificate is null && key is null)
        {
            return null;
        }

        SslClientAuthenticationOptions tls = new();
        if (caFile is not null)
        {
            X509Certificate2Collection trusted = Load(names.CaFile, caFile, () =>
            {
                X509Certificate2Collection read = [];
                read.ImportFromPemFile(caFile);
                return read.Count > 0 ? read : throw new CryptographicException("it holds no certificate");
            });
            tls.Trust(trusted);
        }

        if ((certificate is null) != (key is null))
        {
            throw new UsageException($"{names.Certificate} and {names.Key} must be given together");
        }

        if (certificate is not null)
        {
            tls.ClientCertificateContext = Load(names.Certificate, certificate, () =>
            {
                X509Certificate2Collection chain = [];
                chain.ImportFromPemFile(certificate);
                X509Certificate2 own = X509Certificate2.CreateFromPemFile(certificate, key);

                // Windows' TLS stack cannot use a key that exists only in memory.
                own = OperatingSystem.IsWindows() ? X509CertificateLoader.LoadPkcs12(own.Export(X509ContentType.Pkcs12), password: null) : own;
                return SslStreamCertificateContext.Create(own, [.. chain.Skip(1)], offline: true);
            });
        }

        return tls;
    }

    private static T Load<T>(string name, string path, Func<T> load)
    {
        try
        {
            return load();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new UsageException($"{name} '{path}' cannot be read: {FileErrors.Of(path, e)}");
        }
        catch (CryptographicException e)
        {
            throw new UsageException($"{name} '{path}' cannot be used: {e.Message}");
        }
    }
}
