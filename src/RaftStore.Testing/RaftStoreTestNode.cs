using System.Net;
using RaftStore.Cluster.Faults;
using RaftStore.Node;
using RaftStore.Server;
using RaftStore.Storage.Files;
using RaftStore.Testing.Network;

namespace RaftStore.Testing;

/// <summary>
/// One node of a <see cref="RaftStoreTestCluster"/>. A node keeps its address and its data across restarts.
/// Thread-safe.
/// </summary>
/// <remarks>
/// The server listens on any free port. Clients reach it through a relay at the node's fixed address, so that a test
/// can hold back or close their connections.
/// </remarks>
public sealed class RaftStoreTestNode
{
    /// <summary>How long to wait for a node to confirm its leadership before trying the other nodes.</summary>
    private const int ConfirmTimeoutMs = 500;

    private readonly RaftStoreTestCluster _cluster;
    private readonly RaftStoreServerOptions _options;
    private readonly IPEndPoint _clientAddress;
    private readonly RelayLink _link = new();
    private volatile RunningServer? _instance;

    internal RaftStoreTestNode(
        RaftStoreTestCluster cluster,
        string name,
        string? zone,
        IPEndPoint clientAddress,
        IReadOnlyDictionary<string, string> members,
        RaftStoreTestClusterOptions options
    )
    {
        Dictionary<string, string> flags = new(options.Flags);
        if (cluster.Certificates is { } files)
        {
            flags["tls-cert"] = files.NodeFile;
            flags["tls-key"] = files.NodeFile;
            flags["tls-client-ca"] = files.CaFile;
            flags["tls-client-auth"] = options.RequireClientCertificates ? "required" : "optional";
        }

        string scheme = flags.ContainsKey("tls-cert") ? Uri.UriSchemeHttps : Uri.UriSchemeHttp;
        _cluster = cluster;
        _clientAddress = clientAddress;
        Name = name;
        Endpoint = new Uri($"{scheme}://{clientAddress}");
        _options = new RaftStoreServerOptions
        {
            Name = name,
            Zone = zone,
            DataDirectory = "/" + name,
            FileSystem = new MemoryFileSystem(),
            ListenUrl = $"{scheme}://127.0.0.1:0",
            InitialCluster = members,
            LoggerFactory = options.LoggerFactory,
            Flags = new Dictionary<string, string>(flags)
            {
                ["advertise"] = $"{scheme}://{clientAddress}",
                ["enable-fault-injection"] = "true",
            },
        };
    }

    /// <summary>The node's name: <c>n1</c>, <c>n2</c> and so on.</summary>
    public string Name { get; }

    /// <summary>The node's zone from <see cref="RaftStoreTestClusterOptions.Zones"/>; null for none.</summary>
    public string? Zone => _options.Zone;

    /// <summary>Where the node serves RaftStore's HTTP API, etcd's API and the dashboard.</summary>
    public Uri Endpoint { get; }

    /// <summary>
    /// False after the node was killed or stopped, until it restarts. A frozen node counts as running.
    /// </summary>
    public bool IsRunning => _instance is { Server.Stopping.IsCancellationRequested: false };

    /// <summary>True once this node has applied the zone of every member.</summary>
    internal bool KnowsAllZones =>
        _instance?.Server.Host.Node.Replica?.Status.AppliedConfiguration.Members.All(member => member.Zone.Length > 0)
        == true;

    internal string PeerAddress => _options.InitialCluster![Name];

    internal bool IsFrozen => _link.IsCut;

    /// <summary>
    /// Ends the node like a crash: its connections close, requests get no response, and leadership is not transferred.
    /// New connections are refused. Does nothing if the node is down.
    /// </summary>
    public Task KillAsync() => _cluster.InTurnAsync(() => EndAsync(isGraceful: false));

    /// <summary>
    /// Shuts the node down as for an upgrade: it transfers leadership and finishes its requests. Does nothing if the
    /// node is down.
    /// </summary>
    public Task StopAsync() => _cluster.InTurnAsync(() => EndAsync(isGraceful: true));

    /// <summary>
    /// Starts the node again with its data, after killing it if it runs. A partition still applies. This method does
    /// not wait for a quorum; see <see cref="WaitUntilReadyAsync"/>.
    /// </summary>
    /// <exception cref="ObjectDisposedException">The cluster was disposed.</exception>
    public Task RestartAsync() =>
        _cluster.InTurnAsync(async () =>
        {
            _cluster.ThrowIfDisposed();
            await EndAsync(isGraceful: false).ConfigureAwait(false);
            await StartAsync(CancellationToken.None).ConfigureAwait(false);
        });

    /// <summary>
    /// Makes the node unresponsive, like a machine that hangs. A frozen node accepts connections and keeps them open,
    /// but exchanges no data with clients or other nodes. The node's timers keep running.
    /// </summary>
    /// <exception cref="InvalidOperationException">The node is down.</exception>
    public void Freeze()
    {
        _ = Running; // Throws if the node is down.
        _link.Cut();
        _cluster.ApplyFaults();
    }

    /// <summary>
    /// Ends <see cref="Freeze"/>. The resumed node receives the requests that clients sent while it was frozen.
    /// </summary>
    public void Resume()
    {
        _link.Restore();
        _cluster.ApplyFaults();
    }

    /// <summary>Waits until the node has caught up with a leader.</summary>
    /// <exception cref="InvalidOperationException">The node is down.</exception>
    /// <exception cref="TimeoutException">The node did not catch up within a minute.</exception>
    public Task WaitUntilReadyAsync(CancellationToken cancellationToken = default) =>
        RaftStoreTestCluster.WithinDeadlineAsync(
            $"The node {Name} did not become ready",
            Running.Server.WaitUntilReadyAsync,
            cancellationToken
        );

    /// <summary>The node's name.</summary>
    public override string ToString() => Name;

    private RunningServer Running =>
        _instance ?? throw new InvalidOperationException($"The node {Name} is down: call RestartAsync first.");

    internal async Task StartAsync(CancellationToken cancellationToken)
    {
        RaftStoreServer server = await RaftStoreServer.StartAsync(_options, cancellationToken).ConfigureAwait(false);
        try
        {
            TcpRelay relay = new(_clientAddress.Port, server.ClientUrls[0].Port, _link);
            _instance = new RunningServer(server, relay);
        }
        catch
        {
            await server.DisposeAsync().ConfigureAwait(false);
            throw;
        }

        _cluster.ApplyFaults();
    }

    internal async Task EndAsync(bool isGraceful)
    {
        if (_instance is not { } instance)
        {
            return;
        }

        if (isGraceful)
        {
            // A frozen node could neither transfer leadership nor finish its requests.
            Resume();
        }
        else
        {
            // Disconnect the clients first, so that they see a closed connection instead of an error response.
            instance.Relay.Dispose();
            instance.Server.Host.Fail(new OperationCanceledException("The test killed this node."));
        }

        _instance = null;
        await instance.Server.DisposeAsync().ConfigureAwait(false);
        instance.Relay.Dispose();

        // The link outlives the server, and a restarted node must not be frozen.
        Resume();
    }

    /// <summary>Empties the data directory of this stopped node.</summary>
    internal (IFileSystem Files, string Directory) EraseData()
    {
        var files = (MemoryFileSystem)_options.FileSystem!;
        files.Paths.ToList().ForEach(files.Delete);
        files
            .ListDirectories(_options.DataDirectory)
            .ToList()
            .ForEach(name => files.DeleteDirectory($"{_options.DataDirectory}/{name}"));
        return (files, _options.DataDirectory);
    }

    /// <summary>Drops all messages to and from these nodes, and no others.</summary>
    internal void Drop(string[] peers) =>
        _instance?.Server.Host.Node.Machine.Faults!.Change(_ =>
            FaultPlan.None.With(
                new(peers, peers, new LinkFault(Drops: true, DelayMs: 0), LogStallMs: null, TickFactor: null)
            )
        );

    /// <summary>True if a majority has just confirmed that this node leads.</summary>
    internal async Task<bool> IsLeaderAsync()
    {
        if (_instance?.Server.Host.Node is not { Replica: { } replica } host)
        {
            return false;
        }

        bool Leads() => IsRunning && !IsFrozen && replica.Status is { } status && status.Leader == status.Id;

        // Check again after the wait, because the node may have been deposed, killed or frozen meanwhile.
        return Leads()
            && await replica.ConfirmReadAsync(host.Clock.NowMs + ConfirmTimeoutMs).ConfigureAwait(false)
                == RefusalReason.None
            && Leads();
    }

    /// <summary>
    /// The node's running server; each restart creates a new one. Clients reach the server only through the relay.
    /// </summary>
    private sealed record RunningServer(RaftStoreServer Server, TcpRelay Relay);
}
