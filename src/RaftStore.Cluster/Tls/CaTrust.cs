using System.Security.Cryptography.X509Certificates;

namespace RaftStore.Cluster.Tls;

/// <summary>Tells open connections when the CA of the other side's certificate is no longer trusted. Thread-safe.</summary>
/// <param name="grace">How long they stay open after that. An operator who replaces all files at once must have time to reach every node.</param>
internal sealed class CaTrust(TimeSpan grace)
{
    private readonly Lock _gate = new();

    /// <summary>By public key, which stays the same if a CA's certificate is renewed.</summary>
    private Dictionary<string, CancellationTokenSource> _ends = [];

    /// <summary>Trusts only these from now on.</summary>
    public void Replace(X509Certificate2Collection? authorities)
    {
        lock (_gate)
        {
            Dictionary<string, CancellationTokenSource> old = _ends;
            _ends = (authorities ?? []).Select(authority => authority.GetPublicKeyString()).Distinct()
                .ToDictionary(key => key, key => old.GetValueOrDefault(key) ?? new CancellationTokenSource());
            foreach (CancellationTokenSource removed in old.Values.Except(_ends.Values))
            {
                removed.CancelAfter(grace);
            }
        }
    }

    /// <summary>Cancelled when connections with this chain must close. It already is if the chain's CA is not trusted now.</summary>
    public CancellationToken EndOf(X509Chain? chain)
    {
        lock (_gate)
        {
            return chain is not null && TrustAnchors.AnchorOf(chain) is { } anchor
                && _ends.TryGetValue(anchor.GetPublicKeyString(), out CancellationTokenSource? end)
                ? end.Token : new CancellationToken(canceled: true);
        }
    }
}
