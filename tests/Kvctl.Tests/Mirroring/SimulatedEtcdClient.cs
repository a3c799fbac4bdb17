using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Tables;
using RaftStore.Kvctl.Migration;
using RaftStore.Node;
using RaftStore.Node.Watches;
using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Kvctl.Tests.Mirroring;

/// <summary>Sends the mirror's calls to random machines of a simulated cluster. A call advances virtual time until it completes. Like
/// <see cref="EtcdClient"/>, this client sends a request again after a timeout, while the first attempt may still be applied.</summary>
/// <param name="root">A prefix for all keys, which separates them from the keys of the cluster's own workload.</param>
/// <param name="tick">Advances virtual time by one millisecond.</param>
internal sealed class SimulatedEtcdClient(SimulatedWorld world, byte[] root, Action tick) : IEtcdClient
{
    private const int MaxAttempts = 3;
    private const int RequestTimeoutMs = 3000;

    private readonly RandomStream _random = new(world.Seed, "mirror's client");

    public string Name => $"cluster {world.Seed}";

    public Task<TResponse> CallAsync<TRequest, TResponse>(Method<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken)
        where TRequest : class
        where TResponse : class
    {
        try
        {
            for (int attempt = 0; attempt < MaxAttempts; attempt++)
            {
                tick();
                if (world.DrawRunning(_random) is { } machine && Send(machine, request) is { } response)
                {
                    world.Coverage.Hit("repeated transaction refused", attempt > 0 && response is TxnResponse { Succeeded: false } ? 1 : 0);
                    return Task.FromResult((TResponse)response);
                }
            }

            throw new EtcdException("no response", StatusCode.Unavailable);
        }
        catch (EtcdException e)
        {
            return Task.FromException<TResponse>(e);
        }
    }

    public IRevisionFeed Watch(EtcdKeyRange range, RevisionAssembler assembler) => new PolledRevisionFeed(assembler, first => ReadChanges(range, first));

    /// <returns>Null if the machine gave no response.</returns>
    private object? Send(SimulatedMachine machine, object request) => request switch
    {
        RangeRequest range => Read(machine) is { } view ? Range(view, range) : null,
        LeaseTimeToLiveRequest lease => Read(machine) is { } view
            ? new LeaseTimeToLiveResponse { GrantedTtl = (view.Table<LeasesView>().Find(lease.Id)?.TtlMs ?? 0) / 1000 } : null,
        LeaseGrantRequest grant => Write(machine, new GrantLeaseCommand(grant.Id, grant.Ttl * 1000).Encode()) is { } result
            ? new LeaseGrantResponse { Id = result.Lease?.Id ?? throw new EtcdException("exists", StatusCode.FailedPrecondition) } : null,
        TxnRequest transaction => Write(machine, ToTransaction(transaction).Encode()) is { } result
            ? new TxnResponse { Header = HeaderAt(result.Revision), Succeeded = result.Status == KvStatus.Done } : null,
        _ => throw new ArgumentException($"unexpected {request}"),
    };

    private KvView? Read(SimulatedMachine machine) =>
        Wait<RefusalReason>(machine, new(machine.Replica!.ConfirmReadAsync(machine.NowMs + RequestTimeoutMs))) == RefusalReason.None
            ? machine.Replica.View : null;

    private KvResult? Write(SimulatedMachine machine, ReadOnlyMemory<byte> command)
    {
        WriteOutcome? outcome = Wait<WriteOutcome>(machine, new(machine.Replica!.WriteAsync(command, machine.NowMs + RequestTimeoutMs)));
        KvResult? result = outcome?.Certainty == WriteCertainty.Applied ? outcome.Value.Result : null;
        Assert.True(result?.Status is null or KvStatus.Done or KvStatus.ComparisonFailed or KvStatus.LeaseExists, $"a write ended as {result?.Status}");
        return result;
    }

    private T? Wait<T>(SimulatedMachine machine, PendingResponse<T> pending)
        where T : struct
    {
        int incarnation = machine.Incarnation;
        machine.ScheduleLoop(0);
        for (int leftMs = !world.IsHealed && _random.OneIn(20) ? 1 : 500; leftMs > 0 && machine.Incarnation == incarnation; leftMs--)
        {
            if (pending.TryTake(out T response))
            {
                return response;
            }

            tick();
        }

        return null;
    }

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
        int limit = (int)_random.Between(1, 16);
        return new RangeResponse { Header = HeaderAt(view.Revision), Kvs = [.. items.Take(limit)], More = items.Count > limit, Count = items.Count };
    }

    /// <summary>Resumes a watch on a random machine, which may be behind the watch, or may have compacted its revision.</summary>
    private List<WatchResponse> ReadChanges(EtcdKeyRange range, long first)
    {
        if (world.DrawRunning(_random) is not { IsPaused: false, Replica.View: { } view } || first > view.Revision)
        {
            return [];
        }

        if (first < view.FirstChange)
        {
            world.Coverage.Hit("mirror's watch compacted");
            return [new WatchResponse { Canceled = true, CompactRevision = view.WatchableRevision }];
        }

        List<WatchMessage> messages = [];
        using KvReader reader = view.OpenReader();
        long last = WatchHistory.Read(reader, new WatchQuery(ToRange(range.Key, range.End)), first - 1, messages).Revision;
        Event[][] fragments = [.. messages.SelectMany(message => message.Changes)
            .Select(change => new Event { Type = change.Item.Version == 0 ? EventType.Delete : EventType.Put, Kv = ToMessage(change.Item) }).Chunk(3)];
        List<WatchResponse> responses = [.. fragments.Select(events => new WatchResponse { Events = [.. events], Fragment = events != fragments[^1] })];

        // The connection may break after any fragment.
        return _random.OneIn(4) ? responses[.._random.Below(responses.Count + 1)] : [.. responses, new WatchResponse { Header = HeaderAt(last) }];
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

    private ResponseHeader HeaderAt(long revision) => new() { ClusterId = world.Seed, Revision = revision };
}
