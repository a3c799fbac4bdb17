using System.Net;
using System.Net.Sockets;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>Repeatedly probes every address of a DNS name, on its own thread. While this node has no cluster, discovery looks for initial members or a cluster
/// to join. Once this node has a cluster, discovery looks for members whose addresses have changed.</summary>
internal sealed class DiscoveryClient : IDisposable
{
    /// <summary>Time between two rounds, in milliseconds. Random jitter shortens the pause by up to half, so that nodes do not probe at the same
    /// time.</summary>
    private const int PauseMs = 1000;

    /// <summary>The interval between discovery rounds once this node belongs to a cluster, in milliseconds. Rounds are infrequent, because the search for a
    /// dead member may go on for days.</summary>
    private const int SettledPauseMs = 5000;

    /// <summary>Timeout for a response, in milliseconds. All nodes are probed in parallel.</summary>
    private const int ResponseTimeoutMs = 2000;

    private readonly object _gate = new();
    private readonly DiscoveryTarget _target;
    private readonly IHostResolver _resolver;
    private readonly PeerIdentity _self;
    private readonly PeerDiscovery _discovery;
    private readonly PeerNetwork _network;
    private readonly Thread _thread;
    private volatile string _detail = "looking for other nodes through DNS";

    // Guarded by _gate.
    private Action<DiscoveryStep>? _conclude;
    private bool _isWanted;
    private long _lastRoundMs = long.MinValue;
    private bool _isStopped;

    /// <summary>Creates the client. It sends nothing yet.</summary>
    /// <param name="target">The DNS name and port.</param>
    /// <param name="resolver">Resolves the name.</param>
    /// <param name="discovery">Decides what to do while this node has no cluster.</param>
    /// <param name="network">Limits, counters and log.</param>
    public DiscoveryClient(DiscoveryTarget target, IHostResolver resolver, PeerIdentity self, PeerDiscovery discovery, PeerNetwork network)
    {
        _target = target;
        _resolver = resolver;
        _self = self;
        _discovery = discovery;
        _network = network;
        _thread = new Thread(Run) { IsBackground = true, Name = "discovery" };
    }

    /// <summary>This node's <see cref="UnboundAddressFilter"/>.</summary>
    public required IReadOnlyList<string> Unserved { get; init; }

    /// <summary>The addresses found so far.</summary>
    public AddressBook Book { get; } = new();

    /// <summary>The state of the search in one sentence. Any thread may read this property.</summary>
    public string Detail => _detail;

    /// <summary>Starts probing.</summary>
    /// <param name="conclude">Receives the result of each discovery round until this node has a cluster (see <see cref="Settle"/>). The callback runs on the
    /// discovery thread. Pass null if this node already belongs to a cluster.</param>
    public void Start(Action<DiscoveryStep>? conclude)
    {
        _conclude = conclude;
        _thread.Start();
    }

    /// <summary>Ends the search, because this node has a cluster. Later discovery rounds run only on request (see <see cref="Want"/>).</summary>
    public void Settle()
    {
        lock (_gate)
        {
            _conclude = null;
        }
    }

    /// <summary>Requests another round, because a member does not respond at its known address. Never blocks.</summary>
    public void Want()
    {
        lock (_gate)
        {
            _isWanted = true;
            Monitor.PulseAll(_gate);
        }
    }

    /// <summary>Stops discovery after the current round.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isStopped = true;
            Monitor.PulseAll(_gate);
        }
    }

    private void Run()
    {
        while (WaitForRound())
        {
            (string[] shown, string error) = Resolve();
            ProbeResult[] results = UnboundAddressFilter.Exclude(Ask(_discovery.AddressesToProbe(shown)), Unserved);
            Book.Note(results);
            Action<DiscoveryStep>? conclude;
            lock (_gate)
            {
                conclude = _isStopped ? null : _conclude;
            }

            if (conclude is not null)
            {
                DiscoveryStep step = _discovery.CompleteRound(results, shown, error, Environment.TickCount64);
                Note(step.Detail);
                conclude(step);
            }
        }
    }

    private bool WaitForRound()
    {
        lock (_gate)
        {
            int jitterMs = Random.Shared.Next(PauseMs / 2);
            while (!_isStopped)
            {
                // Discovery runs continuously until this node has a cluster, and afterwards only on request.
                bool isDue = _conclude is not null || _isWanted;
                int pauseMs = _conclude is not null ? PauseMs - jitterMs : SettledPauseMs;
                long leftMs = _lastRoundMs == long.MinValue ? 0 : _lastRoundMs + pauseMs - Environment.TickCount64;
                if (leftMs <= 0 && isDue)
                {
                    _isWanted = false;
                    _lastRoundMs = Environment.TickCount64;
                    return true;
                }

                Monitor.Wait(_gate, leftMs > 0 ? (int)leftMs : SettledPauseMs);
            }

            return false;
        }
    }

    private (string[] Shown, string Error) Resolve()
    {
        try
        {
            string[] shown = [.. _resolver.Resolve(_target.Name)
                .Select(address => new IPEndPoint(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address, _target.Port).ToString())
                .Distinct(StringComparer.Ordinal)
                .Order(StringComparer.Ordinal)
                .Take(PeerDiscovery.MaxProbed)];
            return (shown, shown.Length == 0 ? $"DNS has no address for {_target.Name}" : "");
        }
        catch (SocketException e)
        {
            return ([], $"cannot resolve {_target.Name}: {e.Message}");
        }
    }

    private ProbeResult[] Ask(IReadOnlyList<string> addresses)
    {
        ProbeResult?[] results = new ProbeResult?[addresses.Count];
        Thread[] threads = [.. Enumerable.Range(0, addresses.Count)
            .Select(index => new Thread(() => Volatile.Write(ref results[index], Ask(addresses[index])), maxStackSize: 256 << 10) { IsBackground = true,
            Name = $"asking {addresses[index]}" })];
        foreach (Thread thread in threads)
        {
            thread.Start();
        }

        // A probe has two timeouts: one to connect, and one for the response. Only a hung DNS lookup can make a probe take longer than the sum of its timeouts.
        long deadlineMs = Environment.TickCount64 + (2 * ResponseTimeoutMs);
        foreach (Thread thread in threads)
        {
            thread.Join((int)Math.Max(0, deadlineMs - Environment.TickCount64));
        }

        return [.. addresses.Select((address, index) => Volatile.Read(ref results[index]) ?? new ProbeResult(address, null, "no response in time"))];
    }

    private ProbeResult Ask(string address)
    {
        PeerProbeResult probe = PeerProbeResult.Ask(_self, address, ResponseTimeoutMs, _network.Sockets);
        return new ProbeResult(address, probe.Node, probe.Error);
    }

    private void Note(string detail)
    {
        if (!string.Equals(detail, _detail, StringComparison.Ordinal))
        {
            _detail = detail;
            DiscoveryLog.Discovering(_network.Log, _self.Name, _target.ToString(), detail);
        }
    }
}
