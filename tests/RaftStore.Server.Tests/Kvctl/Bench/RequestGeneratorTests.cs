using RaftStore.Kvctl.Bench;

namespace RaftStore.Kvctl.Tests.Bench;

public sealed class RequestGeneratorTests
{
    [Fact]
    public void Next_SameSeed_GivesTheSameKeys()
    {
        static string[] Draw(int seed) =>
            [.. Keys(new RequestGenerator(Options() with { Seed = seed }, client: 3, sequence: null), 50)];

        Assert.Equal(Draw(1), Draw(1));
        Assert.NotEqual(Draw(1), Draw(2));
    }

    [Fact]
    public void Next_RandomKeys_CoverExactlyTheirRange()
    {
        var source = new RequestGenerator(Options() with { Keys = 10 }, client: 0, sequence: null);

        Assert.Equal(Enumerable.Range(0, 10).Select(i => $"bench/{i:D18}"), Keys(source, 500).Distinct().Order());
    }

    [Theory]
    [InlineData(7)]
    [InlineData(8)]
    [InlineData(256)]
    public void Next_Writes_HaveNewValuesOfTheRequestedSize(int size)
    {
        var source = new RequestGenerator(Options() with { ValueBytes = size }, client: 0, sequence: null);

        byte[] first = [.. source.Next()!.Value.Value!];

        Assert.Equal(size, first.Length);
        Assert.NotEqual(first, source.Next()!.Value.Value);
    }

    [Fact]
    public void Next_Sequence_RepeatsAKeyUntilItIsAcknowledgedAndThenEnds()
    {
        var source = new RequestGenerator(Options(), client: 0, new KeyNumberAllocator(5, 7));

        Assert.Equal([$"bench/{5:D18}", $"bench/{5:D18}"], Keys(source, 2));
        source.Acknowledge();
        Assert.Equal([$"bench/{6:D18}"], Keys(source, 1));
        source.Acknowledge();
        Assert.Null(source.Next());
    }

    [Theory]
    [InlineData(0, 0, 0)]
    [InlineData(30, 2_600, 3_400)]
    [InlineData(100, 10_000, 10_000)]
    public void Next_Mixed_HasTheRequestedShareOfReads(int percent, int min, int max)
    {
        var source = new RequestGenerator(
            Options() with
            {
                Workload = BenchWorkload.Mixed,
                ReadPercent = percent,
            },
            client: 0,
            sequence: null
        );

        Assert.InRange(Enumerable.Range(0, 10_000).Count(_ => source.Next()!.Value.Value is null), min, max);
    }

    [Fact]
    public void UnusedSequence_FirstNumber_Has18Digits() =>
        Assert.InRange(KeyNumberAllocator.Unused().Take()!.Value, 100_000_000_000_000_000, 999_999_999_999_999_999);

    private static string[] Keys(RequestGenerator source, int count) =>
        [.. Enumerable.Range(0, count).Select(_ => source.Next()!.Value.Key)];

    private static BenchOptions Options() =>
        new()
        {
            Workload = BenchWorkload.Put,
            Target = BenchTarget.RaftStore,
            Endpoints = [],
            Clients = [1],
            Duration = TimeSpan.Zero,
            Warmup = TimeSpan.Zero,
            ValueBytes = 16,
            Keys = 100,
            ReadPercent = 50,
            SkipsPreload = false,
            Seed = 1,
            Pids = [],
        };
}
