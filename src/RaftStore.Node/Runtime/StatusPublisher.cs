using RaftStore.Node.Loop;
using RaftStore.Node.Snapshots;

namespace RaftStore.Node.Runtime;

/// <summary>
/// Publishes the node's status as one immutable record. After each iteration of the event loop, a new record is
/// published if the status has changed. Only the event loop writes the status; any thread may read it.
/// </summary>
internal sealed class StatusPublisher
{
    /// <summary>
    /// How long the disk alarm stays after a refused write. A follower learns only from refusals that the other voters'
    /// disks are full.
    /// </summary>
    private const int DiskAlarmMs = 5000;

    /// <summary>How often a leader looks for silent members. It never wakes up for that.</summary>
    private const int ContactCheckMs = 250;

    private readonly LoopContext _context;
    private readonly LogState _log;
    private readonly SnapshotScheduler _snapshots;
    private volatile ReplicaStatus _status;

    // What UpdateCounters saw last.
    private NodeId _leader;
    private long _leaderTerm;
    private long _leaderSinceMs;
    private RaftRole _role;
    private TransferAttempt? _lastTransfer;
    private ImmutableDictionary<StepDownReason, long> _transfers = ImmutableDictionary<StepDownReason, long>.Empty;

    private long _contactCheckedMs;
    private ImmutableArray<NodeId> _silentMembers = [];

    // The members that were silent for half the timeout. A leader steps down before it could find them silent for all
    // of it.
    private ImmutableArray<NodeId> _lateMembers = [];

    public StatusPublisher(LoopContext context, LogState log, SnapshotScheduler snapshots)
    {
        _context = context;
        _log = log;
        _snapshots = snapshots;
        Changes = context.Options.Changes ?? new ChangeSignal(context.Options.Time);
        _status = BuildStatus();
    }

    public ReplicaStatus Status => _status;

    /// <summary>
    /// Signals a new status or view. Heartbeats and the progress of replication are not signalled, so an idle node
    /// wakes nobody.
    /// </summary>
    public ChangeSignal Changes { get; }

    /// <summary>Publishes the node's status if it has changed.</summary>
    public void Publish()
    {
        UpdateCounters();
        FindSilentMembers();
        ReplicaStatus old = _status;
        RaftNode core = _context.Core;
        long freshAsOfMs = FreshAsOfMs();

        // A change of progress publishes a new status. A change of state also wakes the waiters.
        bool hasSameProgress =
            old.CommitIndex == core.CommitIndex
            && old.DurableIndex == core.DurableIndex
            && old.FirstIndex == core.FirstIndex
            && old.FreshAsOfMs == freshAsOfMs
            && old.QuorumRoundTripMs == core.QuorumRoundTripMs
            && old.SilenceTimeoutMs == core.SilenceTimeoutMs
            && old.SyncLatency == _log.SyncLatencyWindow.Summarize(_context.NowMs);
        bool hasSameState =
            old.AppliedIndex == core.AppliedIndex
            && old.Term == core.Term
            && old.Role == core.Role
            && old.Leader == VisibleLeader()
            && old.SnapshotIndex == _snapshots.LatestIndex
            && old.HasLogSpace == _log.HasSpace
            && old.DiskShortage == _log.Shortage
            && (old.FreshAsOfMs < 0) == (freshAsOfMs < 0)
            && old.IsChangingLeader == IsChangingLeader()
            && old.IsDiskStuck == core.IsDiskStuck
            && old.IsCommitStalled == core.IsCommitStalled
            && ReferenceEquals(old.LastTransfer, core.LastTransfer)
            && ReferenceEquals(old.Configuration, core.Configuration)
            && ReferenceEquals(old.AppliedConfiguration, core.AppliedConfiguration)
            && ReferenceEquals(old.Divergence, _context.Divergence)
            && ReferenceEquals(old.Loading, _context.Loading)
            && ReferenceEquals(old.RefusedSnapshot, _context.RefusedSnapshot)
            && ReferenceEquals(old.DamagedSnapshot, _context.DamagedSnapshot)
            && ReferenceEquals(old.DamagedLog, _context.DamagedLog)
            && ReferenceEquals(old.LostFiles, _context.LostFiles)
            && ReferenceEquals(old.RepairedFiles, _context.RepairedFiles)
            && old.HasDiskAlarm == HasDiskAlarm()
            && old.DiskCompactedRevision == _context.DiskCompactedRevision
            && old.HasMemory == !_context.IsLowOnMemory
            && old.SmallMembers == _context.SmallMembers
            && old.SilentMembers == _silentMembers
            && ReferenceEquals(old.LastDiscard, core.LastDiscard);
        if (!hasSameState || !hasSameProgress)
        {
            _status = BuildStatus();
            if (!ReferenceEquals(old.Configuration, core.Configuration))
            {
                // The members have changed, so the transport must connect to the new ones.
                _context.Outbox.Follow(core.Configuration);
            }
        }

        if (!hasSameState)
        {
            Changes.Notify();
        }
    }

    private ReplicaStatus BuildStatus()
    {
        RaftNode core = _context.Core;
        return new ReplicaStatus
        {
            Id = core.Id,
            Role = core.Role,
            Term = core.Term,
            Leader = VisibleLeader(),
            IsChangingLeader = IsChangingLeader(),
            CommitIndex = core.CommitIndex,
            AppliedIndex = core.AppliedIndex,
            DurableIndex = core.DurableIndex,
            FirstIndex = core.FirstIndex,
            SnapshotIndex = _snapshots.LatestIndex,
            Configuration = core.Configuration,
            AppliedConfiguration = core.AppliedConfiguration,
            FreshAsOfMs = FreshAsOfMs(),
            SyncLatency = _log.SyncLatencyWindow.Summarize(_context.NowMs),
            IsDiskStuck = core.IsDiskStuck,
            IsCommitStalled = core.IsCommitStalled,
            UnappliedBytes = core.UnappliedBytes,
            LogMemoryBytes = core.LogMemoryBytes,
            StepDownReason = core.StepDownReason,
            LastTransfer = core.LastTransfer,
            Transfers = _transfers,
            QuorumRoundTripMs = core.QuorumRoundTripMs,
            SilenceTimeoutMs = core.SilenceTimeoutMs,
            LeaderFailures = core.LeaderFailures,
            HasLogSpace = _log.HasSpace,
            DiskShortage = _log.Shortage,
            HasDiskAlarm = HasDiskAlarm(),
            DiskCompactedRevision = _context.DiskCompactedRevision,
            HasMemory = !_context.IsLowOnMemory,
            SmallMembers = _context.SmallMembers,
            SilentMembers = _silentMembers,
            LastDiscard = core.LastDiscard,
            Divergence = _context.Divergence,
            Loading = _context.Loading,
            RefusedSnapshot = _context.RefusedSnapshot,
            DamagedSnapshot = _context.DamagedSnapshot,
            DamagedLog = _context.DamagedLog,
            LostFiles = _context.LostFiles,
            RepairedFiles = _context.RepairedFiles,
        };
    }

    // Do not advertise a new leader until it has applied all entries of earlier terms. A node without its files gets no
    // more entries from its leader, so its watchers must learn that it is cut off.
    private NodeId VisibleLeader() =>
        _context.LostFiles is not null || (_context.IsLeader && !_context.Core.IsEstablishedLeader)
            ? NodeId.None
            : _context.Core.Leader;

    private bool IsChangingLeader() => _context.Core.ExpectsLeader && VisibleLeader().IsNone;

    private bool HasDiskAlarm() =>
        !_log.HasSpace || !_context.Core.HasCapacityOnMajority || _context.DiskRefusalMs > _context.NowMs - DiskAlarmMs;

    private long FreshAsOfMs()
    {
        long stalenessMs = _context.Core.StalenessMs(_context.NowMs);
        return stalenessMs >= 0 ? _context.NowMs - stalenessMs : -1;
    }

    private void FindSilentMembers()
    {
        if (!_context.IsLeader)
        {
            _silentMembers = _context.Core.StepDownReason == StepDownReason.NoQuorum ? _lateMembers : [];
        }
        else if (_context.NowMs - _contactCheckedMs >= ContactCheckMs)
        {
            _contactCheckedMs = _context.NowMs;
            int timeoutMs = _context.Options.Raft.MinElectionTimeoutMs;
            IReadOnlyList<MemberProgress> members = _context.Core.Progress;
            _lateMembers = SilentFor(members, timeoutMs / 2);
            ImmutableArray<NodeId> silent = SilentFor(members, timeoutMs);
            if (!silent.SequenceEqual(_silentMembers))
            {
                _silentMembers = silent;
            }
        }
    }

    /// <summary>
    /// A voter that has never responded is silent since the election. Such a learner may not have started yet.
    /// </summary>
    private ImmutableArray<NodeId> SilentFor(IReadOnlyList<MemberProgress> members, int durationMs) =>
        [
            .. members
                .Where(member =>
                    member.LastContactMs >= 0
                        ? member.LastContactMs > durationMs
                        : _context.NowMs - _leaderSinceMs > durationMs && _context.Core.Configuration.IsVoter(member.Id)
                )
                .Select(member => member.Id),
        ];

    private void UpdateCounters()
    {
        RaftNode core = _context.Core;
        if (core.Leader != _leader)
        {
            _leader = core.Leader;
            _context.Counters.LeaderChanges++;
        }

        if (!_leader.IsNone && core.Term != _leaderTerm)
        {
            _leaderTerm = core.Term;
            _leaderSinceMs = _context.NowMs;
            _context.Counters.LeadersSeen++;
        }

        if (core.LastTransfer is { } transfer && !ReferenceEquals(transfer, _lastTransfer))
        {
            _lastTransfer = transfer;
            _transfers = _transfers.SetItem(transfer.Reason, _transfers.GetValueOrDefault(transfer.Reason) + 1);
        }

        if (core.Role != _role)
        {
            // A campaign also counts if it began and was won between two calls.
            if (core.Role == RaftRole.Candidate || (core.Role == RaftRole.Leader && _role != RaftRole.Candidate))
            {
                _context.Counters.Campaigns++;
            }

            _role = core.Role;
        }
    }
}
