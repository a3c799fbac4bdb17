using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Auth;

public sealed class RangeSetTests
{
    [Theory]
    [InlineData("a", "c", true)]
    [InlineData("a", "d", true)]
    [InlineData("a", "d0", false)]
    [InlineData("a", null, false)]
    [InlineData("", "b", false)]
    [InlineData("d", "e", false)]
    [InlineData("x", null, true)]
    [InlineData("c", "b", true)]
    [InlineData("e", "d", false)]
    public void Contains_Range_OnlyIfEveryKeyIs(string start, string? end, bool expected)
    {
        RangeSet union = new([
            Bytes.Range("x", null),
            Bytes.Range("b", "d"),
            Bytes.Range("a", "b"),
            Bytes.Range("f", "e"),
        ]);

        Assert.Equal(expected, union.Contains(Bytes.Range(start, end)));
    }

    [Fact]
    public void Contains_EveryKey_WithOrWithoutAStart()
    {
        Assert.True(new RangeSet([KvRange.From(new byte[1])]).Contains(KvRange.Prefix(default)));
        Assert.True(new RangeSet([KvRange.Prefix(default)]).Contains(KvRange.From(new byte[1])));
    }

    /// <summary>Compared with a search through all ranges, key by key.</summary>
    [Fact]
    public void Contains_RandomRanges_AgreesWithEachKey()
    {
        Random random = new(5);
        for (int round = 0; round < 2000; round++)
        {
            KvRange[] ranges = [.. Enumerable.Range(0, random.Next(5)).Select(_ => Any(random))];
            RangeSet union = new(ranges);
            KvRange asked = Any(random);
            bool[] has =
            [
                .. Enumerable
                    .Range('a', 10)
                    .Select(letter => Array.Exists(ranges, range => range.Contains([(byte)letter]))),
            ];

            Assert.All(Enumerable.Range(0, 10), i => Assert.Equal(has[i], union.Contains([(byte)('a' + i)])));
            bool expected = Enumerable.Range(0, 10).All(i => has[i] || !asked.Contains([(byte)('a' + i)]));
            Assert.Equal(expected, asked.IsEmpty || union.Contains(asked));
        }
    }

    /// <summary>From one letter to another; the letters between them stand for all keys.</summary>
    private static KvRange Any(Random random) =>
        KvRange.Between(new[] { (byte)random.Next('a', 'k') }, new[] { (byte)random.Next('a', 'l') });
}
