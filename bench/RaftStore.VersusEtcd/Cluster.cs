using System.Diagnostics;
using System.Net.NetworkInformation;
using Grpc.Core;
using Grpc.Net.Client;
using RaftStore.Etcd;
using RaftStore.Testing.Network;

namespace RaftStore.VersusEtcd;

/// <summary>The node processes of one store, their data, and a gRPC channel to each.</summary>
/// <remarks>A signal handler may call <see cref="Dispose"/> at any time.</remarks>
internal sealed class Cluster(Store store, string directory) : IDisposable
{
    /// <summary>A node replays its log before it serves, which can take minutes with many millions of keys.</summary>
    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(10);

    /// <summary>The resolution of the restart time. gRPC's default backoff would round it up to seconds.</summary>
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(20);

    private readonly Lock _lock = new();
    private readonly Process?[] _nodes = new Process?[Store.MaxNodes];
    private readonly GrpcChannel[] _channels =
    [
        .. Enumerable.Range(0, Store.MaxNodes).Select(node => Connect(store, node)),
    ];
    private readonly List<TcpRelay> _relays = [];

    private int _leader;
    private bool _isDisposed;

    public string Name => store.Name;

    /// <summary>The client addresses, separated by commas.</summary>
    public string Urls => string.Join(',', Enumerable.Range(0, Store.NodeCount).Select(store.ClientUrl));

    /// <summary>The CPU time of all nodes together.</summary>
    public TimeSpan CpuTime => TimeSpan.FromTicks(Nodes.Sum(node => node.TotalProcessorTime.Ticks));

    /// <summary>The CPU time of the node that <see cref="FindLeaderAsync"/> found.</summary>
    public TimeSpan LeaderCpuTime => Running(_leader).TotalProcessorTime;

    /// <summary>The resident memory of all nodes together.</summary>
    public long MemoryBytes => Nodes.Sum(node => node.WorkingSet64);

    public long LeaderMemoryBytes => Running(_leader).WorkingSet64;

    /// <summary>The file descriptors of all nodes together.</summary>
    public int OpenFiles => Nodes.Sum(node => Directory.GetFileSystemEntries($"/proc/{node.Id}/fd").Length);

    private IEnumerable<Process> Nodes => Enumerable.Range(0, Store.NodeCount).Select(Running);

    /// <summary>
    /// Client 0 talks to the leader, so that the election does not decide a lone client's result. The others are spread
    /// evenly.
    /// </summary>
    public CallInvoker Client(int client) => _channels[(_leader + client) % Store.NodeCount].CreateCallInvoker();

    /// <summary>A channel with a connection of its own. The caller disposes it.</summary>
    public GrpcChannel Connect(int node) => Connect(store, node);

    /// <summary>Starts an empty cluster in place of the running one, and waits until every node serves.</summary>
    public async Task StartEmptyAsync()
    {
        Wipe();
        if (
            IPGlobalProperties
                .GetIPGlobalProperties()
                .GetActiveTcpListeners()
                .FirstOrDefault(listener =>
                    listener.Port >= store.BasePort && listener.Port < store.BasePort + Store.PortCount
                ) is
            { } taken
        )
        {
            throw new IOException($"Port {taken.Port} is in use. Choose others with BASE_PORT.");
        }

        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            Directory.CreateDirectory(directory);
            Credentials.Write(directory);
            _relays.AddRange(
                Enumerable
                    .Range(0, store.IsDelayed ? Store.MaxNodes : 0)
                    .Select(node => new TcpRelay(
                        store.RelayPort(node),
                        store.PeerPort(node),
                        new DelayedLink(Cloud.LinkDelay)
                    ))
            );
        }

        await RestartAllAsync();
    }

    public async Task FindLeaderAsync()
    {
        for (int node = 0; node < Store.NodeCount; node++)
        {
            StatusResponse status = await _channels[node]
                .CreateCallInvoker()
                .CallAsync(EtcdMethods.Status, new EmptyRequest());
            _leader = status.Leader == status.Header!.MemberId ? node : _leader;
        }
    }

    /// <summary>Sends a signal, such as <c>STOP</c>, to the node that <see cref="FindLeaderAsync"/> found.</summary>
    public async Task SignalLeaderAsync(string signal)
    {
        using Process kill = Process.Start("bash", ["-c", $"kill -{signal} {Running(_leader).Id}"]);
        await kill.WaitForExitAsync();
    }

    /// <summary>
    /// Kills a follower with SIGKILL, and returns the time from its next start to its first linearizable read.
    /// </summary>
    public Task<TimeSpan> RestartFollowerAsync() => RestartAsync([(_leader + 1) % Store.NodeCount]);

    /// <summary>The same for the node that <see cref="FindLeaderAsync"/> found.</summary>
    public Task<TimeSpan> RestartLeaderAsync() => RestartAsync([_leader]);

    /// <summary>The same for all nodes at once: the time lasts until each has served a read.</summary>
    public Task<TimeSpan> RestartAllAsync() => RestartAsync([.. Enumerable.Range(0, Store.NodeCount)]);

    /// <summary>Adds an empty node, and returns the time from its start to its first linearizable read.</summary>
    public async Task<TimeSpan> JoinAsync()
    {
        if (store.NeedsMemberAdd)
        {
            await Client(0)
                .CallAsync(EtcdMethods.MemberAdd, new MemberAddRequest { PeerUrls = [store.PeerUrl(Store.NewNode)] });
        }

        return await RestartAsync([Store.NewNode]);
    }

    /// <summary>Memory and disk of the node that uses the most.</summary>
    public Dictionary<Metric, double> Footprint() =>
        new()
        {
            [Metric.MemoryMiB] = Nodes.Max(node => node.WorkingSet64) / 1048576.0,
            [Metric.PeakMemoryMiB] = Nodes.Max(node => node.PeakWorkingSet64) / 1048576.0,
            [Metric.DiskMiB] =
                new DirectoryInfo(directory)
                    .GetDirectories()
                    .Max(node =>
                        node.EnumerateFiles("*", SearchOption.AllDirectories).Sum(file => file.Exists ? file.Length : 0)
                    ) / 1048576.0,
        };

    /// <summary>Kills the nodes, and deletes their data.</summary>
    public void Wipe()
    {
        lock (_lock)
        {
            Enumerable.Range(0, Store.MaxNodes).ToList().ForEach(Kill);
            _relays.ForEach(relay => relay.Dispose());
            _relays.Clear();
            if (Directory.Exists(directory))
            {
                Directory.Delete(directory, recursive: true);
            }
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            Wipe();
            Array.ForEach(_channels, channel => channel.Dispose());
        }
    }

    private static GrpcChannel Connect(Store store, int node) =>
        GrpcChannel.ForAddress(
            store.ClientUrl(node),
            new()
            {
                HttpHandler = new SocketsHttpHandler
                {
                    EnableMultipleHttp2Connections = true,
                    UseProxy = false,
                    PooledConnectionIdleTimeout = Timeout.InfiniteTimeSpan,
                    SslOptions = Credentials.ClientOptions(),
                },
                DisposeHttpClient = true,
                InitialReconnectBackoff = RetryInterval,
                MaxReconnectBackoff = RetryInterval,
            }
        );

    private async Task<TimeSpan> RestartAsync(int[] nodes)
    {
        Array.ForEach(nodes, Kill);
        long start = Stopwatch.GetTimestamp();
        Array.ForEach(nodes, Start);
        await Task.WhenAll(nodes.Select(WaitUntilServingAsync));
        return Stopwatch.GetElapsedTime(start);
    }

    private string LogPath(int node) => Path.Combine(directory, $"n{node}.log");

    // Linux shares the CPU between sessions first, so every node gets its own, as a service has. Both execs keep the
    // process id.
    private void Start(int node)
    {
        string[] command =
        [
            .. store.IsDelayed ? Cloud.SlowSyncs : [],
            .. store.Command,
            .. store.Flags(store, node, Path.Combine(directory, $"n{node}")),
        ];
        ProcessStartInfo start = new(
            "bash",
            ["-c", """exec setsid "$@" </dev/null >>"$0" 2>&1""", LogPath(node), .. command]
        );

        // Both stores read settings from the environment, which the report would not show.
        start
            .Environment.Keys.Where(name => name.Split('_')[0] is "RAFTSTORE" or "ETCD" or "OPENSSL")
            .ToList()
            .ForEach(name => start.Environment.Remove(name));
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            _nodes[node] = Process.Start(start);
        }
    }

    private Process Running(int node)
    {
        Process process = _nodes[node] ?? throw new OperationCanceledException();
        process.Refresh();
        return process.HasExited
            ? throw new IOException(
                $"{Name}'s node n{node} has exited. Its log ends:\n{string.Join('\n', File.ReadLines(LogPath(node)).TakeLast(5))}"
            )
            : process;
    }

    private async Task WaitUntilServingAsync(int node)
    {
        long start = Stopwatch.GetTimestamp();
        while (true)
        {
            Running(node);
            try
            {
                // A node that has no leader yet may hold a request for seconds, so each attempt is short.
                await _channels[node]
                    .CreateCallInvoker()
                    .CallAsync(EtcdMethods.Range, new RangeRequest { Key = Requests.Key(0) }, timeoutSeconds: 0.25);
                return;
            }
            catch (RpcException) when (Stopwatch.GetElapsedTime(start) < StartTimeout)
            {
                await Task.Delay(RetryInterval);
            }
        }
    }

    private void Kill(int node)
    {
        lock (_lock)
        {
            using Process? process = _nodes[node];
            _nodes[node] = null;
            process?.Kill();
            process?.WaitForExit();
        }
    }
}
