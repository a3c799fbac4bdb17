using System.Text;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kvctl.Migration;
using Snapshot = System.Collections.Immutable.ImmutableSortedDictionary<string, RaftStore.Etcd.KeyValue>;

namespace RaftStore.Kvctl.Tests.Mirroring;

/// <summary>A store in memory that keeps every revision. Its calls complete synchronously, so a seed decides the whole run. Keys are Latin-1 strings.</summary>
internal sealed class ModelStore(ulong clusterId, Random random) : IEtcdClient
{
    private readonly List<(Snapshot Keys, List<Event> Events)> _history = [(Snapshot.Empty.WithComparers(StringComparer.Ordinal), [])];
    private readonly List<TxnRequest> _delayed = [];

    public string Name => $"cluster {clusterId}";

    public long Revision => _history.Count;

    public long CompactedRevision { get; set; }

    /// <summary>The time to live of each lease.</summary>
    public Dictionary<long, long> Leases { get; } = [];

    /// <summary>The share of calls that fail. A failed transaction is lost, applied, or delayed.</summary>
    public double FailureRate { get; set; }

    /// <summary>Runs before every call.</summary>
    public Action OnCall { get; set; } = () => { };

    /// <summary>Runs after every new revision.</summary>
    public Action OnRevision { get; set; } = () => { };

    /// <summary>The transactions that were refused by their comparison after a delay.</summary>
    public int LateRefusals { get; private set; }

    public static byte[] Bytes(string text) => Encoding.Latin1.GetBytes(text);

    public static string Text(ReadOnlyMemory<byte> bytes) => Encoding.Latin1.GetString(bytes.Span);

    public static RequestOp Put(string key, string value, long lease = 0) =>
        new() { RequestPut = new PutRequest { Key = Bytes(key), Value = Bytes(value), Lease = lease } };

    public static RequestOp Delete(string key, string end = "") =>
        new() { RequestDeleteRange = new DeleteRangeRequest { Key = Bytes(key), RangeEnd = Bytes(end) } };

    public Snapshot At(long revision) => _history[(int)revision - 1].Keys;

    /// <summary>Applies operations in one revision, without limits or faults.</summary>
    public void Write(params IEnumerable<RequestOp> operations) => Execute(new TxnRequest { Success = [.. operations] });

    /// <summary>Applies a transaction whose call has failed long ago.</summary>
    public void DeliverDelayed()
    {
        if (_delayed is [var late, ..])
        {
            _delayed.RemoveAt(0);
            LateRefusals += Execute(late).Succeeded ? 0 : 1;
        }
    }

    public Task<TResponse> CallAsync<TRequest, TResponse>(Method<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken)
        where TRequest : class
        where TResponse : class
    {
        try
        {
            OnCall();
            if (random.NextDouble() >= FailureRate)
            {
                return Task.FromResult((TResponse)Respond(request));
            }

            if (request is TxnRequest transaction && random.Next(2) == 0)
            {
                _delayed.Add(transaction);
            }
            else if (random.Next(2) == 0)
            {
                Respond(request);
            }

            throw new EtcdException("no response", StatusCode.Unavailable);
        }
        catch (EtcdException e)
        {
            return Task.FromException<TResponse>(e);
        }
    }

    public IRevisionFeed Watch(EtcdKeyRange range, RevisionAssembler assembler) => new PolledRevisionFeed(assembler, first => ReadChanges(range, first));

    private static bool Covers(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end, ReadOnlyMemory<byte> key) => end.IsEmpty
        ? key.Span.SequenceEqual(start.Span)
        : key.Span.SequenceCompareTo(start.Span) >= 0 && (end.Span is [0] || key.Span.SequenceCompareTo(end.Span) < 0);

    /// <summary>Checks etcd's limit on the lengths of nested lists, and returns the keys that are put.</summary>
    private static IEnumerable<string> Validate(TxnRequest request, int limit)
    {
        Assert.InRange(request.Success!.Count, 0, limit);
        return request.Success.SelectMany(operation => operation.RequestTxn is { } nested ? Validate(nested, limit - request.Success.Count)
            : operation.RequestPut is { } put ? [Text(put.Key)] : []);
    }

    private ResponseHeader Header() => new() { ClusterId = clusterId, Revision = Revision };

    private object Respond(object request)
    {
        switch (request)
        {
            case RangeRequest range:
                if (range.Revision != 0 && (range.Revision < CompactedRevision || range.Revision > Revision))
                {
                    throw new EtcdException("compacted", StatusCode.OutOfRange);
                }

                List<KeyValue> items = [.. At(range.Revision == 0 ? Revision : range.Revision).Values
                    .Where(item => Covers(range.Key, range.RangeEnd, item.Key) && item.ModRevision >= range.MinModRevision)];
                int limit = (int)Math.Min(range.Limit == 0 ? int.MaxValue : range.Limit, random.Next(1, 20));
                return new RangeResponse { Header = Header(), Kvs = [.. items.Take(limit)], More = items.Count > limit, Count = items.Count };
            case TxnRequest transaction:
                Assert.Distinct(Validate(transaction, 128).ToList());
                return Execute(transaction);
            case LeaseTimeToLiveRequest lease:
                return new LeaseTimeToLiveResponse { GrantedTtl = Leases.GetValueOrDefault(lease.Id) };
            case LeaseGrantRequest grant:
                long id = grant.Id != 0 ? grant.Id : random.NextInt64(1, 1L << 40);
                return Leases.TryAdd(id, grant.Ttl) ? new LeaseGrantResponse { Id = id } : throw new EtcdException("exists", StatusCode.FailedPrecondition);
            case LeaseLeasesRequest:
                throw new EtcdException("permission denied", StatusCode.PermissionDenied);
            case EmptyRequest:
                return new AuthStatusResponse();
            case LeaseRevokeRequest revoke:
                Revoke(revoke.Id);
                return new LeaseRevokeResponse();
            default:
                throw new ArgumentException($"unexpected {request}");
        }
    }

    public void Revoke(long lease)
    {
        Leases.Remove(lease);
        Write(At(Revision).Where(item => item.Value.Lease == lease).Select(item => Delete(item.Key)));
    }

    private TxnResponse Execute(TxnRequest request)
    {
        (Snapshot keys, List<Event> events) = (At(Revision), []);
        bool succeeded = Run(request);
        if (events.Count > 0)
        {
            _history.Add((keys, events));
            OnRevision();
        }

        return new TxnResponse { Header = Header(), Succeeded = succeeded };

        bool Run(TxnRequest transaction)
        {
            bool holds = (transaction.Compare ?? []).TrueForAll(compare => (compare.Target, At(Revision).GetValueOrDefault(Text(compare.Key))) switch
            {
                (CompareTarget.Mod, var item) => (item?.ModRevision ?? 0) == compare.ModRevision,
                (CompareTarget.Lease, var item) => (item?.Lease ?? 0) == compare.Lease,
                (_, var item) => item is not null,
            });
            foreach (RequestOp operation in holds ? transaction.Success! : [])
            {
                if (operation.RequestPut is { } put)
                {
                    ReadOnlyMemory<byte> value = put.IgnoreValue ? keys[Text(put.Key)].Value : put.Value;
                    Assert.True(put.Lease == 0 || Leases.ContainsKey(put.Lease));
                    events.Add(new Event { Kv = new KeyValue { Key = put.Key, Value = value, Lease = put.Lease, ModRevision = Revision + 1 } });
                    keys = keys.SetItem(Text(put.Key), events[^1].Kv!);
                }
                else if (operation.RequestDeleteRange is { } delete)
                {
                    foreach (KeyValue item in keys.Values.Where(item => Covers(delete.Key, delete.RangeEnd, item.Key)))
                    {
                        events.Add(new Event { Type = EventType.Delete, Kv = new KeyValue { Key = item.Key, ModRevision = Revision + 1 } });
                        keys = keys.Remove(Text(item.Key));
                    }
                }
                else
                {
                    Run(operation.RequestTxn!);
                }
            }

            return holds;
        }
    }

    /// <summary>Delivers changes late, in fragments that end anywhere, and loses its connection between fragments.</summary>
    private IEnumerable<WatchResponse> ReadChanges(EtcdKeyRange range, long first)
    {
        if (random.Next(3) == 0)
        {
            yield break;
        }

        yield return new WatchResponse { Created = true, Header = Header() };
        if (first < CompactedRevision)
        {
            yield return new WatchResponse { Canceled = true, CompactRevision = CompactedRevision };
            yield break;
        }

        long last = Math.Min(Revision, first + random.Next(8));
        Event[][] fragments = [.. _history.Take((int)last).Skip((int)first - 1).SelectMany(revision => revision.Events)
            .Where(change => Covers(range.Key, range.End, change.Kv!.Key)).Chunk(random.Next(1, 30))];
        for (int i = 0; i < fragments.Length; i++)
        {
            if (random.NextDouble() < FailureRate)
            {
                yield break;
            }

            yield return new WatchResponse { Events = [.. fragments[i]], Fragment = i < fragments.Length - 1 };
        }

        yield return new WatchResponse { Header = new ResponseHeader { Revision = last } };
    }
}
