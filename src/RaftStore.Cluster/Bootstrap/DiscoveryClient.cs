using System.Net.Sockets;
using RaftStore.Cluster.Settings;

namespace RaftStore.Cluster.Bootstrap;

/// <summary>
/// Repeatedly probes every address of a DNS name. While this node has no cluster, discovery looks for initial members
/// or a cluster to join. Once this node has a cluster, discovery looks for members whose addresses have changed.
/// </summary>
/// <param name="target">The DNS name and port.</param>
/// <param name="discovery">Decides what to do while this node has no cluster.</param>
internal sealed class DiscoveryClient(
    DiscoveryTarget target,
    PeerIdentity self,
    PeerDiscovery discovery,
    BootstrapEnvironment environment
) : IDisposable
{
    /// <summary>
    /// Time between two rounds, in milliseconds. Random jitter shortens the pause by up to half, so that nodes do not
    /// probe at the same time.
    /// </summary>
    private const int PauseMs = 1000;

    /// <summary>
    /// The interval between discovery rounds once this node belongs to a cluster, in milliseconds. Rounds are
    /// infrequent, because the search for a dead member may go on for days.
    /// </summary>
    private const int MemberPauseMs = 5000;

    /// <summary>Timeout for a response, in milliseconds. All nodes are probed in parallel.</summary>
    private const int ResponseTimeoutMs = 2000;

    private readonly Lock _gate = new();
    private readonly AsyncResetEvent _changed = new(environment.Supervisor);
    private volatile string _detail = "looking for other nodes through DNS";

    // Guarded by _gate.
    private Action<DiscoveryStep>? _conclude; // null once this node has a cluster
    private bool _isRoundRequested;
    private long _lastRoundMs = long.MinValue; // before the first round
    private bool _isStopped;

    /// <summary>
    /// The addresses of this node that it does not listen on; see <see cref="UnboundAddressFilter"/>.
    /// </summary>
    public required IReadOnlyList<string> Unserved { get; init; }

    /// <summary>The addresses found so far.</summary>
    public AddressBook Book { get; } = new();

    /// <summary>The state of the search in one sentence. Any thread may read this property.</summary>
    public string Detail => _detail;

    /// <summary>Starts probing.</summary>
    /// <param name="conclude">
    /// Receives the result of each discovery round until this node has a cluster (see <see cref="Settle"/>). Pass null
    /// if this node already belongs to a cluster.
    /// </param>
    public void Start(Action<DiscoveryStep>? conclude)
    {
        _conclude = conclude;
        environment.Start(Job.Discovery, RunAsync);
    }

    /// <summary>
    /// Ends the search, because this node has a cluster. Later discovery rounds run only on request (see
    /// <see cref="Want"/>).
    /// </summary>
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
            _isRoundRequested = true;
            _changed.Set();
        }
    }

    /// <summary>Stops discovery after the current round.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isStopped = true;
            _changed.Set();
        }
    }

    private async Task RunAsync()
    {
        while (await WaitForRoundAsync())
        {
            (string[] shown, string error) = await ResolveAsync();

            // A probe has two timeouts: one to connect, and one for the response. Only a hung DNS lookup can make a
            // probe take longer than their sum.
            ProbeResult[] probes = await Task.WhenAll(
                discovery
                    .AddressesToProbe(shown)
                    .Select(address =>
                        environment.ProbeAsync(self, address, ResponseTimeoutMs, limitMs: 2 * ResponseTimeoutMs)
                    )
            );
            ProbeResult[] results = UnboundAddressFilter.Exclude(probes, Unserved);
            Book.Note(results);
            Action<DiscoveryStep>? conclude;
            lock (_gate)
            {
                conclude = _isStopped ? null : _conclude;
            }

            if (conclude is not null)
            {
                DiscoveryStep step = discovery.CompleteRound(results, shown, error, environment.NowMs);
                Note(step.Detail);
                conclude(step);
            }
        }
    }

    /// <returns>True when the next round is due; false once discovery has stopped.</returns>
    private async Task<bool> WaitForRoundAsync()
    {
        int jitterMs = (int)(PauseMs / 2 * environment.NextFraction());
        while (true)
        {
            long leftMs;
            lock (_gate)
            {
                if (_isStopped)
                {
                    return false;
                }

                // Discovery runs continuously until this node has a cluster, and afterwards only on request.
                bool isWanted = _conclude is not null || _isRoundRequested;
                int pauseMs = _conclude is not null ? PauseMs - jitterMs : MemberPauseMs;
                leftMs = _lastRoundMs == long.MinValue ? 0 : _lastRoundMs + pauseMs - environment.NowMs;
                if (leftMs <= 0 && isWanted)
                {
                    _isRoundRequested = false;
                    _lastRoundMs = environment.NowMs;
                    return true;
                }

                _changed.Reset();
            }

            await _changed.WaitAsync(leftMs > 0 ? leftMs : Timeout.Infinite);
        }
    }

    /// <returns>The addresses that DNS shows, and why there are none; the error is empty if there are some.</returns>
    private async Task<(string[] Shown, string Error)> ResolveAsync()
    {
        try
        {
            string[] listed = await environment.Network.ResolveAsync(target);
            string[] shown = [.. listed.Distinct().Order(StringComparer.Ordinal).Take(PeerDiscovery.MaxProbed)];
            return (shown, shown.Length == 0 ? $"DNS has no address for {target.Name}" : "");
        }
        catch (SocketException e)
        {
            return ([], $"cannot resolve {target.Name}: {e.Message}");
        }
    }

    private void Note(string detail)
    {
        if (detail != _detail)
        {
            _detail = detail;
            DiscoveryLog.Discovering(environment.Peers.Log, self.Name, target.ToString(), detail);
        }
    }
}
