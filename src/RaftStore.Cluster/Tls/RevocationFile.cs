using System.Net.Security;
using System.Numerics;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Cluster.Settings;
using RaftStore.Contracts.Tls;

namespace RaftStore.Cluster.Tls;

/// <summary>
/// The lists of <c>--tls-crl</c>, for clients and peers (ADR 22). A connection is checked in its handshake and when the
/// lists change, so a request costs nothing. Thread-safe.
/// </summary>
internal sealed class RevocationFile
{
    private readonly Lock _reloading = new();
    private readonly Lock _gate = new();
    private readonly HashSet<WatchedConnection> _connections = []; // under _gate
    private readonly string _path;
    private readonly Supervisor _supervisor;
    private readonly ILogger _log;

    private volatile Dictionary<string, RevocationList> _lists = [];
    private volatile string? _problem;

    // The file's text when it was last loaded, and the lists in it. Under _reloading.
    private string? _text;
    private RevocationList[] _inFile = [];

    /// <summary>Reads the file. An expired list is used too, because it still knows more than none.</summary>
    /// <exception cref="SettingsException">The file cannot be read, or its content is invalid.</exception>
    public RevocationFile(string path, Supervisor supervisor, ILogger log)
    {
        _path = path;
        _supervisor = supervisor;
        _log = log;
        Reload();
        if (_text is null)
        {
            throw new SettingsException($"--tls-crl cannot be used: {FindObstacle(path)}");
        }
    }

    /// <summary>The lists in force, by issuer. Each change makes a new instance.</summary>
    public IReadOnlyDictionary<string, RevocationList> Lists => _lists;

    /// <summary>What is wrong with the file, as a sentence without its full stop; null if nothing is.</summary>
    public string? Problem => _problem;

    /// <summary>The CAs in this node's files, which each reload enumerates again. Null until they are loaded.</summary>
    public IEnumerable<X509Certificate2>? KnownCas { get; set; }

    /// <summary>Tries to read a file of lists.</summary>
    /// <returns>The file and what is wrong with it; null if a node can start with it.</returns>
    public static string? FindObstacle(string path)
    {
        try
        {
            RevocationList.ReadAll(File.ReadAllText(path));
            return null;
        }
        catch (Exception e) when (IsBadFile(e))
        {
            return $"{path}: {e.Message.TrimEnd('.')}.";
        }
    }

    /// <summary>True if any certificate of a chain is revoked. A CA without a list has revoked nothing.</summary>
    public bool Revokes(IEnumerable<CertificateId> chain) =>
        chain.Any(id =>
            _lists.Values.Any(list => list.Serials.Contains(id.Serial) && list.IssuerNames.Overlaps(id.IssuerNames))
        );

    /// <summary>Closes a connection as soon as its chain is revoked, which may be at once.</summary>
    /// <param name="close">Must not block. It may be called more than once, and on any thread.</param>
    /// <returns>Dispose of this when the connection ends.</returns>
    public IDisposable Watch(CertificateId[] chain, Action close)
    {
        WatchedConnection connection = new(this, chain, close);
        lock (_gate)
        {
            _connections.Add(connection);
        }

        // The lists may have changed since the handshake.
        connection.CloseIfRevoked();
        return connection;
    }

    /// <summary>Makes an HTTP client refuse revoked servers, besides what it refuses already.</summary>
    public void AddTo(SslClientAuthenticationOptions options)
    {
        RemoteCertificateValidationCallback validate = options.ExplainRefusals();
        options.RemoteCertificateValidationCallback = (sender, certificate, chain, errors) =>
        {
            // Throw, because after a plain "false" the TLS error would not say why.
            if (chain is not null && Revokes(CertificateId.AllOf(chain)))
            {
                throw new AuthenticationException("The remote certificate is revoked in --tls-crl");
            }

            return validate(sender, certificate, chain, errors);
        };
    }

    /// <summary>Loads the file if it has changed, and updates <see cref="Problem"/>.</summary>
    public void Reload()
    {
        using Lock.Scope scope = _reloading.EnterScope();
        string? problem;
        try
        {
            string text = File.ReadAllText(_path);
            if (text != _text)
            {
                _inFile = RevocationList.ReadAll(text);
                _text = text;
                Enforce(_inFile.Select(ChooseInForce).ToDictionary(list => list.Issuer));
            }

            string[] faults =
            [
                .. _inFile.SelectMany(list =>
                    FaultsOf(list).Select(fault => $"The revocation list of {list.Issuer} in --tls-crl {fault}")
                ),
            ];
            problem = faults is [] ? null : string.Join(". ", faults);
        }
        catch (Exception e) when (IsBadFile(e))
        {
            problem =
                $"--tls-crl {_path} was not loaded. {e.Message.TrimEnd('.')}. The last good lists stay in force, "
                + "but the node cannot start with this file";
        }

        if (problem is not null && problem != _problem && _text is not null)
        {
            SecurityLog.RevocationsFaulty(_log, problem);
        }

        _problem = problem;
    }

    private static bool IsBadFile(Exception e) =>
        e is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException;

    /// <summary>
    /// An expired list does not replace a later one. This is decided for each CA, so that one CA's neglect cannot hold
    /// up another's revocations.
    /// </summary>
    private RevocationList ChooseInForce(RevocationList read)
    {
        RevocationList current = _lists.GetValueOrDefault(read.Issuer, read);
        bool isOutdated = read.NextUpdate < DateTime.UtcNow && read.NextUpdate < current.NextUpdate;
        return isOutdated ? current : read;
    }

    private void Enforce(Dictionary<string, RevocationList> lists)
    {
        // Taking a revocation back may be meant, but an older file or a forgotten list does it too.
        foreach (RevocationList old in _lists.Values)
        {
            if (
                old.Serials.Except(lists.GetValueOrDefault(old.Issuer)?.Serials ?? Enumerable.Empty<BigInteger>()).Any()
            )
            {
                string text =
                    $"--tls-crl has lost revocations of {old.Issuer}, so their certificates are accepted again";
                SecurityLog.RevocationsFaulty(_log, text);
            }
        }

        WatchedConnection[] open;
        lock (_gate)
        {
            _lists = lists;
            open = [.. _connections];
        }

        foreach (WatchedConnection connection in open)
        {
            _supervisor.TryRun(Job.Callback, connection.CloseIfRevoked);
        }

        int revokedCount = lists.Values.Sum(list => list.Serials.Count);
        SecurityLog.RevocationsInUse(_log, _path, lists.Count, revokedCount);
    }

    /// <summary>Why a list may let a revoked certificate in. It is enforced all the same.</summary>
    private IEnumerable<string> FaultsOf(RevocationList list)
    {
        if (list.NextUpdate < DateTime.UtcNow)
        {
            yield return $"expired at {list.NextUpdate:u}. The latest one that this node has read stays in force";
        }

        if (!list.IsSupported)
        {
            yield return "is a delta or indirect list, or has another unsupported critical extension. Use each CA's complete list";
        }

        // A trusted intermediate CA may come without its root, whose list can still revoke it.
        if (
            KnownCas?.Any(ca => list.IssuerNames.Overlaps([ca.Subject, ca.Issuer, .. CertificateId.KeyIdsOf(ca)]))
            == false
        )
        {
            yield return "matches no known CA, so it may revoke nothing. Add its CA to the CA file, or replace the list";
        }
    }

    private sealed class WatchedConnection(RevocationFile file, CertificateId[] chain, Action close) : IDisposable
    {
        public void CloseIfRevoked()
        {
            if (file.Revokes(chain))
            {
                close();
            }
        }

        public void Dispose()
        {
            lock (file._gate)
            {
                file._connections.Remove(this);
            }
        }
    }
}
