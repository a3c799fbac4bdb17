using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;
using Grpc.Core;
using Grpc.Net.Client;
using RaftStore.Etcd;

namespace RaftStore.VersusEtcd;

/// <summary>
/// A growing number of agents. Each has its own connection, a key on a lease that it renews, and a watch on the
/// configuration.
/// </summary>
/// <param name="served">The nodes that the agents connect to: <paramref name="voters"/>, or read replicas of
/// them.</param>
/// <param name="quietTime">How long to measure the fleet while it only renews its leases.</param>
internal sealed class Fleet(Cluster voters, Cluster served, TimeSpan quietTime) : IAsyncDisposable
{
    public const int TtlSeconds = 10;
    public const int Broadcasts = 5;

    /// <summary>
    /// How many agents arrive at once: enough to keep the nodes busy, and few enough that the renewals of the others do
    /// not queue for long.
    /// </summary>
    public const int Arrivals = 12;

    /// <summary>As in etcd's own client.</summary>
    private static readonly TimeSpan RenewalInterval = TimeSpan.FromSeconds(TtlSeconds / 3.0);

    /// <summary>
    /// A store may gather changes that follow each other closely. Each broadcast is meant to be a lone one.
    /// </summary>
    private static readonly TimeSpan BroadcastPause = TimeSpan.FromMilliseconds(300);

    /// <summary>
    /// Ends a step in which an overloaded store neither fails nor finishes. It comes on top of the quiet time.
    /// </summary>
    private static readonly TimeSpan StepTimeout = TimeSpan.FromMinutes(5);

    private readonly CancellationTokenSource _end = new();
    private readonly TaskCompletionSource<Dictionary<Metric, double>> _failure = new(
        TaskCreationOptions.RunContinuationsAsynchronously
    );
    private readonly ConcurrentQueue<(IAsyncStreamReader<WatchResponse> Watch, Task Renewals)> _agents = new();

    /// <summary>Null outside the quiet time.</summary>
    private volatile ConcurrentQueue<double>? _renewalsMs;

    private long? _idleMemoryBytes;

    /// <summary>
    /// Adds agents until there are <paramref name="size"/>, and measures them. Start with 0, which measures the idle
    /// nodes.
    /// </summary>
    /// <exception cref="IOException">An agent lost its lease or its watch.</exception>
    /// <exception cref="RpcException">A request failed. Agents do not retry.</exception>
    /// <exception cref="TimeoutException">The step took too long.</exception>
    public async Task<Dictionary<Metric, double>> GrowAsync(int size) =>
        await await Task.WhenAny(StepAsync(size), _failure.Task).WaitAsync(StepTimeout + quietTime);

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await Task.WhenAll(_agents.Select(agent => agent.Renewals));
        _end.Dispose();
    }

    private async Task<Dictionary<Metric, double>> StepAsync(int size)
    {
        int first = _agents.Count;
        CallInvoker[] clients = new CallInvoker[size - first];
        ParallelOptions options = new() { MaxDegreeOfParallelism = Arrivals, CancellationToken = _end.Token };
        Usage connecting = await Usage.OfAsync(served, () => Parallel.ForAsync(first, size, options, async (agent, _) =>
            {
                GrpcChannel channel = served.Connect(agent % Store.NodeCount);
                options.CancellationToken.Register(channel.Dispose);
                clients[agent - first] = channel.CreateCallInvoker();
                await clients[agent - first].CallAsync(EtcdMethods.Range, new RangeRequest { Key = Requests.Key(0) });
            }));
        await Parallel.ForAsync(first, size, options, async (agent, end) =>
            await RegisterAsync(agent, clients[agent - first], end)
        );

        Dictionary<Metric, double> values = await QuietAsync(options.CancellationToken);
        _idleMemoryBytes ??= served.MemoryBytes;
        if (size > 0)
        {
            values[Metric.ConnectCpuMs] = connecting.CpuMs / clients.Length;
            values[Metric.AgentKiB] = (served.MemoryBytes - _idleMemoryBytes.Value) / 1024.0 / size;
            values[Metric.BroadcastMs] = await BroadcastAsync();
        }

        await voters.Client(0).ExpectKeysAsync("agents/", size);
        return values;
    }

    private async Task RegisterAsync(int agent, CallInvoker client, CancellationToken end)
    {
        long lease = (await client.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Ttl = TtlSeconds })).Id;
        var keepAlive = client.AsyncDuplexStreamingCall(EtcdMethods.LeaseKeepAlive, null, default);
        await RenewAsync(keepAlive, lease);
        Task renewals = KeepAliveAsync(keepAlive, lease, end);
        await client.CallAsync(
            EtcdMethods.Put,
            new PutRequest
            {
                Key = Encoding.ASCII.GetBytes($"agents/{agent}"),
                Value = Requests.Document(200),
                Lease = lease,
            }
        );
        var watch = client.AsyncDuplexStreamingCall(
            EtcdMethods.Watch,
            null,
            new(new Metadata { { "hasleader", "true" } })
        );
        await watch.CreateAsync(
            new()
            {
                Key = "config/"u8.ToArray(),
                RangeEnd = "config0"u8.ToArray(),
                ProgressNotify = true,
            }
        );
        _agents.Enqueue((watch.ResponseStream, renewals));
    }

    private async Task KeepAliveAsync(
        AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream,
        long lease,
        CancellationToken end
    )
    {
        try
        {
            // Agents that arrived together must not renew together: real ones do not, and batches would make it cheap.
            await Task.Delay(RenewalInterval * Random.Shared.NextDouble(), end);
            using PeriodicTimer timer = new(RenewalInterval);
            do
            {
                await RenewAsync(stream, lease);
            } while (await timer.WaitForNextTickAsync(end));
        }
        catch (Exception e)
        {
            _failure.TrySetException(e);
        }
    }

    private async Task RenewAsync(
        AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream,
        long lease
    )
    {
        long start = Stopwatch.GetTimestamp();
        await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { Id = lease });
        if (!await stream.ResponseStream.MoveNext() || stream.ResponseStream.Current.Ttl <= 0)
        {
            throw new IOException("An agent lost its lease.");
        }

        _renewalsMs?.Enqueue(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
    }

    private async Task<Dictionary<Metric, double>> QuietAsync(CancellationToken end)
    {
        await Task.Delay(quietTime / 5, end);
        await voters.FindLeaderAsync();
        Usage.FlushDisks();
        (TimeSpan leaderCpu, TimeSpan clientCpu, ConcurrentQueue<double> renewalsMs) = (
            voters.LeaderCpuTime,
            Environment.CpuUsage.TotalTime,
            new()
        );
        _renewalsMs = renewalsMs;
        Usage quiet = await Usage.OfAsync(served, () => Task.Delay(quietTime, end));
        _renewalsMs = null;
        double[] latenciesMs = [.. renewalsMs.Order()];
        Dictionary<Metric, double> values = new()
        {
            [Metric.CpuMsPerSecond] = quiet.CpuMs / quiet.Seconds,
            [Metric.LeaderCpuMsPerSecond] = (voters.LeaderCpuTime - leaderCpu).TotalMilliseconds / quiet.Seconds,
            [Metric.ClientCpuMsPerSecond] =
                (Environment.CpuUsage.TotalTime - clientCpu).TotalMilliseconds / quiet.Seconds,
            [Metric.DiskKiBPerSecond] = quiet.WrittenKiB / quiet.Seconds,
            [Metric.TotalMemoryMiB] = served.MemoryBytes / 1048576.0,
            [Metric.LeaderMemoryMiB] = voters.LeaderMemoryBytes / 1048576.0,
            [Metric.OpenFiles] = served.OpenFiles,
            [Metric.RenewalsPerSecond] = latenciesMs.Length / quiet.Seconds,
        };
        if (latenciesMs.Length > 0)
        {
            values[Metric.RenewalP50Ms] = latenciesMs[latenciesMs.Length / 2];
            values[Metric.RenewalP99Ms] = latenciesMs[latenciesMs.Length * 99 / 100];
        }

        return values;
    }

    /// <summary>The median time from a put until every agent has its event, in milliseconds.</summary>
    private async Task<double> BroadcastAsync()
    {
        List<double> timesMs = [];
        while (timesMs.Count < Broadcasts)
        {
            Task delivered = Task.WhenAll(_agents.Select(agent => agent.Watch.ReadEventsAsync(1)));
            await Task.Delay(BroadcastPause);
            long start = Stopwatch.GetTimestamp();
            await voters
                .Client(0)
                .CallAsync(
                    EtcdMethods.Put,
                    new PutRequest { Key = "config/all"u8.ToArray(), Value = Requests.Document(1000) }
                );
            await delivered;
            timesMs.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }

        return timesMs.Order().ElementAt(Broadcasts / 2);
    }
}
