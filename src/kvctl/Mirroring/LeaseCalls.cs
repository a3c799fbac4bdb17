using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kvctl.Migration;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>Idempotent calls for many leases.</summary>
internal static class LeaseCalls
{
    /// <summary>The number of calls in flight, which lets a store commit them in one batch.</summary>
    private const int Parallelism = 64;

    /// <summary>Makes a call for each item, several at a time.</summary>
    /// <returns>The results, in the order of the items.</returns>
    public static async Task<List<TResult>> EachAsync<TItem, TResult>(IEnumerable<TItem> items, Func<TItem, Task<TResult>> call)
    {
        List<TResult> results = [];
        foreach (TItem[] some in items.Chunk(Parallelism))
        {
            results.AddRange(await Task.WhenAll(some.Select(call)));
        }

        return results;
    }

    /// <summary>Looks up leases. A lease that does not exist has a granted TTL of 0.</summary>
    public static Task<List<LeaseTimeToLiveResponse>> FindLeasesAsync(this IEtcdClient store, IEnumerable<long> ids, CancellationToken cancellationToken) =>
        EachAsync(ids, async id =>
            await store.CallAsync(EtcdMethods.LeaseTimeToLive, new LeaseTimeToLiveRequest { Id = id }, cancellationToken) with { Id = id });

    /// <summary>Lists the ids of all leases; none if the store refuses, as it does if the caller may not read every leased key.</summary>
    public static async Task<List<long>> TryListLeasesAsync(this IEtcdClient store, CancellationToken cancellationToken)
    {
        try
        {
            return (await store.CallAsync(EtcdMethods.LeaseLeases, new LeaseLeasesRequest(), cancellationToken)).Leases?.ConvertAll(lease => lease.Id) ?? [];
        }
        catch (EtcdException e) when (e.IsDenied || e.Code == StatusCode.ResourceExhausted)
        {
            return [];
        }
    }

    /// <returns>False if the lease exists already.</returns>
    public static Task<bool> TryGrantAsync(this IEtcdClient store, LeaseGrantRequest grant, CancellationToken cancellationToken) =>
        store.TryCallAsync(EtcdMethods.LeaseGrant, grant, StatusCode.FailedPrecondition, cancellationToken);

    /// <returns>False if the lease does not exist.</returns>
    public static Task<bool> TryRevokeAsync(this IEtcdClient store, long id, CancellationToken cancellationToken) =>
        store.TryCallAsync(EtcdMethods.LeaseRevoke, new LeaseRevokeRequest { Id = id }, StatusCode.NotFound, cancellationToken);

    /// <summary>Revokes a lease that has no key in the mirrored prefix, unless somebody has attached another key to it.</summary>
    /// <returns>True if the lease was revoked.</returns>
    public static async Task<bool> TryRevokeEmptyAsync(this IEtcdClient store, long id, CancellationToken cancellationToken)
    {
        try
        {
            LeaseTimeToLiveRequest withKeys = new() { Id = id, Keys = true };
            return (await store.CallAsync(EtcdMethods.LeaseTimeToLive, withKeys, cancellationToken)).Keys is null or []
                && await store.TryRevokeAsync(id, cancellationToken);
        }
        catch (EtcdException e) when (e.IsDenied)
        {
            return false;
        }
    }

    /// <returns>False if the store refused the call with the expected code.</returns>
    public static async Task<bool> TryCallAsync<TRequest, TResponse>(
        this IEtcdClient store, Method<TRequest, TResponse> method, TRequest request, StatusCode expected, CancellationToken cancellationToken)
        where TRequest : class
        where TResponse : class
    {
        try
        {
            await store.CallAsync(method, request, cancellationToken);
            return true;
        }
        catch (EtcdException e) when (e.Code == expected && !e.IsWrongCluster)
        {
            return false;
        }
    }
}
