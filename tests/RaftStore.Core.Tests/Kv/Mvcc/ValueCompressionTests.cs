using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Mvcc;

/// <summary>Compression saves memory, and readers still see the values themselves.</summary>
public sealed class ValueCompressionTests
{
    private const int Keys = 200;

    [Theory]
    [InlineData(StoredValue.MinCompressedLength - 1, true, false)]
    [InlineData(StoredValue.MinCompressedLength, true, true)]
    [InlineData(StoredValue.MaxCompressedLength, true, true)]
    [InlineData(StoredValue.MaxCompressedLength + 1, true, false)]
    [InlineData(2000, false, false)]
    public void Values_OfEachKind_AreReadAndCountedAsTheyWerePut(int length, bool isRepetitive, bool isCompressed)
    {
        using KvStore store = new();
        Random random = new(length);
        byte[][] values = [.. Enumerable.Range(0, Keys).Select(_ => new byte[length])];
        foreach ((int i, byte[] value) in values.Index())
        {
            random.NextBytes(value.AsSpan(0, isRepetitive ? length / 4 : length));
            store.Apply(i + 1, 0, PutCommand.Encode([(byte)i], value));
        }

        store.Publish();
        using KvStore loaded = SnapshotBytes.Reload(store);

        foreach (KvStore each in (KvStore[])[store, loaded])
        {
            IEnumerable<StoredItem> items = each
                .Current.List(KvRange.From(default), Keys + 1, Keys, reverse: false)
                .Items;
            Assert.Equal(
                values.Select(value => Convert.ToBase64String(value)),
                items.Select(item => Convert.ToBase64String(item.Value.Span))
            );
            Assert.Equal(Keys * (1L + length), each.Current.StoredBytes);
            Assert.Equal(isCompressed, each.MemoryBytes < Keys * (long)length);
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    [InlineData(40)]
    [InlineData(400)]
    public void CompareValueTo_OperandOfEveryLength_OrdersLikeTheOriginal(int period)
    {
        Random random = new(period);
        byte[] value = new byte[2000];
        for (int i = 0; i < value.Length; i++)
        {
            value[i] = i < period || random.Next(100) == 0 ? (byte)random.Next(256) : value[i - period];
        }

        KvItemSpan item = Compressed(value);
        for (int length = 0; length <= value.Length; length++)
        {
            foreach (byte[] other in (byte[][])[value[..length], [.. value[..length], 0], [.. value[..length], 255]])
            {
                Assert.Equal(Math.Sign(value.AsSpan().SequenceCompareTo(other)), Math.Sign(item.CompareValueTo(other)));
            }
        }
    }

    // Defect: each comparison decompressed the whole value, so a transaction of 7 KiB stopped all writes for seconds.
    [Fact]
    public void Holds_ShortOperand_DoesNotCopyTheValue()
    {
        KvItemSpan item = Compressed(new byte[StoredValue.MaxCompressedLength]);
        KvCompare compare = KvCompare.OfValue("k"u8.ToArray(), KvCompareOperator.NotEqual, "x"u8.ToArray());
        Assert.True(compare.Holds(item));
        long before = GC.GetAllocatedBytesForCurrentThread();

        Assert.True(compare.Holds(item));

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, StoredValue.MaxCompressedLength / 2);
    }

    // A block that passes must give every node the same value, or their states would not match their hashes.
    [Fact]
    public void Block_AnyByteChanged_FailsOrAlwaysDecodesAlike()
    {
        Random random = new(1);
        byte[] value = Bytes.Of(
            string.Concat(Enumerable.Range(0, 40).Select(i => $"item {random.Next(50)} of list {i % 3},"))
        );
        byte[] intact = StoredValue.Compress(value, new byte[value.Length]).Bytes.ToArray();
        int decoded = 0;
        for (int at = sizeof(int); at < intact.Length; at++)
        {
            foreach (byte replacement in (byte[])[0, 1, 15, 16, 240, 255, (byte)random.Next(256)])
            {
                byte[] block = [.. intact];
                block[at] = replacement;
                StoredValue changed = new(block, isCompressed: true);
                if (changed.HashWithKey([]) is not { } hash)
                {
                    continue;
                }

                decoded++;
                byte[] copy = Bytes.Random(random, value.Length, value.Length);
                changed.CopyTo(copy);
                Assert.Equal(hash, Hash128.Of(copy));
                Assert.Equal(0, changed.CompareTo(copy));
                Assert.True(changed.CompareTo(copy.AsSpan(0, random.Next(copy.Length))) > 0);
            }
        }

        Assert.InRange(decoded, intact.Length, 6 * intact.Length);
    }

    private static KvItemSpan Compressed(byte[] value)
    {
        byte[] stored = [(byte)'k', .. StoredValue.Compress(value, new byte[value.Length]).Bytes];
        Assert.InRange(stored.Length, 2, value.Length);
        return new KvItemSpan(stored, 1, new VersionMetadata(2, 2, 1, 0, 0), isCompressed: true);
    }
}
