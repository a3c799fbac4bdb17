namespace RaftStore.Integration.Differential;

/// <summary>
/// Sends the same random calls to a real etcd and to a follower of three nodes, and compares all that comes back.
/// <c>SEED</c> (default: random) and <c>SEQUENCES</c> (40) choose them. A failure shows the fewest calls that it found
/// which still differ.
/// </summary>
public sealed class DifferentialTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData(Topic.Keys, true)]
    [InlineData(Topic.Keys, false)]
    [InlineData(Topic.Auth, true)]
    [InlineData(Topic.Auth, false)]
    [InlineData(Topic.Queues, true)]
    [InlineData(Topic.Queues, false)]
    public async Task RandomCalls_GetTheSameResponsesAsEtcd(Topic topic, bool isGrpc)
    {
        Requires.Programs("etcd");
        using RealEtcd etcd = await RealEtcd.StartAsync();
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3);
        using EtcdTransport theirs = new(etcd.Address, isGrpc),
            ours = new((await cluster.FollowersAsync())[0].ClientAddress, isGrpc);
        (int first, int count) = (Knobs.Seed, Knobs.Number("SEQUENCES") ?? 40);
        int responses = 0;

        List<(int Seed, string Difference)> differing = [];
        foreach (int seed in Enumerable.Range(first, count))
        {
            if (await CompareAsync(new RandomSteps(topic, seed).Make()) is { } found)
            {
                differing.Add((seed, found));
                output.WriteLine($"SEED={seed}\n{found}");
            }
        }

        if (differing is [var example, ..])
        {
            (List<Step> fewest, string difference) = await ShrinkAsync(
                new RandomSteps(topic, example.Seed).Make(),
                example.Difference,
                CompareAsync
            );
            Assert.Fail(
                $"{differing.Count} of {count} sequences differ. SEED={example.Seed}, shrunk:\n{string.Join('\n', fewest)}\n\n{difference}"
            );
        }

        output.WriteLine($"{count} sequences from seed {first} are equal, with {responses} responses.");

        async Task<string?> CompareAsync(List<Step> steps)
        {
            using Session withEtcd = new(theirs),
                withOurs = new(ours);
            List<string>[] seen = await Task.WhenAll(withEtcd.RunAsync(steps), withOurs.RunAsync(steps));
            responses += seen[0].Count;
            return seen[0]
                .Append("no more")
                .Zip(seen[1].Append("no more"))
                .Where(pair => pair.First != pair.Second)
                .Select(pair => $"etcd: {pair.First}\nRaftStore: {pair.Second}")
                .FirstOrDefault();
        }
    }

    /// <summary>Leaves out ever shorter runs of steps, as long as the stores still differ.</summary>
    private static async Task<(List<Step> Steps, string Difference)> ShrinkAsync(
        List<Step> steps,
        string difference,
        Func<List<Step>, Task<string?>> compare
    )
    {
        for (int run = steps.Count / 2; run > 0; run /= 2)
        {
            for (int start = steps.Count - run; start >= 0; start -= run)
            {
                List<Step> fewer = [.. steps[..start], .. steps[(start + run)..]];
                if (await compare(fewer) is { } still)
                {
                    (steps, difference) = (fewer, still);
                }
            }
        }

        return (steps, difference);
    }
}
