using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Faults;
using RaftStore.Cluster.Tls;
using RaftStore.Cluster.Transport;
using RaftStore.Node;
using RaftStore.Node.Recovery;
using RaftStore.Storage;
using RaftStore.Storage.Files;

namespace RaftStore.Cluster.Hosting;

/// <summary>
/// Everything outside its own logic that a <see cref="NodeHost"/> depends on: time, randomness, files, the network, and
/// what drives the replica. The simulator supplies its own, so code that uses this class must never leave its
/// <see cref="SynchronizationContext"/>.
/// </summary>
internal abstract class NodeEnvironment
{
    /// <param name="time">The machine's clock; null for the real one.</param>
    protected NodeEnvironment(TimeProvider? time, ILogger log)
    {
        Log = log;
        Supervisor = new Supervisor(
            time,
            failure => OnFatal?.Invoke(failure),
            (job, failure) => NodeLog.JobFailed(log, job.Name, failure)
        );
        Clock = new NodeClock(Supervisor.Time);
    }

    /// <summary>The node's own log.</summary>
    public ILogger Log { get; }

    /// <summary>Starts all tasks, threads and timers.</summary>
    public Supervisor Supervisor { get; }

    /// <summary>The node's clock. All deadlines passed to the node refer to this clock.</summary>
    public NodeClock Clock { get; }

    /// <summary>Halts the node after a job's fatal error. The host sets it.</summary>
    public Action<Exception>? OnFatal { get; set; }

    /// <summary>The number of processors that the node may use.</summary>
    public abstract int Processors { get; }

    /// <summary>The file system that holds the data directory.</summary>
    public abstract IFileSystem Files { get; }

    /// <summary>The short connections: DNS, probes, the bootstrap, and requests to join.</summary>
    public abstract BootstrapEnvironment Bootstrap { get; }

    /// <summary>The certificates for clients; null without TLS.</summary>
    public TlsFiles? ClientCertificates { get; protected init; }

    /// <summary>The certificates for peers; null without TLS.</summary>
    public TlsFiles? PeerCertificates { get; protected init; }

    /// <summary>All certificates of this node.</summary>
    public IEnumerable<TlsFiles> Certificates => new[] { ClientCertificates, PeerCertificates }.OfType<TlsFiles>();

    /// <summary>The fault injector, or null if it is off.</summary>
    public FaultInjector? Faults { get; protected init; }

    /// <summary>Fills a span with bytes that nobody can guess.</summary>
    public abstract void FillRandom(Span<byte> bytes);

    /// <summary>Opens and locks the data directory.</summary>
    /// <exception cref="StorageException">The directory cannot be used.</exception>
    public abstract DataDirectory OpenDirectory();

    /// <summary>Opens the peer port, until the result is disposed.</summary>
    /// <exception cref="IOException">The address cannot be bound.</exception>
    public abstract IDisposable Listen(PeerAcceptor acceptor);

    /// <summary>Probes members, only so that they see who the sender is. Blocks briefly.</summary>
    public abstract void TellAll(PeerIdentity sender, IEnumerable<Member> members);

    /// <summary>Loads the snapshot, and replays the log. The caller must dispose of the result's log.</summary>
    /// <inheritdoc cref="NodeRecovery.Recover" path="/exception"/>
    public abstract Task<RecoveredNode> RecoverAsync(DataDirectory directory, Action<RecoveryProgress> report);

    /// <summary>Creates a replica and its transport. Nothing runs yet.</summary>
    public abstract IReplicaDriver CreateDriver(
        LocalNode node,
        NodeOptions options,
        NodeInitialState start,
        PeerIdentity self,
        Func<Member, IReadOnlyList<string>> addressesOf
    );
}
