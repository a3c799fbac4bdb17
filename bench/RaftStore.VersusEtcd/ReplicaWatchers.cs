using System.Diagnostics;
using System.Net;
using System.Text;
using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.VersusEtcd;

/// <summary>
/// Measures what watchers on read replicas cost the leader: its CPU time per put with them, and with the same replicas
/// without them.
/// </summary>
/// <remarks>
/// Puts go to the voters at a fixed rate, so that all rounds form batches of the same size. Each watcher has a key of
/// its own, except that every thousandth watches all keys. All watchers get progress notifications.
/// </remarks>
internal sealed class ReplicaWatchers(Settings settings, Cluster voters, Cluster replicas)
{
    private const int WatchesPerStream = 100;
    private const int PrefixWatcherEvery = 1000;

    /// <summary>The JIT compiler needs this long to optimize a managed server.</summary>
    private const double WarmUpSeconds = 10;

    private static readonly TimeSpan DeliveryTimeout = TimeSpan.FromSeconds(30);

    private readonly int _watchers = settings.Watchers[^1];
    private readonly int _rate = settings.Rates[0];
    private long _events;

    /// <summary>Starts the voters and the replicas, and prints a table.</summary>
    public async Task RunAsync()
    {
        await voters.StartEmptyAsync();
        await replicas.StartEmptyAsync();
        await voters.FindLeaderAsync();
        await Workloads.OpenLoopAsync(voters, _watchers, _rate, Math.Min(WarmUpSeconds, 10 * settings.Seconds));
        (
            string Name,
            Func<CancellationToken, Task<List<Task>>>? Open,
            List<(double CpuUs, long Events)> Rounds
        )[] cases = [("none", null, []), ("etcd's API", OpenEtcdAsync, []), ("HTTP API", OpenHttpAsync, [])];
        for (int round = 0; round < settings.Rounds; round++)
        {
            foreach (var one in cases)
            {
                one.Rounds.Add(await MeasureAsync(one.Open));
            }
        }

        Console.WriteLine(
            $"3 voters, 3 read replicas, {_watchers} watchers, {_rate} puts/s. Median of {settings.Rounds} rounds.\n"
        );
        Console.WriteLine(
            "| watchers | leader's CPU µs/put | ratio | each round | events delivered |\n| --- | --: | --: | --- | --: |"
        );
        foreach ((string name, _, var rounds) in cases)
        {
            Console.WriteLine(
                $"| {name} | {Median(rounds):F0} | {Median(rounds) / Median(cases[0].Rounds):F2} "
                    + $"| {string.Join(' ', rounds.Select(one => (long)one.CpuUs))} | {rounds.Sum(one => one.Events)} |"
            );
        }
    }

    private static double Median(List<(double CpuUs, long Events)> rounds) =>
        rounds.Select(one => one.CpuUs).Order().ElementAt(rounds.Count / 2);

    private static bool WatchesAll(int watcher) => watcher % PrefixWatcherEvery == 0;

    private async Task<long> RevisionAsync() =>
        (await voters.Client(0).CallAsync(EtcdMethods.Range, new RangeRequest { Key = Requests.Key(0) }))
            .Header!
            .Revision;

    private async Task<(double CpuUs, long Events)> MeasureAsync(Func<CancellationToken, Task<List<Task>>>? open)
    {
        using CancellationTokenSource end = new();
        _events = 0;
        List<Task> readers = open is null ? [] : await open(end.Token);
        (long revision, TimeSpan cpu) = (await RevisionAsync(), voters.LeaderCpuTime);
        await Workloads.OpenLoopAsync(voters, _watchers, _rate, 3 * settings.Seconds);
        (cpu, long puts) = (voters.LeaderCpuTime - cpu, await RevisionAsync() - revision);

        // Watchers that get nothing would cost nothing. Those of all keys alone must get this many events.
        long expected = open is null ? 0 : puts * Enumerable.Range(0, _watchers).Count(WatchesAll);
        for (
            Stopwatch waited = Stopwatch.StartNew();
            Interlocked.Read(ref _events) < expected || readers.Exists(reader => reader.IsCompleted);

        )
        {
            await (readers.Find(reader => reader.IsCompleted) ?? Task.Delay(10));
            _ =
                waited.Elapsed < DeliveryTimeout
                    ? 0
                    : throw new InvalidDataException($"The watchers got {_events} of at least {expected} events.");
        }

        await end.CancelAsync();
        await Task.WhenAll(readers).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // Let the replicas close the watches before the next measurement.
        await Task.Delay(TimeSpan.FromSeconds(Math.Min(1, settings.Seconds)));
        return (cpu.TotalMicroseconds / puts, _events);
    }

    private async Task<List<Task>> OpenEtcdAsync(CancellationToken end) =>
        [
            .. await Task.WhenAll(
                Enumerable
                    .Range(0, _watchers)
                    .Chunk(WatchesPerStream)
                    .Select(
                        async (watchers, number) =>
                        {
                            var stream = replicas
                                .Client(number)
                                .AsyncDuplexStreamingCall(EtcdMethods.Watch, null, new(cancellationToken: end));
                            foreach (int watcher in watchers)
                            {
                                WatchCreateRequest create = WatchesAll(watcher)
                                    ? new()
                                    {
                                        Key = Requests.Prefix,
                                        RangeEnd = Requests.PrefixEnd,
                                        ProgressNotify = true,
                                    }
                                    : new() { Key = Requests.Key(watcher), ProgressNotify = true };
                                await stream.CreateAsync(create);
                            }

                            return ReadAsync(stream.ResponseStream);
                        }
                    )
            ),
        ];

    private async Task ReadAsync(IAsyncStreamReader<WatchResponse> stream)
    {
        while (true)
        {
            WatchResponse response = await stream.NextAsync();
            Interlocked.Add(ref _events, response.Events?.Count ?? 0);
        }
    }

    private async Task<List<Task>> OpenHttpAsync(CancellationToken end)
    {
        HttpClient http = new(new SocketsHttpHandler { EnableMultipleHttp2Connections = true, UseProxy = false })
        {
            DefaultRequestVersion = HttpVersion.Version20,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        end.Register(http.Dispose);
        string[] urls = replicas.Urls.Split(',');
        List<Task> readers = [];
        foreach (int[] watchers in Enumerable.Range(0, _watchers).Chunk(WatchesPerStream))
        {
            Stream[] streams = await Task.WhenAll(
                watchers.Select(watcher =>
                    http.GetStreamAsync(
                        $"{urls[watcher % urls.Length]}/v1/watch?prefix="
                            + $"{Encoding.ASCII.GetString(WatchesAll(watcher) ? Requests.Prefix : Requests.Key(watcher))}",
                        end
                    )
                )
            );
            readers.AddRange(streams.Select(stream => ReadAsync(stream, end)));
        }

        return readers;
    }

    private async Task ReadAsync(Stream stream, CancellationToken end)
    {
        using StreamReader lines = new(stream);
        while (await lines.ReadLineAsync(end) is { } line)
        {
            Interlocked.Add(ref _events, line.Contains("\"key\"") ? 1 : 0);
        }

        throw new IOException("A replica ended a watch.");
    }
}
