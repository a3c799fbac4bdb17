using System.Text.Json.Serialization;

namespace RaftStore.Contracts;

/// <summary>
/// The response to <c>GET /v1/status</c>: one node's own state. A node that is still starting responds with only a
/// <see cref="StartupStatus"/>.
/// </summary>
/// <param name="Id">The node's member id, a decimal number.</param>
/// <param name="Phase">
/// One of <c>starting</c>, <c>forming</c> (bootstrap), <c>running</c>, <c>loading</c> (a snapshot), <c>quarantined</c>
/// or <c>stopping</c>.
/// </param>
/// <param name="Role">
/// One of <c>leader</c>, <c>follower</c>, <c>candidate</c>, <c>pre-candidate</c> or <c>learner</c>; absent until the
/// node has started.
/// </param>
/// <param name="Leader">The leader's name; null if the node knows none.</param>
/// <param name="DurableIndex">The last entry synced to the node's disk.</param>
/// <param name="FirstIndex">The index of the first log entry that the node holds in memory.</param>
/// <param name="SnapshotIndex">The last entry in the newest snapshot; 0 if there is none.</param>
/// <param name="Revision">
/// The store's revision on this node. While a snapshot is loading, the response omits all fields from <c>revision</c>
/// through <c>quota</c>.
/// </param>
/// <param name="CompactedRevision">The oldest revision that can still be read.</param>
/// <param name="RulesVersion">The version of the rules that the cluster uses to apply commands.</param>
/// <param name="MaxRulesVersion">The newest rules version that this node supports.</param>
/// <param name="Keys">The number of keys; needs the permission <c>metrics</c>.</param>
/// <param name="Bytes">The size of all keys and values; needs the permission <c>metrics</c>.</param>
/// <param name="Version">The server's version.</param>
/// <param name="HasLogSpace">False while the disk is full.</param>
/// <param name="HasMemory">False while the memory is nearly full.</param>
/// <param name="Disk">Present only while the next snapshot does not fit on the disk.</param>
/// <param name="Loading">Present only while the node loads a snapshot.</param>
/// <param name="Divergence">Present only while the node is quarantined.</param>
/// <param name="StateHash">
/// The state hash at the log index given by the <c>at</c> parameter; null if there is no hash yet. If the request has
/// no <c>at</c> parameter, the node uses its applied index, rounded down to a multiple of 1,000.
/// </param>
/// <param name="Detail">What the starting node is doing or waiting for; absent once it has started.</param>
/// <param name="Time">The node's wall clock, in UTC.</param>
public sealed record NodeStatus(
    string? Id = null,
    string? Name = null,
    string? ClusterId = null,
    string? Phase = null,
    string? Role = null,
    long Term = 0,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Leader = null,
    long CommitIndex = 0,
    long AppliedIndex = 0,
    long? DurableIndex = null,
    long? FirstIndex = null,
    long? SnapshotIndex = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] long Revision = 0,
    long? CompactedRevision = null,
    int? RulesVersion = null,
    int? MaxRulesVersion = null,
    long? Keys = null,
    long? Bytes = null,
    NodeQuota? Quota = null,
    long? UptimeMs = null,
    string? Version = null,
    bool? HasLogSpace = null,
    bool? HasMemory = null,
    DiskSpace? Disk = null,
    IReadOnlyList<CertificateInfo>? Certificates = null,
    MemoryUse? Memory = null,
    SyncLatency? SyncLatency = null,
    LoadProgress? Loading = null,
    DivergenceInfo? Divergence = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] NodeStateHash? StateHash = null,
    string? Detail = null,
    DateTime? Time = null,
    ConnectionUse? Connections = null,
    RaftTimeouts? Timeouts = null
)
{
    /// <summary>
    /// The names of the members that have no open connection to this node; absent if all are connected.
    /// </summary>
    public IReadOnlyList<string>? DisconnectedPeers { get; init; }

    /// <summary>
    /// The second processes of members that this node has refused in the last five minutes; absent if there are none.
    /// </summary>
    public IReadOnlyList<DuplicatePeer>? DuplicatePeers { get; init; }

    /// <summary>
    /// The names of the members that have exited because their data directories are older copies; absent if this node
    /// knows of none.
    /// </summary>
    public IReadOnlyList<string>? OlderCopyPeers { get; init; }

    /// <summary>The health checks that fail on this node, the gravest first; absent if all pass.</summary>
    public IReadOnlyList<HealthProblem>? Problems { get; init; }

    /// <summary>
    /// What <c>kvctl doctor</c> advises for this node; absent if nothing. Unlike <see cref="Problems"/>, advice is in
    /// no probe or metric.
    /// </summary>
    public IReadOnlyList<HealthProblem>? Advice { get; init; }

    /// <summary>
    /// The five clients with the most requests in this node's fair queues; absent if no request is queued. Only callers
    /// with the <c>metrics</c> permission see this field.
    /// </summary>
    public IReadOnlyList<QueuedClient>? Queued { get; init; }

    /// <summary>
    /// The node's <c>--zone</c>; absent if it has none. For the zone in the cluster's configuration, see
    /// <see cref="ClusterMember.Zone"/>.
    /// </summary>
    public string? Zone { get; init; }

    /// <summary>The node's <c>--leader-priority</c>; absent if it is 0.</summary>
    public int? LeaderPriority { get; init; }

    /// <summary>The keys that encrypt the node's disk; absent without <c>--data-key-file</c>.</summary>
    public DataKeyStatus? DataKeys { get; init; }

    /// <summary>The node's injected faults; absent without <c>--enable-fault-injection</c>.</summary>
    public NodeFaults? Faults { get; init; }
}

/// <summary>The ids of the keys on a node's disk. An id has eight hexadecimal digits.</summary>
/// <param name="Current">The key that encrypts new data.</param>
/// <param name="Old">
/// The other keys that some file still needs, with <c>none</c> for plaintext and <c>unknown</c> for a snapshot with a
/// damaged header; absent if the disk does not respond.
/// </param>
public sealed record DataKeyStatus(string Current, IReadOnlyList<string>? Old = null)
{
    /// <summary>The keys that the disk needs, but that the key file lacks now; absent if there are none.</summary>
    public IReadOnlyList<string>? Missing { get; init; }

    /// <summary>The key file's first key, which the next start will use; absent if it is in use already.</summary>
    public string? Next { get; init; }

    /// <summary>True if backups may need a key of the file other than its first; otherwise absent.</summary>
    public bool? BackupsNeedOld { get; init; }
}

/// <summary>Two processes that run as the same member, from copies of one data directory.</summary>
/// <param name="Name">The member's name.</param>
/// <param name="Address">The peer address of the process that was there first.</param>
/// <param name="RefusedAddress">
/// The peer address of the refused process. If both advertise the same address, this is where its connection came from.
/// </param>
public sealed record DuplicatePeer(string Name, string Address, string RefusedAddress);

/// <summary>A client whose requests are queued because the node is overloaded.</summary>
/// <param name="Client">
/// The client's identity: <c>account NAME</c>, or <c>address IP</c> for a client without an account.
/// </param>
/// <param name="Level">
/// The priority level: <c>writes</c>, <c>reads</c>, <c>operators</c>, <c>scans</c> or <c>long-writes</c>.
/// </param>
/// <param name="Waiting">The number of waiting requests.</param>
public sealed record QueuedClient(string Client, string Level, int Waiting);

/// <summary>A node's client connections.</summary>
/// <param name="Open">The number of open connections.</param>
/// <param name="Limit">The maximum number of open connections.</param>
/// <param name="LimitedBy">
/// What determines the maximum number of connections: <c>connection-limit</c>, <c>max-memory</c> or <c>open-files</c>.
/// </param>
public sealed record ConnectionUse(int Open = 0, int Limit = 0, string? LimitedBy = null);

/// <summary>A node's <c>--heartbeat-interval</c> and <c>--election-timeout-min</c>, in milliseconds.</summary>
public sealed record RaftTimeouts(int HeartbeatIntervalMs = 0, int ElectionTimeoutMinMs = 0);

/// <summary>
/// The subset of <see cref="NodeStatus"/> that is available while a node reads its data or waits for the bootstrap.
/// </summary>
public sealed record StartupStatus(
    string Name,
    string Phase,
    string Detail,
    long UptimeMs,
    string Version,
    IReadOnlyList<HealthProblem> Problems
);

/// <summary>How full the store is on a node.</summary>
/// <param name="UsedBytes">The bytes that count towards the quota; needs the permission <c>metrics</c>.</param>
/// <param name="HistoryBytes">
/// The size of the history. When the store needs space for new puts, it compacts the history. Requires the
/// <c>metrics</c> permission.
/// </param>
/// <param name="LimitBytes">The cluster's quota or the node's own, whichever is lower.</param>
/// <param name="Alarm">True if puts are refused, or soon will be.</param>
/// <param name="ReadOnly">True if the cluster refuses every put.</param>
public sealed record NodeQuota(
    long? UsedBytes = null,
    long? HistoryBytes = null,
    long LimitBytes = 0,
    bool Alarm = false,
    bool ReadOnly = false
);

/// <summary>The free space on a node's disk, and the free space that the node needs.</summary>
public sealed record DiskSpace(long FreeBytes, long NeededBytes);

/// <summary>A TLS certificate of a node.</summary>
/// <param name="For">What the certificate is used for: <c>clients</c> or <c>nodes</c>.</param>
/// <param name="NotAfter">When the certificate expires.</param>
/// <param name="CaNotAfter">
/// The earliest expiry among the CAs that the node needs; absent if the node knows no CA.
/// </param>
public sealed record CertificateInfo(string For, DateTime NotAfter, DateTime? CaNotAfter = null);

/// <summary>A node's memory.</summary>
/// <param name="UsedBytes">The resident memory of the process.</param>
/// <param name="LimitBytes">The budget, <c>--max-memory</c>.</param>
/// <param name="Parts">
/// The estimated memory use of each component, in bytes. The components are <c>state</c>, <c>history</c>,
/// <c>reclaimable</c>, <c>log</c>, <c>requests</c>, <c>responses</c> and <c>watches</c>. Only callers with the
/// <c>metrics</c> permission see this field.
/// </param>
/// <param name="MaxQuotaBytes">The largest quota that fits into the budget.</param>
public sealed record MemoryUse(
    long UsedBytes = 0,
    long LimitBytes = 0,
    IReadOnlyDictionary<string, long>? Parts = null,
    long? MaxQuotaBytes = null
);

/// <summary>
/// The median, 99th percentile and maximum duration of the last 1,024 log writes, sync included, in microseconds.
/// </summary>
public sealed record SyncLatency(long P50Us = 0, long P99Us = 0, long MaxUs = 0);

/// <summary>The progress of loading the snapshot that ends at <paramref name="SnapshotIndex"/>.</summary>
public sealed record LoadProgress(long SnapshotIndex, long LoadedBytes, long LengthBytes);

/// <summary>The comparison of state hashes that put a node into quarantine.</summary>
/// <param name="Index">The log index at which this node's state hash differs from another node's.</param>
/// <param name="HasMajority">True if a majority of the nodes agree on the conflicting hash,
/// <paramref name="OtherHash"/>.</param>
public sealed record DivergenceInfo(long Index, string OwnHash, string OtherHash, bool HasMajority);

/// <summary>
/// The hash of the replicated state, in hexadecimal. All nodes have the same hash at the same applied index.
/// </summary>
public sealed record NodeStateHash(long Index = 0, string? Hash = null);
