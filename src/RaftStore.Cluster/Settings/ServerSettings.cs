using System.Collections.Immutable;
using RaftStore.Cluster.Overload;
using RaftStore.Storage.Files;

namespace RaftStore.Cluster.Settings;

/// <summary>
/// The server's settings. Each row declares one flag: its group, name, default, range and help. To add a flag, add a
/// row.
/// </summary>
/// <remarks>
/// Get the settings from <see cref="SettingsLoader.Load"/>. The loader validates flag combinations, and fills in
/// defaults that depend on other flags.
/// </remarks>
/// <param name="Flags">The values that were given.</param>
internal sealed record ServerSettings(FlagSet Flags)
{
    /// <summary>The maximum number of initial members.</summary>
    public const int MaxInitialMembers = Configuration.MaxWantedVoters;

    /// <summary>
    /// Leader priorities range from minus this value to plus this value. Priorities are only compared with each other,
    /// so the exact numbers do not matter.
    /// </summary>
    public const int MaxLeaderPriority = Million;

    private const int Second = 1000,
        Minute = 60 * Second,
        Hour = 60 * Minute,
        Million = 1_000_000;
    private const long KiB = 1L << 10,
        MiB = 1L << 20,
        GiB = 1L << 30,
        TiB = 1L << 40;

    /// <summary>
    /// The settings when no flag is given, before <see cref="SettingsLoader"/> has filled in the addresses.
    /// </summary>
    public ServerSettings()
        : this(new FlagSet()) { }

    public string Name { get; init; } =
        Flags.Text(
            FlagGroup.Essentials,
            "name",
            "NAME",
            "This node's name: 1 to 63 letters, digits, '.', '_' or '-'. Required with --cluster, --join or --discover.",
            "n1"
        ) ?? "n1";

    public string DataPath { get; init; } =
        Flags.Text(FlagGroup.Essentials, "data", "DIRECTORY", "The data directory, created if missing.", "./data/NAME")
        ?? "";

    public ImmutableArray<string> Listen { get; init; } =
        Flags.List(
            FlagGroup.Essentials,
            "listen",
            "URL[,URL]",
            "Where to serve clients: http://ADDRESS:PORT, or https:// with --tls-cert. ADDRESS is an IP address or localhost; port 0 picks a free port.",
            "http://127.0.0.1:7400"
        );

    public ImmutableArray<string> MetricsListen { get; init; } =
        Flags.List(
            FlagGroup.Monitoring,
            "metrics-listen",
            "URL[,URL]",
            "Where to serve /metrics, /livez, /readyz and /health, and nothing else, without TLS or authentication: http://ADDRESS:PORT."
        );

    public bool ServesOnlyProbes { get; } =
        Flags.Switch(FlagGroup.Monitoring, "probes-only", "Leaves /metrics out of --metrics-listen.");

    public string PeerListen { get; init; } =
        Flags.Text(
            FlagGroup.Essentials,
            "peer-listen",
            "ADDRESS:PORT",
            "Where to serve the other nodes.",
            "this node's entry in --cluster, or 127.0.0.1:7500 without --cluster"
        ) ?? "";

    public ImmutableArray<string> ClusterEntries { get; } =
        Flags.List(
            FlagGroup.Essentials,
            "cluster",
            "NAME=HOST:PORT,...",
            "The initial members of a new cluster and their peer addresses, including this node. Give all of them the same list.",
            "a cluster of this node alone"
        );

    public ImmutableArray<string> Join { get; init; } =
        Flags.List(
            FlagGroup.Essentials,
            "join",
            "URL[,URL]",
            "Joins a running cluster: the client URLs of some of its members. The node catches up as a learner, then "
                + "becomes a voter. A node that has already joined simply restarts. Not with --cluster or --discover."
        );

    public string? JoinTokenFile { get; } =
        Flags.Text(
            FlagGroup.Joining,
            "join-token-file",
            "FILE",
            "A file with a token that has the permission 'members', to join a cluster with authentication. It is "
                + "read only while the node joins. Without it, the cluster sees this node's certificate."
        );

    public string? DiscoverUrl { get; } =
        Flags.Text(
            FlagGroup.Joining,
            "discover",
            "dns://NAME:PORT",
            "Finds the other nodes through DNS: the A and AAAA records of NAME, with PORT as the peer port of all of "
                + "them. The node joins the cluster that it finds, or bootstraps one with --bootstrap-expect. Later, "
                + "this only helps to find members that have moved. Add ?server=ADDRESS:PORT to ask that DNS server "
                + "instead of the system's resolver. Not with --cluster or --join."
        );

    public int BootstrapExpect { get; init; } =
        Flags.Number(
            FlagGroup.Joining,
            "bootstrap-expect",
            fallback: 0,
            min: 1,
            max: MaxInitialMembers,
            "How many new nodes --discover must find, including this one, before they bootstrap a cluster; the same "
                + "number on all. If there are more, the first by name are the initial members and the others join "
                + "as spares. Without it, this node only joins."
        );

    public int? DeadMemberTimeoutMs { get; init; } =
        Flags.DurationOrNone(
            FlagGroup.Joining,
            "dead-member-timeout",
            fallback: Minute,
            min: Second,
            max: 500 * Hour,
            "With --discover: how long a voter must be silent before a spare takes its vote, and a spare before it "
                + "is removed. A voter that is stopped with SIGTERM hands its vote over at once. With 'none', nobody "
                + "is replaced or removed, and --discover adds one more voter, as --join does. Give all nodes the "
                + "same value."
        );

    /// <summary>True if this node joins as a spare, hands its vote over, and comes back after an eviction.</summary>
    public bool ReplacesVoters => Discover is not null && DeadMemberTimeoutMs is not null && !IsReadReplica;

    public bool Rejoins { get; } =
        Flags.Switch(
            FlagGroup.Joining,
            "rejoin",
            "With --join or --discover: if the data directory is empty, this node replaces the member that has its "
                + "name and peer address. It gets a new id, and a majority of the members must be running. Without "
                + "this flag, the node is refused until you run kvctl member replace; with --discover, it waits for "
                + "--dead-member-timeout."
        );

    public bool IsReadReplica { get; init; } =
        Flags.Switch(
            FlagGroup.Placement,
            "read-replica",
            "With --join or --discover: this node joins as a read replica. It serves reads and watches, forwards writes, and never votes or leads."
        );

    public bool LeavesOnStop { get; } =
        Flags.Switch(
            FlagGroup.Placement,
            "leave-on-stop",
            "With --read-replica: when the node is stopped, it leaves the cluster and deletes its data. For a node whose disk does not outlive it."
        );

    public long ReadReplicaTimeoutMs { get; } =
        Flags.Duration(
            FlagGroup.Placement,
            "read-replica-timeout",
            fallback: 10 * Minute,
            min: Second,
            max: 500 * Hour,
            "While this node leads, it removes a read replica that has been silent for this long. If the replica returns, it joins again."
        );

    public string Zone { get; init; } =
        Flags.TextOrEmpty(
            FlagGroup.Placement,
            "zone",
            "NAME",
            "This node's failure domain, such as an availability zone or a rack: 1 to 63 letters, digits, '.', '_' "
                + "or '-'. kvctl status then says which zone's loss the cluster survives, and clients can read from "
                + "their own zone. An empty name means no zone."
        );

    public int LeaderPriority { get; init; } =
        Flags.Number(
            FlagGroup.Placement,
            "leader-priority",
            fallback: 0,
            min: -MaxLeaderPriority,
            max: MaxLeaderPriority,
            "Leadership moves to a voter with the highest priority, once that voter has been healthy for a while.",
            "0"
        );

    public ImmutableArray<string> LeaderZones { get; } =
        Flags.List(
            FlagGroup.Placement,
            "leader-zones",
            "ZONE[,ZONE]",
            "Sets --leader-priority from --zone, so that all nodes can have the same flags. The first zone has the highest priority; unlisted zones have 0."
        );

    public string Advertise { get; init; } =
        Flags.Text(
            FlagGroup.Addresses,
            "advertise",
            "URL",
            "The URL of this node that clients are given.",
            "the first of --listen"
        ) ?? "";

    public string PeerAdvertise { get; init; } =
        Flags.Text(
            FlagGroup.Addresses,
            "peer-advertise",
            "HOST:PORT",
            "Where other nodes reach this one.",
            "--peer-listen, or this node's entry in --cluster if --peer-listen means every address"
        ) ?? "";

    public ImmutableArray<string> AllowedHosts { get; } =
        Flags.List(
            FlagGroup.Addresses,
            "allowed-hosts",
            "HOST[,HOST]",
            "More host names that clients may use over HTTP/1.1 without TLS; * accepts any. IP addresses, localhost and the host of --advertise always work."
        );

    public string? TlsCertificate { get; } =
        Flags.Text(
            FlagGroup.Tls,
            "tls-cert",
            "FILE",
            "The certificate for clients, in PEM: this node's, then any intermediate ones. --listen must then use "
                + "https://. All certificate files are reloaded when they change."
        );

    public string? TlsKey { get; } = Flags.Text(FlagGroup.Tls, "tls-key", "FILE", "The key of --tls-cert.");

    public string? TlsClientCa { get; } =
        Flags.Text(
            FlagGroup.Tls,
            "tls-client-ca",
            "FILE",
            "The CAs of client certificates. Without it, clients are not asked for one."
        );

    public bool RequiresClientCertificates { get; } =
        Flags.Choice(
            FlagGroup.Tls,
            "tls-client-auth",
            ["optional", "required"],
            "Whether clients must have a certificate from --tls-client-ca."
        ) == "required";

    public string? PeerTlsCertificate { get; } =
        Flags.Text(
            FlagGroup.Tls,
            "peer-tls-cert",
            "FILE",
            "The certificate for the other nodes. It must name this node: its --name, or the host of its address. Either all nodes have one, or none."
        );

    public string? PeerTlsKey { get; } =
        Flags.Text(FlagGroup.Tls, "peer-tls-key", "FILE", "The key of --peer-tls-cert.");

    public string? PeerTlsCa { get; } =
        Flags.Text(FlagGroup.Tls, "peer-tls-ca", "FILE", "The CAs of the other nodes' certificates.");

    public string? TlsCrl { get; } =
        Flags.Text(
            FlagGroup.Tls,
            "tls-crl",
            "FILE",
            "Revocation lists in PEM. Clients and nodes with a revoked certificate are refused, and their open "
                + "connections end. A CA needs no list."
        );

    public ImmutableArray<string> TrustedPeers { get; } =
        Flags.List(
            FlagGroup.Tls,
            "peer-trust",
            "NAME,...",
            "Accepts these certificate names as members that joined while this node was down. Only needed if every other member that it knows is gone."
        );

    public long LoginMs { get; init; } =
        Flags.Duration(
            FlagGroup.Tls,
            "login-ttl",
            fallback: 12 * Hour,
            min: Second,
            max: 500 * Hour,
            "How long a login lasts. On etcd's API, each call and each open stream extends a password login."
        );

    public ImmutableArray<string> IssuerTokenEntries { get; } =
        Flags.List(
            FlagGroup.Tls,
            "issuer-token-file",
            "URL=FILE,...",
            "For an issuer that shows its keys only to known callers, such as Kubernetes: the file with a bearer "
                + "token, which is sent only to the server at URL."
        );

    public string? AuditPath { get; } =
        Flags.Text(
            FlagGroup.Monitoring,
            "audit-log",
            "FILE",
            "Writes a line for each request to this file: the caller, its address, the action, the keys and the "
                + "outcome, but never a value. With -, the lines go to standard output."
        );

    public long MaxAuditFileBytes { get; } =
        Flags.Size(
            FlagGroup.Monitoring,
            "audit-log-size",
            fallback: 100 * MiB,
            min: 64 * KiB,
            max: TiB,
            "The size at which the audit log is rotated to FILE.1. Ten such files are kept. A pipe or standard output is never rotated."
        );

    public bool RefusesWhenAuditLogIsFull { get; } =
        Flags.Choice(
            FlagGroup.Monitoring,
            "audit-log-full",
            ["drop", "refuse"],
            "What to do while the audit log cannot be written: drop its lines, which /metrics counts, or refuse requests."
        ) == "refuse";

    public bool LogsJson { get; } =
        Flags.Choice(
            FlagGroup.Monitoring,
            "log-format",
            ["text", "json"],
            "The format of the log. With json, each line is one JSON object."
        ) == "json";

    public string? OtlpEndpoint { get; } =
        Flags.Text(
            FlagGroup.Monitoring,
            "otlp-endpoint",
            "URL",
            "Sends traces to this OpenTelemetry collector: over gRPC if its port is 4317, otherwise over HTTP. The "
                + "standard OTEL_ variables set the protocol, headers and sampling.",
            "OTEL_EXPORTER_OTLP_ENDPOINT, or no tracing"
        );

    /// <summary>
    /// Whether <c>--insecure</c> was given. <c>SettingsLoader</c> resets this property to false if no listen address is
    /// reachable from other machines.
    /// </summary>
    public bool IsInsecure { get; init; } =
        Flags.Switch(
            FlagGroup.Tls,
            "insecure",
            "Allows addresses other than loopback: for --listen without --tls-cert, for --peer-listen without --peer-tls-cert. "
                + "Until authentication is on, anybody who reaches the node can then read and write all keys."
        );

    public int HeartbeatMs { get; init; } =
        Flags.Duration(
            FlagGroup.Timeouts,
            "heartbeat-interval",
            fallback: 100,
            min: 10,
            max: Minute,
            "The time between a leader's heartbeats: at most a third of --election-timeout-min."
        );

    public int MinElectionTimeoutMs { get; init; } =
        Flags.Duration(
            FlagGroup.Timeouts,
            "election-timeout-min",
            fallback: Second,
            min: 30,
            max: 10 * Minute,
            "The shortest time without a leader before a node starts an election."
        );

    public int MaxElectionTimeoutMs { get; init; } =
        Flags.Duration(
            FlagGroup.Timeouts,
            "election-timeout-max",
            fallback: 2 * Second,
            min: 30,
            max: 10 * Minute,
            "The longest time without a leader before a node starts an election. Each node picks a random time in this range.",
            "twice --election-timeout-min"
        );

    public int RequestTimeoutMs { get; init; } =
        Flags.Duration(
            FlagGroup.Timeouts,
            "request-timeout",
            fallback: 5 * Second,
            min: 10,
            max: 10 * Minute,
            "How long a request may wait for the cluster before it fails with 503 or 504."
        );

    public long MaxMemoryBytes { get; init; } =
        Flags.Size(
            FlagGroup.Storage,
            "max-memory",
            fallback: MemoryBudget.DefaultBytes,
            min: 128 * MiB,
            max: TiB,
            "This node's memory for keys, history, log, requests, responses and watches. The voter with the least memory determines the cluster's quota.",
            "three quarters of the container's limit, or DOTNET_GCHeapHardLimit, or the machine's memory"
        );

    public string? DataKeyFile { get; } =
        Flags.Text(
            FlagGroup.Storage,
            "data-key-file",
            "FILE",
            "Encrypts the log and the snapshots with the first key in this file. Its other lines are older keys, "
                + "which only decrypt. Create a key with: openssl rand -hex 32. The node waits for the file at its start, "
                + "and uses a new key only after a restart."
        );

    public long QuotaBytes { get; init; } =
        Flags.Size(
            FlagGroup.Storage,
            "quota",
            fallback: 0,
            min: 16 * KiB,
            max: TiB,
            "The largest store that this node can hold. At this size, the whole cluster is read-only until you clear "
                + "readOnly, as in etcd. Without it, only the cluster's setting quotaBytes applies, which accepts "
                + "puts again as soon as there is space."
        );

    public long SnapshotLogBytes { get; init; } =
        Flags.Size(
            FlagGroup.Storage,
            "snapshot-log-size",
            fallback: 256 * MiB,
            min: 64 * KiB,
            max: TiB,
            "Takes a snapshot once the log is longer than this and than the last snapshot, or would be slow to replay."
        );

    public long KeptLogBytes { get; init; } =
        Flags.Size(
            FlagGroup.Storage,
            "log-retention-size",
            fallback: GiB,
            min: 0,
            max: TiB,
            "How much log a leader keeps for members that are behind. A member that needs more gets a snapshot."
        );

    public string? BackupTarget { get; init; } =
        Flags.Text(
            FlagGroup.Backups,
            "backup-to",
            "DIR|s3://BUCKET/PREFIX",
            "Takes backups and archives changes to this directory or bucket; see kvctl backup. Give all nodes the "
                + "same --backup flags. Credentials for S3 come from the AWS_* variables."
        );

    public int BackupIntervalMs { get; init; } =
        Flags.Duration(
            FlagGroup.Backups,
            "backup-interval",
            fallback: Hour,
            min: Second,
            max: 500 * Hour,
            "The time between two full backups."
        );

    public int BackupArchiveIntervalMs { get; init; } =
        Flags.Duration(
            FlagGroup.Backups,
            "backup-archive-interval",
            fallback: 5 * Second,
            min: 100,
            max: Hour,
            "How often new changes are archived. If all nodes are destroyed, the changes of about this period are lost."
        );

    public int BackupsKept { get; init; } =
        Flags.Number(
            FlagGroup.Backups,
            "backup-keep",
            fallback: 24,
            min: 1,
            max: 10_000,
            "How many of the newest verified backups to keep, with all changes since the oldest of them."
        );

    public int HourlyBackupsKept { get; } =
        Flags.Number(
            FlagGroup.Backups,
            "backup-keep-hourly",
            fallback: 24,
            min: 0,
            max: 10_000,
            "Also keeps the last backup of each hour, for this many hours that have a backup."
        );

    public int DailyBackupsKept { get; } =
        Flags.Number(
            FlagGroup.Backups,
            "backup-keep-daily",
            fallback: 7,
            min: 0,
            max: 10_000,
            "Also keeps the last backup of each day in UTC, for this many days that have a backup."
        );

    public int WeeklyBackupsKept { get; } =
        Flags.Number(
            FlagGroup.Backups,
            "backup-keep-weekly",
            fallback: 4,
            min: 0,
            max: 10_000,
            "Also keeps the last backup of each week from Monday to Sunday, for this many weeks that have a backup."
        );

    public string? BackupKeyFile { get; } =
        Flags.Text(
            FlagGroup.Backups,
            "backup-key-file",
            "FILE",
            "Encrypts backups with the first key in this file: 32 bytes in hexadecimal or base64. Create a key with: "
                + "openssl rand -hex 32. Without the key, no backup can be restored."
        );

    public string? BackupS3Endpoint { get; } =
        Flags.Text(
            FlagGroup.Backups,
            "backup-s3-endpoint",
            "URL",
            "The URL of an S3-compatible server for --backup-to.",
            "Amazon S3"
        );

    public long BackupBytesPerSecond { get; init; } =
        Flags.Size(
            FlagGroup.Backups,
            "backup-rate",
            fallback: 16 * MiB,
            min: 64 * KiB,
            max: TiB,
            "Bytes per second at which a full backup is written and read back. Changes are archived at up to four times this rate."
        );

    public int RequestsPerSecond { get; init; } =
        Flags.Number(
            FlagGroup.Overload,
            "rate-limit",
            fallback: 0,
            min: 0,
            max: Million,
            "Requests per second of one client: a user or token, or an address without one. Further requests get 429. 0 means no limit."
        );

    public int MaxClientConnections { get; init; } =
        Flags.Number(
            FlagGroup.Overload,
            "client-connection-limit",
            fallback: 0,
            min: 1,
            max: Million,
            "The maximum number of connections from one address. Further connections are closed at once."
        );

    public int MaxConnections { get; init; } =
        Flags.Number(
            FlagGroup.Overload,
            "connection-limit",
            fallback: 16_384,
            min: 1,
            max: Million,
            "The maximum number of client connections. At the limit, a new one is closed, or replaces one from the address with the most connections."
        );

    public bool ServesEtcd { get; } =
        Flags.Choice(
            FlagGroup.Etcd,
            "etcd-api",
            ["on", "off"],
            "Whether etcd's API is served too, on the addresses of --listen."
        ) == "on";

    /// <summary>
    /// The reported etcd version. With <c>RejectOldCluster</c>, etcd's Go client accepts only its own minor version and
    /// the one before, so the client of 3.7 needs 3.6.
    /// </summary>
    public Version EtcdVersion { get; } =
        Flags.Version(
            FlagGroup.Etcd,
            "etcd-version",
            new Version(3, 6, 5),
            "The version reported to etcd's clients, for tools that require another one. It also decides the code with which a learner refuses."
        );

    public int EtcdProgressMs { get; init; } =
        Flags.Duration(
            FlagGroup.Etcd,
            "etcd-progress-interval",
            fallback: 10 * Minute,
            min: 100,
            max: Hour,
            "How often an idle watch of etcd's API reports its progress, if it asks for that. It reports earlier if the store's revision has moved."
        );

    public bool InjectsFaults { get; init; } =
        Flags.Switch(
            FlagGroup.Testing,
            "enable-fault-injection",
            "Serves /v1/faults: anyone who reaches --listen can make this node lose or delay messages, stall its log "
                + "or skew its clock. Also needs --insecure if --listen is not on loopback."
        );

    /// <summary>
    /// The members in <c>--cluster</c>, sorted by name. Without <c>--cluster</c>, the list holds only this node.
    /// </summary>
    public ImmutableArray<InitialMember> InitialMembers { get; init; } = [];

    /// <summary>True if <c>--cluster</c> was given.</summary>
    public bool AreInitialMembersGiven { get; init; }

    /// <summary><c>--discover</c>, parsed; null without that flag.</summary>
    public DiscoveryTarget? Discover { get; init; }

    /// <summary>
    /// <c>--issuer-token-file</c>, parsed: the path for each server, which is named as <c>SCHEME://HOST[:PORT]</c>.
    /// </summary>
    public ImmutableDictionary<string, string> IssuerTokens { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <summary>The certificate files for clients; null without TLS.</summary>
    public TlsPaths? Tls { get; init; }

    /// <summary>The certificate files for the other nodes; null without TLS.</summary>
    public TlsPaths? PeerTls { get; init; }

    /// <summary>The audit log's settings; null without an audit log.</summary>
    public AuditSettings? Audit =>
        AuditPath switch
        {
            null => null,
            StandardStreams.Dash => new AuditSettings(AuditPath, MaxAuditFileBytes, RefusesWhenAuditLogIsFull),
            _ => new AuditSettings(Path.GetFullPath(AuditPath), MaxAuditFileBytes, RefusesWhenAuditLogIsFull),
        };
}

/// <summary>An entry of <c>--cluster</c>.</summary>
internal sealed record InitialMember(string Name, string PeerAddress);

/// <summary>The PEM files of one TLS endpoint.</summary>
/// <param name="Certificate">The certificate, followed by any intermediate certificates.</param>
/// <param name="Key">The certificate's key.</param>
/// <param name="Authorities">
/// The CAs that validate the other side's certificate; null to request no certificate.
/// </param>
internal sealed record TlsPaths(string Certificate, string Key, string? Authorities);

/// <summary>Where and how to write the audit log.</summary>
/// <param name="Path">A full path, or <c>-</c> for standard output.</param>
/// <param name="MaxFileBytes">The size at which the file is rotated.</param>
/// <param name="RefusesWhenFull">
/// True to refuse requests while the file cannot be written; false to serve them without audit lines.
/// </param>
internal sealed record AuditSettings(string Path, long MaxFileBytes, bool RefusesWhenFull);
