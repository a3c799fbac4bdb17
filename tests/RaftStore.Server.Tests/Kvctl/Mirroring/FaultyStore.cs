using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kvctl.Migration;
using RaftStore.Simulation.Time;
using static RaftStore.Kvctl.Tests.Mirroring.ModelStore;

namespace RaftStore.Kvctl.Tests.Mirroring;

/// <summary>The real state machine, behind a connection that loses, delays and repeats requests, and loses responses. Its calls complete synchronously, so a
/// seed decides the whole run.</summary>
/// <param name="nowMs">The cluster time.</param>
internal sealed class FaultyStore(ulong clusterId, RandomStream random, Func<long> nowMs) : IEtcdClient, IDisposable
{
    private const long Term = 1;

    private readonly KvStore _store = new();
    private readonly EtcdTranslator _translator = new(clusterId, [], random);
    private readonly Dictionary<long, Dictionary<string, KvItem>> _history = new() { [1] = [] };
    private readonly List<object> _delayed = [];

    public string Name => $"cluster {clusterId}";

    public long Revision => _store.Current.Revision;

    public LeasesView Leases => _store.Current.Table<LeasesView>();

    public Dictionary<string, KvItem> Keys => At(Revision);

    /// <summary>What the store tells about its protection. It checks nothing.</summary>
    public Protections Protections { get; set; }

    /// <summary>How many of 1,000 calls fail. With 1,000, watches are silent too.</summary>
    public int FailuresPerMille { get; set; }

    /// <summary>Runs before every call.</summary>
    public Action OnCall { get; set; } = () => { };

    /// <summary>Runs after every new revision.</summary>
    public Action OnRevision { get; set; } = () => { };

    public void Dispose() => _store.Dispose();

    /// <summary>The keys at a revision, even if the store has compacted it.</summary>
    public Dictionary<string, KvItem> At(long revision) => _history[revision];

    public KvResult Apply(ReadOnlyMemory<byte> command)
    {
        KvResult result = _store.Apply(_store.Current.AppliedIndex + 1, nowMs(), command.Span);
        _store.Publish();
        if (!_history.ContainsKey(Revision))
        {
            using KvReader reader = _store.Current.OpenReader();
            _history[Revision] = reader.Read(new RangeQuery(KeyRange.From(default))).Items()
                .ToDictionary(item => Text(item.Key), item => item with { Key = item.Key.ToArray(), Value = item.Value.ToArray() });
            OnRevision();
        }

        return result;
    }

    public long Grant(long ttlSeconds, long id = 0) => Apply(new GrantLeaseCommand(id, ttlSeconds * 1000).Encode()).Lease!.Value.Id;

    public void Revoke(long lease) => Apply(new RevokeLeaseCommand(lease).Encode());

    /// <summary>Applies operations in one revision, without faults.</summary>
    public void Write(params IEnumerable<RequestOp> operations) => Execute(new TxnRequest { Success = [.. operations] });

    /// <summary>Does the leader's job of ending the leases whose time is over.</summary>
    public void ExpireLeases()
    {
        if (_store.ExpiryMs(Term) <= nowMs())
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
            ExecuteUnheard(late);
        }
    }

    public Task<TResponse> CallAsync<TRequest, TResponse>(Method<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken)
        where TRequest : class
        where TResponse : class
    {
        try
        {
            OnCall();
            if (random.PerMille(FailuresPerMille))
            {
                // The client either gives up, or sends the request again.
                Action<object> fate = random.Below(3) switch { 0 => _delayed.Add, 1 => ExecuteUnheard, _ => _ => { } };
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

    public IRevisionFeed Watch(EtcdKeyRange range, RevisionAssembler assembler) => new PolledRevisionFeed(
        assembler, first => random.PerMille(FailuresPerMille) ? [] : _translator.ReadChanges(_store.Current, range, first, assembler.WantsPrevious));

    private object Execute(object request) => request is EmptyRequest
        ? new AuthStatusResponse { Enabled = Protections.HasFlag(Protections.Authentication) }
        : _translator.Send(request, () => _store.Current, command => Apply(command))!;

    private void ExecuteUnheard(object request)
    {
        try
        {
            Execute(request);
        }
        catch (EtcdException)
        {
            // Nobody waits for the response.
        }
    }
}
