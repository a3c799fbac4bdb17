using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using RaftStore.Client;
using StackExchange.Redis;

namespace RaftStore.VersusEtcd;

/// <summary>
/// Measures a burst of gets from idle: RaftStore.Client on three nodes, beside StackExchange.Redis on one Redis. The
/// clients take turns.
/// </summary>
/// <remarks>
/// Each sample uses a new client. Its first burst includes connecting. Its second burst follows a pause.
/// </remarks>
internal sealed class BurstComparison(int rounds)
{
    private const int Gets = 200;

    /// <summary>A burst takes milliseconds, so its time varies more than a round's throughput does.</summary>
    private const int SamplesPerRound = 7;

    /// <summary>These samples do not count. They let the JIT compiler optimize both clients.</summary>
    private const int WarmUpSamples = 40;

    /// <summary>Long enough for the threads of the client and the servers to go to sleep.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    private static readonly string[] Keys = ClientComparison.Keys[..Gets];

    private int _mostConnections;

    /// <summary>Prints a table.</summary>
    /// <param name="raftStore">The cluster as <see cref="ClientComparison"/> has left it.</param>
    public async Task RunAsync(Cluster raftStore, RedisProcess redis)
    {
        await redis.StartAsync();
        await using (IConnectionMultiplexer setup = await redis.ConnectAsync())
        {
            await Task.WhenAll(Keys.Select(key => setup.GetDatabase().StringSetAsync(key, ClientComparison.Value)));
        }

        (List<Bursts> ours, List<Bursts> theirs) = ([], []);
        for (int sample = 0; sample < WarmUpSamples + (rounds * SamplesPerRound); sample++)
        {
            TimeSpan pause = sample < WarmUpSamples ? TimeSpan.Zero : Pause;
            ours.Add(await MeasureAsync(raftStore, pause));
            theirs.Add(await MeasureAsync(redis, pause));
        }

        Console.WriteLine(
            $"\nMedian of {rounds * SamplesPerRound} bursts. The connections are all that one client opened to one node, at most.\n"
        );
        Console.WriteLine(
            $"| burst of {Gets} gets | RaftStore ms | StackExchange.Redis on Redis | ratio | connections to a node |"
        );
        Console.WriteLine("| --- | --: | --: | --: | --: |");
        Print("new client, including connecting", sample => sample.NewMs);
        Print("idle client", sample => sample.IdleMs);

        void Print(string name, Func<Bursts, double> figure)
        {
            (double x, double y) = (Median(ours.Select(figure)), Median(theirs.Select(figure)));
            Console.WriteLine($"| {name} | {x:F1} | {y:F1} | {x / y:F2} | {_mostConnections} |");
        }

        double Median(IEnumerable<double> times) =>
            times.Skip(WarmUpSamples).Order().ElementAt(rounds * SamplesPerRound / 2);
    }

    private static async Task<Bursts> MeasureAsync(RedisProcess redis, TimeSpan pause)
    {
        await Task.Delay(pause);
        long start = Stopwatch.GetTimestamp();
        await using IConnectionMultiplexer client = await redis.ConnectAsync();
        IDatabase database = client.GetDatabase();
        return await MeasureAsync(start, pause, async key => await database.StringGetAsync(key));
    }

    private static async Task<Bursts> MeasureAsync(long start, TimeSpan pause, Func<string, Task<string?>> get)
    {
        double newMs = await BurstAsync(start);
        await Task.Delay(pause);
        return new Bursts(newMs, await BurstAsync(Stopwatch.GetTimestamp()));

        async Task<double> BurstAsync(long since)
        {
            Array.ForEach(await Task.WhenAll(Keys.Select(get)), ClientComparison.Check);
            return Stopwatch.GetElapsedTime(since).TotalMilliseconds;
        }
    }

    private async Task<Bursts> MeasureAsync(Cluster raftStore, TimeSpan pause)
    {
        ConcurrentQueue<DnsEndPoint> connections = [];
        RaftStoreClientOptions options = ClientComparison.OptionsFor(raftStore);
        options.ConfigureHandler = handler =>
        {
            Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>> connect = handler.ConnectCallback!;
            handler.ConnectCallback = (context, cancellationToken) =>
            {
                connections.Enqueue(context.DnsEndPoint);
                return connect(context, cancellationToken);
            };
            return handler;
        };
        await Task.Delay(pause);
        long start = Stopwatch.GetTimestamp();
        await using RaftStoreClient client = new(options);
        Bursts sample = await MeasureAsync(start, pause, key => client.GetStringAsync(key));
        _mostConnections = Math.Max(_mostConnections, connections.CountBy(node => node).Max(node => node.Value));
        return sample;
    }

    /// <summary>The times of one client's two bursts.</summary>
    private readonly record struct Bursts(double NewMs, double IdleMs);
}
