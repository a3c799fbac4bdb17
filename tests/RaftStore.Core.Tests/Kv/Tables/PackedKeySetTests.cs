using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Tables;

public sealed class PackedKeySetTests
{
    [Fact]
    public void Set_RandomChanges_MatchesASortedSetAndLeavesOlderOnesAlone()
    {
        Random random = new(1);
        byte[][] keys =
        [
            .. Enumerable
                .Range(0, 600)
                .Select(number =>
                    (byte[])[.. Bytes.Random(random, 0, number % 50 == 0 ? 3000 : 20), .. Bytes.Numbered("", number)]
                ),
        ];
        SortedSet<byte[]> model = new(Bytes.Order);
        PackedKeySet set = PackedKeySet.Empty;
        RangeSet ranges = new([]);
        for (int step = 0; step < 3000; step++)
        {
            (PackedKeySet before, int countBefore) = (set, model.Count);
            byte[] key = keys[random.Next(keys.Length)];
            set =
                model.Remove(key) ? set.Remove(key)
                : model.Add(key) ? set.Add(key)
                : set;

            Assert.True(
                model.SequenceEqual(set, EqualityComparer<byte[]>.Create((left, right) => left!.SequenceEqual(right!)))
            );
            Assert.Equal(
                (model.Count, model.Sum(each => each.Length + 4L), countBefore),
                (set.Count, set.Bytes, before.ToList().Count)
            );

            // The same ranges are used for a while, so that sets inherit what is known about them.
            ranges = step % 10 == 0 ? AllBut(keys[random.Next(keys.Length)], keys[random.Next(keys.Length)]) : ranges;
            Assert.Equal(model.All(each => ranges.Contains(each)), set.IsWithin(ranges));
        }
    }

    [Fact]
    public void IsWithin_KeyAddedOutsideTheRanges_IsNoLongerTrue()
    {
        RangeSet ranges = AllBut(Bytes.Of("b"), Bytes.Of("d"));
        PackedKeySet set = PackedKeySet.Empty.Add("a"u8).Add("e"u8);

        Assert.Equal(
            (true, true, false),
            (set.IsWithin(ranges), set.Add("c"u8).IsWithin(ranges), set.Add("d"u8).IsWithin(ranges))
        );
    }

    private static RangeSet AllBut(byte[] one, byte[] other)
    {
        (byte[] low, byte[] high) = Bytes.Order.Compare(one, other) < 0 ? (one, other) : (other, one);
        return new([Bytes.Range([], low), Bytes.Range([.. low, 0], high), Bytes.Range([.. high, 0], null)]);
    }
}
