using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Writes;

/// <summary>
/// The write path: proposes writes if this node leads, and otherwise forwards them to the leader. Without a leader,
/// writes wait until their deadline or until the <see cref="LeaderlessTimer"/> expires. A write is retried only if it
/// was certainly not applied. Event loop only.
/// </summary>
/// <remarks>
/// A write first waits in this class. On the leader, <see cref="WriteAdmission"/> admits it, and
/// <see cref="ProposedWrites"/> tracks it until it is applied. On a follower, <see cref="Forwarder"/> sends and tracks
/// it. The leader receives such writes through <see cref="ForwardHandler"/>, and answers through
/// <see cref="ForwardResponder"/>. Every write ends in <c>Finish</c>.
/// </remarks>
internal sealed class WritePath : LoopComponent
{
    private readonly LoopContext _context;
    private readonly WriteAdmission _admission;
    private readonly LeaderlessTimer _leaderless;
    private readonly ForwardResponder _responder;
    private readonly ForwardHandler _forwardHandler;
    private readonly Forwarder _forwarder;
    private readonly ProposedWrites _proposed;
    private readonly CommitTimer? _commitTimer;
    private readonly WriteTracer _tracer;

    // Writes not proposed or forwarded yet: from callers here and, if this node leads, from other members.
    private readonly WaiterList<WriteWaiter> _waiting = new();

    // How many of the waiting writes come from other members.
    private int _waitingForwarded;

    // The admitted writes that are about to be proposed. The two arrays hold their commands and origins, in the same
    // order.
    private readonly List<WriteWaiter> _candidates = [];
    private ReadOnlyMemory<byte>[] _payloads = new ReadOnlyMemory<byte>[64];
    private EntryOrigin[] _origins = new EntryOrigin[64];

    // The term of the last applied entry.
    private long _appliedTerm;

    public WritePath(
        LoopContext context,
        LogState log,
        LeaderlessTimer leaderless,
        WaiterPool<WriteWaiter> pool,
        Func<long> microseconds
    )
    {
        _context = context;
        _admission = new WriteAdmission(context, log);
        _leaderless = leaderless;
        _responder = new ForwardResponder(context);
        _forwardHandler = new ForwardHandler(context, pool, _responder, AddForwarded);
        _tracer = new WriteTracer(context);
        _forwarder = new Forwarder(context, leaderless, _waiting, Finish);
        _commitTimer = context.Options.Observer is { } observer
            ? new CommitTimer(context.Core, observer, microseconds)
            : null;
        _proposed = new ProposedWrites(context, Retry, Finish);
    }

    /// <summary>Unfinished writes, whether waiting, in the log, or forwarded to the leader.</summary>
    public int Count => _waiting.Count + _proposed.Count + _forwarder.Count;

    /// <summary>The number of senders whose forwarded writes are remembered for deduplication.</summary>
    public int RememberedSenders => _forwardHandler.RememberedSenders;

    public override long DueMs => Count > 0 ? NextTick : Never;

    public override void Register(InputRouter inputs)
    {
        inputs.Add<WriteWaiter>(Handle);
        inputs.Add<ForwardedWritesInput>(Handle);
        inputs.Add<ForwardStatusRequest>(_forwardHandler.Handle);
        inputs.Add<ForwardResponse>(_forwarder.Handle);
        inputs.Add<PeerConnectionChange>(_forwarder.Handle);
    }

    private void Handle(WriteWaiter write)
    {
        write.Trace?.Enter(RequestTrace.Queue);
        if (write.DeadlineMs <= _context.NowMs)
        {
            Finish(write, WriteCertainty.NotApplied, RefusalReason.TimedOut);
            return;
        }

        RefusalReason refusal = _context.StateRefusal;
        if (refusal != RefusalReason.None)
        {
            Finish(write, WriteCertainty.NotApplied, refusal);
            return;
        }

        if (_leaderless.HasExpired && !write.WaitsForLeader)
        {
            Finish(write, WriteCertainty.NotApplied, RefusalReason.NoLeader);
            return;
        }

        write.Stage = WriteStage.Waiting;
        AddWaiting(write);
    }

    private void Handle(ForwardedWritesInput input)
    {
        if (_context.IsLeader)
        {
            _forwardHandler.Lead(_context.Core.Term);
        }

        _forwardHandler.Handle(input);
    }

    /// <summary>Proposes or forwards all waiting writes at once.</summary>
    public override void Submit()
    {
        _commitTimer?.ReportCommitted();
        _tracer.Advance();
        if (_context.IsLeader)
        {
            _forwardHandler.Lead(_context.Core.Term);
            Propose();
            return;
        }

        RefuseForwarded();
        _forwarder.Submit();
    }

    /// <summary>Handles a write that timed out; the timer wheel has already removed the write.</summary>
    public void Expired(WriteWaiter write)
    {
        if (write.Stage == WriteStage.Applied)
        {
            // The write's outcome is known, and the caller is about to get it.
            return;
        }

        _context.Counters.TimedOutWrites++;
        switch (write.Stage)
        {
            case WriteStage.Waiting:
                RemoveWaiting(write);
                Finish(write, WriteCertainty.NotApplied, RefusalReason.NoLeader);
                break;
            case WriteStage.Proposed:
                _proposed.Expired(write);
                break;
            case WriteStage.Forwarded or WriteStage.Committed:
                _forwarder.Remove(write);
                Finish(write, WriteCertainty.Unknown, RefusalReason.TimedOut);
                break;
            default:
                throw new NotSupportedException($"Unknown stage {write.Stage}.");
        }
    }

    public override void Tick()
    {
        _forwarder.Tick();
        foreach (WriteWaiter write in _leaderless.ToRefuse(_waiting))
        {
            Refuse(write, RefusalReason.NoLeader);
        }
    }

    /// <summary>Passes an entry's result to the write that waits for it. Call this for every entry, in order.</summary>
    public void EntryApplied(in Entry entry, in KvResult result)
    {
        if (entry.Id.Term > _appliedTerm)
        {
            // Terms never decrease within a log. Once an entry of a new term is applied, the pending writes of earlier
            // terms can no longer commit.
            _appliedTerm = entry.Id.Term;
            _proposed.TermBegan(_appliedTerm);
            _forwarder.TermBegan(_appliedTerm);
        }

        _proposed.EntryApplied(entry.Id, result);
        if (entry.Origin.Node == _context.Self)
        {
            _forwarder.EntryApplied(entry, result);
        }
    }

    /// <inheritdoc cref="ProposedWrites.StatePublished"/>
    public void StatePublished() => _proposed.StatePublished();

    /// <summary>
    /// Handles an installed snapshot that covers the log up to <paramref name="index"/>. This node skips the covered
    /// entries instead of applying them.
    /// </summary>
    public void SnapshotInstalled(long index)
    {
        _proposed.SnapshotInstalled(index);
        _forwarder.SnapshotInstalled();
    }

    public override void Applied() => _forwarder.FinishApplied();

    /// <summary>Sends other members the responses from this iteration.</summary>
    public override void EndIteration() => _responder.Flush();

    public override void Stop()
    {
        _proposed.Stop();
        while (_waiting.First is WriteWaiter write)
        {
            Refuse(write, RefusalReason.ShuttingDown);
        }

        _forwarder.Stop();
        _responder.Flush();
    }

    private void Propose()
    {
        AdmitWaiting();
        if (_candidates.Count == 0)
        {
            return;
        }

        if (_payloads.Length < _candidates.Count)
        {
            _payloads = new ReadOnlyMemory<byte>[Math.Max(_candidates.Count, _payloads.Length * 2)];
            _origins = new EntryOrigin[_payloads.Length];
        }

        for (int i = 0; i < _candidates.Count; i++)
        {
            WriteWaiter write = _candidates[i];
            _payloads[i] = write.Command;
            _origins[i] = write.RecordsOrigin ? new EntryOrigin(write.Origin, write.OriginId) : default;
        }

        for (int first = 0; first < _candidates.Count; )
        {
            int count = CountForOneProposal(first);
            ProposeResult result = _context.Core.Propose(_payloads.AsSpan(first, count), _origins.AsSpan(first, count));
            if (result.Status == ProposeStatus.Appended)
            {
                _commitTimer?.Proposed(new EntryId(result.FirstIndex + count - 1, result.Term));
            }

            for (int index = 0; index < count; index++)
            {
                HandleProposeResult(_candidates[first + index], result, index);
            }

            first += count;
        }

        Array.Clear(_payloads, 0, _candidates.Count);
        _candidates.Clear();
    }

    // The store publishes writes and reclaims memory only at the end of a batch. So start a new batch after a command
    // that may be slow to apply, and before one that would make the batch too long once its values are decoded.
    private int CountForOneProposal(int first)
    {
        int last = first;
        long bytes = _candidates[first].UncompressedBytes;
        while (last < _candidates.Count - 1 && !KvCommand.MayBeExpensive(_payloads[last].Span))
        {
            bytes += _candidates[last + 1].UncompressedBytes;
            if (bytes > EntryBatch.SealBytes)
            {
                break;
            }

            last++;
        }

        return last - first + 1;
    }

    /// <summary>
    /// Dequeues the admitted writes, in order of arrival. Writes that must wait for the disk stay queued.
    /// </summary>
    private void AdmitWaiting()
    {
        _admission.Begin();
        while (_waiting.First is WriteWaiter write && _admission.TryAdmit(write) is RefusalReason reason)
        {
            if (reason == RefusalReason.None)
            {
                RemoveWaiting(write);
                _candidates.Add(write);
            }
            else
            {
                Refuse(write, reason);
            }
        }
    }

    /// <summary>
    /// Refuses writes from other members, because this node does not lead and a write is never forwarded twice.
    /// </summary>
    private void RefuseForwarded()
    {
        for (WriteWaiter? write = _waiting.First; write is not null && _waitingForwarded > 0; )
        {
            WriteWaiter? next = WaiterList<WriteWaiter>.After(write);
            if (!write.IsLocal)
            {
                Refuse(write, RefusalReason.NoLeader);
            }

            write = next;
        }
    }

    private void AddForwarded(WriteWaiter write)
    {
        write.Trace?.Enter(RequestTrace.Queue);
        AddWaiting(write);
        _waitingForwarded++;
    }

    private void AddWaiting(WriteWaiter write)
    {
        _context.Deadlines.Add(write);
        _waiting.Add(write);
    }

    private void Refuse(WriteWaiter write, RefusalReason reason)
    {
        RemoveWaiting(write);
        Finish(write, WriteCertainty.NotApplied, reason);
    }

    private void RemoveWaiting(WriteWaiter write)
    {
        _waiting.Remove(write);
        _waitingForwarded -= write.IsLocal ? 0 : 1;
    }

    private void HandleProposeResult(WriteWaiter write, ProposeResult result, int index)
    {
        switch (result.Status)
        {
            case ProposeStatus.Appended:
                _context.Counters.Proposals++;
                _context.Counters.ForwardedWritesServed += write.IsLocal ? 0 : 1;
                _context.ReleaseBytes(write);
                write.Term = result.Term;
                _admission.Proposed(write, result.FirstIndex + index);
                _proposed.Add(result.FirstIndex + index, write);
                if (write.Trace is { } trace)
                {
                    _tracer.Proposed(trace, new EntryId(result.FirstIndex + index, result.Term));
                }

                break;
            case ProposeStatus.Overloaded:
                Finish(write, WriteCertainty.NotApplied, RefusalReason.Overloaded);
                break;
            case ProposeStatus.NotLeader when write.IsLocal:
                Retry(write);
                break;
            case ProposeStatus.NotLeader:
                Finish(write, WriteCertainty.NotApplied, RefusalReason.NoLeader);
                break;
            default:
                throw new NotSupportedException($"Unknown status {result.Status}.");
        }
    }

    private void Retry(WriteWaiter write)
    {
        write.Trace?.Enter(RequestTrace.Queue);
        write.Stage = WriteStage.Waiting;
        _waiting.Add(write);
    }

    private void Finish(WriteWaiter write, WriteCertainty certainty, RefusalReason reason) =>
        Finish(write, new ProposalOutcome(certainty, reason, default));

    /// <summary>Completes a write that has already been removed from all waiter lists.</summary>
    private void Finish(WriteWaiter write, ProposalOutcome outcome)
    {
        if (outcome.Reason is RefusalReason.Overloaded or RefusalReason.DiskFull or RefusalReason.LowOnMemory)
        {
            _context.Counters.RefusedWrites++;
        }

        // A large value may be refused while other puts still work, so it raises no alarm.
        bool isDiskFull = outcome.Reason == RefusalReason.DiskFull && write.Command.Length <= EntryBatch.SealBytes;
        if (isDiskFull)
        {
            _context.DiskRefusalMs = _context.NowMs;
        }

        write.Trace?.End(outcome.Reason);
        _context.Deadlines.Remove(write);
        _context.ReleaseBytes(write);
        _context.ReleaseWaiter();
        if (write.IsLocal)
        {
            _context.Counters.FailedWrites += outcome.Certainty == WriteCertainty.Applied ? 0 : 1;
            _context.Completions.Add(write, outcome);
            return;
        }

        // Report the outcome to the member that forwarded the write.
        _responder.Add(write.Origin, write.OriginId, ForwardHandler.OutcomeOf(outcome), outcome.Result);
        write.Reset();
    }
}
