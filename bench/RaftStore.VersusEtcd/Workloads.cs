using System.Diagnostics;
using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.VersusEtcd;

/// <summary>The ways to put load on a cluster. None of them knows which store it drives.</summary>
internal static class Workloads
{
    /// <summary>etcd allows 128 operations in a transaction.</summary>
    public const int TransactionKeys = 100;

    /// <summary>Enough for both stores to batch their syncs.</summary>
    public const int Writers = 16;

    /// <summary>Keeps 1,000 watchers to half a million events, which take seconds.</summary>
    public const int WatchedPuts = 500;

    /// <summary>
    /// Bounds the open loop's memory. Requests beyond it wait in the client, and that wait counts as latency.
    /// </summary>
    private const int MaxInFlight = 1000;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Each client sends its next request when the last one has completed.</summary>
    public static async Task<Dictionary<Metric, double>> ClosedLoopAsync(
        Cluster cluster,
        string workload,
        int keys,
        int clients,
        double seconds
    )
    {
        Recorder recorder = new(cluster);
        await Task.WhenAll(
            Enumerable
                .Range(0, clients)
                .Select(cluster.Client)
                .Select(async client =>
                {
                    while (recorder.Elapsed.TotalSeconds < seconds)
                    {
                        await recorder.RecordAsync(recorder.Elapsed, () => client.SendAsync(workload, keys));
                    }
                })
        );
        return recorder.Finish();
    }

    /// <summary>
    /// Sends puts on a fixed schedule. Latency counts from the intended send time, which avoids coordinated omission.
    /// </summary>
    public static async Task<Dictionary<Metric, double>> OpenLoopAsync(
        Cluster cluster,
        int keys,
        int rate,
        double seconds
    )
    {
        using SemaphoreSlim permits = new(MaxInFlight);
        Recorder recorder = new(cluster);
        async Task PutAsync(CallInvoker client, TimeSpan intended)
        {
            await recorder.RecordAsync(intended, () => client.SendAsync("put", keys));
            permits.Release();
        }

        List<Task> puts = [];
        void Schedule()
        {
            for (int i = 0; i < rate * seconds && recorder.Elapsed.TotalSeconds < 1.5 * seconds; i++)
            {
                TimeSpan intended = TimeSpan.FromSeconds((double)i / rate);
                PreciseSleep.Until(recorder.Start, intended);
                permits.Wait();
                puts.Add(PutAsync(cluster.Client(i), intended));
            }
        }

        await Task.Factory.StartNew(
            Schedule,
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );
        await Task.WhenAll(puts);
        return recorder.Finish();
    }

    /// <summary>
    /// Writes the keys with the numbers from <paramref name="start"/> up to, but without, <paramref name="end"/>.
    /// </summary>
    /// <returns>The time that it took, and how many transactions had to be retried.</returns>
    public static async Task<(TimeSpan Time, int Errors)> LoadAsync(Cluster cluster, int start, int end)
    {
        const int MaxAttempts = 100;
        int errors = 0;
        long began = Stopwatch.GetTimestamp();
        ParallelOptions options = new() { MaxDegreeOfParallelism = Writers };
        await Parallel.ForEachAsync(
            Enumerable.Range(start, end - start).Chunk(TransactionKeys).Index(),
            options,
            async (batch, cancellation) =>
            {
                for (int attempt = 1; ; attempt++)
                {
                    try
                    {
                        await cluster.Client(batch.Index).PutManyAsync(batch.Item);
                        return;
                    }
                    catch (RpcException) when (attempt < MaxAttempts)
                    {
                        Interlocked.Increment(ref errors);
                        await Task.Delay(RetryInterval, cancellation);
                    }
                }
            }
        );
        return (Stopwatch.GetElapsedTime(began), errors);
    }

    /// <summary>Measures from the first put until every watcher has every event.</summary>
    /// <param name="maxStreams">The watchers share this many streams. By default, each has its own.</param>
    public static async Task<Dictionary<Metric, double>> FanOutAsync(
        Cluster cluster,
        int keys,
        int watchers,
        int maxStreams = int.MaxValue
    )
    {
        // Starting after a known revision keeps earlier puts out, even on a follower that has not applied them yet.
        long revision = (
            await cluster.Client(0).CallAsync(EtcdMethods.Range, new RangeRequest { Key = Requests.Key(0) })
        )
            .Header!
            .Revision;
        WatchCreateRequest create = new()
        {
            Key = Requests.Prefix,
            RangeEnd = Requests.PrefixEnd,
            StartRevision = revision + 1,
        };
        int[] watchersOf =
        [
            .. Enumerable.Range(0, watchers).CountBy(watcher => watcher % maxStreams).Select(stream => stream.Value),
        ];
        List<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> streams = [];
        try
        {
            for (int i = 0; i < watchersOf.Length; i++)
            {
                streams.Add(
                    cluster
                        .Client(i)
                        .AsyncDuplexStreamingCall(EtcdMethods.Watch, null, new(deadline: DateTime.UtcNow.AddMinutes(5)))
                );
                for (int watcher = 0; watcher < watchersOf[i]; watcher++)
                {
                    await streams[i].CreateAsync(create);
                }
            }

            Recorder recorder = new(cluster);
            Task delivered = Task.WhenAll(
                streams.Select((stream, i) => stream.ResponseStream.ReadEventsAsync(watchersOf[i] * WatchedPuts))
            );
            await Parallel.ForAsync(
                0,
                WatchedPuts,
                new ParallelOptions { MaxDegreeOfParallelism = Writers },
                async (put, cancellation) =>
                {
                    // The watchers would wait in vain for a put that was refused.
                    while (
                        !await recorder.RecordAsync(recorder.Elapsed, () => cluster.Client(put).SendAsync("put", keys))
                        && !delivered.IsCompleted
                    )
                    {
                        await Task.Delay(RetryInterval, cancellation);
                    }
                }
            );
            await delivered;
            double deliveryMs = recorder.Elapsed.TotalMilliseconds;
            return new(recorder.Finish()) { [Metric.DeliveryMs] = deliveryMs };
        }
        finally
        {
            streams.ForEach(stream => stream.Dispose());
        }
    }

    /// <summary>The median time of a page, in milliseconds.</summary>
    public static async Task<double> PageAsync(Cluster cluster, int keys)
    {
        Recorder recorder = new(cluster);
        for (int i = 0; i < 15; i++)
        {
            await recorder.RecordAsync(recorder.Elapsed, () => cluster.Client(0).PageAsync(keys));
        }

        return recorder.Finish()[Metric.P50Ms];
    }
}
