using System.Diagnostics;
using RaftStore.Integration.Pods;
using static RaftStore.Integration.Zones.WideAreaCluster;

namespace RaftStore.Integration.Zones;

/// <summary>
/// Clusters with real delay between their nodes. They print the figures of <c>docs/reference/measurements.md</c>.
/// </summary>
public sealed class ZoneTests(ITestOutputHelper output)
{
    /// <summary>The zone of each of five voters.</summary>
    private const string Zones = "aabbc";

    private static readonly string[] ThreeNodes = ["", "", ""];

    [Theory]
    [InlineData(200, 0, 0)]
    [InlineData(200, 200, 16)]
    public async Task Leader_LinksDelayed_LatencyIsBackAfterTenSeconds(int outMs, int inMs, int writers)
    {
        using WideAreaCluster cluster = await StartAsync((_, _) => 0, ThreeNodes);
        (int leader, long term) = await cluster.LeaderAsync();
        int[] followers = [.. cluster.Nodes.Except([leader])];
        using CancellationTokenSource stop = new();
        Task<int[]> failures = Concurrently.RunAsync(writers, writer =>
            WriteAsync(cluster, 1 + (writer % 3), stop.Token)
        );
        await Eventually.PassAsync(TimeSpan.FromSeconds(5));
        double normalMs = await PutAtFollowersMsAsync();

        await cluster.DelayAsync(
            (from, to) =>
                from == leader ? outMs
                : to == leader ? inMs
                : 0
        );
        Task tenSeconds = Eventually.PassAsync(TimeSpan.FromSeconds(10));
        var clock = Stopwatch.StartNew();
        await Eventually.HoldsAsync(
            "another node leads",
            async () => (await cluster.LeaderAsync(followers[0])).Node != leader,
            () => cluster.Network.Logs
        );
        TimeSpan movedAfter = clock.Elapsed;
        await tenSeconds;
        double laterMs = await PutAtFollowersMsAsync();
        await stop.CancelAsync();

        output.WriteLine(
            $"Leadership moved after {movedAfter.TotalSeconds:F1} s. A put took {normalMs:F2} ms before the delay, and {laterMs:F2} ms 10 s in."
        );
        Assert.Equal((term + 1, 0), ((await cluster.LeaderAsync()).Term, (await failures).Sum()));
        Assert.InRange(laterMs, 0, 2 * normalMs);

        // The moment in which the delay begins can also look like a silence.
        Assert.Matches("Transferring leadership|gave up its leader", cluster.Network.Logs);

        Task<double> PutAtFollowersMsAsync() =>
            MedianMsAsync(201, () => cluster.PutAsync(followers[Random.Shared.Next(2)]));
    }

    [Theory]
    [InlineData(3, 1)]
    [InlineData(5, 2)]
    public async Task Minority_LinksDelayed_DoesNotShowInLatency(int voters, int slowVoters)
    {
        using WideAreaCluster cluster = await StartAsync((_, _) => 0, [.. Enumerable.Repeat("", voters)]);
        (int leader, long term) = await cluster.LeaderAsync();
        int[] followers = [.. cluster.Nodes.Except([leader])];
        int[] slow = followers[..slowVoters];
        double[] normalMs = await MeasureAsync();
        await cluster.DelayAsync((from, to) => slow.Contains(from) || slow.Contains(to) ? 200 : 0);
        await Eventually.PassAsync(TimeSpan.FromSeconds(1));
        double[] laterMs = await MeasureAsync();

        output.WriteLine(
            "Put and read at the leader, then at a healthy follower, without and with a slow minority: "
                + string.Join(", ", normalMs.Zip(laterMs, (normal, later) => $"{normal:F2} and {later:F2} ms"))
        );
        Assert.Equal((leader, term), await cluster.LeaderAsync(leader));

        // A request that waited for a slow member would take at least 200 ms.
        Assert.All(laterMs, ms => Assert.InRange(ms, 0, 50));

        async Task<double[]> MeasureAsync() =>
            [
                await MedianMsAsync(301, () => cluster.PutAsync(leader)),
                await MedianMsAsync(301, () => cluster.GetAsync(leader)),
                await MedianMsAsync(301, () => cluster.PutAsync(followers[^1])),
                await MedianMsAsync(301, () => cluster.GetAsync(followers[^1])),
            ];
    }

    [Fact]
    public async Task FiveVoters_InThreeZones_CommitInOneRoundTrip()
    {
        using WideAreaCluster cluster = await StartInZonesAsync();
        (int leader, _) = await cluster.LeaderAsync();
        double roundTripMs = await cluster.RoundTripMsAsync(leader, leader == 5 ? 1 : 5);
        double putMs = await MedianMsAsync(101, () => cluster.PutAsync(leader));
        double busyMs = (
            await Concurrently.RunAsync(16, _ => MedianMsAsync(101, () => cluster.PutAsync(leader)))
        ).Average();

        output.WriteLine(
            $"Round trip {roundTripMs:F1} ms. A put at the leader took {putMs:F1} ms with 1 client, and {busyMs:F1} ms with 16."
        );
        Assert.InRange(putMs, 0.9 * roundTripMs, 1.2 * roundTripMs);
    }

    [Fact]
    public async Task FiveVoters_AnyZoneLost_PassTheCheckAndLeadershipReturns()
    {
        using WideAreaCluster cluster = await StartInZonesAsync(preferred: 1);
        await PreferredLeadsAsync();
        foreach (char zone in Zones.Distinct())
        {
            int[] lost = [.. cluster.Nodes.Where(node => Zones[node - 1] == zone)];
            ServerProcess check = cluster.Network.Start(
                PodNetwork.Outside,
                [
                    .. Programs.Kvctl,
                    "--endpoints",
                    UrlOf(1),
                    "check",
                    "--duration",
                    "10s",
                    "--clients",
                    "16",
                    "--rate",
                    "300",
                    "--report",
                    $"{cluster.Network.Directory}/report.html",
                ]
            );
            await cluster.Network.PrintsAsync(check, "5 nodes");
            await Eventually.PassAsync(TimeSpan.FromSeconds(2));
            Array.ForEach(lost, node => cluster.Network[node].Kill());
            int survivor = cluster.Nodes.Except(lost).First();
            await Eventually.HoldsAsync(
                $"writes succeed without zone {zone}",
                () => cluster.TryPutAsync(survivor),
                () => cluster.Network.Logs
            );
            await Eventually.PassAsync(TimeSpan.FromSeconds(3));
            await cluster.StartNodesAsync(lost);
            Assert.True(await check.ExitCodeAsync() == 0, check.Output);
            await PreferredLeadsAsync();
        }

        Task PreferredLeadsAsync() =>
            Eventually.HoldsAsync(
                "n1 leads",
                async () => (await cluster.LeaderAsync()).Node == 1,
                () => cluster.Network.Logs
            );
    }

    [Fact]
    public async Task Cluster_CpuOverloadedAndLinksReset_KeepsItsLeader()
    {
        Requires.Programs("nft");
        int seconds = int.Parse(Environment.GetEnvironmentVariable("OVERLOAD_SECONDS") ?? "600");
        using WideAreaCluster cluster = await StartAsync((_, _) => 0, ThreeNodes);
        (int, long) before = await cluster.LeaderAsync();
        using CancellationTokenSource stop = new(TimeSpan.FromSeconds(seconds));
        Task writers = Concurrently.RunAsync(64, writer => WriteAsync(cluster, 1 + (writer % 3), stop.Token));
        for (int hog = 0; hog < 4 * Environment.ProcessorCount; hog++)
        {
            cluster.Network.Start(PodNetwork.Outside, "sh", "-c", "while :; do :; done");
        }

        int resets = 0;
        for (; !stop.IsCancellationRequested; resets++)
        {
            int[] ends = [.. cluster.Nodes.Shuffle()];
            await cluster.Network.ShellAsync(
                ends[0],
                "nft 'add table ip cut; add chain ip cut in { type filter hook input priority 0; }; "
                    + $"add rule ip cut in ip saddr {PeerHostOf(ends[1])} ip protocol tcp reject with tcp reset'; sleep 0.2; nft delete table ip cut"
            );
            await Eventually.PassAsync(TimeSpan.FromMilliseconds(Random.Shared.Next(1000, 3000)));
        }

        await writers;
        output.WriteLine($"{resets} links were reset in {seconds} s.");
        Assert.True(before == await cluster.LeaderAsync(), cluster.Network.Logs);
    }

    [Theory]
    [InlineData(10, 1000)]
    [InlineData(30, 1000)]
    [InlineData(80, 1000)]
    [InlineData(150, 1000)]
    [InlineData(300, 1000)]
    [InlineData(30, 300)]
    [InlineData(300, 3000)]
    public async Task Regions_AtAnyDistance_ServeAndFailOver(int distanceMs, int electionTimeoutMs)
    {
        using WideAreaCluster cluster = await StartAsync(
            (_, _) => distanceMs / 2.0,
            [.. Enumerable.Repeat($"--election-timeout-min {electionTimeoutMs}ms", 3)]
        );
        (int leader, long term) = await cluster.LeaderAsync();
        int follower = 1 + (leader % 3);
        List<double> row =
        [
            await cluster.RoundTripMsAsync(leader, follower),
            electionTimeoutMs,
            await MedianMsAsync(15, () => cluster.PutAsync(leader)),
            await MedianMsAsync(15, () => cluster.PutAsync(follower)),
            await MedianMsAsync(15, () => cluster.GetAsync(leader)),
            await MedianMsAsync(15, () => cluster.GetAsync(follower)),
        ];
        Assert.Equal((leader, term), await cluster.LeaderAsync());

        foreach (int signal in new[] { Signals.Kill, Signals.Stop })
        {
            double[] outagesMs =
            [
                await FailOverMsAsync(cluster, signal),
                await FailOverMsAsync(cluster, signal),
                await FailOverMsAsync(cluster, signal),
            ];
            row.Add(outagesMs.Order().ElementAt(1));
        }

        output.WriteLine($"| {string.Join(" | ", row.Select(ms => Math.Round(ms)))} |");
    }

    // The zones are a round trip of 30 ms apart.
    private static Task<WideAreaCluster> StartInZonesAsync(int preferred = 0) =>
        StartAsync(
            (from, to) => Zones[from - 1] == Zones[to - 1] ? 0 : 15,
            [.. Zones.Select((zone, i) => $"--zone {zone} --leader-priority {(i + 1 == preferred ? 1 : 0)}")]
        );

    // The time from the signal until a put at a follower succeeds. A new put starts every 20 ms, because an earlier put
    // may wait for the old leader.
    private static async Task<double> FailOverMsAsync(WideAreaCluster cluster, int signal)
    {
        await Eventually.PassAsync(TimeSpan.FromSeconds(1));
        (int leader, _) = await cluster.LeaderAsync();
        TaskCompletionSource<double> recovered = new();
        using CancellationTokenSource stop = new(Eventually.Deadline);
        List<Task> puts = [];
        cluster.Network[leader].Signal(signal);
        var clock = Stopwatch.StartNew();
        while (!recovered.Task.IsCompleted)
        {
            Assert.False(stop.IsCancellationRequested, cluster.Network.Logs);
            puts.Add(PutAsync());
            await Eventually.PassAsync(TimeSpan.FromMilliseconds(20));
        }

        await stop.CancelAsync();
        await Task.WhenAll(puts);
        cluster.Network[leader].Kill();
        await cluster.StartNodesAsync(leader);
        return await recovered.Task;

        async Task PutAsync() =>
            _ =
                await cluster.TryPutAsync(1 + (leader % 3), stop.Token)
                && recovered.TrySetResult(clock.Elapsed.TotalMilliseconds);
    }

    // Returns the number of puts that failed.
    private static async Task<int> WriteAsync(WideAreaCluster cluster, int node, CancellationToken stop)
    {
        int failures = 0;
        while (!stop.IsCancellationRequested)
        {
            failures += await cluster.TryPutAsync(node, CancellationToken.None) ? 0 : 1;
        }

        return failures;
    }
}
