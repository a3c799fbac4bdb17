using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Text;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Snapshots;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;
using static RaftStore.Kv.Tests.Support.SnapshotBytes;

namespace RaftStore.Kv.Tests.Snapshots;

public sealed class KvSnapshotTests
{
    // The bytes after the header. "a": its value at the compacted revision, its tombstone, and the version that
    // recreated it. "c": one version and its tombstone; "b" was deleted at the compacted revision and is gone.
    private const string GoldenKeys =
        "01000000"
        + "03000000"
        + "61"
        + "0200000000000000"
        + "0300000000000000"
        + "0200000000000000"
        + "0000000000000000"
        + "3200000000000000"
        + "01000000"
        + "00000000"
        + "32"
        + "0000000000000000"
        + "0700000000000000"
        + "0000000000000000"
        + "0000000000000000"
        + "9600000000000000"
        + "00000000"
        + "00000000"
        + "0800000000000000"
        + "0800000000000000"
        + "0100000000000000"
        + "0000000000000000"
        + "AF00000000000000"
        + "01000000"
        + "00000000"
        + "34"
        + "01000000"
        + "02000000"
        + "63"
        + "0600000000000000"
        + "0600000000000000"
        + "0100000000000000"
        + "0000000000000000"
        + "7D00000000000000"
        + "05000000"
        + "00000000"
        + "7468726565"
        + "0000000000000000"
        + "0700000000000000"
        + "0000000000000000"
        + "0000000000000000"
        + "9600000000000000"
        + "00000000"
        + "01000000";

    // Revision and compacted revision; applied index, cluster time, keys, stored bytes.
    private const string GoldenRevisions = "0800000000000000" + "0500000000000000";
    private const string GoldenNumbers =
        "0800000000000000" + "C800000000000000" + "0200000000000000" + "0C00000000000000";

    // The settings table: quota, key and value size, keys per range, age of history, its percentage and its revisions;
    // whether it is read-only.
    private const string GoldenSettings =
        "01000000"
        + "00000000"
        + "0800000000000000"
        + "0C000000"
        + "01000000"
        + "0000000000000010"
        + "0C000000"
        + "02000000"
        + "0000010000000000"
        + "0C000000"
        + "03000000"
        + "0000180000000000"
        + "0C000000"
        + "04000000"
        + "C0C62D0000000000"
        + "0C000000"
        + "05000000"
        + "6400000000000000"
        + "0C000000"
        + "06000000"
        + "1900000000000000"
        + "0C000000"
        + "07000000"
        + "0100000000000000"
        + "0C000000"
        + "08000000"
        + "0000000000000000";

    private const string GoldenRules = "07000000" + "00000000" + "0100000000000000" + "04000000" + "13000000";

    private const int KeysAt = 112 + 16 + (8 * 16) + 16 + 8;

    [Theory]
    [InlineData("a", "1")]
    [InlineData("b", "")]
    [InlineData("c", "12345678")]
    public void WriteSnapshot_BitFlippedInMemory_ThrowsAtEnd(string key, string value)
    {
        KvState state = new(KvLimits.Default);
        KvStore store = new(state);
        foreach ((string other, long index) in new[] { ("a", 1L), ("b", 2L), ("c", 3L) })
        {
            store.Apply(
                index,
                10,
                PutCommand.Encode(Encoding.UTF8.GetBytes(other), Encoding.UTF8.GetBytes(other == key ? value : "other"))
            );
        }

        store.Publish();
        Assert.NotEmpty(Write(store.Current));
        ref byte last = ref MemoryMarshal.GetReference(
            state.Versions.Find(Encoding.UTF8.GetBytes(key)).Live!.Value.AsSpan().KeyAndValue[^1..]
        );
        last ^= 0x20;

        Assert.Throws<KvInvariantException>(() => Write(store.Current));
        last ^= 0x20;
        Assert.NotEmpty(Write(store.Current));
    }

    [Fact]
    public void WriteSnapshot_SmallStore_HasGoldenBytes()
    {
        // The deletion of "b" at revision 5 was dropped. It is in one cell of each of the first two rows.
        long[] cells = new long[12 * 32];
        cells[31] = 5;
        cells[63] = 5;
        string droppedDeletions =
            "0D000000"
            + "00000000"
            + "0100000000000000"
            + "000C0000"
            + Convert.ToHexString(MemoryMarshal.AsBytes(cells.AsSpan()));
        string golden =
            // magic, rules version
            "52534B56534E4150"
            + "13000000"
            + "03000000"
            + GoldenRevisions
            // dropped revision, events owed
            + "0500000000000000"
            + "0000000000000000"
            + GoldenNumbers
            // hash over the tables, state hash
            + "4333982B5B583FF3D61D99E83AAA7936"
            + "F6DE70EAAE15E9E813F7D954EC5AC78B"
            + GoldenSettings
            + GoldenRules
            + droppedDeletions
            + GoldenKeys;
        Assert.Equal(golden, Convert.ToHexString(Write(SmallStore().Current)));
    }

    [Fact]
    public void Complete_WrittenSnapshot_ReturnsSameStore()
    {
        KvStore store = SmallStore();
        KvStore loaded = Load(Write(store.Current));
        AssertSame(store.Current, loaded.Current);
        Assert.Empty(loaded.RecordedHashes);
    }

    [Fact]
    public void Complete_EmptyStore_ReturnsEmptyStore()
    {
        KvStore store = new();
        AssertSame(store.Current, Load(Write(store.Current)).Current);
    }

    [Fact]
    public void WriteSnapshot_LoadedStore_HasSameBytes()
    {
        byte[] bytes = Write(RandomStore(3, 700).Current);
        Assert.Equal(bytes, Write(Load(bytes).Current));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(7)]
    [InlineData(64)]
    [InlineData(4096)]
    public void Add_AnyBlockSize_LoadsSameStore(int blockBytes)
    {
        KvStore store = RandomStore(4, 300);
        byte[] bytes = Write(store.Current);
        KvSnapshotLoader loader = new();
        for (int at = 0; at < bytes.Length; at += blockBytes)
        {
            loader.Add(bytes.AsSpan(at, Math.Min(blockBytes, bytes.Length - at)));
        }

        AssertSame(store.Current, KvStore.FromSnapshot(loader).Current);
    }

    [Fact]
    public void Add_CutAtAnyOffset_LoadsSameStore()
    {
        KvStore store = SmallStore();
        byte[] bytes = Write(store.Current);
        for (int cut = 0; cut <= bytes.Length; cut++)
        {
            KvSnapshotLoader loader = new();
            loader.Add(bytes.AsSpan(0, cut));
            loader.Add(bytes.AsSpan(cut));
            Assert.Equal(store.Current.Hash, KvStore.FromSnapshot(loader).Current.Hash);
        }
    }

    [Fact]
    public void Complete_CutSnapshot_IsRefused()
    {
        byte[] bytes = Write(SmallStore().Current);
        for (int length = 0; length < bytes.Length; length++)
        {
            KvSnapshotLoader loader = new();
            loader.Add(bytes.AsSpan(0, length));
            Assert.Throws<FormatException>(() => KvStore.FromSnapshot(loader));
        }
    }

    [Fact]
    public void Load_AnyByteChanged_IsRefused()
    {
        byte[] bytes = Write(SmallStore().Current);
        for (int at = 0; at < bytes.Length; at++)
        {
            foreach (byte change in (byte[])[0x01, 0x10, 0x80, 0xFF])
            {
                byte[] changed = [.. bytes];
                changed[at] ^= change;
                Assert.Throws<FormatException>(() => Load(changed));
            }
        }
    }

    [Fact]
    public void Add_AfterEndOrRefusal_IsRefused()
    {
        byte[] bytes = Write(SmallStore().Current);
        Assert.Throws<FormatException>(() => Load([.. bytes, 0]));
        KvSnapshotLoader loader = new();
        Assert.Throws<FormatException>(() => loader.Add(new byte[500]));
        Assert.Throws<FormatException>(() => loader.Add(bytes));
        Assert.Throws<FormatException>(() => KvStore.FromSnapshot(loader));
        KvSnapshotLoader completed = new();
        completed.Add(bytes);
        completed.Complete();
        Assert.Throws<FormatException>(() => completed.Complete());
    }

    [Fact]
    public void Add_ImpossibleLengths_AllocateLittle()
    {
        byte[] bytes = Write(SmallStore().Current);
        foreach (int at in (int[])[112 + 16, KeysAt, KeysAt + 4, KeysAt + 8 + 1 + 40])
        {
            byte[] changed = [.. bytes];
            BinaryPrimitives.WriteUInt32LittleEndian(changed.AsSpan(at), uint.MaxValue);
            Assert.Throws<FormatException>(() => Load(changed));
            long before = GC.GetAllocatedBytesForCurrentThread();
            Assert.Throws<FormatException>(() => Load(changed));
            Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 256 << 10);
        }
    }

    [Theory]
    [InlineData(51)]
    [InlineData(52)]
    public void Store_LoadedDuringRun_ContinuesUnchanged(int seed)
    {
        const int Entries = 220;
        (long Time, byte[] Command)[] log = Log(seed, Entries);
        string[] hashes = new string[Entries + 1];
        byte[][] snapshots = new byte[Entries + 1][];
        KvStore straight = Bytes.Store(BriefHistory);
        for (int index = 0; index <= Entries; index++)
        {
            if (index > 0)
            {
                straight.Apply(index, log[index - 1].Time, log[index - 1].Command);
            }

            straight.Publish();
            hashes[index] = straight.Current.Hash;
            snapshots[index] = Write(straight.Current);
        }

        Assert.True(straight.Current.CompactedRevision > 20);
        for (int from = 0; from <= Entries; from++)
        {
            KvStore loaded = Load(snapshots[from]);
            Assert.Equal(hashes[from], loaded.Current.Hash);
            for (int index = from + 1; index <= Entries; index++)
            {
                loaded.Apply(index, log[index - 1].Time, log[index - 1].Command);
                loaded.Publish();
                Assert.Equal(hashes[index], loaded.Current.Hash);
            }
        }
    }

    [Fact]
    public void Store_LoadedWithHistoryBehind_DropsAtSamePace()
    {
        KvStore straight = Bytes.Store(new KvLimits { HistoryAgeMs = 1_000, MinHistoryRevisions = 0 });
        List<KvStore> loaded = [];
        for (int index = 1; index <= 120; index++)
        {
            byte[] command =
                index > 100 ? []
                : index % 9 == 0 ? DeleteRangeCommand.Encode(KvRange.From(default))
                : PutCommand.Encode(Bytes.Numbered("k", index % 7), "v"u8);
            long timeMs = index > 100 ? 5_000 : 0;
            foreach (KvStore store in (KvStore[])[straight, .. loaded])
            {
                store.Apply(index, timeMs, command);
                store.Publish();
                Assert.Equal(straight.Current.Hash, store.Current.Hash);
            }

            if (index > 95)
            {
                loaded.Add(Load(Write(straight.Current)));
            }
        }

        Assert.Equal(straight.Current.Revision, straight.Current.CompactedRevision);
    }

    [Fact]
    public void WriteSnapshot_OldView_HasThatViewsState()
    {
        KvStore store = Bytes.Store(BriefHistory);
        (long Time, byte[] Command)[] log = Log(61, 1_000);
        List<(KvReader Reader, byte[] Bytes)> held = [];
        for (int index = 1; index <= log.Length; index++)
        {
            store.Apply(index, log[index - 1].Time, log[index - 1].Command);
            store.Publish();
            if (index % 100 == 0)
            {
                held.Add((store.OpenReader()!, Write(store.Current)));
            }
        }

        foreach ((KvReader reader, byte[] bytes) in held)
        {
            Assert.Equal(bytes, Write(reader.View));
            Assert.Equal(reader.View.Hash, Load(bytes).Current.Hash);
            reader.Dispose();
        }
    }

    [Fact]
    public void WriteSnapshot_LargeValues_UsesSmallBuffers()
    {
        KvStore store = Bytes.Store(new KvLimits { MaxValueBytes = HardLimits.MaxValueBytes });
        store.Apply(1, 0, PutCommand.Encode("large"u8, new byte[1 << 20]));
        store.Apply(2, 0, PutCommand.Encode("larger"u8, new byte[3 << 20]));
        store.Publish();
        SmallBlocks target = new();
        List<long> progress = [];
        store.Current.WriteSnapshot(target, progress.Add);
        Assert.True(target.LargestHint <= 4096);
        Assert.Equal(target.Written, progress[^1]);
        Assert.True(progress.Count >= 4 << 20 >> 17);
        Assert.Equal(progress.Order(), progress);
        Assert.Equal(store.Current.Hash, Load(target.ToArray()).Current.Hash);
    }

    [Theory]
    [InlineData(5)]
    [InlineData(6)]
    public void Check_RandomStore_CountsContentsAndDetectsChanges(int seed)
    {
        KvView view = RandomStore(seed, 400).Current;
        byte[] bytes = Write(view);

        KvSnapshotInfo facts = CheckOnly(bytes);

        Assert.Equal(
            (view.Revision, view.CompactedRevision, view.AppliedIndex, view.ClusterTimeMs),
            (facts.Revision, facts.CompactedRevision, facts.AppliedIndex, facts.ClusterTimeMs)
        );
        Assert.Equal((view.KeyCount, view.StoredBytes, view.Hash), (facts.Keys, facts.StoredBytes, facts.StateHash));
        Assert.True(facts.Versions >= facts.Keys);
        for (int place = 0; place < bytes.Length; place += 7)
        {
            byte[] damaged = [.. bytes];
            damaged[place] ^= 0x20;
            Assert.Throws<FormatException>(() => CheckOnly(damaged));
        }

        Assert.Throws<FormatException>(() => CheckOnly(bytes[..^1]));
    }

    private static KvSnapshotInfo CheckOnly(byte[] bytes)
    {
        KvSnapshotLoader loader = new(SnapshotLoadMode.Check);
        loader.Add(bytes);
        return loader.Check();
    }

    private static KvLimits BriefHistory =>
        new()
        {
            HistoryAgeMs = 700,
            MinHistoryRevisions = 10,
            QuotaBytes = 800_000,
            HistoryPercent = 1,
        };

    private static KvStore SmallStore()
    {
        // A key with history, a deleted one, a recreated one, and a compacted revision above zero.
        KvLimits limits = new() { HistoryAgeMs = 100, MinHistoryRevisions = 1 };
        KvStore store = new(new KvState(limits) { Rules = RulesVersion.Oldest });
        byte[][] log =
        [
            PutCommand.Encode("a"u8, "1"u8),
            PutCommand.Encode("a"u8, "2"u8),
            PutCommand.Encode("b"u8, []),
            DeleteCommand.Encode("b"u8),
            PutCommand.Encode("c"u8, "three"u8),
            DeleteRangeCommand.Encode(Bytes.Range("a", "d")),
            PutCommand.Encode("a"u8, "4"u8),
            [],
        ];
        for (int index = 1; index <= log.Length; index++)
        {
            store.Apply(index, 25 * index, log[index - 1]);
        }

        store.Publish();
        Assert.Equal((8, 5), (store.Current.Revision, store.Current.CompactedRevision));
        return store;
    }

    private static KvStore RandomStore(int seed, int entries)
    {
        KvStore store = Bytes.Store(BriefHistory);
        (long Time, byte[] Command)[] log = Log(seed, entries);
        for (int index = 1; index <= entries; index++)
        {
            store.Apply(index, log[index - 1].Time, log[index - 1].Command);
        }

        store.Publish();
        return store;
    }

    private static (long Time, byte[] Command)[] Log(int seed, int entries)
    {
        RandomCommands commands = new(seed) { TransactOneIn = 4 };
        return
        [
            .. Enumerable
                .Range(0, entries)
                .Select(i => (Command: commands.Next(i, out _), Time: commands.ClusterTimeMs))
                .Select(entry => (entry.Time, entry.Command)),
        ];
    }

    /// <summary>Provides at most 4 KiB at a time, like a writer over fixed blocks.</summary>
    private sealed class SmallBlocks : IBufferWriter<byte>
    {
        private readonly List<byte[]> _blocks = [];
        private readonly byte[] _block = new byte[4096];

        internal int LargestHint { get; private set; }

        internal long Written { get; private set; }

        public void Advance(int count)
        {
            _blocks.Add(_block[..count]);
            Written += count;
        }

        public Memory<byte> GetMemory(int sizeHint = 0)
        {
            LargestHint = Math.Max(LargestHint, sizeHint);
            return _block;
        }

        public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

        internal byte[] ToArray() => [.. _blocks.SelectMany(block => block)];
    }
}
