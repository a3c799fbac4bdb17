using System.Collections.Concurrent;
using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.Kvctl.Migration;

/// <summary>Copies leases with their ids, so that clients can keep renewing them in the new store. Until the clients switch to the new store, this class renews
/// each copied lease as long as the original lease exists.</summary>
/// <param name="source">The store with the original leases.</param>
/// <param name="target">The store that the leases are copied to.</param>
/// <param name="copiesUnused">Whether to copy leases without keys too.</param>
internal sealed class LeaseMirror(EtcdClient source, EtcdClient target, bool copiesUnused)
{
    /// <summary>How often to check whether any copied lease needs to be renewed. The shortest TTL that etcd grants is 2 s.</summary>
    private static readonly TimeSpan RenewalPeriod = TimeSpan.FromMilliseconds(500);

    /// <summary>How many times a copied lease is renewed during one TTL.</summary>
    private const int RenewalShare = 3;

    private readonly ConcurrentDictionary<long, MirroredLease> _copies = [];
    private readonly ConcurrentBag<long> _everCopied = [];

    public int Count => _copies.Count;

    /// <summary>Copies a lease unless it is already copied.</summary>
    /// <returns>The id of the copied lease; 0 if the original lease has ended.</returns>
    public async Task<long> CopyAsync(long id, CancellationToken cancellationToken)
    {
        if (id == 0 || _copies.ContainsKey(id))
        {
            return id;
        }

        LeaseTimeToLiveResponse original = await source.CallAsync(EtcdMethods.LeaseTimeToLive, new LeaseTimeToLiveRequest { Id = id }, cancellationToken);
        if (original.GrantedTtl <= 0)
        {
            return 0;
        }

        try
        {
            await target.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Id = id, Ttl = original.GrantedTtl }, cancellationToken);
        }
        catch (EtcdException e) when (e.Code == StatusCode.FailedPrecondition)
        {
            // The lease already exists in the target, because an earlier run copied it.
        }

        _copies[id] = new MirroredLease(original.GrantedTtl, RenewedMs: 0);
        _everCopied.Add(id);
        return id;
    }

    /// <summary>Keeps renewing the copied leases until the token is cancelled.</summary>
    /// <exception cref="EtcdException">A store cannot be reached, or a copied lease has ended while the original lease still exists.</exception>
    public async Task KeepAliveAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            List<long> known = [.. _copies.Keys];
            HashSet<long> originals = await ListAsync(source, cancellationToken);
            foreach (long ended in known.Where(id => !originals.Contains(id)))
            {
                _copies.TryRemove(ended, out _);
            }

            foreach (long id in copiesUnused ? originals : [])
            {
                await CopyAsync(id, cancellationToken);
            }

            long now = Environment.TickCount64;
            List<long> due = [.. _copies.Where(copy => copy.Value.RenewedMs + (copy.Value.TtlSeconds * 1000 / RenewalShare) <= now).Select(copy => copy.Key)];
            if (due.Count > 0)
            {
                await target.StreamAsync<LeaseKeepAliveRequest, LeaseKeepAliveResponse, bool>(
                    EtcdMethods.LeaseKeepAlive, call => RenewAsync(call, due, now, cancellationToken), cancellationToken);
            }

            await Task.Delay(RenewalPeriod, cancellationToken);
        }
    }

    /// <summary>Revokes the copies of leases that have ended, or their holders could go on renewing them without their keys. Call this once all changes are
    /// copied, because a key may have moved to another lease.</summary>
    public async Task RevokeEndedAsync(CancellationToken cancellationToken)
    {
        HashSet<long> ended = [.. _everCopied];
        ended.ExceptWith(await ListAsync(source, cancellationToken));
        foreach (long id in ended)
        {
            try
            {
                await target.CallAsync(EtcdMethods.LeaseRevoke, new LeaseRevokeRequest { Id = id }, cancellationToken);
            }
            catch (EtcdException e) when (e.Code == StatusCode.NotFound)
            {
                // The copy has expired.
            }
        }
    }

    private static async Task<HashSet<long>> ListAsync(EtcdClient store, CancellationToken cancellationToken)
    {
        LeaseLeasesResponse all = await store.CallAsync(EtcdMethods.LeaseLeases, new LeaseLeasesRequest(), cancellationToken);
        return [.. (all.Leases ?? []).Select(lease => lease.Id)];
    }

    private async Task<bool> RenewAsync(
        AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> call, List<long> due, long now, CancellationToken cancellationToken)
    {
        Task sending = SendAsync();
        for (int received = 0; received < due.Count && await call.ResponseStream.MoveNext(cancellationToken); received++)
        {
            LeaseKeepAliveResponse response = call.ResponseStream.Current;
            if (response.Ttl <= 0)
            {
                throw new EtcdException(
                    $"lease {response.Id} ended in the cluster before it ended in etcd, and its keys with it. Run the same command again", StatusCode.Aborted);
            }

            _copies.TryUpdate(response.Id, new MirroredLease(response.Ttl, now), _copies.GetValueOrDefault(response.Id));
        }

        await sending;
        return true;

        async Task SendAsync()
        {
            foreach (long id in due)
            {
                await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { Id = id }, cancellationToken);
            }

            await call.RequestStream.CompleteAsync();
        }
    }

    /// <summary>A lease that was copied to the target store.</summary>
    private readonly record struct MirroredLease(long TtlSeconds, long RenewedMs);
}
