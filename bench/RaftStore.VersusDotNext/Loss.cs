using System.Diagnostics;

namespace RaftStore.VersusDotNext;

/// <summary>
/// Three processes accept writes and are killed (SIGKILL) at the same moment. The two followers restart, and every
/// acknowledged write must be there, since two of three are a majority.
/// </summary>
internal static class Loss
{
    private const string StateMark = "state ";
    private const int Writers = 16;

    /// <summary>
    /// A number consists of its writer's position, counted from 1, above this many bits of a counter, so all have 13
    /// digits.
    /// </summary>
    private const int PlaceShift = 40;

    private const int NumberLength = 13;

    public static async Task RunAsync(string kind, int firstPort, int trials, string root)
    {
        int lossy = 0;
        int silent = 0;
        for (int trial = 1; trial <= trials; trial++)
        {
            string directory = Path.Combine(root, $"trial{trial}");
            (int acknowledged, int? missing) = await TryAsync(kind, firstPort, directory);
            Directory.Delete(directory, recursive: true);
            lossy += missing > 0 ? 1 : 0;
            silent += missing is null ? 1 : 0;
            string outcome = missing is null ? "no leader afterwards" : $"{missing} of them lost";
            Console.WriteLine($"{kind} trial {trial}: {acknowledged} writes acknowledged, {outcome}");
        }

        Console.WriteLine(
            $"{kind}: {lossy} of {trials} trials lost acknowledged writes; in {silent} the two nodes found no leader within 30 s"
        );
    }

    /// <summary>
    /// The work of a node's process: either it writes while it leads and prints each acknowledged number, or it prints
    /// the numbers it has applied.
    /// </summary>
    public static async Task ServeAsync(string kind, int firstPort, int place, string directory, bool writes)
    {
        IContender node = IContender.Create(kind, [.. Enumerable.Range(firstPort, 3)], place, directory);
        await node.StartAsync();
        long number = (place + 1L) << PlaceShift;
        await Task.WhenAll(
            Enumerable
                .Range(0, writes ? Writers : 1)
                .Select(_ =>
                    Task.Run(async () =>
                    {
                        while (true)
                        {
                            long next = Interlocked.Increment(ref number);
                            try
                            {
                                if (node.IsLeader)
                                {
                                    await node.WriteAsync(next, CancellationToken.None);
                                    Console.WriteLine(
                                        writes
                                            ? next.ToString()
                                            : StateMark + string.Join(' ', await AppliedAsync(node, next))
                                    );
                                }
                            }
                            catch (Exception exception)
                                when (exception
                                        is InvalidOperationException
                                            or TimeoutException
                                            or OperationCanceledException
                                )
                            {
                                // It no longer led: nothing was acknowledged.
                            }

                            if (!node.IsLeader || !writes)
                            {
                                await Task.Delay(10);
                            }
                        }
                    })
                )
        );
    }

    /// <summary>
    /// All applied numbers, read once the last write is applied, so that everything committed before it is included.
    /// </summary>
    private static async Task<IReadOnlyCollection<long>> AppliedAsync(IContender node, long last)
    {
        while (true)
        {
            IReadOnlyCollection<long> applied = node.Applied;
            if (applied.Contains(last))
            {
                return applied;
            }

            await Task.Delay(10);
        }
    }

    private static async Task<(int Acknowledged, int? Missing)> TryAsync(string kind, int firstPort, string directory)
    {
        HashSet<long> acknowledged = [];
        int wanted = Random.Shared.Next(200, 2000);
        long last = 0;
        TaskCompletionSource enough = new();
        Process[] writers =
        [
            .. Enumerable.Range(0, 3).Select(place => Start(kind, firstPort, place, directory, "writes")),
        ];
        Task[] reading =
        [
            .. writers.Select(writer =>
                Task.Run(async () =>
                {
                    while (await writer.StandardOutput.ReadLineAsync() is { } line)
                    {
                        lock (acknowledged)
                        {
                            // The kill may have cut a line short.
                            if (line.Length != NumberLength)
                            {
                                continue;
                            }

                            last = long.Parse(line);
                            if (acknowledged.Add(last) && acknowledged.Count == wanted)
                            {
                                enough.SetResult();
                            }
                        }
                    }
                })
            ),
        ];
        await enough.Task.WaitAsync(TimeSpan.FromSeconds(60));
        Array.ForEach(writers, writer => writer.Kill());
        await Task.WhenAll(reading);
        Array.ForEach(writers, writer => writer.Dispose());

        // Every number names its writer, which was the leader.
        int leader = (int)(last >> PlaceShift) - 1;
        Process[] readers =
        [
            .. Enumerable
                .Range(0, 3)
                .Where(place => place != leader)
                .Select(place => Start(kind, firstPort, place, directory, "reads")),
        ];
        Task<Task<string?>> first = Task.WhenAny(readers.Select(reader => reader.StandardOutput.ReadLineAsync()));
        await ((Task)first).WaitAsync(TimeSpan.FromSeconds(30)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        string? state = first.IsCompleted ? await await first : null;
        Array.ForEach(readers, reader => reader.Kill());
        Array.ForEach(readers, reader => reader.Dispose());
        return (
            acknowledged.Count,
            state is null ? null : acknowledged.Except(Numbers(state[StateMark.Length..])).Count()
        );
    }

    private static IEnumerable<long> Numbers(string text) => text.Split(' ').Select(number => long.Parse(number));

    private static Process Start(string kind, int firstPort, int place, string directory, string role) =>
        Process.Start(
            new ProcessStartInfo(
                Environment.ProcessPath!,
                ["node", kind, $"{firstPort}", $"{place}", Path.Combine(directory, $"n{place}"), role]
            )
            {
                RedirectStandardOutput = true,
            }
        )!;
}
