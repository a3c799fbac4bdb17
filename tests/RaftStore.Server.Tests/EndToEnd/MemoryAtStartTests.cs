using System.Diagnostics;

namespace RaftStore.EndToEnd.Tests;

/// <summary>
/// Restarts a node whose state fills its quota, so that a second copy would not fit. <c>MEMORY_FULL=1</c> tries it with
/// a gibibyte.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Category", "Extended")]
public sealed class MemoryAtStartTests(ITestOutputHelper output)
{
    private const int ValueBytes = 1_000_000;

    private static readonly bool IsFull = Environment.GetEnvironmentVariable("MEMORY_FULL") is { Length: > 0 };

    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(4);

    /// <summary>The node's memory limit in bytes.</summary>
    private static readonly long LimitBytes = IsFull ? 1L << 30 : 400L << 20;

    /// <summary>The size of its state at the end: nearly the quota that follows from that.</summary>
    private static readonly int Values = (int)((LimitBytes - (128 << 20)) * 3 / 4 / ValueBytes) - 1;

    /// <summary>How much of it the node misses: more than the others keep in memory for it.</summary>
    private static readonly int Missed = IsFull ? 110 : 75;

    private static readonly string[] Runner = ["env", $"DOTNET_GCHeapHardLimit={LimitBytes:x}"];

    // Long elections, because this tests memory and not the speed of the machine. The others drop their log while the
    // node is away, so that it needs a snapshot.
    private static readonly string[] Settings =
    [
        "--log-retention-size",
        "0",
        "--snapshot-log-size",
        $"{(Values - (Missed / 2)) * (long)ValueBytes}",
        "--request-timeout",
        "30s",
        "--heartbeat-interval",
        "200ms",
        "--election-timeout-min",
        "4s",
        "--election-timeout-max",
        "6s",
    ];

    // Defect: a start kept the snapshot's state and every batch since then in memory, and a received snapshot was
    // loaded next to the old state. Both exited with code 5.
    [Fact]
    public async Task Node_StateFillsItsQuota_RestartsAndTakesASnapshot()
    {
        using LoopbackCluster cluster = new(3, Settings);
        TestNode poor = cluster.Nodes[0];
        poor.Start(Runner);
        cluster.Nodes[1].Start();
        cluster.Nodes[2].Start();
        await cluster.AllReadyAsync();
        await FillAsync(cluster, cluster.Nodes[1], 0, Values - Missed);

        await StopAsync(poor);
        await StartAsync(cluster, poor);
        await StopAsync(poor);
        await FillAsync(cluster, cluster.Nodes[1], Values - Missed, Missed);
        foreach (TestNode other in cluster.Nodes.Skip(1))
        {
            await cluster.HoldsAsync(
                $"{other.Name} has a snapshot in its log's place",
                async () => await LoopbackCluster.StatusNumberAsync(other, "snapshotIndex") > 0,
                Deadline
            );
        }

        await StartAsync(cluster, poor);

        Assert.Contains(
            "raftstore_snapshots_installed_total 1",
            (await poor.Http.SendJsonAsync(HttpMethod.Get, "/metrics", null)).Body
        );
        await StopAsync(poor);
        await StartAsync(cluster, poor);
        foreach (int number in (int[])[0, Values / 2, Values - 1])
        {
            Assert.StartsWith(KeyOf(number) + "x", (await cluster.GetAsync(poor, KeyOf(number))).Value);
        }
    }

    private static async Task FillAsync(LoopbackCluster cluster, TestNode node, int first, int count)
    {
        const int AtOnce = 8;
        string value = new('x', ValueBytes);
        for (int done = 0; done < count; done += AtOnce)
        {
            await Task.WhenAll(
                Enumerable
                    .Range(first + done, Math.Min(AtOnce, count - done))
                    .Select(number => cluster.PutAsync(node, KeyOf(number), KeyOf(number) + value))
            );
        }
    }

    private static string KeyOf(int number) => $"fill/{number}";

    private async Task StopAsync(TestNode node)
    {
        Stopwatch watch = Stopwatch.StartNew();
        Assert.Equal(0, await node.StopAsync());
        output.WriteLine($"stopped in {watch.Elapsed.TotalSeconds:F1} s");
    }

    private async Task StartAsync(LoopbackCluster cluster, TestNode node)
    {
        Stopwatch watch = Stopwatch.StartNew();
        node.Start(Runner);
        await cluster.HoldsAsync(
            "it is ready again",
            async () =>
                node.IsRunning
                    ? await node.Http.IsReadyAsync()
                    : throw new InvalidOperationException($"{node.Name} ended: {node.Output}"),
            Deadline
        );
        output.WriteLine(
            $"ready again after {watch.Elapsed.TotalSeconds:F1} s, {await LoopbackCluster.StatusNumberAsync(node, "bytes") / ValueBytes} MB of "
                + $"{LimitBytes / ValueBytes}"
        );
    }
}
