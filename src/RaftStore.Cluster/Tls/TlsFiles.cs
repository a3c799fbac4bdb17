using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Cluster.Settings;
using RaftStore.Contracts.Tls;

namespace RaftStore.Cluster.Tls;

/// <summary>
/// Loads certificates from files, and reloads them on change. If a new file is invalid, the error is logged and the old
/// certificates stay in use.
/// </summary>
internal sealed class TlsFiles : IDisposable
{
    /// <summary>
    /// How often the files are reread. The files' contents are compared, because the files are small and modification
    /// times are unreliable for symbolic links.
    /// </summary>
    private static readonly TimeSpan ReloadInterval = TimeSpan.FromSeconds(2);

    private readonly Lock _reloading = new();
    private readonly TlsPaths _paths;
    private readonly Func<TlsCredentials, TlsCredentials?, IEnumerable<string>> _findFaults;
    private readonly ILogger _log;
    private readonly ITimer _timer;

    /// <summary>The files' contents at the last reload; null makes the next reload treat them as changed.</summary>
    private PemTexts? _seen;

    private DateTime _warnedAt;

    /// <summary>When to try unchanged files again, because their certificate becomes valid then.</summary>
    private DateTime _retryAt = DateTime.MaxValue;

    private TlsCredentials _current;

    /// <summary>
    /// Why the other side is likely to refuse the certificate in use; null if there is no known reason.
    /// </summary>
    private volatile string? _fault;

    /// <summary>Why the files that are there now were not loaded; null if they are in use.</summary>
    private volatile string? _refusal;

    /// <summary>Reads the files.</summary>
    /// <param name="purpose">The certificates' purpose as shown in messages: "clients" or "nodes".</param>
    /// <param name="findFaults">
    /// Lists why the other side would reject the new credentials. The callback receives the new credentials and the
    /// current credentials.
    /// </param>
    /// <param name="revocations">The lists of <c>--tls-crl</c>, which are reloaded along with these files.</param>
    /// <exception cref="SettingsException">A file cannot be read, or its content is invalid.</exception>
    public TlsFiles(
        TlsPaths paths,
        string purpose,
        Func<TlsCredentials, TlsCredentials?, IEnumerable<string>> findFaults,
        Supervisor supervisor,
        ILogger log,
        RevocationFile? revocations = null
    )
    {
        // Connections outlive their CA for a moment, so that the other nodes can reload their files too.
        Trust = new CaTrustMonitor(grace: 2 * ReloadInterval, supervisor);
        Revocations = revocations;
        _findFaults = findFaults;
        _paths = paths;
        Purpose = purpose;
        _log = log;
        try
        {
            _seen = PemTexts.Read(paths);
            _current = _seen.Parse();
        }
        catch (Exception e) when (IsBadFile(e))
        {
            throw new SettingsException(
                $"The certificate for {purpose} cannot be used: {Describe(e)} Check {FileNames}."
            );
        }

        Trust.Replace(_current.Authorities);
        SecurityLog.CertificateInUse(_log, Purpose, _current.Certificate.TargetCertificate.Subject, _current.NotAfter);
        foreach (string fault in findFaults(_current, null))
        {
            SecurityLog.CertificateFaulty(_log, Purpose, _paths.Certificate, fault);
            _fault ??= fault;
        }

        _timer = supervisor.StartTimer(Job.CertificateReload, Reload, ReloadInterval, ReloadInterval);
    }

    /// <summary>What the certificates are for, "clients" or "nodes".</summary>
    public string Purpose { get; }

    /// <summary>
    /// The certificates in use. Do not cache the value across connections, because the certificates may be reloaded.
    /// </summary>
    public TlsCredentials Current => Volatile.Read(ref _current);

    /// <summary>Closes connections whose CA is no longer trusted.</summary>
    public CaTrustMonitor Trust { get; }

    /// <summary>Null without <c>--tls-crl</c>.</summary>
    public RevocationFile? Revocations { get; }

    private string FileNames => NamesOf(_paths);

    /// <summary>Tries to read certificate files.</summary>
    /// <returns>The files and what is wrong with them; null if a node can start with them.</returns>
    public static string? FindObstacle(TlsPaths paths)
    {
        try
        {
            PemTexts.Read(paths).Parse();
            return null;
        }
        catch (Exception e) when (IsBadFile(e))
        {
            return $"{NamesOf(paths)}: {Describe(e)}";
        }
    }

    /// <summary>Describes what may break connections now, soon, or after a restart. Never blocks.</summary>
    /// <param name="now">The time in UTC.</param>
    /// <returns>A sentence without its full stop; null if all is well.</returns>
    public string? DescribeProblem(DateTime now)
    {
        if (_refusal is { } refusal)
        {
            return $"The new certificate for {Purpose} was not loaded. {refusal.TrimEnd('.')}";
        }

        IEnumerable<X509Certificate2> own = Current.Certificate.IntermediateCertificates.Append(
            Current.Certificate.TargetCertificate
        );
        if (Revocations?.Revokes(own.Select(certificate => CertificateId.Of(certificate, Current.Cas))) == true)
        {
            return $"The certificate for {Purpose} {CertificateChecks.DescribePeerFaults(X509ChainStatusFlags.Revoked)}";
        }

        if (_fault is { } fault)
        {
            return $"The certificate for {Purpose} {fault}";
        }

        return Current.DescribeExpiry(Purpose, now);
    }

    /// <summary>The validation errors of the other side's chain, including its revocation.</summary>
    public X509ChainStatusFlags FaultsOf(X509Chain? chain)
    {
        X509ChainStatusFlags faults = TrustAnchors.FaultsOf(chain);
        if (faults == X509ChainStatusFlags.NoError && Revocations?.Revokes(CertificateId.AllOf(chain!)) == true)
        {
            return X509ChainStatusFlags.Revoked;
        }

        return faults;
    }

    /// <inheritdoc/>
    public void Dispose() => _timer.Dispose();

    /// <summary>Reloads the files if they have changed.</summary>
    internal void Reload()
    {
        // A refused certificate must not hold up a revocation, nor the other way round.
        Revocations?.Reload();
        using Lock.Scope scope = _reloading.EnterScope();
        try
        {
            WarnBeforeExpiry();
            PemTexts? before = _seen;

            // Clear this first: if Read throws because a file is gone, the files count as changed once it is back.
            _seen = null;
            _seen = PemTexts.Read(_paths);
            if (_seen == before && DateTime.UtcNow < _retryAt)
            {
                return;
            }

            _retryAt = DateTime.MaxValue;
            TlsCredentials next = _seen.Parse();
            CheckDates(next);

            // Reject the new certificate only for validation errors that the current certificate does not have. Some
            // validation errors are harmless: for example, the certificate may lack a host name that no client uses.
            IEnumerable<string> newFaults = _findFaults(next, Current).Except(_findFaults(Current, null));
            if (newFaults.FirstOrDefault() is { } fault)
            {
                throw new CryptographicException($"It {fault}");
            }

            Trust.Replace(next.Authorities);
            Volatile.Write(ref _current, next);
            _warnedAt = default;
            _refusal = null;
            _fault = _findFaults(next, null).FirstOrDefault();
            SecurityLog.CertificateInUse(
                _log,
                Purpose,
                _current.Certificate.TargetCertificate.Subject,
                _current.NotAfter
            );
        }
        catch (Exception e) when (IsBadFile(e))
        {
            _refusal = Describe(e);
            SecurityLog.CertificateRefused(_log, Purpose, FileNames, Describe(e));
        }
        catch (Exception e)
        {
            // Otherwise the next attempt would take these files to be loaded.
            _seen = null;
            _refusal = Describe(e);
            throw;
        }
    }

    /// <summary>Refuses a certificate because of its dates. One that is not valid yet is tried again later.</summary>
    private void CheckDates(TlsCredentials next)
    {
        DateTime notBefore = next.Certificate.TargetCertificate.NotBefore.ToUniversalTime();
        if (notBefore > DateTime.UtcNow)
        {
            _retryAt = notBefore;
            throw new CryptographicException($"It is not valid until {notBefore:u}, and will be used from then on");
        }

        // An expired certificate is still accepted if the one in use has expired no later.
        if (next.NotAfter < DateTime.UtcNow && next.NotAfter < Current.NotAfter)
        {
            throw new CryptographicException($"It expired at {next.NotAfter:u}");
        }
    }

    private void WarnBeforeExpiry()
    {
        DateTime now = DateTime.UtcNow;
        if (now - _warnedAt > TimeSpan.FromDays(1) && Current.DescribeExpiry(Purpose, now) is { } warning)
        {
            _warnedAt = now;
            SecurityLog.CertificateExpires(_log, warning, FileNames);
        }
    }

    private static bool IsBadFile(Exception e) =>
        e
            is IOException
                or UnauthorizedAccessException
                or CryptographicException
                or ArgumentException
                or NotSupportedException;

    private static string Describe(Exception e) => e.Message.TrimEnd('.') + ".";

    private static string NamesOf(TlsPaths paths) =>
        $"{paths.Certificate} and {paths.Key}{(paths.Authorities is null ? "" : $" with the CA file {paths.Authorities}")}";

    private sealed record PemTexts(string Certificate, string Key, string? Authorities)
    {
        public static PemTexts Read(TlsPaths paths) =>
            new(
                File.ReadAllText(paths.Certificate),
                File.ReadAllText(paths.Key),
                paths.Authorities is null ? null : File.ReadAllText(paths.Authorities)
            );

        public TlsCredentials Parse() => TlsCredentials.Read(Certificate, Key, Authorities);
    }
}
