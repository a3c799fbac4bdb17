using RaftStore.Kv.Memory;

namespace RaftStore.Kv.Tests.Mvcc;

public sealed class ArenaTests
{
    private const int SegmentBytes = 4096;

    [Fact]
    public void Record_Freed_IsPoisonedAndCannotBeRead()
    {
        using Arena arena = new(SegmentBytes);
        long address = arena.Allocate(10);
        Span<byte> stale = arena[address];
        stale.Fill(1);

        arena.Free(address);

        Assert.False(stale.ContainsAnyExcept(Arena.Poison));
        Assert.Throws<KvInvariantException>(() => arena[address].Length);
        Assert.Throws<KvInvariantException>(() => arena.Free(address));
    }

    [Fact]
    public void Records_OfChangingLengths_KeepTheirBytesAndWasteLittle()
    {
        using Arena arena = new(SegmentBytes);
        Random random = new(1);
        Dictionary<long, byte[]> model = [];
        for (int step = 0; step < 30_000; step++)
        {
            if (model.Count > 500)
            {
                long freed = model.Keys.ElementAt(random.Next(model.Count));
                arena.Free(freed);
                model.Remove(freed);
            }

            byte[] bytes = new byte[
                random.Next(
                    step / 3000 % 3 == 0 ? 20
                    : step / 3000 % 3 == 1 ? 400
                    : 5000
                )
            ];
            random.NextBytes(bytes);
            long address = arena.Allocate(bytes.Length);
            bytes.CopyTo(arena[address]);
            model.Add(address, bytes);
            while (arena.IsFragmented(divisor: 8))
            {
                long old = arena.NextToMove();
                Assert.True(model.Remove(old, out byte[]? moved));
                model.Add(arena.Move(old), moved);
            }

            Assert.InRange(arena.UsedBytes, arena.LiveBytes, (arena.LiveBytes * 9 / 8) + (3 * SegmentBytes));
        }

        Assert.All(model, record => Assert.Equal(record.Value, arena[record.Key].ToArray()));
        model.Keys.ToList().ForEach(arena.Free);
        Assert.InRange(arena.UsedBytes, 0, 2 * SegmentBytes);
    }
}
