using System.Buffers.Binary;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Snapshots;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;
using static RaftStore.Kv.Tests.Support.SnapshotBytes;

namespace RaftStore.Kv.Tests.Snapshots;

/// <summary>Snapshots that keep values as they are in memory.</summary>
public sealed class CompressedSnapshotTests
{
    // A value of 400 times "x": its length, a literal, a match of 394 bytes, and five literals.
    private const string GoldenValue = "90010000" + "1F78" + "0100" + "FF78" + "507878787878";

    [Fact]
    public void WriteSnapshot_CompressedValue_HasGoldenBytes()
    {
        string hex = Convert.ToHexString(WriteCompressed(OneValue()));

        // The length with bit 30, and the ordinal.
        Assert.EndsWith("10000040" + "00000000" + GoldenValue, hex);
    }

    [Fact]
    public void Load_MixedValuesWithHistory_ReturnsSameStore()
    {
        KvStore store = new();
        Random random = new(1);
        for (int index = 1; index <= 60; index++)
        {
            byte[] key = Bytes.Numbered("k", random.Next(10));
            byte[] value = [.. Bytes.Random(random, 0, 600), .. new byte[index == 60 ? 64_000 : random.Next(3) * 500]];
            store.Apply(index, index, index % 7 == 0 ? DeleteCommand.Encode(key) : PutCommand.Encode(key, value));
        }

        store.Publish();
        byte[] compressed = WriteCompressed(store);
        KvStore loaded = Load(compressed);

        AssertSame(store.Current, loaded.Current);
        Assert.Equal(store.MemoryBytes, loaded.MemoryBytes);
        Assert.Equal(Write(store.Current), Write(loaded.Current));
        Assert.InRange(compressed.Length, 1, Write(store.Current).Length / 3);
    }

    [Fact]
    public void Load_ValueThatAnotherBuildLeftUncompressed_CountsTheSame()
    {
        using KvStore store = new();
        store.Apply(1, 0, PutCommand.EncodeStored("k"u8, new StoredValue(new byte[4000])));
        store.Publish();

        using KvStore loaded = Load(WriteCompressed(store));

        Assert.Equal(store.Current.UsedBytes, loaded.Current.UsedBytes);
        Assert.InRange(loaded.Current.UsedBytes, 4000, 5000);
    }

    [Fact]
    public void Restore_BackupOfAFullStore_FitsAndHasTheSameHash()
    {
        using KvStore store = Bytes.Store(KvLimits.Default with { QuotaBytes = 256 << 10 });
        Random random = new(1);
        KvStatus status = KvStatus.Done;
        for (int index = 1; status == KvStatus.Done; index++)
        {
            byte[] value = [.. Bytes.Random(random, 0, 2000), .. new byte[3000]];
            status = store.Apply(index, 0, PutCommand.Encode(Bytes.Numbered("k", index), value)).Status;
        }

        store.Publish();
        byte[] backup = Write(store.Current);

        using KvStore restored = Load(backup, SnapshotLoadMode.Restore);

        Assert.InRange(backup.Length, 2 * (256 << 10), store.Current.UncompressedBytes);
        Assert.Equal(store.Current.UsedBytes, restored.Current.UsedBytes);
        Assert.Equal(store.Current.Hash, restored.Current.Hash);
    }

    [Fact]
    public void Load_AnyBitChanged_IsRefusedOrHarmless()
    {
        KvStore store = OneValue();
        byte[] bytes = WriteCompressed(store);
        int refused = 0;
        for (int bit = 8 * (bytes.Length - 24); bit < 8 * bytes.Length; bit++)
        {
            byte[] changed = [.. bytes];
            changed[bit / 8] ^= (byte)(1 << (bit % 8));
            if (Record.Exception(() => Load(changed)) is { } failure)
            {
                Assert.IsType<FormatException>(failure);
                refused++;
                continue;
            }

            // The last token of an LZ4 block has unused bits.
            AssertSame(store.Current, Load(changed).Current);
        }

        Assert.InRange(refused, (8 * 24) - 4, 8 * 24);
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(0)]
    [InlineData(65_537)]
    [InlineData(int.MaxValue)]
    public void Load_ImpossibleOriginalLength_IsRefused(int length)
    {
        byte[] bytes = WriteCompressed(OneValue());
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(bytes.Length - (GoldenValue.Length / 2)), length);

        Assert.Throws<FormatException>(() => new KvSnapshotLoader(SnapshotLoadMode.Check).Add(bytes));
    }

    [Fact]
    public void Abandon_BeforeOrAfterTheStoreIsTaken_EndsOnlyTheLoader()
    {
        KvStore store = OneValue();
        (KvSnapshotLoader early, KvSnapshotLoader late) = (new(), new());
        early.Add(WriteCompressed(store));
        late.Add(WriteCompressed(store));
        KvStore loaded = KvStore.FromSnapshot(late);

        early.Abandon();
        late.Abandon();

        Assert.Throws<FormatException>(() => KvStore.FromSnapshot(early));
        AssertSame(store.Current, loaded.Current);
    }

    private static KvStore OneValue()
    {
        KvStore store = new();
        store.Apply(1, 0, PutCommand.Encode("k"u8, Bytes.Of(new string('x', 400))));
        store.Publish();
        return store;
    }
}
