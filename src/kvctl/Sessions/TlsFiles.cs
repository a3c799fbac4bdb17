using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Cluster.Tls;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>How to check a server's certificate, and which one to show it.</summary>
internal static class TlsFiles
{
    /// <summary>Reads PEM files.</summary>
    /// <param name="names">What the user calls the three files, for messages.</param>
    /// <param name="authorities">Whose certificates to trust; null for those that the system trusts.</param>
    /// <param name="certificate">What to show the server; null for nothing.</param>
    /// <param name="key">The certificate's key.</param>
    /// <returns>Null if there are no files.</returns>
    /// <exception cref="UsageException">A file is missing, or is not what it should be.</exception>
    public static SslClientAuthenticationOptions? Read((string Authorities, string Certificate, string Key) names, string? authorities, string? certificate,
        string? key)
    {
        if (authorities is null && certificate is null && key is null)
        {
            return null;
        }

        SslClientAuthenticationOptions tls = new();
        if (authorities is not null)
        {
            X509Certificate2Collection trusted = Load(names.Authorities, authorities, () =>
            {
                X509Certificate2Collection read = [];
                read.ImportFromPemFile(authorities);
                return read.Count > 0 ? read : throw new CryptographicException("it holds no certificate");
            });
            tls.Trust(trusted);
        }

        if ((certificate is null) != (key is null))
        {
            throw new UsageException($"{names.Certificate} and {names.Key} belong together: give both");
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
            throw new UsageException($"{name} '{path}' cannot be read: {FileProblem.Of(path, e)}");
        }
        catch (CryptographicException e)
        {
            throw new UsageException($"{name} '{path}' cannot be used: {e.Message}");
        }
    }
}
