using System.Diagnostics;
using System.Text;
using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.VersusEtcd;

/// <summary>Runs the parts that use mutual TLS, and adds the results to <paramref name="samples"/>.</summary>
/// <remarks>
/// Only one store runs at a time, because an idle cluster costs as much as a small fleet. Every round starts new nodes.
/// </remarks>
internal sealed class Production(Settings settings, List<Sample> samples)
{
    /// <summary>Two for each node.</summary>
    public const int Streams = 2 * Store.NodeCount;

    public const int ObjectBytes = 4000;
    public const int LargeBytes = 500_000;

    /// <summary>A transaction of 80 kB.</summary>
    private const int ObjectsPerTransaction = 20;

    /// <summary>
    /// A new node still fills its spare log segment when it begins to serve. That is not the cost of being idle.
    /// </summary>
    private static readonly TimeSpan StartupTime = TimeSpan.FromSeconds(3);

    /// <summary>etcd refuses a new member until its peers have been connected for 5 s.</summary>
    private static readonly TimeSpan JoinPause = TimeSpan.FromSeconds(6);

    private readonly long _start = Stopwatch.GetTimestamp();
    private readonly TimeSpan _quietTime = TimeSpan.FromSeconds(settings.QuietSeconds);

    /// <param name="clusters">
    /// One for each store; for <see cref="Part.Replicas"/>, the voters and their read replicas.
    /// </param>
    public async Task RunAsync(Part part, Cluster[] clusters)
    {
        for (int round = 0; round < settings.Rounds; round++)
        {
            foreach (
                Cluster cluster in part == Part.Replicas ? clusters[..1]
                : round % 2 == 0 ? clusters
                : Enumerable.Reverse(clusters)
            )
            {
                await cluster.StartEmptyAsync();
                await (
                    part switch
                    {
                        Part.Fleet => FleetAsync(cluster, cluster),
                        Part.Replicas => ReplicasAsync(cluster, clusters[1]),
                        Part.Watches => WatchesAsync(cluster),
                        Part.Bulk => BulkAsync(cluster),
                        Part.Cloud => CloudAsync(cluster),
                        Part.Failover => FailoverAsync(cluster),
                        _ => throw new ArgumentOutOfRangeException(nameof(part)),
                    }
                );
                Array.ForEach(clusters, one => one.Wipe());
                GC.Collect();
            }
        }
    }

    /// <summary>Adds a sample. If the store fails, the sample says why, and the run continues.</summary>
    /// <returns>False if the store failed.</returns>
    public async Task<bool> MeasureAsync(
        Scenario scenario,
        string store,
        string workload,
        int size,
        Func<Task<Dictionary<Metric, double>>> measure
    )
    {
        Sample sample = new(scenario, store, workload, size, []);
        try
        {
            sample = sample with
            {
                Values = (await measure()).ToDictionary(value => value.Key, value => Math.Round(value.Value, 4)),
            };
        }
        catch (Exception e) when (e is RpcException or IOException or InvalidDataException or TimeoutException)
        {
            sample = sample with
            {
                Failure = e is RpcException rpc ? $"{rpc.StatusCode}, {rpc.Status.Detail}" : e.Message,
            };
        }

        samples.Add(sample);
        IEnumerable<string> shown = Report
            .MetricsOf(scenario)
            .Where(sample.Values.ContainsKey)
            .Take(6)
            .Select(metric => $"{Report.Label(metric)} {Report.Number(sample.Values[metric])}");
        string outcome = sample.Failure ?? string.Join("; ", shown);
        Console.Error.WriteLine(
            $@"{Stopwatch.GetElapsedTime(_start):mm\:ss} {workload, -7} {size, 7:N0}  {store, -9}  {outcome}"
        );
        return sample.Failure is null;
    }

    private static Task ForAsync(int count, int clients, Func<int, Task> work) =>
        Parallel.ForAsync(0, count, new ParallelOptions { MaxDegreeOfParallelism = clients }, async (i, _) =>
            await work(i)
        );

    private static async Task<Dictionary<Metric, double>> LargeAsync(Cluster cluster, string workload, int count)
    {
        async Task SendAsync(int i)
        {
            byte[] key = Encoding.ASCII.GetBytes($"large/{i % Streams}");
            if (workload == "put")
            {
                await cluster
                    .Client(i)
                    .CallAsync(EtcdMethods.Put, new PutRequest { Key = key, Value = Requests.Document(LargeBytes) });
            }
            else if (
                await cluster.Client(i).CallAsync(EtcdMethods.Range, new RangeRequest { Key = key })
                is not { Kvs: [{ Value.Length: LargeBytes }] }
            )
            {
                throw new InvalidDataException("A large value is missing.");
            }
        }

        await ForAsync(Streams + (count / 10), Streams, SendAsync);
        Usage usage = await Usage.OfAsync(cluster, () => ForAsync(count, Streams, SendAsync));
        return new()
        {
            [Metric.MsPerOp] = usage.Seconds * 1000 / count,
            [Metric.ServerCpuMicrosPerOp] = usage.CpuMs * 1000 / count,
        };
    }

    private async Task FleetAsync(Cluster voters, Cluster served)
    {
        await Task.Delay(StartupTime);
        await using Fleet fleet = new(voters, served, _quietTime);
        foreach (int size in settings.Agents.Prepend(0).Distinct().Order())
        {
            if (!await MeasureAsync(Scenario.Agents, voters.Name, "agents", size, () => fleet.GrowAsync(size)))
            {
                return;
            }
        }
    }

    private async Task ReplicasAsync(Cluster voters, Cluster replicas)
    {
        await replicas.StartEmptyAsync();
        await FleetAsync(voters, replicas);
    }

    private async Task CloudAsync(Cluster cluster)
    {
        await FleetAsync(cluster, cluster);

        // New nodes, so that the puts do not compete with the expiry of the leases.
        await cluster.StartEmptyAsync();
        await cluster.FindLeaderAsync();
        await Workloads.LoadAsync(cluster, 0, Comparison.EmptyKeys);
        foreach (string workload in new[] { "put", "get" })
        {
            await Workloads.ClosedLoopAsync(cluster, workload, Comparison.EmptyKeys, clients: 64, settings.Seconds);
            foreach (int clients in settings.Clients)
            {
                await MeasureAsync(Scenario.Empty, cluster.Name, workload, clients, () =>
                    Workloads.ClosedLoopAsync(cluster, workload, Comparison.EmptyKeys, clients, settings.Seconds)
                );
            }
        }
    }

    private async Task FailoverAsync(Cluster cluster)
    {
        if (
            await MeasureAsync(Scenario.Failover, cluster.Name, "killed", Failover.Faults, () =>
                Failover.MeasureAsync(cluster, "KILL", _quietTime / 2)
            )
        )
        {
            await MeasureAsync(Scenario.Failover, cluster.Name, "frozen", Failover.Faults, () =>
                Failover.MeasureAsync(cluster, "STOP", _quietTime / 2)
            );
        }
    }

    private async Task WatchesAsync(Cluster cluster)
    {
        await Task.Delay(StartupTime);
        await cluster.FindLeaderAsync();
        await MeasureAsync(Scenario.Watches, cluster.Name, "watches", settings.Watches, () => KeyWatchesAsync(cluster));

        // New nodes, so that the fan-out does not pay for closing those watches.
        await cluster.StartEmptyAsync();
        await cluster.FindLeaderAsync();
        await Workloads.FanOutAsync(cluster, Comparison.EmptyKeys, watchers: Streams * 10, Streams);
        int watchers = Math.Max(1, settings.Watches / 50);
        await MeasureAsync(Scenario.Watchers, cluster.Name, "fan-out", watchers, () =>
            Workloads.FanOutAsync(cluster, Comparison.EmptyKeys, watchers, Streams)
        );
    }

    private async Task<Dictionary<Metric, double>> KeyWatchesAsync(Cluster cluster)
    {
        using CancellationTokenSource end = new(TimeSpan.FromMinutes(10) + _quietTime);
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse>[] streams =
        [
            .. Enumerable
                .Range(0, Streams)
                .Select(i =>
                    cluster
                        .Client(i)
                        .AsyncDuplexStreamingCall(EtcdMethods.Watch, null, new(cancellationToken: end.Token))
                ),
        ];
        Usage opening = await Usage.OfAsync(cluster, () => ForAsync(Streams, Streams, async stream =>
            {
                for (int key = stream; key < settings.Watches; key += Streams)
                {
                    await streams[stream].CreateAsync(new() { Key = Requests.Key(key) });
                }
            }));
        Usage quiet = await Usage.OfAsync(cluster, () => Task.Delay(_quietTime));

        // Put number i is to the key of watch number i, so every stream gets the same number of events.
        int eventsPerStream = settings.Watches / 10 / Streams,
            puts = eventsPerStream * Streams;
        Usage putting = await Usage.OfAsync(cluster, () =>
            Task.WhenAll(
                streams
                    .Select(stream => stream.ResponseStream.ReadEventsAsync(eventsPerStream))
                    .Append(
                        ForAsync(puts, Workloads.Writers, key =>
                            cluster.Client(key).CallAsync(EtcdMethods.Put, Requests.Put(key))
                        )
                    )
            )
        );
        await end.CancelAsync();
        return new()
        {
            [Metric.WatchKiB] = opening.MemoryKiB / settings.Watches,
            [Metric.OpenCpuMicros] = opening.CpuMs * 1000 / settings.Watches,
            [Metric.CpuMsPerSecond] = quiet.CpuMs / quiet.Seconds,
            [Metric.ServerCpuMicrosPerOp] = putting.CpuMs * 1000 / puts,
        };
    }

    private async Task BulkAsync(Cluster cluster)
    {
        await cluster.FindLeaderAsync();
        await MeasureAsync(Scenario.Large, cluster.Name, "put", LargeBytes, () =>
            LargeAsync(cluster, "put", settings.Objects / 250)
        );
        await MeasureAsync(Scenario.Large, cluster.Name, "get", LargeBytes, () =>
            LargeAsync(cluster, "get", settings.Objects / 100)
        );

        // New nodes, so that the history of the large values is not loaded and sent too.
        await cluster.StartEmptyAsync();
        await cluster.FindLeaderAsync();
        await MeasureAsync(Scenario.Objects, cluster.Name, "objects", settings.Objects, () => ObjectsAsync(cluster));
    }

    private async Task<Dictionary<Metric, double>> ObjectsAsync(Cluster cluster)
    {
        int[][] batches = [.. Enumerable.Range(0, settings.Objects).Chunk(ObjectsPerTransaction)];
        static RequestOp Put(int key) =>
            new()
            {
                RequestPut = new() { Key = Requests.Key(key), Value = Requests.Document(ObjectBytes) },
            };
        Usage loading = await Usage.OfAsync(cluster, () =>
            ForAsync(batches.Length, Streams, batch =>
                cluster
                    .Client(batch)
                    .CallAsync(EtcdMethods.Txn, new TxnRequest { Success = [.. batches[batch].Select(Put)] })
            )
        );
        await Task.Delay(_quietTime / 2);
        long backupBytes = 0;
        Usage backup = await Usage.OfAsync(cluster, async () =>
        {
            CallOptions options = new(deadline: DateTime.UtcNow.AddMinutes(10));
            using var call = cluster
                .Client(0)
                .AsyncServerStreamingCall(EtcdMethods.Snapshot, null, options, new EmptyRequest());
            await foreach (SnapshotResponse chunk in call.ResponseStream.ReadAllAsync())
            {
                backupBytes += chunk.Blob.Length;
            }
        });
        TimeSpan coldStart = await cluster.RestartAllAsync();
        await Task.Delay(JoinPause);
        TimeSpan join = await cluster.JoinAsync();
        using var channel = cluster.Connect(Store.NewNode);
        await channel.CreateCallInvoker().ExpectKeysAsync(Encoding.ASCII.GetString(Requests.Prefix), settings.Objects);
        return new()
        {
            [Metric.LoadSeconds] = loading.Seconds,
            [Metric.ColdStartSeconds] = coldStart.TotalSeconds,
            [Metric.JoinSeconds] = join.TotalSeconds,
            [Metric.BackupSeconds] = backup.Seconds,
            [Metric.BackupMiB] = backupBytes / 1048576.0,
        };
    }
}
