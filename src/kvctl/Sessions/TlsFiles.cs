using System.Net.Security;
using System.Security.Cryptography;
using RaftStore.Client;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>Loads TLS files with <see cref="PemFiles"/>, and reports failures as wrong usage.</summary>
internal static class TlsFiles
{
    /// <summary>Reads PEM files.</summary>
    /// <param name="caName">What error messages call <paramref name="caFile"/>.</param>
    /// <param name="caFile">The CAs to trust; null for the system's trust store.</param>
    /// <param name="certificate">The client certificate; null for none.</param>
    /// <param name="key">The certificate's key.</param>
    /// <returns>Null if there are no files.</returns>
    /// <exception cref="UsageException">A file is missing or invalid.</exception>
    public static SslClientAuthenticationOptions? Read(
        string caName,
        string? caFile,
        string? certificate = null,
        string? key = null
    )
    {
        if ((certificate is null) != (key is null))
        {
            throw new UsageException("--cert and --key must be given together");
        }

        return PemFiles.Read(
            caFile,
            certificate,
            key,
            (path, e) => Error(caName, path, e),
            (path, e) => Error(path == certificate ? "--cert" : "--key", path, e)
        );
    }

    private static UsageException Error(string name, string path, Exception failure) =>
        new(
            failure is CryptographicException
                ? $"{name} '{path}' cannot be used: {failure.Message}"
                : $"{name} '{path}' cannot be read: {FileErrors.Of(path, failure)}"
        );
}
