using System.Diagnostics;

namespace RaftStore.VersusDotNext;

/// <summary>
/// Writes to both in turn, three nodes each in this process, and compares the results pairwise, so that a busy machine
/// affects both.
/// </summary>
internal static class Speed
{
    private static readonly string[] Kinds = ["raftstore", "dotnext"];

    public static async Task RunAsync(int firstPort, int rounds, double seconds, string root)
    {
        IContender[][] clusters =
        [
            .. Kinds.Select(
                (kind, i) =>
                    Enumerable
                        .Range(0, 3)
                        .Select(place =>
                            IContender.Create(
                                kind,
                                [.. Enumerable.Range(firstPort + (3 * i), 3)],
                                place,
                                Path.Combine(root, $"{kind}{place}")
                            )
                        )
                        .ToArray()
            ),
        ];
        foreach (IContender[] cluster in clusters)
        {
            await Task.WhenAll(cluster.Select(node => node.StartAsync()));
        }

        foreach (int writers in (int[])[1, 16, 64])
        {
            List<double> ratios = [];
            for (int round = 0; round <= rounds; round++)
            {
                double[] perSecond =
                [
                    await MeasureAsync(clusters[0], writers, seconds),
                    await MeasureAsync(clusters[1], writers, seconds),
                ];

                // The first round only warms up.
                if (round > 0)
                {
                    ratios.Add(perSecond[0] / perSecond[1]);
                    Console.WriteLine(
                        $"{writers, 2} writers: raftstore {perSecond[0], 7:F0}, dotnext {perSecond[1], 7:F0} writes/s, ratio {ratios[^1]:F2}"
                    );
                }
            }

            Console.WriteLine(
                $"{writers, 2} writers: median ratio {ratios.Order().ElementAt(ratios.Count / 2):F2}, {ratios.Min():F2} to {ratios.Max():F2}"
            );
        }

        foreach (IContender node in clusters.SelectMany(cluster => cluster))
        {
            await node.DisposeAsync();
        }
    }

    private static async Task<double> MeasureAsync(IContender[] cluster, int writers, double seconds)
    {
        IContender? leader;
        while ((leader = cluster.FirstOrDefault(node => node.IsLeader)) is null)
        {
            await Task.Delay(20);
        }

        long number = 0;
        long count = 0;
        Stopwatch watch = Stopwatch.StartNew();
        await Task.WhenAll(
            Enumerable
                .Range(0, writers)
                .Select(_ =>
                    Task.Run(async () =>
                    {
                        while (watch.Elapsed.TotalSeconds < seconds)
                        {
                            await leader.WriteAsync(
                                Interlocked.Increment(ref number) % 100_000,
                                CancellationToken.None
                            );
                            Interlocked.Increment(ref count);
                        }
                    })
                )
        );
        return count / watch.Elapsed.TotalSeconds;
    }
}
