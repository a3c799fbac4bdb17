using System.Diagnostics;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Loop;

/// <summary>The state that all loop components share. Event loop only.</summary>
internal sealed class LoopContext
{
    private readonly List<Action> _responses = [];
    private int _releasedWaiters;
    private long _releasedBytes;

    public required NodeOptions Options { get; init; }

    public required RaftNode Core { get; init; }

    public required InputQueue Inputs { get; init; }

    public required Outbox Outbox { get; init; }

    public required TimerWheel Deadlines { get; init; }

    public required RequestIdGenerator Ids { get; init; }

    public required NodeCounters Counters { get; init; }

    /// <summary>The progress of every snapshot that this leader is sending.</summary>
    public Dictionary<NodeId, SnapshotTransfer> SnapshotTransfers { get; } = [];

    /// <inheritdoc cref="ReplicaStatus.SmallMembers"/>
    public ImmutableArray<SmallMember> SmallMembers { get; set; } = [];

    public CompletionBatch Completions { get; } = new();

    /// <summary>
    /// Why this node is quarantined; null unless its state is known to be wrong. A quarantined node serves no data and
    /// does not lead.
    /// </summary>
    public QuarantineInfo? Divergence { get; set; }

    /// <summary>The snapshot that is being loaded; null if no load is in progress.</summary>
    public SnapshotLoadStatus? Loading { get; set; }

    /// <inheritdoc cref="ReplicaStatus.LostFiles"/>
    public LostFiles? LostFiles { get; set; }

    /// <inheritdoc cref="ReplicaStatus.RepairedFiles"/>
    public LostFiles? RepairedFiles { get; set; }

    /// <summary>True if the state in memory is complete and not known to be wrong.</summary>
    public bool HasGoodState => Loading is null && Divergence is null;

    /// <summary>
    /// Why reads of this node's state are refused; <see cref="RefusalReason.None"/> if reads are allowed.
    /// </summary>
    public RefusalReason StateRefusal =>
        this switch
        {
            { Loading: not null } => RefusalReason.Loading,
            { Divergence: not null } => RefusalReason.Diverged,
            { LostFiles: not null } => RefusalReason.FilesLost,
            _ => RefusalReason.None,
        };

    /// <summary>The last damaged snapshot from another node; null if there was none.</summary>
    public RefusedSnapshot? RefusedSnapshot { get; set; }

    /// <summary>The last damaged snapshot on this node's disk; null if there was none.</summary>
    public DamagedSnapshot? DamagedSnapshot { get; set; }

    /// <summary>Where this node's log was last found damaged on disk; null if no damage was found.</summary>
    public DamagedLog? DamagedLog { get; set; }

    /// <summary>
    /// The rules version of the applied state. A rules version takes effect only if every member supports it.
    /// </summary>
    public RulesVersion Rules { get; set; }

    /// <summary>
    /// True while the process is low on memory. A leader that is low on memory refuses commands that need more memory.
    /// </summary>
    public bool IsLowOnMemory { get; set; }

    /// <summary>
    /// The least index of a snapshot that this quarantined node needs from the leader; 0 if it needs none.
    /// </summary>
    public long NeededSnapshotIndex { get; set; }

    /// <summary>
    /// The largest state for which this node's disk has ample space, in bytes; 0 if no compaction would help. Unlimited
    /// until measured.
    /// </summary>
    public long DiskQuotaBytes { get; set; } = KvLimits.None;

    /// <summary>
    /// The last revision up to which this node, as the leader, compacted history for lack of disk space; 0 if it never
    /// has.
    /// </summary>
    public long DiskCompactedRevision { get; set; }

    /// <summary>When a small write through this node was last refused for lack of disk space.</summary>
    public long DiskRefusalMs { get; set; } = long.MinValue;

    public NodeId Self => Options.Raft.Id;

    /// <summary>The time of this iteration, in monotonic milliseconds.</summary>
    public long NowMs { get; set; }

    public bool IsLeader => Core.Role == RaftRole.Leader;

    /// <summary>True while an entry waits for its commit. Snapshots are then throttled.</summary>
    public bool AreWritesWaiting => Core.CommitIndex < Core.LastEntry.Index;

    /// <summary>True if this node's spans have a listener.</summary>
    public bool IsTracing => Options.Observer?.Tracing?.HasListeners() == true;

    /// <summary>
    /// Continues the trace of another member's request. Returns null if tracing is disabled on this node.
    /// </summary>
    public RequestTrace? ContinueTrace(ActivityContext parent) =>
        IsTracing ? new RequestTrace(Options.Observer!.Tracing!, parent, Core.Configuration.Find(Self)?.Name) : null;

    /// <summary>
    /// Tells the Raft core whether this node may lead. It must not while its state is corrupt or is being loaded, or
    /// its files are lost.
    /// </summary>
    public void StateChanged()
    {
        if (StateRefusal == RefusalReason.None)
        {
            Core.AllowLeading();
        }
        else
        {
            // If the state in memory is good, lost files are the only possible reason for the refusal.
            Core.ForbidLeading(HasGoodState ? StepDownReason.FilesLost : StepDownReason.StateCorrupt);
        }
    }

    /// <summary>
    /// Counts a caller that has stopped waiting. The caller's slot in the input queue is freed at the end of the
    /// iteration.
    /// </summary>
    public void ReleaseWaiter() => _releasedWaiters++;

    /// <summary>
    /// Releases a write's bytes. The bytes count against the input queue's limit until the end of the iteration.
    /// </summary>
    public void ReleaseBytes(WriteWaiter write)
    {
        _releasedBytes += write.HeldBytes;
        write.HeldBytes = 0;
    }

    public void ReleaseBytes(long bytes) => _releasedBytes += bytes;

    /// <summary>
    /// Completes a request at the end of the iteration, after the status is published. This method allocates, so use it
    /// only for rare requests.
    /// </summary>
    public void Respond<T>(TaskCompletionSource<T> caller, T response) =>
        _responses.Add(() => caller.TrySetResult(response));

    /// <summary>Releases input queue capacity and resumes the callers whose requests have completed.</summary>
    public void EndIteration()
    {
        Outbox.EndIteration();
        if (_releasedWaiters > 0 || _releasedBytes > 0)
        {
            Inputs.Release(_releasedWaiters, _releasedBytes);
            _releasedWaiters = 0;
            _releasedBytes = 0;
        }

        if (_responses.Count > 0)
        {
            _responses.ForEach(response => response());
            _responses.Clear();
        }

        Completions.Dispatch();
    }
}
