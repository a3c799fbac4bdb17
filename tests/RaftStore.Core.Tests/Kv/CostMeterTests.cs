using RaftStore.Kv.Commands;
using RaftStore.Kv.History;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests;

/// <summary>The store begins with 10,000 keys under one prefix.</summary>
public sealed class CostMeterTests : IDisposable
{
    private const int Keys = 10_000;
    private static readonly KvRange All = KvRange.Prefix(Bytes.Of("t/"));
    private static readonly KvCompare EveryKey = new(
        All.Start,
        All,
        KvCompareTarget.Version,
        KvCompareOperator.Greater,
        0,
        default
    );
    private readonly KvStore _store = new();

    public CostMeterTests() => Fill("t/");

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData("compare", 300)]
    [InlineData("compare long values", 400)]
    [InlineData("delete", 20)]
    [InlineData("read and delete twice", 30)]
    [InlineData("read the past", 12)]
    [InlineData("revert", 16)]
    public void Write_OnNodesWithDifferentDebris_HasTheSameCostAndOutcome(string kind, int cost)
    {
        using KvReader pin = _store.OpenReader(ReaderKind.Node)!;
        for (int kept = 0; kept < Keys; kept += 1000)
        {
            _store.ApplyNext(DeleteRangeCommand.Encode(KvRange.Between(Key(kept + 1), Key(kept + 1000))));
        }

        long compacted = _store.Current.Revision;
        _store.ApplyNext(CompactCommand.Encode(compacted));
        while (_store.State.DroppedRevision < compacted - 5)
        {
            _store.ApplyNext([]);
        }

        _store.ApplyNext(PutCommand.Encode(Key(0), "new"u8));
        _store.ApplyNext(PutCommand.Encode(Key(9000), "new"u8));
        using KvStore restored = SnapshotBytes.Reload(_store);
        Assert.True(
            restored.HasBacklog()
                && restored.State.Versions.Index.Root.Versions < _store.State.Versions.Index.Root.Versions
        );

        byte[] command = CommandOf(kind, compacted);
        foreach (KvStore node in (KvStore[])[_store, restored])
        {
            SetLimit(node, cost - 1);
            Assert.Equal(
                new KvResult(KvStatus.TooCostly, compacted + 2, cost - 1, 0, null) { Cost = cost - 1 },
                node.ApplyNext(command)
            );
            Assert.Equal(compacted + 2, node.Current.Revision);

            SetLimit(node, cost);
            KvResult result = node.ApplyNext(command);
            Assert.Equal((KvStatus.Done, cost, compacted + 3), (result.Status, result.Cost, result.Revision));
        }

        Assert.Equal(_store.Current.Hash, restored.Current.Hash);
    }

    [Fact]
    public void Comparisons_AboveTheLimit_StopThere_AndMayBeRetriedWithTheSameKey()
    {
        SetLimit(_store, 1000);
        byte[] command = GuardedCommand
            .Encode(default, CommandOf("compare", 0), new WriteGuard("once", 0, null, 0))
            .ToArray();
        long steps = _store.Steps;

        KvResult refused = _store.ApplyNext(command);

        Assert.InRange(_store.Steps - steps, 1, 10);
        byte[] forwarded = new byte[refused.EncodedBytes];
        refused.Write(forwarded);
        Assert.True(KvResult.TryRead(forwarded, out KvResult decoded));
        Assert.Equal((KvStatus.TooCostly, 1000), (decoded.Status, decoded.Cost));
        SetLimit(_store, 30 * Keys);
        Assert.Equal(KvStatus.Done, _store.ApplyNext(command).Status);
    }

    [Theory]
    [InlineData("u/", KvStatus.Done)]
    [InlineData("t/new", KvStatus.TooCostly)]
    public void Counts_WhileOthersWrite_PayOnlyForTheirRange(string written, KvStatus status)
    {
        SetLimit(_store, 5 * Keys);
        using KvReader reader = _store.OpenReader()!;
        KvOperations counts = new();
        for (int i = 0; i < 100; i++)
        {
            counts.Read(new RangeQuery(All) { CountOnly = true });
        }

        Fill(written);

        KvResult result = reader.Read(new KvTransaction([], counts, new())).Finish();
        Assert.Equal(status, result.Status);
        Assert.All(result.Parts, part => Assert.Equal(Keys, part.Deleted));
        Assert.Equal(Keys, reader.Read(new RangeQuery(All)).Count());
    }

    // Defect: deleting 1.4 million keys of 409 bytes held up other writes for 2.6 s.
    [Theory]
    [InlineData(64, 200, false)]
    [InlineData(320, 1000, false)]
    [InlineData(320, 1000, true)]
    public void RangeDelete_OfLongKeys_PaysByTheirLength(int keyBytes, int cost, bool isInTransaction)
    {
        for (int key = 0; key < 100; key++)
        {
            _store.ApplyNext(PutCommand.Encode(Bytes.Of($"u/{key}".PadRight(keyBytes)), "old"u8));
            _store.ApplyNext(PutCommand.Encode(Bytes.Of($"u/{key}".PadRight(keyBytes)), "new"u8));
        }

        DeleteRangeCommand delete = new(KvRange.Prefix(Bytes.Of("u/")));
        KvOperations operations = new();
        operations.Delete(delete);
        ReadOnlyMemory<byte> command = isInTransaction
            ? new KvTransaction([], operations, new()).Encode()
            : delete.Encode();

        SetLimit(_store, cost - 1);
        Assert.Equal(KvStatus.TooCostly, _store.ApplyNext(command.ToArray()).Status);
        SetLimit(_store, cost);
        KvResult result = _store.ApplyNext(command.ToArray());
        Assert.Equal((KvStatus.Done, cost), (result.Status, result.Cost));
    }

    [Fact]
    public void Reads_ThatPassOnlyNewerKeys_StillYield()
    {
        using KvReader reader = _store.OpenReader()!;
        Fill("u/");
        RangeQuery newer = new(KvRange.From(Bytes.Of("u/")));

        Assert.False(reader.Read(newer).TryCount(out _));
        Assert.Equal([0, 0], reader.Read(newer).Batches().Select(batch => batch.Count));
        Assert.False(
            reader
                .Read(new KvTransaction([EveryKey with { Key = newer.Range.Start, Range = newer.Range }], new(), new()))
                .TryFinish(out _)
        );
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(3000, 2)]
    public void DiffCursor_AfterOthersKeysChangedInTheSameRevision_CountsOnlyItsOwn(int padding, long skipped)
    {
        byte[][] own = [.. Enumerable.Range(0, 3).Select(i => Bytes.Of($"u/{new string('k', padding)}{i}"))];
        Array.ForEach(own, key => _store.ApplyNext(PutCommand.Encode(key, "v"u8)));
        long revision = _store.ApplyNext(DeleteRangeCommand.Encode(KvRange.From(default))).Revision;
        using KvReader reader = _store.OpenReader()!;
        List<DiffCursor?> cursors = [null];
        foreach (byte[] key in own)
        {
            DiffPage page = new(
                reader,
                KvRange.Prefix(Bytes.Of("u/")),
                (revision - 1, revision),
                maxKeys: 1,
                keysOnly: true,
                cursors[^1]
            );
            Assert.False(page.Step());
            Assert.Equal([key], page.Keys);
            cursors.Add(page.Next);
        }

        Assert.Equal(skipped, cursors[2]?.Skipped);
        Assert.Null(cursors[3]);
    }

    private static byte[] Key(int number, string prefix = "t/") => Bytes.Of($"{prefix}{number:D5}");

    private static void SetLimit(KvStore store, long limit) =>
        store.ApplyNext(SettingsCommand.Encode([new(KvSetting.Find("requestCostMax")!, limit)]));

    private static byte[] CommandOf(string kind, long pastRevision)
    {
        KvOperations put = new();
        put.Put(new PutCommand("other"u8, "v"u8));
        KvOperations past = new();
        past.Read(new RangeQuery(All) { Revision = pastRevision });
        past.Put(new PutCommand("other"u8, "v"u8));
        KvOperations ranges = new();
        ranges.Read(new RangeQuery(All));
        ranges.Delete(new DeleteRangeCommand(All));
        ranges.Delete(new DeleteRangeCommand(All));
        ReadOnlyMemory<byte> command = kind switch
        {
            "compare" => new KvTransaction([EveryKey, EveryKey, EveryKey], put, failure: ranges).Encode(),
            "compare long values" => new KvTransaction(
                [EveryKey with { Target = KvCompareTarget.Value, Value = new byte[3 << 10] }],
                put,
                new()
            ).Encode(),
            "delete" => DeleteRangeCommand.Encode(All),
            "read the past" => new KvTransaction([], past, new()).Encode(),
            "revert" => new RevertCommand(All.Start, pastRevision).Encode(),
            _ => new KvTransaction([], ranges, new()).Encode(),
        };
        return command.ToArray();
    }

    private void Fill(string prefix)
    {
        for (int i = 0; i < Keys; i++)
        {
            _store.ApplyNext(PutCommand.Encode(Key(i, prefix), "v"u8));
        }
    }
}
