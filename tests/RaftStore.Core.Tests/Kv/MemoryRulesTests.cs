using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Properties;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests;

/// <summary>The quota counts memory, history gives way, and no range is too large.</summary>
public sealed class MemoryRulesTests : IDisposable
{
    private const int Quota = 4 << 20;

    private static readonly KvRange All = KvRange.From(default);

    private readonly KvStore _store = new();

    private KvView View => _store.Current;

    public void Dispose() => _store.Dispose();

    [Fact]
    public void Limits_OfANewStore_AreUnset() =>
        Assert.Equal((KvLimits.None, KvLimits.None), (View.Limits.QuotaBytes, View.Limits.HistoryAgeMs));

    [Fact]
    public void Quota_ConfiguredAndMemoryQuota_IsTheLowerOne()
    {
        Set("memoryQuotaBytes", 1 << 20);
        Set("quotaBytes", 1 << 30);
        Assert.Equal(1 << 20, View.Limits.EffectiveQuotaBytes);
        Set("quotaBytes", 1 << 19);
        Assert.Equal(1 << 19, View.Limits.EffectiveQuotaBytes);
    }

    [Fact]
    public void History_BelowItsShare_IsKeptHoweverOld()
    {
        Fill(2000, valueBytes: 1);
        Fill(2000, valueBytes: 1);
        new Step([], ElapsedMs: 1L << 40).ApplyTo(_store);
        Assert.Equal((0, CompactionBlocker.Nothing), (View.CompactedRevision, _store.CompactionBlocker));
    }

    // Defect: the newest 1,000 revisions never aged, so one key of 1 MiB filled the memory, and all puts were refused
    // for good.
    [Fact]
    public void OneKey_OverwrittenWithoutEnd_NeverExceedsHistorysShare()
    {
        Set("quotaBytes", Quota);
        Fill(5000, valueBytes: 1);
        for (int i = 0; i < 1500; i++)
        {
            Assert.Equal(KvStatus.Done, Apply(PutCommand.Encode("hot"u8, new byte[100_000])).Status);
            Assert.InRange(View.HistoryBytes, 0, Quota / 4);
        }

        Assert.InRange(View.Revision - View.CompactedRevision, 9, 10);
        Assert.InRange(_store.MemoryBytes, 0, 3 * Quota);
    }

    [Theory]
    [InlineData(9, 0)]
    [InlineData(202, 32)]
    [InlineData(10, 200_000)]
    public void FullStore_RefusesOnlyWhatGrows_AndCanBeEmptied(int keyBytes, int valueBytes)
    {
        Set("quotaBytes", Quota);
        int count = 0;
        while (Apply(PutCommand.Encode(KeyOf(count), new byte[valueBytes])).Status == KvStatus.Done)
        {
            Assert.Equal(KvStatus.Done, Apply(PutCommand.Encode(KeyOf(count++ / 2), new byte[valueBytes])).Status);
            Assert.InRange(View.UsedBytes, 0, Quota);
        }

        Assert.Equal(Quota / (keyBytes + valueBytes + KvLimits.VersionOverheadBytes), count);
        Assert.Equal(View.UsedBytes, SnapshotBytes.Load(SnapshotBytes.Write(View)).Current.UsedBytes);

        // Defect: every tombstone had a copy of its key, so deleting took more memory than was left.
        long before = _store.MemoryBytes;
        Assert.Equal(count, _store.Apply(View.AppliedIndex + 1, 0, DeleteRangeCommand.Encode(All)).Deleted);
        Assert.InRange(_store.MemoryBytes - before, 0, (count * 56L) + 100_000);
        _store.Publish();
        Assert.Equal(KvStatus.Done, Apply(PutCommand.Encode("k"u8, new byte[1 << 20])).Status);

        byte[] KeyOf(int number) => [.. new byte[keyBytes - 6], .. Bytes.Numbered("", number)];
    }

    // Defect: 8 KB of puts that kept their values copied 128 MiB, again at every restart.
    [Fact]
    public void Transaction_PutsThatKeepLargeValues_IsRefusedIfTheCopiesDoNotFit()
    {
        Set("quotaBytes", 256 << 20);
        Fill(40, valueBytes: 1 << 20);
        Assert.Equal(KvStatus.RangeTooLarge, Transact(puts => KeepValues(puts, 40)).Status);
        Assert.Equal(KvStatus.Done, Transact(puts => KeepValues(puts, 30)).Status);

        static void KeepValues(KvOperations puts, int count) =>
            Enumerable
                .Range(0, count)
                .ToList()
                .ForEach(i => puts.Put(new PutCommand(Bytes.Numbered("k", i), []) { KeepsValue = true }));
    }

    [Fact]
    public void Lease_WithMoreThanTenThousandKeys_EndsInOneRevision()
    {
        Apply(new GrantLeaseCommand(7, KvLease.MaxTtlMs).Encode());
        Fill(12_000, valueBytes: 1, LeaseBinding.Of(7));
        Assert.Equal(View.UsedBytes, SnapshotBytes.Load(SnapshotBytes.Write(View)).Current.UsedBytes);
        long revision = View.Revision;

        KvResult result = Apply(new RevokeLeaseCommand(7).Encode());

        Assert.Equal((12_000, revision + 1, 0, 0), (result.Deleted, result.Revision, View.KeyCount, View.LiveBytes));
    }

    [Fact]
    public void Transaction_OverALargeRange_IsAppliedInSlicesAndDefersItsReads()
    {
        Fill(20_000, valueBytes: 1);
        KvOperations operations = new();
        operations.Put(new PutCommand("a"u8, "new"u8));
        operations.Read(new RangeQuery(All));
        operations.Delete(new DeleteRangeCommand(Bytes.Range("k", "k015"), wantsPrevious: true));
        operations.Delete(new DeleteRangeCommand(Bytes.Range("k", "l"), wantsPrevious: true));
        operations.Read(new RangeQuery(All) { Revision = 3 });
        operations.Read(new RangeQuery(All));
        KvCompare everyKey = new(All.Start, All, KvCompareTarget.Version, KvCompareOperator.Equal, 1, default);

        _store.Begin(View.AppliedIndex + 1, 0, new KvTransaction([everyKey], operations, new()).Encode().Span);
        KvResult applied;
        for (long steps = _store.Steps; !_store.Continue(64, out applied); steps = _store.Steps)
        {
            Assert.InRange(_store.Steps - steps, 1, 65);
        }

        // As a follower gets it.
        _store.Publish();
        Assert.InRange(applied.EncodedBytes, 0, 1000);
        Assert.True(KvResult.TryRead(Bytes.Of(applied), out KvResult result));
        Assert.Equal(
            [0, 20_001, 15_000, 5_000, 2, 1],
            result.Parts.Select(part => part.Deferred is { } query ? View.Query(query).Items.Count : part.Parts.Count)
        );
        Assert.Equal((20_001, null), (View.Query(result.Parts[1].Deferred!.Value).Count, result.Parts[5].Deferred));
    }

    [Fact]
    public void Changes_OfOneRevision_KeepTheOrderOfTheirOperations_AlsoInASnapshot()
    {
        Fill(2, valueBytes: 1);
        Transact(operations =>
        {
            operations.Put(new PutCommand("z"u8, "1"u8));
            operations.Delete(new DeleteRangeCommand(Bytes.Range("k", "l")));
            operations.Put(new PutCommand("a"u8, "2"u8));
        });

        Assert.All([View, SnapshotBytes.Load(SnapshotBytes.Write(View)).Current], view =>
            Assert.Equal(
                ["z", "k000000", "k000001", "a"],
                view.ChangesAfter(3).Select(change => Bytes.Text(change.Key))
            )
        );
    }

    // Defect: a paused list took the backup's reader, and the responses of other clients, with it.
    [Fact]
    public void Reader_YoungerThanTheOneThatFillsTheMemory_Stays()
    {
        Fill(1, valueBytes: 10);
        using KvReader paused = _store.OpenReader()!;
        Overwrite(times: 100);
        using KvReader young = _store.OpenReader()!;
        Overwrite(times: 10);

        _store.CheckReaders(isMemoryShort: true);
        _store.CheckReaders(isMemoryShort: true);
        _store.Reclaim(int.MaxValue, isMemoryShort: true);

        Assert.Throws<RevisionCompactedException>(() => paused.TryGet("a"u8, paused.View.Revision, out _));
        Assert.True(young.TryGet("a"u8, young.View.Revision, out _));

        void Overwrite(int times)
        {
            for (int i = 0; i < times; i++)
            {
                Apply(PutCommand.Encode("a"u8, "v"u8));
            }

            Apply(CompactCommand.Encode(View.Revision));
            new Step([], ElapsedMs: 1000).ApplyTo(_store);
        }
    }

    // Defect: a reader expired after two idle seconds, although nobody needed its memory.
    [Theory]
    [InlineData(ReaderKind.Client, false, 0)]
    [InlineData(ReaderKind.Client, true, 2)]
    [InlineData(ReaderKind.Node, true, 0)]
    public void Reader_OfACompactedRevision_ExpiresAccordingToItsKind(
        ReaderKind kind,
        bool isMemoryShort,
        int lostAtCheck
    )
    {
        Fill(100, valueBytes: 300_000);
        using KvReader reader = _store.OpenReader(kind)!;
        Apply(DeleteRangeCommand.Encode(All));
        Apply(PutCommand.Encode("a"u8, "v"u8));
        Apply(CompactCommand.Encode(View.Revision));
        new Step([], ElapsedMs: 1000).ApplyTo(_store);

        for (int check = 1; check <= (lostAtCheck == 0 ? 20 : lostAtCheck); check++)
        {
            Assert.True(_store.MemoryBytes > 30_000_000);
            _store.CheckReaders(isMemoryShort);
            _store.Reclaim(int.MaxValue, isMemoryShort);
        }

        Assert.Equal(lostAtCheck > 0, _store.MemoryBytes < 100_000);
        Assert.Equal(
            lostAtCheck > 0,
            Record.Exception(() => reader.TryGet("k000000"u8, reader.View.Revision, out _))
                is RevisionCompactedException
        );
    }

    [Fact]
    public void Store_Disposed_FreesItsKeysOnceTheNodesOwnReadersHaveEnded()
    {
        Fill(1, valueBytes: 1);
        using KvReader client = _store.OpenReader()!;
        KvReader snapshot = _store.OpenReader(ReaderKind.Node)!;

        _store.Dispose();

        Assert.Null(_store.OpenReader());
        Assert.True(snapshot.TryGet("k000000"u8, 2, out _));
        snapshot.Dispose();
        Assert.Throws<RevisionCompactedException>(() => client.TryGet("k000000"u8, 2, out _));
    }

    [Fact]
    public void Keys_HoweverMany_AllocateNoObjectsOfTheirOwn()
    {
        byte[][] puts =
        [
            .. Enumerable
                .Range(0, 100_000)
                .Select(i => PutCommand.Encode(Bytes.Numbered("k", i * 7919 % 100_000), new byte[100])),
        ];
        long index = View.AppliedIndex;
        long before = GC.GetAllocatedBytesForCurrentThread();

        Array.ForEach(puts, put => _store.Apply(++index, 0, put));

        Assert.InRange((GC.GetAllocatedBytesForCurrentThread() - before) / puts.Length, 0, 32);
        Assert.InRange(_store.MemoryBytes / puts.Length, 107, 107 + 48);
    }

    private void Fill(int count, int valueBytes, LeaseBinding lease = default)
    {
        for (int i = 0; i < count; i++)
        {
            Assert.Equal(
                KvStatus.Done,
                Apply(PutCommand.Encode(Bytes.Numbered("k", i), new byte[valueBytes], lease: lease)).Status
            );
        }
    }

    private KvResult Transact(Action<KvOperations> add)
    {
        KvOperations operations = new();
        add(operations);
        return Apply(new KvTransaction([], operations, new()).Encode());
    }

    private void Set(string name, long value) => Apply(StoreWriting.Setting(name, value));

    private KvResult Apply(ReadOnlyMemory<byte> command) => new Step(command.ToArray()).ApplyTo(_store);

    [Fact]
    public void FirstChange_QuotaRisesAfterALargeRevisionWasFreed_NeverMovesBack()
    {
        KvStore store = new(new Kv.State.KvState(new KvLimits { QuotaBytes = 32 << 20 }));
        byte[][] log =
        [
            .. Enumerable.Range(0, 4).Select(i => PutCommand.Encode(Bytes.Numbered("k", i), new byte[1 << 20])),
            DeleteRangeCommand.Encode(KvRange.From(default)),
            CompactCommand.Encode(6),
            [],
            StoreWriting.Setting("quotaBytes", 1 << 30),
        ];

        Array.ForEach(log, command => new Step(command, 100).ApplyTo(store));

        Assert.Equal((6, 7), (store.Current.CompactedRevision, store.Current.FirstChange));
    }

    [Fact]
    public void Result_LongerThan2GiB_HasItsTrueLength()
    {
        KvResult part = new(
            KvStatus.Done,
            2,
            0,
            0,
            new StoredItem("k"u8.ToArray(), new byte[HardLimits.MaxValueBytes], 2, 2, 1, 0)
        );

        Assert.InRange((part with { Parts = [.. Enumerable.Repeat(part, 200)] }).EncodedBytes, 3L << 30, 4L << 30);
    }
}
