using RaftStore.Etcd;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>Grants and revokes placeholder leases, which replace the source's leases in the destination. A mirrored key must not expire on its own, even while
/// the mirror is down. So each lease of the source has a placeholder that never expires, until <see cref="LeasePromotion"/> replaces it.</summary>
/// <remarks>The source's lease ids cannot be reused, because they could collide with the destination's. See <see cref="PlaceholderFormat"/>.</remarks>
internal sealed class MirroredLeases(MirroredPrefix source, MirrorDestination destination)
{
    /// <summary>The shortest pause between two sweeps.</summary>
    private const long MinSweepPeriodMs = 2000;

    /// <summary>A grant brings the next sweep this much closer, so that unused placeholders stay a fraction of the keys at any write rate.</summary>
    private const long GrantCreditMs = 4;

    /// <summary>Looking up a lease in both clusters delays the next sweep as much as listing this many keys.</summary>
    private const long KeysPerLookup = 10;

    private readonly PlaceholderFormat _format = new(destination.Prefix);
    private readonly SortedSet<long> _sharedTtls = [];

    /// <summary>The placeholders that are known to exist.</summary>
    private readonly HashSet<long> _granted = [];

    /// <summary>The destination's leases that may be placeholders of this prefix.</summary>
    private readonly HashSet<long> _candidates = [];

    private string? _sourceId;
    private bool _hasSwept;
    private long _sweptAtMs;
    private long _sweepDelayMs;

    /// <summary>The TTLs that have a shared placeholder, in seconds.</summary>
    public long[] SharedTtls => [.. _sharedTtls];

    /// <summary>Continues from a stored checkpoint, whose owner is this mirror.</summary>
    public void Load(MirrorCheckpoint checkpoint)
    {
        _sourceId = checkpoint.Source;
        _sharedTtls.UnionWith(checkpoint.Ttls);
        _granted.Clear();
    }

    /// <summary>True if <see cref="MapAsync"/> has returned this placeholder since the checkpoint was loaded.</summary>
    public bool HasGranted(long id) => _granted.Contains(id);

    /// <summary>Finds the source leases that the given keys are attached to, and grants their placeholders in the destination.</summary>
    /// <returns>A map from source lease id to placeholder id. The id 0 (no lease) maps to 0.</returns>
    public async Task<Dictionary<long, long>> MapAsync(IEnumerable<KeyValue> items, CancellationToken cancellationToken)
    {
        Dictionary<long, long> placeholders = new() { [0] = 0 };
        List<LeaseGrantRequest> grants = [];
        IEnumerable<long> ids = items.Select(item => item.Lease).Where(id => id != 0).Distinct();
        foreach (LeaseTimeToLiveResponse lease in await source.Store.FindLeasesAsync(ids, cancellationToken))
        {
            LeaseGrantRequest placeholder = _format.For(_sourceId, lease);
            placeholders[lease.Id] = placeholder.Id;
            grants.Add(placeholder);
            if (!PlaceholderFormat.IsSeparate(lease))
            {
                _sharedTtls.Add(PlaceholderFormat.OriginalTtlOf(lease));
            }
        }

        grants = [.. grants.Distinct().Where(grant => !_granted.Contains(grant.Id))];
        _candidates.UnionWith(grants.Select(grant => grant.Id));
        _sweepDelayMs -= GrantCreditMs * grants.Count;
        await LeaseCalls.EachAsync(grants, grant => destination.Store.TryGrantAsync(grant, cancellationToken));
        _granted.UnionWith(grants.Select(grant => grant.Id));
        return placeholders;
    }

    /// <summary>Revokes the placeholders that have no keys, and whose leases have ended in the source. Does nothing if the last sweep was recent. A sweep lists
    /// the copy's keys, so each key delays the next sweep by a millisecond.</summary>
    /// <param name="fence">Rewrites the checkpoint, and throws if it has changed. A revocation cannot be conditional. But after this write, no earlier
    /// transaction can attach a key to an ended lease's placeholder, and later ones use a shared placeholder.</param>
    public async Task SweepAsync(long nowMs, Func<Task> fence, CancellationToken cancellationToken)
    {
        if (Math.Abs(nowMs - _sweptAtMs) < _sweepDelayMs || (_hasSwept && _candidates.Count == 0))
        {
            return;
        }

        (_sweptAtMs, _sweepDelayMs) = (nowMs, MinSweepPeriodMs);

        // An earlier mirror may have left placeholders without keys.
        _candidates.UnionWith(_hasSwept ? [] : await destination.Store.TryListLeasesAsync(cancellationToken));
        (HashSet<long> used, long keys) = await destination.ListLeasesInUseAsync(cancellationToken);
        _candidates.UnionWith(used);
        _hasSwept = true;

        List<LeaseTimeToLiveResponse> unused = await destination.Store.FindLeasesAsync([.. _candidates.Except(used)], cancellationToken);
        List<LeaseTimeToLiveResponse> own = unused.FindAll(lease => _format.IsPlaceholder(lease) && PlaceholderFormat.IsSeparate(lease));
        _candidates.ExceptWith(unused.Except(own).Select(lease => lease.Id));
        List<LeaseTimeToLiveResponse> originals =
            await source.Store.FindLeasesAsync(own.Select(lease => _format.CounterpartOf(_sourceId, lease)), cancellationToken);
        long[] ended = [.. own.Where((_, i) => originals[i].GrantedTtl <= 0).Select(lease => lease.Id)];
        _sweepDelayMs += keys + (KeysPerLookup * (own.Count - ended.Length));
        if (ended.Length > 0)
        {
            await fence();
            _granted.ExceptWith(ended);
            await LeaseCalls.EachAsync(ended, id => destination.Store.TryRevokeEmptyAsync(id, cancellationToken));
            _candidates.ExceptWith(ended);
        }
    }
}
