using System.Numerics;
using System.Security.Cryptography;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kvctl.Migration;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>Manages placeholder leases, which replace the source's leases in the destination. A mirrored key must not expire on its own, even while the mirror
/// is down. If a key has a lease in the source, its copy is attached to a placeholder lease that never expires. The id of a placeholder lease encodes the
/// original TTL. Mirrored keys can expire only after the destination is promoted to accept writes, which starts their original TTLs.</summary>
/// <remarks>The source's lease ids cannot be reused, because they could collide with the destination's. In a placeholder lease's id, bit 62 is set, the next 28
/// bits are a hash of the prefix, and the lowest 34 bits are the TTL in seconds.</remarks>
internal sealed class MirroredLeases(MirrorDestination destination, IEnumerable<long> ttls)
{
    /// <summary>The TTL that placeholder leases are granted with, in seconds: 282 years, a little less than the maximum TTL.</summary>
    private const long Forever = 8_900_000_000;

    private const int TtlBits = 34;
    private const long TtlMask = (1L << TtlBits) - 1;

    /// <summary>TTLs are rounded up to this many significant bits, which adds at most 6 %. Rounding the TTLs keeps the number of placeholder leases per prefix
    /// below 500.</summary>
    private const int SignificantBits = 5;

    /// <summary>The number of leases that are looked up at the same time.</summary>
    private const int Parallelism = 64;

    private readonly long _tag = (1L << 62) | ((long)(BitConverter.ToUInt32(SHA256.HashData(destination.Prefix)) >> 4) << TtlBits);
    private readonly SortedSet<long> _ttls = [.. ttls];
    private readonly HashSet<long> _granted = [];

    /// <summary>The rounded TTLs of the source's leases, in seconds. Each TTL has its own placeholder lease.</summary>
    public long[] Ttls => [.. _ttls];

    /// <summary>Finds the source leases that the given keys are attached to, and grants a placeholder lease in the destination for each distinct TTL.</summary>
    /// <returns>A map from source lease id to placeholder id. The id 0 (no lease) maps to 0.</returns>
    public async Task<Dictionary<long, long>> MapAsync(IEtcdClient source, IEnumerable<KeyValue> items, CancellationToken cancellationToken)
    {
        Dictionary<long, long> placeholders = new() { [0] = 0 };
        foreach (long[] ids in items.Select(item => item.Lease).Where(id => id != 0).Distinct().Chunk(Parallelism))
        {
            LeaseTimeToLiveResponse[] leases = await Task.WhenAll(
                ids.Select(id => source.CallAsync(EtcdMethods.LeaseTimeToLive, new LeaseTimeToLiveRequest { Id = id }, cancellationToken)));
            foreach ((long id, LeaseTimeToLiveResponse lease) in ids.Zip(leases))
            {
                // In a chain of mirrors, the source's lease is itself a placeholder. If the source's lease no longer exists, assume that its TTL was 1 s.
                long ttl = lease.GrantedTtl == Forever ? id & TtlMask : RoundUp(Math.Max(1, lease.GrantedTtl));
                placeholders[id] = await GrantAsync(Math.Min(ttl, Forever - 1), cancellationToken);
            }
        }

        return placeholders;
    }

    /// <summary>Moves the keys from the non-expiring placeholder leases to ordinary leases, and revokes the placeholder leases. Idempotent. The caller must
    /// first stop all mirrors from writing.</summary>
    /// <returns>The number of keys that were moved to ordinary leases.</returns>
    public async Task<long> StartAsync(CancellationToken cancellationToken)
    {
        if (_ttls.Count == 0)
        {
            return 0;
        }

        long moved = 0;
        Dictionary<long, long> leases = [];
        await foreach (List<KeyValue> page in new KeyPager(destination.Store).PagesAsync(destination.Range.ToRequest(), cancellationToken))
        {
            foreach (IGrouping<long, KeyValue> keys in page.Where(item => (item.Lease & ~TtlMask) == _tag).GroupBy(item => item.Lease))
            {
                // A lease with a short TTL may expire before all keys have been moved to it. Replace an expired lease with a new one.
                while (!leases.TryGetValue(keys.Key, out long lease) || !await TryMoveAsync(keys, lease, cancellationToken))
                {
                    LeaseGrantRequest grant = new() { Ttl = keys.Key & TtlMask };
                    leases[keys.Key] = (await destination.Store.CallAsync(EtcdMethods.LeaseGrant, grant, cancellationToken)).Id;
                }

                moved += keys.Count();
            }
        }

        foreach (long ttl in _ttls)
        {
            await TryAsync(destination.Store.CallAsync(EtcdMethods.LeaseRevoke, new LeaseRevokeRequest { Id = _tag | ttl }, cancellationToken));
        }

        return moved;
    }

    private static long RoundUp(long ttl)
    {
        long step = 1L << Math.Max(0, BitOperations.Log2((ulong)ttl) + 1 - SignificantBits);
        return (ttl + step - 1) / step * step;
    }

    /// <returns>False if the call failed because the lease does not exist.</returns>
    private static async Task<bool> TryAsync(Task call)
    {
        try
        {
#pragma warning disable VSTHRD003 // The caller has just started it.
            await call;
#pragma warning restore VSTHRD003
            return true;
        }
        catch (EtcdException e) when (e.Code == StatusCode.NotFound)
        {
            return false;
        }
    }

    /// <summary>Attaches keys to a lease. Skips keys that a client has overwritten since they were listed.</summary>
    private Task<bool> TryMoveAsync(IEnumerable<KeyValue> keys, long lease, CancellationToken cancellationToken)
    {
        List<RequestOp> moves = [.. keys.Select(item => new RequestOp
        {
            RequestTxn = new TxnRequest
            {
                Compare = [new Compare { Key = item.Key, Target = CompareTarget.Lease, Lease = item.Lease }],
                Success = [new RequestOp { RequestPut = new PutRequest { Key = item.Key, Lease = lease, IgnoreValue = true } }],
            },
        })];
        return TryAsync(destination.Store.CallAsync(EtcdMethods.Txn, new TxnRequest { Success = MirrorDestination.Nest(moves) }, cancellationToken));
    }

    private async Task<long> GrantAsync(long ttl, CancellationToken cancellationToken)
    {
        try
        {
            if (!_granted.Contains(ttl))
            {
                await destination.Store.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = _tag | ttl, Ttl = Forever }, cancellationToken);
            }
        }
        catch (EtcdException e) when (e.Code == StatusCode.FailedPrecondition)
        {
            // An earlier run of the mirror has already created this placeholder lease.
        }

        _granted.Add(ttl);
        _ttls.Add(ttl);
        return _tag | ttl;
    }
}
