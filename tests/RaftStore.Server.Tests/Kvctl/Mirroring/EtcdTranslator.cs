using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Tables;
using RaftStore.Kvctl.Migration;
using RaftStore.Node.Watches;
using RaftStore.Simulation.Time;

namespace RaftStore.Kvctl.Tests.Mirroring;

/// <summary>Turns the mirror's calls into commands and reads of the real state machine, in place of the gRPC layer. Pages and fragments are short.</summary>
/// <param name="root">A prefix for all keys, which separates them from the store's other keys.</param>
internal sealed class EtcdTranslator(ulong clusterId, byte[] root, RandomStream random)
{
    /// <summary>Executes a call.</summary>
    /// <param name="read">Reads linearizably; returns null if the store gave no response.</param>
    /// <param name="write">Applies a command; returns null if the store gave no response.</param>
    /// <returns>Null if the store gave no response.</returns>
    /// <exception cref="EtcdException">The store refused the call.</exception>
    public object? Send(object request, Func<KvView?> read, Func<ReadOnlyMemory<byte>, KvResult?> write) => request switch
    {
        RangeRequest range => read() is { } view ? Range(view, range) : null,
        LeaseTimeToLiveRequest lease => read() is { } view ? ToMessage(view.Table<LeasesView>().Find(lease.Id)) : null,
        LeaseLeasesRequest => read() is { } view
            ? new LeaseLeasesResponse { Leases = [.. view.Table<LeasesView>().All.Select(lease => new LeaseStatus { Id = lease.Id })] } : null,
        LeaseGrantRequest grant => Check(write(new GrantLeaseCommand(grant.Id, grant.Ttl * 1000).Encode())) is null ? null : new LeaseGrantResponse(),
        LeaseRevokeRequest revoke => Check(write(new RevokeLeaseCommand(revoke.Id).Encode())) is null ? null : new LeaseRevokeResponse(),
        TxnRequest transaction => Check(write(ToTransaction(transaction).Encode())) is { } result
            ? new TxnResponse { Header = HeaderAt(result.Revision), Succeeded = result.Status == KvStatus.Done } : null,
        EmptyRequest => new AuthStatusResponse(),
        _ => throw new ArgumentException($"unexpected {request}"),
    };

    /// <summary>The responses of one connection of a watch. The view may be behind the watch, or may have compacted its revision.</summary>
    public List<WatchResponse> ReadChanges(KvView view, EtcdKeyRange range, long first, bool wantsPrevious, long maxRevision = long.MaxValue)
    {
        if (first > view.Revision)
        {
            return [];
        }

        if (first < view.FirstChange)
        {
            return [new WatchResponse { Canceled = true, CompactRevision = view.WatchableRevision }];
        }

        List<WatchMessage> messages = [];
        using KvReader reader = view.OpenReader();
        WatchQuery query = new(ToRange(range.Key, range.End)) { WantsPrevious = wantsPrevious };
        long last = Math.Min(WatchHistory.Read(reader, query, first - 1, messages).Revision, maxRevision);
        Event[][] fragments = [.. messages.SelectMany(message => message.Changes).Where(change => change.Item.ModRevision <= last).Select(ToMessage).Chunk(3)];
        List<WatchResponse> responses = [.. fragments.Select(events => new WatchResponse { Events = [.. events], Fragment = events != fragments[^1] })];

        // The connection may break after any fragment.
        return random.OneIn(4) ? responses[..random.Below(responses.Count + 1)] : [.. responses, new WatchResponse { Header = HeaderAt(last) }];
    }

    private static KvResult? Check(KvResult? result) => result?.Status switch
    {
        null or KvStatus.Done or KvStatus.ComparisonFailed => result,
        KvStatus.LeaseExists => throw new EtcdException("lease already exists", StatusCode.FailedPrecondition),
        KvStatus.LeaseNotFound => throw new EtcdException("requested lease not found", StatusCode.NotFound),
        var status => throw new InvalidOperationException($"a write ended as {status}"),
    };

    private static LeaseTimeToLiveResponse ToMessage(KvLease? lease) =>
        lease is null ? new() : new() { GrantedTtl = lease.TtlMs / 1000, Keys = [.. lease.Keys] };

    private RangeResponse Range(KvView view, RangeRequest request)
    {
        long revision = request.Revision == 0 ? view.Revision : request.Revision;
        if (view.ReadabilityOf(revision) != RevisionAvailability.Readable)
        {
            throw new EtcdException("compacted", StatusCode.OutOfRange);
        }

        using KvReader reader = view.OpenReader();
        List<KeyValue> items = [.. reader.Read(new RangeQuery(ToRange(request.Key, request.RangeEnd)) { Revision = revision }).Items()
            .Where(item => item.ModRevision >= request.MinModRevision).Select(ToMessage)];
        int limit = (int)random.Between(1, 16);
        return new RangeResponse { Header = HeaderAt(view.Revision), Kvs = [.. items.Take(limit)], More = items.Count > limit, Count = items.Count };
    }

    private KvTransaction ToTransaction(TxnRequest request)
    {
        KvOperations operations = new();
        foreach (RequestOp operation in request.Success!)
        {
            if (operation.RequestPut is { } put)
            {
                LeaseBinding lease = put.Lease == 0 ? LeaseBinding.None : LeaseBinding.Of(put.Lease);
                operations.Put(new PutCommand(ToKey(put.Key), put.Value.Span, lease: lease) { KeepsValue = put.IgnoreValue });
            }
            else if (operation.RequestDeleteRange is { } delete)
            {
                operations.Delete(new DeleteRangeCommand(ToRange(delete.Key, delete.RangeEnd)));
            }
            else
            {
                operations.Transact(ToTransaction(operation.RequestTxn!));
            }
        }

        return new KvTransaction(request.Compare?.ConvertAll(ToCompare) ?? [], operations, new KvOperations());
    }

    private KvCompare ToCompare(Compare compare) => (compare.Target, compare.Result) switch
    {
        (CompareTarget.Mod, CompareResult.Equal) => KvCompare.Of(ToKey(compare.Key), KvCompareTarget.ModRevision, KvCompareOperator.Equal, compare.ModRevision),
        (CompareTarget.Version, CompareResult.Greater) => KvCompare.Of(ToKey(compare.Key), KvCompareTarget.Version, KvCompareOperator.Greater, compare.Version),
        (CompareTarget.Lease, CompareResult.Equal) => KvCompare.Of(ToKey(compare.Key), KvCompareTarget.Lease, KvCompareOperator.Equal, compare.Lease),
        _ => throw new ArgumentException($"unexpected {compare}"),
    };

    private byte[] ToKey(ReadOnlyMemory<byte> key) => [.. root, .. key.Span];

    private KeyRange ToRange(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> end) => end.Span switch
    {
        [] => KeyRange.Only(ToKey(key)),
        [0] => KeyRange.Prefix(root) with { Start = ToKey(key) },
        _ => KeyRange.Between(ToKey(key), ToKey(end)),
    };

    private KeyValue ToMessage(KvItem item) => new() { Key = item.Key[root.Length..], Value = item.Value, ModRevision = item.ModRevision, Lease = item.Lease };

    private Event ToMessage(WatchedChange change) => new()
    {
        Type = change.Item.Version == 0 ? EventType.Delete : EventType.Put,
        Kv = ToMessage(change.Item),
        PrevKv = change.Previous is { } previous ? ToMessage(previous) : null,
    };

    private ResponseHeader HeaderAt(long revision) => new() { ClusterId = clusterId, Revision = revision };
}
