using System.Security.Cryptography.X509Certificates;
using RaftStore.Contracts.Tls;

namespace RaftStore.Cluster.Tls;

/// <summary>Notifies open connections when the remote certificate's CA is no longer trusted. Thread-safe.</summary>
/// <param name="grace">
/// How long a connection stays open after its CA is removed from the trusted CAs. The grace period gives an operator
/// time to replace the certificates on every node.
/// </param>
internal sealed class CaTrustMonitor(TimeSpan grace, Supervisor supervisor)
{
    private readonly Lock _gate = new();

    /// <summary>
    /// One token source per trusted CA, keyed by public key. The public key stays the same when the CA's certificate is
    /// renewed.
    /// </summary>
    private Dictionary<string, CancellationTokenSource> _ends = [];

    /// <summary>Replaces the set of trusted CAs.</summary>
    public void Replace(X509Certificate2Collection? authorities)
    {
        lock (_gate)
        {
            Dictionary<string, CancellationTokenSource> old = _ends;
            _ends = (authorities ?? [])
                .Select(authority => authority.GetPublicKeyString())
                .Distinct()
                .ToDictionary(key => key, key => old.GetValueOrDefault(key) ?? new CancellationTokenSource());
            foreach (CancellationTokenSource removed in old.Values.Except(_ends.Values))
            {
                supervisor.StartTimer(Job.Callback, removed.Cancel, grace, Timeout.InfiniteTimeSpan);
            }
        }
    }

    /// <summary>
    /// Returns a token that is cancelled when connections that use this certificate chain must be closed. Returns a
    /// cancelled token if the CA is not trusted.
    /// </summary>
    public CancellationToken EndOf(X509Chain? chain)
    {
        lock (_gate)
        {
            return
                chain is not null
                && TrustAnchors.AnchorOf(chain) is { } anchor
                && _ends.TryGetValue(anchor.GetPublicKeyString(), out CancellationTokenSource? end)
                ? end.Token
                : new CancellationToken(canceled: true);
        }
    }
}
