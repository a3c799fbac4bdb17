using System.Security.Cryptography;
using RaftStore.Cluster.Settings;

namespace RaftStore.Cluster.Tls;

/// <summary>Loads certificates from files, and reloads them on change. If a new file is invalid, the error is logged and the old certificates stay in
/// use.</summary>
internal sealed class TlsFiles : IDisposable
{
    /// <summary>How often the files are reread. The files' contents are compared, because the files are small and modification times are unreliable for
    /// symbolic links.</summary>
    private static readonly TimeSpan ReloadInterval = TimeSpan.FromSeconds(2);

    private readonly Lock _looking = new();
    private readonly TlsPaths _paths;
    private readonly Func<TlsCredentials, TlsCredentials?, IEnumerable<string>> _findFaults;
    private readonly ILogger _log;
    private readonly Timer _timer;
    private (string, string, string?) _seen;
    private DateTime _warned;
    private DateTime _retryAt = DateTime.MaxValue;
    private TlsCredentials _current;

    /// <summary>Reads the files.</summary>
    /// <param name="purpose">The certificates' purpose as shown in messages: "clients" or "nodes".</param>
    /// <param name="findFaults">Lists why the other side would reject the new credentials. The callback receives the new credentials and the current
    /// credentials.</param>
    /// <exception cref="SettingsException">A file cannot be read, or its content is invalid.</exception>
    public TlsFiles(TlsPaths paths, string purpose, Func<TlsCredentials, TlsCredentials?, IEnumerable<string>> findFaults, ILogger log)
    {
        _findFaults = findFaults;
        _paths = paths;
        Purpose = purpose;
        _log = log;
        try
        {
            _seen = ReadText();
            _current = TlsCredentials.Read(_seen.Item1, _seen.Item2, _seen.Item3);
        }
        catch (Exception e) when (IsBadFile(e))
        {
            throw new SettingsException($"The certificate for {purpose} cannot be used: {Describe(e)} Check {FileNames}.");
        }

        Trust.Replace(_current.Authorities);
        SecurityLog.CertificateInUse(_log, Purpose, _current.Certificate.TargetCertificate.Subject, _current.NotAfter);
        foreach (string fault in findFaults(_current, null))
        {
            SecurityLog.CertificateFaulty(_log, Purpose, _paths.Certificate, fault);
        }

        _timer = new Timer(_ => Reload(), state: null, ReloadInterval, ReloadInterval);
    }

    /// <summary>What the certificates are for, "clients" or "nodes".</summary>
    public string Purpose { get; }

    /// <summary>The certificates in use. Do not cache the value across connections, because the certificates may be reloaded.</summary>
    public TlsCredentials Current => Volatile.Read(ref _current);

    /// <summary>Closes connections whose CA is no longer trusted.</summary>
    public CaTrustMonitor Trust { get; } = new(grace: 2 * ReloadInterval);

    private string FileNames => $"{_paths.Certificate} and {_paths.Key}{(_paths.Authorities is null ? "" : $" with the CA file {_paths.Authorities}")}";

    /// <inheritdoc/>
    public void Dispose() => _timer.Dispose();

    /// <summary>Reloads the files if they have changed.</summary>
    internal void Reload()
    {
        using Lock.Scope scope = _looking.EnterScope();
        try
        {
            WarnBeforeExpiry();
            (string, string, string?) now = ReadText();
            if (now == _seen && DateTime.UtcNow < _retryAt)
            {
                return;
            }

            (_seen, _retryAt) = (now, DateTime.MaxValue);
            TlsCredentials next = TlsCredentials.Read(now.Item1, now.Item2, now.Item3);
            CheckDates(next);

            // Reject the new certificate only for validation errors that the current certificate does not have. Some validation errors are harmless: for
            // example, the certificate may lack a host name that no client uses.
            if (_findFaults(next, Current).Except(_findFaults(Current, null)).FirstOrDefault() is { } fault)
            {
                throw new CryptographicException($"It {fault}");
            }

            Trust.Replace(next.Authorities);
            Volatile.Write(ref _current, next);
            _warned = default;
            SecurityLog.CertificateInUse(_log, Purpose, _current.Certificate.TargetCertificate.Subject, _current.NotAfter);
        }
        catch (Exception e) when (IsBadFile(e))
        {
            SecurityLog.CertificateRefused(_log, Purpose, FileNames, Describe(e));
        }
    }

    private void CheckDates(TlsCredentials next)
    {
        DateTime notBefore = next.Certificate.TargetCertificate.NotBefore.ToUniversalTime();
        if (notBefore > DateTime.UtcNow)
        {
            _retryAt = notBefore;
            throw new CryptographicException($"It is not valid until {notBefore:u}, and will be used from then on");
        }

        if (next.NotAfter < DateTime.UtcNow && next.NotAfter < Current.NotAfter)
        {
            throw new CryptographicException($"It expired at {next.NotAfter:u}");
        }
    }

    private void WarnBeforeExpiry()
    {
        DateTime now = DateTime.UtcNow;
        if (now - _warned > TimeSpan.FromDays(1) && Current.DescribeExpiry(Purpose, now) is { } warning)
        {
            _warned = now;
            SecurityLog.CertificateExpires(_log, warning, FileNames);
        }
    }

    private static bool IsBadFile(Exception e) => e is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException;

    private static string Describe(Exception e) => e.Message.TrimEnd('.') + ".";

    private (string, string, string?) ReadText() => (File.ReadAllText(_paths.Certificate), File.ReadAllText(_paths.Key),
        _paths.Authorities is null ? null : File.ReadAllText(_paths.Authorities));
}
