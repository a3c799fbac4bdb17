namespace RaftStore.Raft;

/// <summary>A node's settings, fixed at its start.</summary>
public sealed class RaftOptions
{
    /// <summary>The default of <see cref="CatchUpBytes"/>.</summary>
    public const long DefaultCatchUpBytes = 64L << 20;

    /// <summary>This node's id.</summary>
    public required NodeId Id { get; init; }

    /// <summary>
    /// Seeds the random election timeouts. Two nodes with the same seed would keep timing out together.
    /// </summary>
    public required ulong Seed { get; init; }

    /// <summary>
    /// The shortest time without a leader before a follower campaigns, in milliseconds. A leader steps down if it has
    /// had no contact with a quorum for this timeout. A follower rejects pre-votes until this timeout has passed since
    /// the leader's last message.
    /// </summary>
    public int MinElectionTimeoutMs { get; init; } = 1000;

    /// <summary>The longest election timeout, in milliseconds.</summary>
    public int MaxElectionTimeoutMs { get; init; } = 2000;

    /// <summary>
    /// True to shorten a restarted node's first election timeout to a fifth, like etcd's
    /// <c>--initial-election-tick-advance</c>. After a restart of all nodes, there is no leader to wait for. If there
    /// is a leader, its followers reject the early pre-vote.
    /// </summary>
    public bool ShortensFirstElection { get; init; }

    /// <summary>Time between two heartbeats, in milliseconds.</summary>
    public int HeartbeatIntervalMs { get; init; } = 100;

    /// <summary>A leader removes a read replica that has been silent for this many milliseconds.</summary>
    public long ReadReplicaTimeoutMs { get; init; } = 600_000;

    /// <summary>
    /// A voter or a spare counts as dead once a majority of the voters has had no response from it for this many
    /// milliseconds; null for never.
    /// </summary>
    public long? DeadMemberTimeoutMs { get; init; } = 60_000;

    /// <summary>Proposals are refused once this many bytes of entries wait to be applied.</summary>
    public long MaxUnappliedBytes { get; init; } = 64L << 20;

    /// <summary>
    /// Bytes of applied entries kept in memory for followers that are behind. Older entries are read from the log on
    /// disk.
    /// </summary>
    public long CatchUpBytes { get; init; } = DefaultCatchUpBytes;

    /// <summary>
    /// Bytes read from the log on disk at a time for a follower. On a fast network, reading and sending the default
    /// amount takes a few milliseconds.
    /// </summary>
    public int LogFetchBytes { get; init; } = 2 << 20;

    /// <summary>Maximum bytes of one AppendEntries message; a larger batch is sent in a message of its own.</summary>
    public int MaxAppendBytes { get; init; } = 256 << 10;

    /// <summary>Maximum unacknowledged bytes of entries in flight to one follower.</summary>
    public long MaxInflightBytes { get; init; } = 8L << 20;

    /// <summary>
    /// Maximum number of AppendEntries messages in transit to one follower. When the limit is reached, a new write is
    /// delayed by up to one round trip. The default allows 10,000 messages per second to a follower that is 100 ms
    /// away.
    /// </summary>
    public int MaxInflightMessages { get; init; } = 1024;

    /// <summary>
    /// Maximum number of ReadIndex requests waiting for confirmation. Any number of client reads can share one request.
    /// </summary>
    public int MaxPendingReads { get; init; } = 4096;

    /// <summary>
    /// Replication counts as stalled if it makes no progress for this many milliseconds. A leader that is silent, or
    /// whose disk is stuck, has been replaced by then. Short election timeouts do not shorten this timeout, because
    /// disks and large entries get no faster.
    /// </summary>
    internal long StallTimeoutMs => Math.Max(5000, 2L * MaxElectionTimeoutMs);

    internal void Validate()
    {
        if (Id.IsNone)
        {
            throw new ArgumentException("A node needs an id above 0.");
        }

        if (
            HeartbeatIntervalMs <= 0
            || MinElectionTimeoutMs <= HeartbeatIntervalMs
            || MaxElectionTimeoutMs < MinElectionTimeoutMs
        )
        {
            throw new ArgumentException(
                $"Heartbeat interval {HeartbeatIntervalMs} ms and election timeouts {MinElectionTimeoutMs}–{MaxElectionTimeoutMs} ms: each must be "
                    + $"greater than the one before, and the first greater than 0."
            );
        }

        if (
            MaxUnappliedBytes <= 0
            || CatchUpBytes < 0
            || LogFetchBytes <= 0
            || MaxAppendBytes <= 0
            || MaxInflightBytes <= 0
            || MaxInflightMessages <= 0
            || MaxPendingReads <= 0
            || ReadReplicaTimeoutMs <= 0
            || DeadMemberTimeoutMs <= 0
        )
        {
            throw new ArgumentException("Every bound must be above 0; the catch-up window may be 0.");
        }
    }
}
