namespace RaftStore.Raft.Tests;

public sealed class PrngTests
{
    // Golden numbers: a replayed seed must give the same run in every version. They are the published ones of
    // SplitMix64 for seed 0.
    [Fact]
    public void Next_SeedZero_ReturnsGoldenSequence()
    {
        var prng = new Prng(0);

        Assert.Equal(
            [0xE220A8397B1DCDAFUL, 0x6E789E6AA1B965F4UL, 0x06C45D188009454FUL],
            new[] { prng.Next(), prng.Next(), prng.Next() }
        );
    }

    [Fact]
    public void NextBetween_SmallRange_IsUniform()
    {
        var prng = new Prng(1);
        var seen = new int[7];
        for (int i = 0; i < 70_000; i++)
        {
            seen[prng.NextBetween(-3, 3) + 3]++;
        }

        Assert.All(seen, count => Assert.InRange(count, 9_500, 10_500));
    }

    [Fact]
    public void NextBetween_Bounds_AreInclusive()
    {
        var prng = new Prng(2);

        Assert.Equal(5, prng.NextBetween(5, 5));
        for (int i = 0; i < 1000; i++)
        {
            Assert.InRange(prng.NextBetween(int.MinValue, int.MaxValue), int.MinValue, int.MaxValue);
        }

        Assert.Throws<RaftInvariantException>(() => prng.NextBetween(2, 1));
    }
}
