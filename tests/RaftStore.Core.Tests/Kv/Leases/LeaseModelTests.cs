using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Leases;

/// <summary>
/// Random commands, compared with a simple list of leases. A second store is loaded from a snapshot now and then: it
/// must end the same leases in the same order, although it has another order of places.
/// </summary>
public sealed class LeaseModelTests
{
    private readonly List<ModelLease> _model = [];
    private readonly Dictionary<string, ModelLease?> _keys = [];
    private readonly KvStore _store = new();
    private KvStore _twin = new();
    private long _index;
    private long _timeMs;
    private long _term = 1;
    private long _leaderTerm;

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Store_RandomCommands_EndsTheRightLeases(int seed)
    {
        Random random = new(seed);
        for (int step = 0; step < 400; step++)
        {
            _timeMs += random.Next(0, 400);
            _term += random.Next(40) == 0 ? 1 : 0;
            Step(random);
            Check();
            if (random.Next(10) == 0)
            {
                _twin = SnapshotBytes.Reload(_twin);
            }
        }
    }

    public static TheoryData<int> Seeds() => [.. Enumerable.Range(1, 40)];

    private void Step(Random random)
    {
        long id = random.Next(1, 8);
        ModelLease? lease = _model.Find(one => one.Id == id);
        string key = "k" + random.Next(6);
        switch (random.Next(7))
        {
            case 0:
                long ttlMs = random.Next(1000, 4000);
                Apply(new GrantLeaseCommand(id, ttlMs).Encode().Span);
                if (lease is null)
                {
                    _model.Add(new ModelLease(id, ttlMs) { RenewedMs = _timeMs });
                }

                break;
            case 1:
                Apply(new RenewLeasesCommand([id]).Encode().Span);
                lease?.RenewedMs = Math.Max(lease.RenewedMs, _timeMs);
                lease?.IsInMemory = true;
                break;
            case 5:
                long ageMs = random.Next(-250, 2000);
                Apply(new CheckpointLeasesCommand([(id, ageMs)]).Encode().Span);
                lease?.RenewedMs = lease.IsInMemory
                    ? Math.Max(lease.RenewedMs, _timeMs - Math.Min(ageMs, lease.TtlMs))
                    : lease.RenewedMs;
                lease?.IsInMemory = false;
                break;
            case 2:
                Apply(new RevokeLeaseCommand(id).Encode().Span);
                End(lease);
                break;
            case 3:
                Apply(PutCommand.Encode(Bytes.Of(key), [], lease: LeaseBinding.Of(id)));
                if (lease is not null)
                {
                    _keys[key] = lease;
                }

                break;
            case 4:
                Apply(PutCommand.Encode(Bytes.Of(key), []));
                _keys[key] = null;
                break;
            default:
                Expire();
                break;
        }
    }

    private void Expire()
    {
        Apply(new ExpireLeasesCommand(_term).Encode().Span);
        if (_leaderTerm == _term)
        {
            _model.FindAll(lease => lease.EndMs <= _timeMs).ForEach(End);
        }
        else if (_model.Count > 0)
        {
            _leaderTerm = _term;
            _model.ForEach(lease => lease.ExtendedMs = _timeMs);
        }
    }

    private void End(ModelLease? lease)
    {
        if (lease is not null)
        {
            _model.Remove(lease);
            foreach (string key in _keys.Where(entry => entry.Value == lease).Select(entry => entry.Key).ToArray())
            {
                _keys.Remove(key);
            }
        }
    }

    private void Apply(ReadOnlySpan<byte> command)
    {
        _index++;
        KvResult result = _store.Apply(_index, _timeMs, command);
        Assert.Equal((result.Status, result.Revision), (_twin.Apply(_index, _timeMs, command).Status, result.Revision));
        _store.Publish();
        _twin.Publish();
    }

    private void Check()
    {
        KvView view = _store.Current;
        LeasesView leases = view.Table<LeasesView>();
        Assert.Equal(view.Hash, _twin.Current.Hash);
        Assert.Equal(
            _model
                .OrderBy(lease => lease.Id)
                .Select(lease =>
                    (
                        lease.Id,
                        Keys: string.Join(',', _keys.Where(key => key.Value == lease).Select(key => key.Key).Order())
                    )
                ),
            leases.All.Select(lease => (lease.Id, Keys: string.Join(',', lease.Keys.Select(key => Bytes.Text(key)))))
        );
        Assert.All(_model, lease => Assert.Equal(lease.EndMs, leases.EndOf(leases.Find(lease.Id)!)));
        Assert.Equal(_keys.Count, view.KeyCount);
    }

    private sealed class ModelLease(long id, long ttlMs)
    {
        public long Id => id;

        public long TtlMs => ttlMs;

        public long RenewedMs { get; set; }

        public long ExtendedMs { get; set; }

        public bool IsInMemory { get; set; }

        // No TTL here is longer than the grace period.
        public long EndMs => IsInMemory ? long.MaxValue : ttlMs + Math.Clamp(ExtendedMs, RenewedMs, RenewedMs + 10_000);
    }
}
