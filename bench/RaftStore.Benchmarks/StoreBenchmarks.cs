using BenchmarkDotNet.Attributes;
using RaftStore.Benchmarks.Support;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;

namespace RaftStore.Benchmarks;

/// <summary>The state machine: applies puts, and reads while nothing is being applied.</summary>
public class StoreBenchmarks
{
    private const int ListedKeys = 100;

    private KvStore _store = new();
    private byte[][] _keys = [];
    private byte[][] _puts = [];
    private long _index;
    private int _next;

    [Params(10_000, 1_000_000)]
    public int Keys { get; set; }

    [Params(100)]
    public int ValueBytes { get; set; }

    [GlobalSetup]
    public void Setup()
    {
        _store = new KvStore();
        _index = 0;
        _keys = [.. Enumerable.Range(0, Keys).Select(Payloads.Key)];
        byte[] value = Payloads.Bytes(ValueBytes, 1);
        _puts = [.. _keys.Select(key => PutCommand.Encode(key, value))];
        _store.Apply(
            ++_index,
            0,
            SettingsCommand.Encode([new KvSettingChange(KvSetting.Find("quotaBytes")!, 4L * Keys * ValueBytes)])
        );
        foreach (byte[] put in _puts)
        {
            _store.Apply(++_index, 0, put);
        }

        _store.Publish();
    }

    /// <summary>A put of an existing key, published by itself, as when nobody else is writing.</summary>
    [Benchmark]
    public long PutAndPublish()
    {
        // History soon reaches its share of the quota, so that it is dropped and reclaimed along the way.
        KvResult result = _store.Apply(++_index, _index, _puts[Next()]);
        _store.Publish();
        return result.Revision;
    }

    /// <summary>Sixty-four puts published together, as in a batch.</summary>
    [Benchmark(OperationsPerInvoke = 64)]
    public long PutInBatches()
    {
        long revision = 0;
        for (int i = 0; i < 64; i++)
        {
            revision = _store.Apply(++_index, _index, _puts[Next()]).Revision;
        }

        _store.Publish();
        return revision;
    }

    [Benchmark]
    public bool Get()
    {
        using KvReader reader = _store.OpenReader()!;
        return reader.TryGet(_keys[Next()], reader.View.Revision, out _);
    }

    /// <summary>A page with its count, as Kubernetes reads.</summary>
    [Benchmark]
    public long List100()
    {
        using KvReader reader = _store.OpenReader()!;
        RangeCursor cursor = reader.Read(new RangeQuery(KvRange.From(_keys[Next()])) { Limit = ListedKeys });
        cursor.TryCount(out long count);
        return cursor.Items().Count() + count;
    }

    private int Next()
    {
        // A stride that is coprime to every size above: it visits all keys, and no two neighbours in a row.
        _next = (_next + 7919) % Keys;
        return _next;
    }
}
