using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kvctl.Migration;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>Replaces the placeholder leases with ordinary leases, which starts their TTLs. Keys share a new lease only if they shared one in the source. Each
/// key of a shared placeholder gets its own lease, because its original lease is unknown.</summary>
/// <param name="fenced">The checkpoint, after all mirrors were stopped from writing.</param>
internal sealed class LeasePromotion(MirrorDestination destination, MirrorCheckpoint fenced)
{
    private readonly PlaceholderFormat _format = new(destination.Prefix);

    /// <summary>Moves the keys, and revokes the placeholders. Idempotent.</summary>
    /// <param name="progress">Receives the number of keys moved so far, after each page of keys.</param>
    /// <returns>The number of keys that were moved to ordinary leases.</returns>
    public async Task<long> RunAsync(Action<long> progress, CancellationToken cancellationToken)
    {
        HashSet<long> used = (await destination.ListLeasesInUseAsync(cancellationToken)).Leases;
        var placeholders = (await FindPlaceholdersAsync(used, cancellationToken)).ToDictionary(lease => lease.Id);
        long moved = 0;

        // A move writes the value again. The pages include the values, so that the size of a page also limits the size of a revision.
        await foreach (List<KeyValue> page in placeholders.Count == 0
            ? AsyncEnumerable.Empty<List<KeyValue>>() : new KeyPager(destination.Store).PagesAsync(destination.Range.ToRequest(), cancellationToken))
        {
            List<KeyValue> items = page.FindAll(item => placeholders.ContainsKey(item.Lease));
            await LeaseCalls.EachAsync(
                items.GroupBy(item => LeaseFor(item, placeholders[item.Lease])), keys => MoveAsync([.. keys], keys.Key, cancellationToken));
            progress(moved += items.Count);
        }

        await LeaseCalls.EachAsync(placeholders.Keys, id => destination.Store.TryRevokeAsync(id, cancellationToken));
        IEnumerable<long> others = (await destination.Store.TryListLeasesAsync(cancellationToken)).Union(fenced.Ttls.Select(ttl => _format.Shared(ttl).Id));
        await LeaseCalls.EachAsync(
            await FindPlaceholdersAsync(others, cancellationToken), lease => destination.Store.TryRevokeEmptyAsync(lease.Id, cancellationToken));
        return moved;
    }

    private async Task<List<LeaseTimeToLiveResponse>> FindPlaceholdersAsync(IEnumerable<long> ids, CancellationToken cancellationToken) =>
        (await destination.Store.FindLeasesAsync(ids, cancellationToken)).FindAll(_format.IsPlaceholder);

    /// <summary>The key's new lease. Its id is the same in every attempt of this promotion, so an interruption does not separate keys.</summary>
    private LeaseGrantRequest LeaseFor(KeyValue item, LeaseTimeToLiveResponse placeholder)
    {
        string key = PlaceholderFormat.IsSeparate(placeholder) ? "" : Convert.ToBase64String(item.Key.Span);
        return new LeaseGrantRequest
        {
            Id = _format.Hash($"{fenced.AuditedRevision} {placeholder.Id} {key}"),
            Ttl = PlaceholderFormat.OriginalTtlOf(placeholder),
        };
    }

    /// <summary>Attaches keys to a lease. Skips keys that a client has overwritten since they were listed.</summary>
    /// <returns>True.</returns>
    private async Task<bool> MoveAsync(List<KeyValue> keys, LeaseGrantRequest lease, CancellationToken cancellationToken)
    {
        List<RequestOp> moves = keys.ConvertAll(item => new RequestOp
        {
            RequestTxn = new TxnRequest
            {
                Compare = [new Compare { Key = item.Key, Target = CompareTarget.Lease, Lease = item.Lease }],
                Success = [new RequestOp { RequestPut = new PutRequest { Key = item.Key, Lease = lease.Id, IgnoreValue = true } }],
            },
        });

        // A lease with a short TTL may expire before the keys are attached. It is then granted again.
        TxnRequest request = new() { Success = MirrorDestination.Nest(moves) };
        do
        {
            await destination.Store.TryGrantAsync(lease, cancellationToken);
        }
        while (!await destination.Store.TryCallAsync(EtcdMethods.Txn, request, StatusCode.NotFound, cancellationToken));

        return true;
    }
}
