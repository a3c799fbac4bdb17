using BenchmarkDotNet.Attributes;
using RaftStore.Benchmarks.Support;
using RaftStore.Kv;
using RaftStore.Kv.Mvcc;

namespace RaftStore.Benchmarks;

/// <summary>The storage engine alone: its B+tree over the arena, without commands, hashes and locks.</summary>
public class TreeBenchmarks
{
    private const int ChangesSince = 1000;

    private readonly byte[] _value = Payloads.Bytes(100, 1);
    private VersionStore _store = null!;
    private byte[][] _keys = [];
    private long _revision;
    private int _next;

    [Params(10_000, 1_000_000)]
    public int Keys { get; set; }

    [GlobalSetup]
    public void Setup()
    {
        _store = new VersionStore();
        _keys = [.. Enumerable.Range(0, Keys).Select(Payloads.Key)];
        for (int i = 0; i < Keys + ChangesSince; i++)
        {
            Put();
        }
    }

    [GlobalCleanup]
    public void Cleanup() => _store.Dispose();

    /// <summary>A put in the steady state: one old version goes, and sparse segments are emptied.</summary>
    [Benchmark]
    public void PutAndReclaim()
    {
        Put();
        while (_store.CanReclaim(_revision - ChangesSince, index: 0))
        {
            _store.ReclaimOldestEvent();
        }

        while (_store.IsFragmented(divisor: 4))
        {
            _store.MoveOneVersion();
        }
    }

    [Benchmark]
    public bool Get() => _store.Find(_keys[Next()]).IsLive;

    [Benchmark]
    public long CountRest() => _store.CountLive(KvRange.From(_keys[Next()]));

    /// <summary>The same at a revision that is a thousand changes old.</summary>
    [Benchmark]
    public long? CountRestEarlier()
    {
        RangeCount count = new(
            _store,
            KvRange.From(_keys[Next()]),
            ChangeId.EndOf(_revision - ChangesSince),
            new CostMeter()
        );
        while (!count.TryFinish()) { }

        return count.Result;
    }

    private void Put()
    {
        byte[] key = _keys[Next()];
        KeyLookupResult was = _store.Find(key);
        _revision++;
        _store.Append(
            was,
            key,
            new StoredValue(_value),
            new VersionMetadata(was.Live?.CreateRevision ?? _revision, _revision, (was.Live?.Version ?? 0) + 1, 0, 0)
        );
    }

    private int Next()
    {
        // A stride that is coprime to every size above: it visits all keys, and no two neighbours in a row.
        _next = (_next + 7919) % Keys;
        return _next;
    }
}
