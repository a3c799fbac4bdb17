using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Mvcc;

/// <summary>Compression saves memory, and changes nothing that a client or another node can see.</summary>
public sealed class ValueCompressionTests
{
    private const int Keys = 200;

    [Theory]
    [InlineData(ValueCompression.MinValueBytes - 1, true, false)]
    [InlineData(ValueCompression.MinValueBytes, true, true)]
    [InlineData(ValueCompression.MaxValueBytes, true, true)]
    [InlineData(ValueCompression.MaxValueBytes + 1, true, false)]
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
        using KvStore loaded = SnapshotBytes.Load(SnapshotBytes.Write(store.Current));

        foreach (KvStore each in (KvStore[])[store, loaded])
        {
            IEnumerable<KvItem> items = each.Current.List(KeyRange.From(default), Keys + 1, Keys, reverse: false).Items;
            Assert.Equal(values.Select(value => Convert.ToBase64String(value)), items.Select(item => Convert.ToBase64String(item.Value.Span)));
            Assert.Equal(Keys * (1L + length), each.Current.StoredBytes);
            Assert.Equal(isCompressed, each.MemoryBytes < Keys * (long)length);
        }
    }
}
