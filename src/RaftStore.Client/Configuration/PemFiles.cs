using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Contracts.Tls;

namespace RaftStore.Client;

/// <summary>Builds TLS options from PEM files, for the client and for kvctl.</summary>
internal static class PemFiles
{
    /// <returns>Null if there are no files.</returns>
    /// <exception cref="ArgumentException">A file is missing or invalid.</exception>
    public static SslClientAuthenticationOptions? Read(RaftStoreClientOptions options) => Read(options.CaFile, options.CertificateFile, options.KeyFile,
        e => new ArgumentException($"CaFile '{options.CaFile}' cannot be used: {e.Message}", e),
        e => new ArgumentException(
            $"CertificateFile '{options.CertificateFile}' with KeyFile '{options.KeyFile ?? options.CertificateFile}' cannot be used: {e.Message}", e));

    /// <param name="caFile">The CAs to trust; null for the system's trust store.</param>
    /// <param name="certificateFile">The client certificate, followed by its intermediate CAs; null for none.</param>
    /// <param name="keyFile">The certificate's key; null if it is in the certificate's file.</param>
    /// <param name="caError">Creates the exception to throw if the CAs cannot be loaded.</param>
    /// <param name="certificateError">Creates the exception to throw if the certificate or its key cannot be loaded.</param>
    /// <returns>Null if there are no files.</returns>
    public static SslClientAuthenticationOptions? Read(string? caFile, string? certificateFile, string? keyFile, Func<Exception, Exception> caError,
        Func<Exception, Exception> certificateError)
    {
        if ((caFile ?? certificateFile) is null)
        {
            return null;
        }

        SslClientAuthenticationOptions tls = new();
        if (caFile is not null)
        {
            tls.Trust(Load(() => Authorities(caFile), caError));
        }

        tls.ClientCertificateContext = certificateFile is null ? null : Load(() => Identify(certificateFile, keyFile), certificateError);
        return tls;
    }

    private static X509Certificate2Collection Authorities(string path)
    {
        X509Certificate2Collection authorities = [];
        authorities.ImportFromPemFile(path);
        return authorities.Count > 0 ? authorities : throw new CryptographicException("it holds no certificate");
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

    private static T Load<T>(Func<T> load, Func<Exception, Exception> error)
    {
        try
        {
            return load();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException or CryptographicException)
        {
            throw error(e);
        }
    }
}
