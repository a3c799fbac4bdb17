using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;

namespace RaftStore.Raft;

/// <summary>A node's settings, fixed at its start.</summary>
public sealed class RaftOptions
{
    /// <summary>The default of <see cref="CatchUpBytes"/>.</summary>
    public const long CatchUpBytesDefault = 64L << 20;

    /// <summary>This node's id.</summary>
    public required NodeId Id { get; init; }

    /// <summary>Seeds the random election timeouts. Two nodes with the same seed would keep timing out together.</summary>
    public required ulong Seed { get; init; }

    /// <summary>The shortest time without a leader before a follower campaigns, in milliseconds. A leader also steps down after this long without
    /// contact with a quorum, and a follower refuses pre-votes for this long after it heard its leader.</summary>
    public int LowerElectionTimeoutMs { get; init; } = 1000;

    /// <summary>The longest election timeout, in milliseconds.</summary>
    public int UpperElectionTimeoutMs { get; init; } = 2000;

    /// <summary>Time between two heartbeats, in milliseconds.</summary>
    public int HeartbeatIntervalMs { get; init; } = 100;

    /// <summary>Proposals are refused once this many bytes of entries wait to be applied.</summary>
    public long MaxUnappliedBytes { get; init; } = 64L << 20;

    /// <summary>Bytes of applied entries kept in memory for followers that are behind. Older entries are read from the log on disk.</summary>
    public long CatchUpBytes { get; init; } = CatchUpBytesDefault;

    /// <summary>Bytes read from the log on disk at a time for a follower: a few milliseconds to read, and to send on a fast network.</summary>
    public int BacklogBytes { get; init; } = 2 << 20;

    /// <summary>Maximum bytes of one AppendEntries message; a larger batch travels alone.</summary>
    public int MaxAppendBytes { get; init; } = 256 << 10;

    /// <summary>Maximum unanswered bytes of entries in flight to one follower.</summary>
    public long MaxInflightBytes { get; init; } = 8L << 20;

    /// <summary>Maximum AppendEntries messages to one follower that may not have arrived yet.</summary>
    public int MaxInflightMessages { get; init; } = 64;

    /// <summary>Maximum number of reads waiting for confirmation in the core; one such read may stand for any number of callers.</summary>
    public int MaxPendingReads { get; init; } = 4096;

    internal void Validate()
    {
        if (Id.IsNone)
        {
            throw new ArgumentException("A node needs an id above 0.");
        }

        if (HeartbeatIntervalMs <= 0 || LowerElectionTimeoutMs <= HeartbeatIntervalMs || UpperElectionTimeoutMs < LowerElectionTimeoutMs)
        {
            throw new ArgumentException(
                $"Heartbeat interval {HeartbeatIntervalMs} ms and election timeouts {LowerElectionTimeoutMs}–{UpperElectionTimeoutMs} ms: each must be "
                    + $"greater than the one before, and the first greater than 0.");
        }

        if (MaxUnappliedBytes <= 0 || CatchUpBytes < 0 || BacklogBytes <= 0 || MaxAppendBytes <= 0 || MaxInflightBytes <= 0 || MaxInflightMessages <= 0
            || MaxPendingReads <= 0)
        {
            throw new ArgumentException("Every bound must be above 0; the catch-up window may be 0.");
        }
    }
}

/// <summary>The state a node starts from, as read from its disk.</summary>
public sealed class RaftInitialState
{
    /// <summary>The members as of <see cref="Base"/>: from the snapshot, from the founding, or as told to a node when it joined. Configurations in
    /// <see cref="Batches"/> replace them.</summary>
    public required Configuration Configuration { get; init; }

    /// <summary>Term and vote.</summary>
    public HardState HardState { get; init; }

    /// <summary>The entry before the first of <see cref="Batches"/>, which is applied: the snapshot's last entry, or a later one.</summary>
    public EntryId Base { get; init; }

    /// <summary>Cluster time at <see cref="Base"/>, in milliseconds.</summary>
    public long BaseClusterTimeMs { get; init; }

    /// <summary>The durable entries after <see cref="Base"/>, contiguous.</summary>
    public IReadOnlyList<EntryBatch> Batches { get; init; } = [];

    /// <summary>The last entry that the state machine already holds: <see cref="Base"/>, or the end of a batch that is known to be committed.</summary>
    public EntryId Applied
    {
        get => field.Index > Base.Index ? field : Base;
        init;
    }

    /// <summary>An index known to be committed; limited to the end of the log.</summary>
    public long CommitIndex { get; init; }

    /// <summary>The monotonic time at the start, in milliseconds, on the same clock as <see cref="RaftNode.Tick"/>.</summary>
    public long NowMs { get; init; }
}
