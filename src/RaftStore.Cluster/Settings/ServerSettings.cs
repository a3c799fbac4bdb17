using System.Collections.Immutable;
using RaftStore.Cluster.Limits;

namespace RaftStore.Cluster.Settings;

/// <summary>One founder in <c>--cluster</c>.</summary>
public sealed record Founder(string Name, string PeerAddress);

/// <summary>The server's settings, validated: one member for each flag.</summary>
public sealed record ServerSettings
{
    internal static readonly Version DefaultEtcdVersion = new(3, 5, 30);

    /// <summary><c>--name</c>.</summary>
    public required string Name { get; init; }

    /// <summary><c>--data</c>, as an absolute path.</summary>
    public required string DataPath { get; init; }

    /// <summary><c>--listen</c>: the URLs for clients; at least one.</summary>
    public required ImmutableArray<string> Listen { get; init; }

    /// <summary><c>--metrics-listen</c>: URLs that serve only health and metrics, without TLS or login.</summary>
    public ImmutableArray<string> MetricsListen { get; init; } = [];

    /// <summary><c>--peer-listen</c>: host:port for peers.</summary>
    public required string PeerListen { get; init; }

    /// <summary><c>--cluster</c>, sorted by name; only this node in a cluster of one.</summary>
    public required ImmutableArray<Founder> InitialMembers { get; init; }

    /// <summary>True if <c>--cluster</c> was given.</summary>
    public bool AreFoundersGiven { get; init; }

    /// <summary><c>--join</c>: URLs of members of the cluster to join; empty if this node founds one.</summary>
    public ImmutableArray<string> Join { get; init; } = [];

    /// <summary>The token in <c>--join-token-file</c>; null for none.</summary>
    public string? JoinToken { get; init; }

    /// <summary><c>--discover</c>: where to look for founders or a cluster to join; null if not given.</summary>
    public DiscoverTarget? Discover { get; init; }

    /// <summary><c>--bootstrap-expect</c>: how many founders to find; 0 if this node only joins.</summary>
    public int BootstrapExpect { get; init; }

    /// <summary><c>--advertise</c>, or the first of <see cref="Listen"/>: the URL of this node that clients are given.</summary>
    public required string Advertise { get; init; }

    /// <summary><c>--peer-advertise</c>, or <see cref="PeerListen"/>.</summary>
    public required string PeerAdvertise { get; init; }

    /// <summary><c>--allowed-hosts</c>, in addition to loopback names and the hosts of <see cref="Listen"/> and <see cref="Advertise"/>.</summary>
    public ImmutableArray<string> AllowedHosts { get; init; } = [];

    /// <summary><c>--heartbeat</c>, in milliseconds.</summary>
    public int HeartbeatMs { get; init; } = 100;

    /// <summary><c>--election-timeout-lower</c>, in milliseconds.</summary>
    public int MinElectionTimeoutMs { get; init; } = 1000;

    /// <summary><c>--election-timeout-upper</c>, in milliseconds.</summary>
    public int MaxElectionTimeoutMs { get; init; } = 2000;

    /// <summary><c>--request-timeout</c>, in milliseconds.</summary>
    public int RequestTimeoutMs { get; init; } = 5000;

    /// <summary><c>--value-limit</c>, in bytes, at most 16 MiB: this node refuses longer values before proposing them. The cluster's own limit is a
    /// replicated setting.</summary>
    public int MaxValueBytes { get; init; } = Kv.HardLimits.MaxValueBytes;

    /// <summary><c>--snapshot-log-size</c>: a snapshot is taken once the log is longer than this many bytes.</summary>
    public long SnapshotLogBytes { get; init; } = 256L << 20;

    /// <summary><c>--kept-log-size</c>: bytes of log kept after a snapshot, for members that are behind.</summary>
    public long KeptLogBytes { get; init; } = 1L << 30;

    /// <summary><c>--etcd-progress-interval</c>, in milliseconds.</summary>
    public int EtcdProgressMs { get; init; } = 2000;

    /// <summary><c>--etcd-version</c>: what etcd's clients are told. The default is the version that the differential test compares with.</summary>
    public Version EtcdVersion { get; init; } = DefaultEtcdVersion;

    /// <summary><c>--quota</c>: the largest store that this node can hold, in bytes; 0 if only the cluster's quota applies.</summary>
    public long QuotaBytes { get; init; }

    /// <summary><c>--max-memory</c>: this node's memory budget, in bytes.</summary>
    public long MaxMemoryBytes { get; init; } = MemoryBudget.DefaultBytes;

    /// <summary><c>--byte-rate-limit</c>: bytes per second of one client; 0 for no limit.</summary>
    public long ClientBytesPerSecond { get; init; }

    /// <summary><c>--client-connection-limit</c>: the most connections of one address; 0 for no limit.</summary>
    public int MaxClientConnections { get; init; }

    /// <summary><c>--client-watch-limit</c>: the most watches of one client; 0 for no limit.</summary>
    public int MaxClientWatches { get; init; }

    /// <summary><c>--rate-limit</c>: requests per second of one client; 0 for no limit.</summary>
    public int RequestsPerSecond { get; init; }

    /// <summary><c>--connection-limit</c>: the most client connections at a time.</summary>
    public int MaxConnections { get; init; } = 16_384;

    /// <summary><c>--etcd-api</c>: whether etcd's clients are served.</summary>
    public bool ServesEtcd { get; init; } = true;

    /// <summary><c>--enable-fault-injection</c>: whether <c>/v1/faults</c> is served.</summary>
    public bool InjectsFaults { get; init; }

    /// <summary><c>--tls-cert</c> and the like: the certificates for clients; null for none.</summary>
    public TlsPaths? Tls { get; init; }

    /// <summary><c>--tls-client-auth</c>: whether clients must have a certificate.</summary>
    public bool RequiresClientCertificates { get; init; }

    /// <summary><c>--audit-log</c> and the like; null for no audit log.</summary>
    public AuditSettings? Audit { get; init; }

    /// <summary><c>--login-ttl</c>, in milliseconds.</summary>
    public long LoginMs { get; init; } = 12 * 60 * 60 * 1000;

    /// <summary><c>--peer-tls-cert</c> and the like: the certificates for the other nodes; null for none.</summary>
    public TlsPaths? PeerTls { get; init; }

    /// <summary>The names in the certificates of members that joined while this node was away.</summary>
    public ImmutableArray<string> TrustedPeers { get; init; } = [];

    /// <summary>True if <c>--insecure</c> allowed an address that other machines can reach.</summary>
    public bool IsInsecure { get; init; }
}

/// <summary>Where TLS finds its certificates: PEM files.</summary>
/// <param name="Certificate">The certificate, then those between it and its authority.</param>
/// <param name="Key">Its key.</param>
/// <param name="Authorities">The authorities of the other side's certificates; null if none are asked for.</param>
public sealed record TlsPaths(string Certificate, string Key, string? Authorities);
