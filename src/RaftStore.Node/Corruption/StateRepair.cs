using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Node.Snapshots;

namespace RaftStore.Node.Corruption;

/// <summary>Records on disk that this node is quarantined (the quarantine mark), and replaces the node's state with the leader's. Event loop only.</summary>
/// <remarks> When a repair begins, the node finishes the current batch and then stops applying entries. The leader sends a snapshot that includes at least
/// every entry that this node has applied. The node replaces its state with the snapshot, and resumes applying entries. The log, term and vote are never
/// touched, so this node keeps acknowledging and voting. The snapshot request does not use <see cref="PeerRpc"/>, because the response has many chunks. The
/// request is repeated if the leader changes or no chunk arrives for a while. The quarantine mark is removed last, once the leader's snapshot is durable and
/// loaded. After a crash at any point, the node is either still quarantined or fully repaired.
/// </remarks>
internal sealed class StateRepair : LoopComponent
{
    /// <summary>If no snapshot chunk arrives for this long, the snapshot is requested again. The snapshot request may have been lost, or the leader may have
    /// had no disk space for a snapshot.</summary>
    private const long RequestRetryMs = 5000;

    /// <summary>If no snapshot chunk arrives for this long, the node resumes applying entries and restarts the repair with a newer snapshot.</summary>
    private const long RestartMs = 30_000;

    /// <summary>How long to wait before writing the quarantine mark again if the disk was full.</summary>
    private const long MarkRetryMs = 1000;

    private readonly LoopContext _context;
    private readonly CorruptionChecker _checker;
    private readonly SnapshotScheduler _scheduler;
    private readonly SnapshotInstaller _installer;
    private readonly SnapshotWorker _worker;
    private RepairStatus _status;
    private bool _isRequested;
    private bool _isMarked;
    private bool _isMarking;
    private long _markNotBeforeMs;
    private long _minIndex;
    private (NodeId Leader, long Term) _requestedFrom;
    private long _lastActivityMs;
    private long _retryAtMs;

    /// <summary>Resumes the quarantine if the node was quarantined before it restarted.</summary>
    public StateRepair(
        LoopContext context,
        CorruptionChecker checker,
        (SnapshotScheduler Scheduler, SnapshotInstaller Installer) snapshots,
        SnapshotWorker worker,
        QuarantineInfo? mark)
    {
        _context = context;
        _checker = checker;
        (_scheduler, _installer) = snapshots;
        _worker = worker;
        if (mark is not null)
        {
            _isMarked = true;
            context.Divergence = new DivergenceReport(mark.Index, mark.OwnHash, mark.OtherHash, mark.HasMajority);
            context.Core.ForbidLeading();
        }
    }

    public RepairStatus Status => _status;

    private bool IsFetching => _status.Stage is RepairStage.Waiting or RepairStage.Receiving;

    public override long DueMs => _context.Divergence is null ? Never : NextTick;

    /// <summary>Starts a repair at an operator's request, unless a repair is already in progress.</summary>
    /// <param name="trusts">True to accept this node's state as it is, instead of copying the leader's.</param>
    /// <returns><see cref="AdminResult.Repairing"/>, or the reason why the repair cannot start. If no leader is known, the result is
    /// <see cref="AdminResult.TimedOut"/>.</returns>
    public AdminResult Begin(bool trusts)
    {
        if (_context.Divergence is not { } report)
        {
            return AdminResult.NotQuarantined;
        }

        if (trusts && report.HasMajority)
        {
            return AdminResult.MajorityDiffers;
        }

        if (_status.Stage == RepairStage.Lifting || (_isRequested && !trusts))
        {
            return AdminResult.Repairing;
        }

        if (trusts)
        {
            Lift();
            return AdminResult.Repairing;
        }

        if (!_context.Core.IsInContactWithLeader)
        {
            return AdminResult.TimedOut;
        }

        _isRequested = true;
        if (_status.Stage == RepairStage.None && _context.Loading is null)
        {
            Fetch();
        }

        return AdminResult.Repairing;
    }

    public override void Register(InputRouter inputs)
    {
        inputs.Add<InstallSnapshot>(Handle);
        inputs.Add<ReceiveProgressEvent>(Handle);
        inputs.Add<SnapshotReceivedEvent>(Handle);
        inputs.Add<SnapshotLoadedEvent>(Handle);
        inputs.Add<QuarantineMarkedEvent>(Handle);
        inputs.Add<QuarantineUnmarkedEvent>(Handle);
    }

    /// <summary>Writes the quarantine mark and requests the leader's snapshot, and retries both if necessary.</summary>
    public override void Tick()
    {
        if (_context.Divergence is not { } report)
        {
            return;
        }

        if (!_isMarked && !_isMarking && _context.NowMs >= _markNotBeforeMs)
        {
            _isMarking = true;
            _worker.Enqueue(new MarkQuarantineJob(new QuarantineInfo(report.Index, report.OwnHash, report.OtherHash, report.HasMajority)));
        }

        if (_status.Stage == RepairStage.None)
        {
            if (_context.Loading is not null)
            {
                return;
            }

            // When a snapshot is due, start a repair instead of taking the snapshot. The log must be truncated eventually, but a snapshot of the local state
            // would preserve and spread the corruption.
            if (_isRequested || (_scheduler.IsDue && _context.Core.IsInContactWithLeader))
            {
                Fetch();
            }

            return;
        }

        if (!IsFetching)
        {
            return;
        }

        if (_context.NowMs - _lastActivityMs >= RestartMs)
        {
            // The transfer has stalled. Resume applying entries now; the next tick starts the repair again.
            _context.Core.IsApplyPaused = false;
            _status = default;
        }
        else if (_requestedFrom != (_context.Core.Leader, _context.Core.Term) || _context.NowMs >= _retryAtMs)
        {
            RequestState();
        }
    }

    private void Handle(InstallSnapshot chunk)
    {
        if (!IsForRepair(chunk))
        {
            _context.Core.Step(chunk);
        }
    }

    /// <summary>True if a chunk belongs to the repair. Chunks of a repair snapshot must bypass the Raft core, because the core already has the entries that the
    /// snapshot covers.</summary>
    private bool IsForRepair(InstallSnapshot chunk)
    {
        RaftNode core = _context.Core;
        long index = chunk.Snapshot.LastIncluded.Index;
        if (_status.Stage == RepairStage.Loading && _status.Index == index)
        {
            // The chunk is a duplicate: its snapshot is already being installed.
            return true;
        }

        if (!IsFetching || chunk.Term != core.Term || chunk.From != core.Leader || index < _minIndex)
        {
            return false;
        }

        if (_status.Index != index)
        {
            _status = new RepairStatus(RepairStage.Receiving, index, 0, chunk.Snapshot.LengthBytes);
        }

        _lastActivityMs = _context.NowMs;
        _retryAtMs = _context.NowMs + RequestRetryMs;
        if (index > core.CommitIndex)
        {
            return false;
        }

        _worker.Enqueue(new StoreChunkJob(chunk, Replaces: true));
        return true;
    }

    private void Handle(ReceiveProgressEvent progress)
    {
        if (IsFetching && _status.Index == progress.LastIncluded.Index)
        {
            _status = _status with { Stage = RepairStage.Receiving, ReceivedBytes = progress.NextOffsetBytes };
        }
    }

    /// <summary>Handles a complete, checked and durable snapshot. All committed entries are applied by now, unless applying is paused.</summary>
    private void Handle(SnapshotReceivedEvent received)
    {
        long index = received.Metadata.LastIncluded.Index;
        if (!IsFetching || index < _minIndex)
        {
            // The repair is not waiting for this snapshot, so handle it as a regular snapshot.
            _installer.Handle(received);
            return;
        }

        _installer.Replace(received);
        _status = new RepairStatus(RepairStage.Loading, index, received.Metadata.LengthBytes, received.Metadata.LengthBytes);
    }

    private void Handle(SnapshotLoadedEvent _)
    {
        if (_status.Stage != RepairStage.Loading)
        {
            return;
        }

        _context.Core.IsApplyPaused = false;
        _status = _status with { Stage = RepairStage.None };
        if (_isRequested)
        {
            Lift();
        }
    }

    /// <summary>Handles the result of writing the quarantine mark. Writing the mark fails if the disk is full.</summary>
    private void Handle(QuarantineMarkedEvent marked)
    {
        _isMarking = false;
        _isMarked = marked.IsDurable;
        _markNotBeforeMs = _context.NowMs + MarkRetryMs;
    }

    /// <summary>Ends the quarantine once the quarantine mark has been removed from disk.</summary>
    private void Handle(QuarantineUnmarkedEvent _)
    {
        _isMarked = false;
        _isRequested = false;
        _status = _status with { Stage = RepairStage.None };
        _context.Divergence = null;
        _context.StateChanged();
        _checker.Forget();
    }

    private void Fetch()
    {
        _minIndex = _installer.MinIndex;
        _context.Core.IsApplyPaused = true;
        _status = new RepairStatus(RepairStage.Waiting, 0, 0, 0);
        _lastActivityMs = _context.NowMs;
        RequestState();
    }

    private void RequestState()
    {
        RaftNode core = _context.Core;
        _requestedFrom = (core.Leader, core.Term);
        _retryAtMs = _context.NowMs + RequestRetryMs;
        if (!core.Leader.IsNone)
        {
            _context.Outbox.Send(new RepairSnapshotRequest(_context.Self, core.Leader, core.Term, _minIndex));
        }
    }

    private void Lift()
    {
        _context.Core.IsApplyPaused = false;
        _isRequested = true;
        _status = _status with { Stage = RepairStage.Lifting };
        _worker.Enqueue(new UnmarkQuarantineJob());
    }
}
