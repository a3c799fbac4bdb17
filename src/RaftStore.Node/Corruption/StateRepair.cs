using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Node.Snapshots;
using RaftStore.Raft;
using RaftStore.Raft.Core;
using RaftStore.Raft.Protocol;
using RaftStore.Raft.Roles;
using RaftStore.Storage;

namespace RaftStore.Node.Corruption;

/// <summary>Keeps the mark of a quarantine on disk, and replaces a quarantined node's state with the leader's. Pump thread.</summary>
/// <remarks>
/// Once a repair begins, nothing is applied after the current batch. The leader's snapshot of that entry or a later one can then replace the state,
/// and the entries that were held back follow. The log, term and vote are never touched, so this node keeps acknowledging and voting. The leader's
/// answer is a snapshot, sent in many messages over a long time. Therefore the request is not one of <see cref="PeerRpc"/>, which expect
/// one answer by a deadline. It is repeated if the leader changes or no chunk arrives for a while. The mark is removed last, once the leader's
/// snapshot is durable and in use. A crash at any point leaves either the mark or a repaired state.
/// </remarks>
internal sealed class StateRepair : LoopComponent
{
    /// <summary>If no chunk arrives for this long, the leader is asked again: a message may be lost, or its disk full.</summary>
    private const long AskAgainMs = 5000;

    /// <summary>If no chunk arrives for this long, the entries held back are applied, and a later snapshot is requested.</summary>
    private const long BeginAgainMs = 30_000;

    /// <summary>How long to wait before writing the mark again if the disk was full.</summary>
    private const long MarkAgainMs = 1000;

    private readonly LoopContext _context;
    private readonly CorruptionChecker _comparison;
    private readonly SnapshotScheduler _scheduler;
    private readonly SnapshotInstaller _installation;
    private readonly SnapshotWorker _worker;
    private RepairStatus _status;
    private bool _isWanted;
    private bool _isMarked;
    private bool _isMarking;
    private long _markNotBeforeMs;
    private long _leastIndex;
    private (NodeId Leader, long Term) _asked;
    private long _lastSignMs;
    private long _askAgainMs;

    /// <summary>Resumes a quarantine that an earlier run of the node left behind, if any.</summary>
    public StateRepair(
        LoopContext context,
        CorruptionChecker comparison,
        (SnapshotScheduler Scheduler, SnapshotInstaller Installation) snapshots,
        SnapshotWorker worker,
        QuarantineInfo? mark)
    {
        _context = context;
        _comparison = comparison;
        (_scheduler, _installation) = snapshots;
        _worker = worker;
        if (mark is not null)
        {
            _isMarked = true;
            context.Divergence = new DivergenceReport(mark.Index, mark.OwnHash, mark.OtherHash, mark.HasMajority);
            context.Core.ForbidLeading();
        }
    }

    /// <summary>The progress of the repair.</summary>
    public RepairStatus Status => _status;

    private bool IsFetching => _status.Stage is RepairStage.Waiting or RepairStage.Receiving;

    /// <summary>Starts a repair for an operator, unless one is under way.</summary>
    /// <param name="trusts">True to accept this node's state as it is, instead of copying the leader's.</param>
    /// <returns><see cref="AdminResult.Repairing"/>, or why not; <see cref="AdminResult.TimedOut"/> if no leader is known.</returns>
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

        if (_status.Stage == RepairStage.Lifting || (_isWanted && !trusts))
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

        _isWanted = true;
        if (_status.Stage == RepairStage.None && _context.Loading is null)
        {
            Fetch();
        }

        return AdminResult.Repairing;
    }

    public override void Listen(InputRouter inputs)
    {
        inputs.Add<InstallSnapshot>(Take);
        inputs.Add<ReceiveProgress>(Take);
        inputs.Add<SnapshotReceived>(Take);
        inputs.Add<SnapshotLoaded>(Take);
        inputs.Add<QuarantineMarked>(Take);
        inputs.Add<QuarantineUnmarked>(Take);
    }

    /// <summary>Writes the mark, asks the leader, and repeats both if necessary.</summary>
    public override void Tick()
    {
        if (_context.Divergence is not { } report)
        {
            return;
        }

        if (!_isMarked && !_isMarking && _context.NowMs >= _markNotBeforeMs)
        {
            _isMarking = true;
            _worker.Enqueue(new MarkJob(new QuarantineInfo(report.Index, report.OwnHash, report.OtherHash, report.HasMajority)));
        }

        if (_status.Stage == RepairStage.None)
        {
            if (_context.Loading is not null)
            {
                return;
            }

            // The log must not grow forever, and a snapshot of this state would spread the error.
            if (_isWanted || (_scheduler.IsDue && _context.Core.IsInContactWithLeader))
            {
                Fetch();
            }

            return;
        }

        if (!IsFetching)
        {
            return;
        }

        if (_context.NowMs - _lastSignMs >= BeginAgainMs)
        {
            // This pass applies the entries held back, and the next tick starts again.
            _context.Core.IsApplyPaused = false;
            _status = default;
        }
        else if (_asked != (_context.Core.Leader, _context.Core.Term) || _context.NowMs >= _askAgainMs)
        {
            Ask();
        }
    }

    private void Take(InstallSnapshot chunk)
    {
        if (!IsForRepair(chunk))
        {
            _context.Core.Step(chunk);
        }
    }

    /// <summary>True if a chunk belongs to the repair. The core must not see it, because it already has these entries.</summary>
    private bool IsForRepair(InstallSnapshot chunk)
    {
        RaftNode core = _context.Core;
        long index = chunk.Snapshot.LastIncluded.Index;
        if (_status.Stage == RepairStage.Loading && _status.Index == index)
        {
            // A repeated chunk of a snapshot that is already being installed.
            return true;
        }

        if (!IsFetching || chunk.Term != core.Term || chunk.From != core.Leader || index < _leastIndex)
        {
            return false;
        }

        if (_status.Index != index)
        {
            _status = new RepairStatus(RepairStage.Receiving, index, 0, chunk.Snapshot.LengthBytes);
        }

        _lastSignMs = _context.NowMs;
        _askAgainMs = _context.NowMs + AskAgainMs;
        if (index > core.CommitIndex)
        {
            return false;
        }

        _worker.Enqueue(new ReceiveJob(chunk, Replaces: true));
        return true;
    }

    /// <summary>Handles the progress of the snapshot being received.</summary>
    private void Take(ReceiveProgress progress)
    {
        if (IsFetching && _status.Index == progress.LastIncluded.Index)
        {
            _status = _status with { Stage = RepairStage.Receiving, ReceivedBytes = progress.NextOffsetBytes };
        }
    }

    /// <summary>Handles a complete, checked and durable snapshot. Everything committed and not held back is applied by now.</summary>
    private void Take(SnapshotReceived received)
    {
        long index = received.Metadata.LastIncluded.Index;
        if (!IsFetching || index < _leastIndex)
        {
            // Not the snapshot that this repair is waiting for.
            _installation.Take(received);
            return;
        }

        _installation.Replace(received);
        _status = new RepairStatus(RepairStage.Loading, index, received.Metadata.LengthBytes, received.Metadata.LengthBytes);
    }

    /// <summary>Handles a loaded snapshot, which has replaced the state.</summary>
    private void Take(SnapshotLoaded _)
    {
        if (_status.Stage != RepairStage.Loading)
        {
            return;
        }

        _context.Core.IsApplyPaused = false;
        _status = _status with { Stage = RepairStage.None };
        if (_isWanted)
        {
            Lift();
        }
    }

    /// <summary>Handles the result of writing the mark; it fails if the disk is full.</summary>
    private void Take(QuarantineMarked marked)
    {
        _isMarking = false;
        _isMarked = marked.IsDurable;
        _markNotBeforeMs = _context.NowMs + MarkAgainMs;
    }

    /// <summary>Handles the removal of the mark, which ends the quarantine.</summary>
    private void Take(QuarantineUnmarked _)
    {
        _isMarked = false;
        _isWanted = false;
        _status = _status with { Stage = RepairStage.None };
        _context.Divergence = null;
        _context.StateChanged();
        _comparison.Forget();
    }

    private void Fetch()
    {
        _leastIndex = _installation.LeastIndex;
        _context.Core.IsApplyPaused = true;
        _status = new RepairStatus(RepairStage.Waiting, 0, 0, 0);
        _lastSignMs = _context.NowMs;
        Ask();
    }

    private void Ask()
    {
        RaftNode core = _context.Core;
        _asked = (core.Leader, core.Term);
        _askAgainMs = _context.NowMs + AskAgainMs;
        if (!core.Leader.IsNone)
        {
            _context.Outbox.Send(new StateRequest(_context.Self, core.Leader, core.Term, _leastIndex));
        }
    }

    private void Lift()
    {
        _context.Core.IsApplyPaused = false;
        _isWanted = true;
        _status = _status with { Stage = RepairStage.Lifting };
        _worker.Enqueue(new UnmarkJob());
    }
}
