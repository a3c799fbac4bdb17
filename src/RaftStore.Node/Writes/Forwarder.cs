using System.Diagnostics;
using System.Runtime.InteropServices;
using RaftStore.Node.Codec;
using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Writes;

/// <summary>
/// Forwards writes to the leader, many per frame, and tracks them until the leader's response or this node's log tells
/// their outcome. A write is sent again only if it was certainly not applied. Event loop only.
/// </summary>
/// <remarks>
/// The caller gets its result once this node has applied the write too, so that a stale read on this node sees the
/// write. The leader records in each entry who forwarded it. While <see cref="WriteWaiter.RecordsOrigin"/> is true,
/// this node can therefore find the write in its own log, and does not depend on the leader's response.
/// A write moves from the waiting list to pending when it is sent, and to committed once its result is known. It goes
/// back to waiting if the receiver does not lead, or if a later term begins in the log without it.
/// </remarks>
internal sealed class Forwarder(
    LoopContext context,
    LeaderlessTimer leaderless,
    WaiterList<WriteWaiter> waiting,
    CompleteWriteCallback finish
)
{
    /// <summary>
    /// How many heartbeat intervals to wait for responses from a former leader. A former leader that is in contact with
    /// the new leader responds within one or two heartbeat intervals.
    /// </summary>
    private const int LateHeartbeats = 5;

    /// <summary>
    /// A response is overdue after this many heartbeat intervals. Most responses arrive within one heartbeat interval.
    /// </summary>
    private const int OverdueHeartbeats = 2;

    // The writes whose outcome is not known yet, by request id.
    private readonly PendingWriteTable _pending = new();

    // The writes that are committed, and wait until this node has applied them.
    private readonly WaiterList<WriteWaiter> _committed = new();

    // The commands and trace contexts of the frame that is being built.
    private readonly List<ForwardedCommand> _frame = [];
    private readonly List<(int Position, ActivityContext Parent)> _traces = [];
    private readonly RetryDelay _retryDelay = new();

    // The leader and the term at the last tick, and since when they have been the same.
    private (NodeId Leader, long Term) _followed;
    private long _followedSinceMs;
    private long _nextQueryMs;

    private long OverdueMs => (long)OverdueHeartbeats * context.Options.Raft.HeartbeatIntervalMs;

    /// <summary>
    /// The number of forwarded writes that are waiting for the leader's response, or to be applied on this node.
    /// </summary>
    public int Count => _pending.Count + _committed.Count;

    /// <summary>Forwards all waiting writes if there is a leader.</summary>
    public void Submit()
    {
        RaftNode core = context.Core;
        if (core.Leader.IsNone || core.Leader == context.Self || _retryDelay.IsOn(core, context.NowMs))
        {
            return;
        }

        while (waiting.Count > 0)
        {
            if (!SendFrame(core.Leader))
            {
                _retryDelay.Begin(core.Leader, core.Term, context.NowMs);
                return;
            }
        }
    }

    public void Handle(ForwardResponse response)
    {
        // What the leader has applied is committed. The response replaces the heartbeat that would announce it.
        context.Core.LearnCommit(response, response.AppliedIndex);
        foreach (ForwardedResult result in response.Results)
        {
            // Ignore an unknown outcome if the log can still reveal the real one.
            if (
                _pending.Find((long)result.Id) is WriteWaiter write
                && write.ForwardedTo == response.From
                && !(write.RecordsOrigin && result.Outcome == ForwardOutcome.Unknown)
            )
            {
                if (IsOverdue(write))
                {
                    // Ask for the remaining overdue responses at once. One query holds a limited number of ids, so the
                    // last query may not have listed them all.
                    _nextQueryMs = context.NowMs;
                }

                _pending.Remove(write);
                HandleResult(write, result, response.AppliedIndex);
            }
        }

        FinishApplied();
    }

    /// <summary>
    /// Takes a write's result from this node's own state machine, unless the leader's response came first.
    /// </summary>
    public void EntryApplied(in Entry entry, in KvResult result)
    {
        if (_pending.Find(unchecked((long)entry.Origin.Id)) is not WriteWaiter write || write.Term != entry.Id.Term)
        {
            return;
        }

        // The entry has now passed, so the log has nothing more to tell, and a new term must not retry the write.
        write.RecordsOrigin = false;
        if (context.Divergence is null)
        {
            // Use the local result only if this node is not quarantined. A quarantined node may compute a wrong result,
            // so it waits for the leader's response.
            _pending.Remove(write);
            Commit(write, result.LimitTo(KvResult.MaxBytes), entry.Id.Index);
        }
    }

    /// <summary>
    /// Called when the first entry of <paramref name="term"/> is applied. Retries writes of earlier terms that did not
    /// commit.
    /// </summary>
    public void TermBegan(long term)
    {
        foreach (WriteWaiter write in RemovePending(write => write.RecordsOrigin && write.Term < term))
        {
            context.Counters.ForwardedWritesRetried++;
            Retry(write);
        }
    }

    /// <summary>
    /// Stops expecting the log to reveal the outcomes of the pending writes. An installed snapshot may cover the
    /// entries of forwarded writes, so this node may never apply those entries.
    /// </summary>
    public void SnapshotInstalled()
    {
        for (WriteWaiter? write = _pending.First; write is not null; write = WaiterList<WriteWaiter>.After(write))
        {
            write.RecordsOrigin = false;
        }
    }

    /// <summary>Completes the writes that this node has now applied.</summary>
    public void FinishApplied() => FinishCommitted(context.Core.AppliedIndex);

    /// <summary>Handles a lost or reopened connection to a peer.</summary>
    public void Handle(PeerConnectionChange change)
    {
        if (change is { Channel: PeerChannel.Bulk, IsConnected: true })
        {
            _retryDelay.End();
        }
        else if (change.Channel == PeerChannel.Bulk)
        {
            // When the connection is lost, the leader's responses in flight are lost too. The writes may have been
            // applied, or may still be applied later.
            GiveUp(write => write.ForwardedTo == change.Peer && !write.RecordsOrigin);
        }
    }

    private void GiveUp(Func<WriteWaiter, bool> isLost) =>
        RemovePending(isLost).ForEach(write => finish(write, Unknown(RefusalReason.TimedOut)));

    /// <summary>Removes the matching writes from the pending writes, and returns them.</summary>
    private List<WriteWaiter> RemovePending(Func<WriteWaiter, bool> matches)
    {
        List<WriteWaiter> taken = [];
        for (WriteWaiter? write = _pending.First; write is not null; write = WaiterList<WriteWaiter>.After(write))
        {
            if (matches(write))
            {
                taken.Add(write);
            }
        }

        taken.ForEach(_pending.Remove);
        return taken;
    }

    /// <summary>Asks the leader for overdue responses, and stops waiting for responses from former leaders.</summary>
    public void Tick()
    {
        if (_followed != (context.Core.Leader, context.Core.Term))
        {
            _followed = (context.Core.Leader, context.Core.Term);
            _followedSinceMs = context.NowMs;
        }

        GiveUpFormerLeaders();
        QueryOverdue();
    }

    public void Remove(WriteWaiter write)
    {
        if (write.Stage == WriteStage.Committed)
        {
            _committed.Remove(write);
        }
        else
        {
            _pending.Remove(write);
        }
    }

    /// <summary>Ends all waiting writes, because the node is stopping.</summary>
    public void Stop()
    {
        FinishCommitted(long.MaxValue);
        while (_pending.First is WriteWaiter write)
        {
            _pending.Remove(write);
            finish(write, Unknown(RefusalReason.ShuttingDown));
        }
    }

    private void FinishCommitted(long upToIndex)
    {
        while (_committed.First is WriteWaiter write && write.Key <= upToIndex)
        {
            _committed.Remove(write);
            finish(write, write.Outcome);
        }
    }

    // A former leader that is hung or partitioned does not respond, so only the log can reveal the outcomes of the
    // writes that it received. If the log cannot reveal a write's outcome, fail the write before its deadline. Also
    // fail the pending writes if there has been no leader for too long.
    private void GiveUpFormerLeaders()
    {
        if (context.NowMs - _followedSinceMs < (long)LateHeartbeats * context.Options.Raft.HeartbeatIntervalMs)
        {
            return;
        }

        if (_pending.First is WriteWaiter oldest && _followed != (oldest.ForwardedTo, oldest.Term))
        {
            GiveUp(write =>
                _followed != (write.ForwardedTo, write.Term)
                && (!write.RecordsOrigin || (leaderless.HasExpired && !write.WaitsForLeader))
            );
        }
    }

    // Responses can be lost when a connection is replaced, and the leader may not notice. Querying too early is
    // harmless, because the leader ignores queries about writes that are still in progress.
    private void QueryOverdue()
    {
        if (context.NowMs < _nextQueryMs || _pending.First is not { } oldest || !IsOverdue(oldest))
        {
            return;
        }

        List<ulong> ids = [];
        for (
            WriteWaiter? write = oldest;
            write is not null && IsOverdue(write) && ids.Count < ForwardStatusRequest.MaxIds;
            write = WaiterList<WriteWaiter>.After(write)
        )
        {
            if (_followed == (write.ForwardedTo, write.Term))
            {
                ids.Add((ulong)write.Key);
            }
        }

        if (ids.Count > 0)
        {
            _nextQueryMs = context.NowMs + OverdueMs;
            context.Outbox.Send(new ForwardStatusRequest(context.Self, context.Core.Leader, context.Core.Term, ids));
        }
    }

    private bool IsOverdue(WriteWaiter write) => context.NowMs - write.ForwardedMs >= OverdueMs;

    /// <summary>Sends as many waiting writes as fit into a frame.</summary>
    private bool SendFrame(NodeId leader)
    {
        _frame.Clear();
        _traces.Clear();
        int bytes = 0;
        bool recordsOrigin = context.Options.RecordsOrigins;
        for (WriteWaiter? write = waiting.First; write is not null; write = WaiterList<WriteWaiter>.After(write))
        {
            int bytesWithWrite =
                bytes + ForwardCodec.BytesOf(write.Command) + (write.Trace is null ? 0 : ForwardCodec.TraceBytes);
            if (_frame.Count > 0 && bytesWithWrite > ForwardCodec.FrameBytes)
            {
                break;
            }

            write.Trace?.Enter(RequestTrace.Forward);
            if (write.Trace?.Stage is { Recorded: true } span)
            {
                _traces.Add((_frame.Count, span.Context));
            }

            bytes = bytesWithWrite;

            // The ids are assigned below, once the number of commands is known.
            _frame.Add(
                new ForwardedCommand(
                    Id: 0,
                    TimeoutMs: (uint)Math.Clamp(write.DeadlineMs - context.NowMs, 1, int.MaxValue),
                    write.Command,
                    recordsOrigin
                )
            );
        }

        ulong firstId = context.Ids.Next(_frame.Count);
        for (int i = 0; i < _frame.Count; i++)
        {
            _frame[i] = _frame[i] with { Id = firstId + (ulong)i };
        }

        FrameEnvelope envelope = context.Outbox.EnvelopeFor(context.Core, leader);
        PeerFrame frame = ForwardCodec.Encode(
            envelope,
            CollectionsMarshal.AsSpan(_frame),
            CollectionsMarshal.AsSpan(_traces)
        );
        if (!context.Outbox.Send(leader, PeerChannel.Bulk, frame))
        {
            return false;
        }

        for (int i = 0; i < _frame.Count; i++)
        {
            WriteWaiter write = waiting.RemoveFirst()!;
            write.Stage = WriteStage.Forwarded;
            write.ForwardedTo = leader;
            write.ForwardedMs = context.NowMs;
            write.Term = context.Core.Term;
            write.RecordsOrigin = recordsOrigin;
            _pending.Add((long)firstId + i, write);
        }

        context.Counters.ForwardedWrites += _frame.Count;
        _frame.Clear();
        return true;
    }

    private void HandleResult(WriteWaiter write, in ForwardedResult result, long appliedIndex)
    {
        switch (result.Outcome)
        {
            case ForwardOutcome.Applied:
                Commit(write, result.Result, appliedIndex);
                break;
            case ForwardOutcome.NotLeader or ForwardOutcome.ShuttingDown:
                // The write was certainly not applied. Retry the write at once if there is a new leader, or after a
                // delay if the leader is the same.
                _retryDelay.Begin(write.ForwardedTo, write.Term, context.NowMs);
                Retry(write);
                break;
            case ForwardOutcome.Overloaded:
                finish(write, new ProposalOutcome(WriteCertainty.NotApplied, RefusalReason.Overloaded, default));
                break;
            case ForwardOutcome.DiskFull:
                finish(write, new ProposalOutcome(WriteCertainty.NotApplied, RefusalReason.DiskFull, default));
                break;
            case ForwardOutcome.LowOnMemory:
                finish(write, new ProposalOutcome(WriteCertainty.NotApplied, RefusalReason.LowOnMemory, default));
                break;
            case ForwardOutcome.Unknown:
                finish(write, Unknown(RefusalReason.TimedOut));
                break;
            default:
                throw new NotSupportedException($"Unknown outcome {result.Outcome}.");
        }
    }

    private void Commit(WriteWaiter write, in KvResult result, long index)
    {
        write.Trace?.Enter(RequestTrace.Apply);
        write.Stage = WriteStage.Committed;
        write.Key = index;
        write.Outcome = new ProposalOutcome(WriteCertainty.Applied, RefusalReason.None, result);
        _committed.Add(write);
    }

    private void Retry(WriteWaiter write)
    {
        write.Trace?.Enter(RequestTrace.Queue);
        write.Stage = WriteStage.Waiting;
        write.RecordsOrigin = false;
        waiting.Add(write);
    }

    private static ProposalOutcome Unknown(RefusalReason reason) => new(WriteCertainty.Unknown, reason, default);
}
