using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Simulation.Time;

namespace RaftStore.Kvctl.Tests.Mirroring;

/// <summary>The real state machine, behind a connection that loses, delays and repeats requests, and loses responses. Its calls complete synchronously, so a
/// seed decides the whole run.</summary>
/// <param name="nowMs">The cluster time.</param>
internal sealed class FaultyStore(ulong clusterId, RandomStream random, Func<long> nowMs) : RecordedStore(nowMs), IEtcdClient
{
    private const long Term = 1;

    private readonly EtcdTranslator _translator = new(clusterId, [], random);
    private readonly List<object> _delayed = [];

    public string Name => $"cluster {clusterId}";

    public LeasesView Leases => Store.Current.Table<LeasesView>();

    /// <summary>What the store tells about its protection. It checks nothing.</summary>
    public Protections Protections { get; set; }

    /// <summary>How many of 1,000 calls fail. With 1,000, watches are silent too.</summary>
    public int FailuresPerMille { get; set; }

    /// <summary>Runs before every call.</summary>
    public Action OnCall { get; set; } = () => { };

    /// <summary>Whether a watch often stays behind the store.</summary>
    public bool HasLateWatches { get; init; }

    /// <summary>Whether the caller may not list the leases.</summary>
    public bool HidesLeases { get; init; }

    /// <summary>How many delayed transactions were refused by their comparison.</summary>
    public int LateRefusals { get; private set; }

    public static RequestOp Put(string key, string value, long lease = 0) =>
        new() { RequestPut = new PutRequest { Key = Bytes(key), Value = Bytes(value), Lease = lease } };

    public static RequestOp Delete(string key, string end = "") =>
        new() { RequestDeleteRange = new DeleteRangeRequest { Key = Bytes(key), RangeEnd = Bytes(end) } };

    /// <summary>Drops the history before the current revision.</summary>
    public void Compact() => Apply(CompactCommand.Encode(Revision));

    public long Grant(long ttlSeconds, long id = 0) => Apply(new GrantLeaseCommand(id, ttlSeconds * 1000).Encode()).Lease!.Value.Id;

    public void Revoke(long lease) => Apply(new RevokeLeaseCommand(lease).Encode());

    /// <summary>Applies operations in one revision, without faults.</summary>
    public void Write(params IEnumerable<RequestOp> operations) => Execute(new TxnRequest { Success = [.. operations] });

    /// <summary>Does the leader's job of ending the leases whose time is over.</summary>
    public void ExpireLeases()
    {
        if (Store.ExpiryMs(Term) <= NowMs)
        {
            Apply(new ExpireLeasesCommand(Term).Encode());
        }
    }

    /// <summary>Executes a request whose call has failed earlier.</summary>
    public void DeliverDelayed()
    {
        if (_delayed is [var late, ..])
        {
            _delayed.RemoveAt(0);
            if (ExecuteUnheard(late) is TxnResponse { Succeeded: false })
            {
                LateRefusals++;
            }
        }
    }

    public Task<TResponse> CallAsync<TRequest, TResponse>(Method<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken)
        where TRequest : class
        where TResponse : class
    {
        try
        {
            OnCall();
            if (request is TxnRequest transaction)
            {
                Assert.Distinct(Validate(transaction, limit: 128).ToList());
            }

            if (random.PerMille(FailuresPerMille))
            {
                // The client either gives up, or sends the request again.
                Action<object> fate = random.Below(3) switch { 0 => _delayed.Add, 1 => unheard => ExecuteUnheard(unheard), _ => _ => { } };
                fate(request);
                if (FailuresPerMille == 1000 || random.OneIn(2))
                {
                    throw new EtcdException("no response", StatusCode.Unavailable);
                }
            }

            return Task.FromResult((TResponse)Execute(request));
        }
        catch (EtcdException e)
        {
            return Task.FromException<TResponse>(e);
        }
    }

    public Task<Protections> ReadTransportAsync(CancellationToken cancellationToken) => Task.FromResult(Protections & ~Protections.Authentication);

    public IRevisionFeed Watch(EtcdKeyRange range, RevisionAssembler assembler) =>
        new PolledRevisionFeed(assembler, first => ReadChanges(range, first, assembler.WantsPrevious));

    /// <summary>Checks etcd's limit on the lengths of nested lists, and returns the keys that are put.</summary>
    private static IEnumerable<string> Validate(TxnRequest request, int limit)
    {
        Assert.InRange(request.Success!.Count, 0, limit);
        return request.Success.SelectMany(operation => operation switch
        {
            { RequestTxn: { } nested } => Validate(nested, limit - request.Success.Count),
            { RequestPut: { } put } => [Text(put.Key)],
            _ => [],
        });
    }

    private List<WatchResponse> ReadChanges(EtcdKeyRange range, long first, bool wantsPrevious)
    {
        if (random.PerMille(FailuresPerMille) || (HasLateWatches && random.OneIn(3)))
        {
            return [];
        }

        long last = HasLateWatches ? first + random.Below(8) : Revision;
        return _translator.ReadChanges(Store.Current, range, first, wantsPrevious, last);
    }

    private object Execute(object request) => request switch
    {
        EmptyRequest => new AuthStatusResponse { Enabled = Protections.HasFlag(Protections.Authentication) },
        LeaseLeasesRequest when HidesLeases => throw new EtcdException("permission denied", StatusCode.PermissionDenied),
        _ => _translator.Send(request, () => Store.Current, command => Apply(command))!,
    };

    /// <returns>Null if the store refused the request. Nobody waits for that error.</returns>
    private object? ExecuteUnheard(object request)
    {
        try
        {
            return Execute(request);
        }
        catch (EtcdException)
        {
            return null;
        }
    }
}
