using System.Net.Sockets;

namespace RaftStore.Kvctl.Bench;

/// <summary>The clients of one run, connected, and the threads that drive them.</summary>
internal sealed class BenchWorkers : IDisposable
{
    /// <summary>Up to this many clients get a thread each, because waking a blocked thread is the fastest way to receive an answer.</summary>
    private const int MaxBlockingClients = 4;

    private readonly BenchOptions _options;
    private readonly int _clients;
    private readonly Dialer _dialer;
    private readonly List<HttpConnection> _connections = [];
    private readonly List<BenchStats> _stats = [];
    private readonly List<Thread> _threads = [];
    private readonly Socket?[] _sockets;

    /// <summary>Opens the connections. Those that fail are retried during the run.</summary>
    public BenchWorkers(BenchOptions options, int clients, Dialer dialer)
    {
        _options = options;
        _clients = clients;
        _dialer = dialer;
        _sockets = options.Target == BenchTarget.Etcd ? [] : [.. Enumerable.Range(0, clients).Select(dialer.Dial)];
    }

    /// <summary>Successful requests so far.</summary>
    public long Finished => _stats.Sum(stats => stats.Finished);

    /// <summary>Failed requests so far.</summary>
    public long Failed => _stats.Sum(stats => stats.Failed);

    private bool IsBlocking => _clients <= MaxBlockingClients || !OperatingSystem.IsLinux() || _options.Endpoints.Any(url => url.Scheme == Uri.UriSchemeHttps);

    /// <summary>Starts the threads. They end by themselves.</summary>
    public void Start(BenchWindow window, SharedCounter? sequence)
    {
        int threads = _options.Target == BenchTarget.Etcd ? EtcdConnection.CountFor(_clients, _options.Endpoints.Count)
            : IsBlocking ? _clients
            : Math.Min(_options.Threads, _clients);
        for (int thread = 0; thread < threads; thread++)
        {
            var stats = new BenchStats();
            _stats.Add(stats);
            var clients = new List<BenchClient>();
            for (int number = thread; number < _clients; number += threads)
            {
                clients.Add(new BenchClient(number, new RequestSource(_options, _dialer.EndpointOf(number).Authority, number, sequence), window, stats));
            }

            _threads.Add(new Thread(LoopOf(clients, window)) { IsBackground = true, Name = $"bench {thread}" });
        }

        _threads.ForEach(thread => thread.Start());
    }

    /// <summary>Waits for the threads to end; false if they did not end in time.</summary>
    public bool Wait(TimeSpan time)
    {
        long until = Environment.TickCount64 + (long)time.TotalMilliseconds;
        return _threads.TrueForAll(thread => thread.Join((int)Math.Max(0, until - Environment.TickCount64)));
    }

    /// <summary>The results of all clients. Call it after the threads have ended.</summary>
    public BenchStats Total()
    {
        var total = new BenchStats();
        _stats.ForEach(total.Add);
        return total;
    }

    public void Dispose()
    {
        foreach (Socket? socket in _sockets)
        {
            socket?.Dispose();
        }

        _connections.ForEach(connection => connection.Dispose());
    }

    private ThreadStart LoopOf(List<BenchClient> clients, BenchWindow window)
    {
        if (_options.Target == BenchTarget.Etcd)
        {
            return new EtcdConnection(clients, _dialer, window).Run;
        }

        HttpConnection[] connections = [.. clients.Select(client => new HttpConnection(client) { Socket = _sockets[client.Number] })];
        _connections.AddRange(connections);
        return IsBlocking ? new BlockingLoop(connections[0], _dialer, window).Run : new EpollLoop(connections, _dialer, window).Run;
    }
}
