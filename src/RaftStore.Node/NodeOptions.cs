namespace RaftStore.Node;

/// <summary>The limits and settings of one node.</summary>
public sealed record NodeOptions
{
    /// <summary>The options of the Raft core: node id, timeouts and replication limits.</summary>
    public required RaftOptions Raft { get; init; }

    /// <summary>The id of this node's cluster. Messages from other clusters are dropped.</summary>
    public required ClusterId Cluster { get; init; }

    /// <summary>
    /// The newest rules version that this node offers to the cluster. Tests change this version to simulate another
    /// build.
    /// </summary>
    public RulesVersion MaxRulesVersion { get; init; } = RulesVersion.Latest;

    /// <summary>
    /// Whether this node learns the outcomes of its forwarded writes from the log. Tests turn this off to reach the
    /// fallback that a node needs after it installs a snapshot.
    /// </summary>
    internal bool RecordsOrigins { get; init; } = true;

    /// <summary>This node's zone and leader priority. The node publishes them in the cluster configuration.</summary>
    public Placement Placement { get; init; } = Placement.None;

    /// <summary>True if the node announces its stop, so that a spare may take its vote at once.</summary>
    public bool HandsOverVote { get; init; }

    /// <summary>
    /// Maximum bytes of proposals and reads that may wait for the event loop. Further requests are refused.
    /// </summary>
    public long MaxInputBytes { get; init; } = 32L << 20;

    /// <summary>Maximum number of callers that may wait. Further requests are refused.</summary>
    public int MaxWaiters { get; init; } = 100_000;

    /// <summary>
    /// The log size that triggers a snapshot, in bytes. If the last snapshot is larger than this value, the log may
    /// grow to that snapshot's size before the next snapshot is taken.
    /// </summary>
    public long SnapshotLogBytes { get; init; } = 256L << 20;

    /// <summary>
    /// A snapshot is taken once replaying the log would take this much work, as counted by <see cref="KvStore.Steps"/>.
    /// Log size alone does not bound replay time, because one short entry may change millions of keys. In a large
    /// store, the replay work must also reach half the number of key versions, because an earlier snapshot would not
    /// speed up a restart. During a burst of writes, four times as much replay work may accumulate.
    /// </summary>
    public long SnapshotSteps { get; init; } = 400_000;

    /// <summary>
    /// The largest quota that fits in this node's memory, in bytes; 0 if this node does not influence the cluster's
    /// quota.
    /// </summary>
    public long MemoryQuotaBytes { get; init; }

    /// <summary>
    /// The store's memory limit in bytes. While the store exceeds this limit, the node frees the memory of compacted
    /// key versions before it applies more entries.
    /// </summary>
    public long MaxStoreBytes { get; init; } = long.MaxValue;

    /// <summary>
    /// The size of a snapshot chunk on the wire, in bytes. The leader allocates a buffer for every chunk. Keep chunks
    /// small enough to avoid the large object heap, which only a full collection frees.
    /// </summary>
    public int SnapshotChunkBytes { get; init; } = 64 << 10;

    /// <summary>
    /// The maximum snapshot bytes to read or write per second. Throttling snapshots leaves disk and CPU capacity for
    /// client writes. Sending is throttled only while writes wait for their commit.
    /// </summary>
    public long SnapshotBytesPerSecond { get; init; } = 64L << 20;

    /// <summary>
    /// On a full disk, puts are refused once the log has fewer free bytes than this. The reserved log space lets
    /// clients still delete keys, compact history and change settings. A follower whose disk fills up also uses the
    /// reserved space for entries that the leader has already sent. The default is enough for tens of thousands of
    /// deletions, or for all entries that a leader can have in flight to one follower.
    /// </summary>
    public long LogReserveBytes { get; init; } = 16L << 20;

    /// <summary>
    /// The timers for <see cref="Runtime.Replica.WaitUntilAsync"/>. The event loop itself gets the time from its
    /// caller.
    /// </summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Where the replica signals its changes, for a host that adds its own; null for a new signal.</summary>
    public ChangeSignal? Changes { get; init; }

    /// <summary>
    /// Reads <see cref="NodeClock.TimeOfDayOffsetMs"/>. If null, this node as the leader does not give the time of day,
    /// which revisions need for their times and authors.
    /// </summary>
    public Func<long>? TimeOfDayOffsetMs { get; init; }

    /// <summary>Receives the node's measurements and spans; null to measure nothing.</summary>
    public INodeObserver? Observer { get; init; }
}
