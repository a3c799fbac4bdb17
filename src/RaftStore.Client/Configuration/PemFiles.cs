using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using RaftStore.Contracts.Tls;

namespace RaftStore.Client;

/// <summary>
/// Builds TLS options from PEM files, for the client and for kvctl, and builds new options when the files change. If a
/// changed file cannot be used, the last good content stays in use.
/// </summary>
/// <remarks>
/// Thread-safe. The files' contents are compared, because modification times are unreliable for symbolic links.
/// </remarks>
internal sealed class PemFiles
{
    /// <summary>
    /// How long the files are not read again while requests are being sent. An idle client reads nothing.
    /// </summary>
    private static readonly TimeSpan ReloadInterval = TimeSpan.FromSeconds(1);

    private readonly object _gate = new();
    private readonly Part<X509Certificate2Collection>? _authorities;
    private readonly Part<SslStreamCertificateContext>? _identity;
    private volatile SslClientAuthenticationOptions _current;
    private long _readAt = ClientRuntime.SystemClock.GetTimestamp();

    private PemFiles(Part<X509Certificate2Collection>? authorities, Part<SslStreamCertificateContext>? identity)
    {
        _authorities = authorities;
        _identity = identity;
        _current = Build();
    }

    /// <returns>Null if there are no files.</returns>
    /// <exception cref="ArgumentException">A file is missing or invalid.</exception>
    public static SslClientAuthenticationOptions? Read(RaftStoreClientOptions options) =>
        Read(
            options.CaFile,
            options.CertificateFile,
            options.KeyFile,
            (_, e) => new ArgumentException($"CaFile '{options.CaFile}' cannot be used: {e.Message}", e),
            (_, e) =>
                new ArgumentException(
                    $"CertificateFile '{options.CertificateFile}' with KeyFile '{options.KeyFile ?? options.CertificateFile}' cannot be used: {e.Message}",
                    e
                )
        );

    /// <param name="caFile">The CAs to trust; null for the system's trust store.</param>
    /// <param name="certificateFile">The client certificate, followed by its intermediate CAs; null for none.</param>
    /// <param name="keyFile">The certificate's key; null if it is in the certificate's file.</param>
    /// <param name="caError">Creates the exception to throw if the CAs cannot be loaded.</param>
    /// <param name="certificateError">
    /// Creates the exception to throw if the certificate or its key cannot be loaded. It gets the path of the file that
    /// cannot be read, or the certificate's path if both were read.
    /// </param>
    /// <returns>Null if there are no files.</returns>
    public static SslClientAuthenticationOptions? Read(
        string? caFile,
        string? certificateFile,
        string? keyFile,
        Func<string, Exception, Exception> caError,
        Func<string, Exception, Exception> certificateError
    )
    {
        if (caFile is null && certificateFile is null)
        {
            return null;
        }

        Part<X509Certificate2Collection>? authorities = caFile is null
            ? null
            : new([caFile], (texts, _) => Certificates(texts[0]), caError);
        Part<SslStreamCertificateContext>? identity = certificateFile is null
            ? null
            : new([certificateFile, keyFile ?? certificateFile], ParseIdentity, certificateError);
        return new PemFiles(authorities, identity)._current;
    }

    /// <summary>The files from which <c>Read</c> has built the options; null for any other options.</summary>
    public static PemFiles? Of(SslClientAuthenticationOptions? tls) => (tls as LoadedOptions)?.Files;

    /// <summary>The options for a new connection. The result is the same object until a file changes.</summary>
    public SslClientAuthenticationOptions Current(ILogger log)
    {
        long readAt = Volatile.Read(ref _readAt);
        TimeProvider clock = ClientRuntime.SystemClock;
        if (
            clock.GetElapsedTime(readAt) >= ReloadInterval
            && Interlocked.CompareExchange(ref _readAt, clock.GetTimestamp(), readAt) == readAt
        )
        {
            Reload(log);
        }

        return _current;
    }

    /// <summary>Reads the files now.</summary>
    /// <returns>Whether the options have changed.</returns>
    public bool Reload(ILogger log)
    {
        lock (_gate)
        {
            bool hasChanged = _authorities?.Reload(log) == true;
            hasChanged |= _identity?.Reload(log) == true;
            if (hasChanged)
            {
                _current = Build();
            }

            return hasChanged;
        }
    }

    /// <summary>
    /// Says that a certificate has expired or is not valid yet, as a phrase that follows its name; null if it is valid
    /// now.
    /// </summary>
    public static string? DescribeDates(X509Certificate2 certificate)
    {
        DateTime now = ClientRuntime.SystemClock.GetUtcNow().UtcDateTime;
        DateTime from = certificate.NotBefore.ToUniversalTime();
        DateTime until = certificate.NotAfter.ToUniversalTime();
        if (now > until)
        {
            return FormattableString.Invariant($"expired at {until:u}");
        }

        if (now < from)
        {
            return FormattableString.Invariant($"is not valid until {from:u}");
        }

        return null;
    }

    private static X509Certificate2Collection Certificates(string text)
    {
        X509Certificate2Collection certificates = [];
        certificates.ImportFromPem(text);
        if (certificates.Count == 0)
        {
            throw new CryptographicException("it holds no certificate");
        }

        if (text.AsSpan().Count("-----BEGIN CERTIFICATE-----") > certificates.Count)
        {
            throw new CryptographicException("it holds an incomplete certificate");
        }

        return certificates;
    }

    /// <summary>Parses the client certificate. One that is not valid now never replaces one that is.</summary>
    /// <param name="texts">The contents of the certificate file, and of the key file.</param>
    /// <param name="inUse">The current certificate; null at the first read.</param>
    private static SslStreamCertificateContext ParseIdentity(string[] texts, SslStreamCertificateContext? inUse)
    {
        X509Certificate2Collection chain = Certificates(texts[0]);
        X509Certificate2 own = PemCertificate.Load(texts[0], texts[1]);
        if (inUse is not null && DescribeDates(inUse.TargetCertificate) is null && DescribeDates(own) is { } dates)
        {
            throw new CryptographicException($"the new certificate {dates}");
        }

        return SslStreamCertificateContext.Create(own, [.. chain.Skip(1)], offline: true);
    }

    private static bool IsBadFile(Exception e) =>
        e is IOException or UnauthorizedAccessException or ArgumentException or CryptographicException;

    private LoadedOptions Build()
    {
        // A resumed session would keep the identity of the certificate that it began with.
        LoadedOptions tls = new(this)
        {
            ClientCertificateContext = _identity?.Value,
            AllowTlsResume = _identity is null,
        };
        if (_authorities is not null)
        {
            tls.Trust(_authorities.Value);
        }

        return tls;
    }

    private sealed class LoadedOptions(PemFiles files) : SslClientAuthenticationOptions
    {
        public PemFiles Files => files;
    }

    /// <summary>
    /// The CAs, or the certificate with its key. A bad file of one part does not hold back the other part.
    /// </summary>
    private sealed class Part<T>
        where T : class
    {
        private readonly string[] _paths;
        private readonly Func<string[], T?, T> _parse;
        private string[] _texts;
        private string? _loggedError;

        /// <param name="parse">Gets the files' contents, and the value in use.</param>
        public Part(string[] paths, Func<string[], T?, T> parse, Func<string, Exception, Exception> error)
        {
            _paths = paths;
            _parse = parse;
            _texts = Array.ConvertAll(paths, path => Load(path, () => File.ReadAllText(path)));
            Value = Load(paths[0], () => parse(_texts, null));

            TResult Load<TResult>(string path, Func<TResult> step)
            {
                try
                {
                    return step();
                }
                catch (Exception e) when (IsBadFile(e))
                {
                    throw error(path, e);
                }
            }
        }

        public T Value { get; private set; }

        public bool Reload(ILogger log)
        {
            try
            {
                string[] texts = Array.ConvertAll(_paths, File.ReadAllText);
                bool hasChanged = !texts.SequenceEqual(_texts);
                if (hasChanged)
                {
                    Value = _parse(texts, Value);
                    _texts = texts;
                    ClientLog.Reloaded(log, _paths[0]);
                }

                _loggedError = null;
                return hasChanged;
            }
            catch (Exception e) when (IsBadFile(e))
            {
                if (e.Message != _loggedError)
                {
                    _loggedError = e.Message;
                    ClientLog.ReloadFailed(log, string.Join(" and ", _paths.Distinct()), _loggedError);
                }

                return false;
            }
        }
    }
}
