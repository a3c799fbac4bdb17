using BenchmarkDotNet.Attributes;
using RaftStore.Benchmarks.Support;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.History;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;

namespace RaftStore.Benchmarks;

/// <summary>Reading a short and a long history. Each revision puts a new key.</summary>
public class HistoryBenchmarks
{
    private const long StartMs = 1_800_000_000_000;

    private KvReader _reader = null!;

    [Params(10_000, 1_000_000)]
    public int Revisions { get; set; }

    [GlobalSetup]
    public void Setup()
    {
        KvStore store = new();
        store.Apply(1, 0, new SetClockCommand(StartMs).Encode().Span);
        for (int number = 0; number < Revisions; number++)
        {
            store.Apply(number + 2, number, PutCommand.Encode(Payloads.Key(number), "value"u8));
        }

        store.Publish();
        _reader = store.OpenReader()!;
    }

    /// <summary>A page of the whole store's log, from the middle of the history.</summary>
    [Benchmark]
    public int LogPage()
    {
        ChangeLogPage page = new(
            _reader,
            KvRange.From(default),
            since: 0,
            until: Revisions / 2,
            maxRevisions: 100,
            maxChanges: 10
        );
        while (page.Step()) { }

        return page.Revisions.Count;
    }

    /// <summary>What the last 100 revisions changed in the whole store.</summary>
    [Benchmark]
    public int DiffPage()
    {
        DiffPage page = new(
            _reader,
            KvRange.From(default),
            (_reader.View.Revision - 100, _reader.View.Revision),
            maxKeys: 100,
            keysOnly: true
        );
        while (page.Step()) { }

        return page.Keys.Count;
    }

    [Benchmark]
    public long RevisionAtTime() => _reader.RevisionsAt(StartMs + (Revisions / 3)).Last;
}
