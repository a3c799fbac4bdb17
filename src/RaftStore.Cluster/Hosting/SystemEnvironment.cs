using System.Diagnostics;
using System.Security.Cryptography;
using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Faults;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Tls;
using RaftStore.Cluster.Transport;
using RaftStore.Node;
using RaftStore.Node.Recovery;
using RaftStore.Node.Threads;
using RaftStore.Storage;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Cluster.Hosting;

/// <summary>The environment of a node on a real machine, with sockets, TLS and threads.</summary>
internal sealed class SystemEnvironment : NodeEnvironment, IDisposable
{
    /// <summary>
    /// How much of the replayed log stays in memory, for followers that are slightly behind. Other followers are served
    /// from the disk. Keeping more would slow down the replay, because the garbage collector would copy every batch.
    /// </summary>
    private const long ReplayedLogCacheBytes = 512 << 10;

    private readonly ServerSettings _settings;
    private readonly PeerNetwork _peers;

    /// <summary>Loads the certificates. Touches neither the data directory nor the network.</summary>
    public SystemEnvironment(ServerSettings settings, ILoggerFactory loggers, IFileSystem files)
        : base(time: null, loggers.CreateLogger<NodeHost>())
    {
        _settings = settings;
        Files = files;
        ILogger security = loggers.CreateLogger("RaftStore.Security");
        RevocationFile? revocations = settings.TlsCrl is { } crl ? new RevocationFile(crl, Supervisor, security) : null;
        ClientCertificates = settings.Tls is { } forClients
            ? new TlsFiles(
                forClients,
                "clients",
                (next, current) => CertificateChecks.ForClients(next, current, settings),
                Supervisor,
                security,
                revocations
            )
            : null;
        PeerCertificates = settings.PeerTls is { } forPeers
            ? new TlsFiles(
                forPeers,
                "nodes",
                (next, _) => CertificateChecks.ForPeers(next, settings),
                Supervisor,
                security,
                revocations
            )
            : null;
        revocations?.KnownCas = Certificates.SelectMany(tls => tls.Current.Cas);
        revocations?.Reload();

        // Leave time for several keep-alives, even with a very short election timeout.
        PeerLimits limits = new() { SilenceTimeoutMs = 3 * settings.MaxElectionTimeoutMs };
        _peers = new PeerNetwork(
            limits with
            {
                SilenceTimeoutMs = Math.Max(limits.SilenceTimeoutMs, 4 * limits.KeepAliveMs),
            },
            new PeerSockets(new PeerCounterCollector(), PeerCertificates) { TrustedNames = settings.TrustedPeers },
            loggers.CreateLogger("RaftStore.Peers")
        );
        Bootstrap = BootstrapEnvironment.OfSystem(_peers, Supervisor, settings.JoinTokenFile);
        if (settings.InjectsFaults)
        {
            ILogger faultLog = loggers.CreateLogger("RaftStore.Faults");
            Faults = new FaultInjector(Clock, _peers.Sockets.Meter, Supervisor, faultLog);
            FaultLog.Enabled(faultLog);
        }
    }

    /// <inheritdoc/>
    public override int Processors => Environment.ProcessorCount;

    /// <inheritdoc/>
    public override IFileSystem Files { get; }

    /// <inheritdoc/>
    public override BootstrapEnvironment Bootstrap { get; }

    /// <summary>
    /// Controls process-wide behaviour, such as garbage collection. Null if the node is embedded in another program.
    /// </summary>
    public IProcessTuning? Tuning { get; init; }

    /// <summary>Counts the clients that sent requests recently.</summary>
    public ActiveClientCounter Clients { get; } = new();

    /// <summary>Receives the node's latencies. Set it before the node starts.</summary>
    public INodeObserver? Observer { get; set; }

    /// <summary>The bound address for peers, as host:port; empty before <see cref="Listen"/>.</summary>
    public string PeerAddress { get; private set; } = "";

    /// <summary>Serves the peer port; null before <see cref="Listen"/>.</summary>
    public PeerAcceptor? Acceptor { get; private set; }

    /// <inheritdoc/>
    public override void FillRandom(Span<byte> bytes) => RandomNumberGenerator.Fill(bytes);

    /// <inheritdoc/>
    public override DataDirectory OpenDirectory()
    {
        try
        {
            string path = _settings.DataPath;
            return DataDirectory.Open(Files, path, keys: DataKeys.Load(_settings.DataKeyFile, path));
        }
        catch (KeyFileException failure)
        {
            throw new SettingsException($"--data-key-file: {failure.Message}");
        }
    }

    /// <inheritdoc/>
    public override IDisposable Listen(PeerAcceptor acceptor)
    {
        PeerListener listener = new(
            _settings.PeerListen,
            acceptor,
            _peers.Limits,
            _peers.Sockets,
            Supervisor,
            _peers.Log
        );
        Acceptor = acceptor;
        PeerAddress = listener.Address;
        listener.Start();
        return listener;
    }

    /// <inheritdoc/>
    public override void TellAll(PeerIdentity sender, IEnumerable<Member> members) =>
        ProbeClient.TellAll(sender, members, _peers.Limits.ConnectTimeoutMs, _peers.Sockets);

    /// <inheritdoc/>
    public override Task<RecoveredNode> RecoverAsync(DataDirectory directory, Action<RecoveryProgress> report) =>
        Offload.RunBlockingAsync(() =>
            NodeRecovery.Recover(
                Files,
                directory,
                directory.Identity!,
                new WalOptions { MaxRetainedBytes = _settings.KeptLogBytes },
                Clock.NowMs,
                () => Stopwatch.GetTimestamp() / (Stopwatch.Frequency / 1_000_000),
                report,
                ReplayedLogCacheBytes
            )
        );

    /// <inheritdoc/>
    public override IReplicaDriver CreateDriver(
        LocalNode node,
        NodeOptions options,
        NodeInitialState start,
        PeerIdentity self,
        Func<Member, IReadOnlyList<string>> addressesOf
    ) => new ThreadedDriver(this, node, options with { Observer = Observer }, start, self, addressesOf);

    /// <summary>Stops reloading the certificates.</summary>
    public void Dispose()
    {
        Faults?.Dispose();
        PeerCertificates?.Dispose();
        ClientCertificates?.Dispose();
    }
}
