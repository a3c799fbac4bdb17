using RaftStore.Node.Loop;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Writes;

/// <summary>
/// Tracks writes whose entries are in this node's log, until they are visible and their callers have a response. Event
/// loop only.
/// </summary>
/// <param name="retry">Retries a local write that was certainly not applied.</param>
/// <param name="finish">Completes a write that has already been removed from all waiter lists.</param>
internal sealed class ProposedWrites(LoopContext context, Action<WriteWaiter> retry, CompleteWriteCallback finish)
{
    // The writes whose entries are not applied yet, by log index.
    private readonly PendingWriteTable _inLog = new();

    // The writes that are applied but not visible to readers yet.
    private readonly List<WriteWaiter> _applied = [];

    public int Count => _inLog.Count + _applied.Count;

    /// <summary>
    /// Adds a proposed write. The given index and <see cref="WriteWaiter.Term"/> together identify the write's log
    /// entry.
    /// </summary>
    public void Add(long index, WriteWaiter write)
    {
        write.Stage = WriteStage.Proposed;
        _inLog.Add(index, write);
    }

    /// <summary>
    /// Records an applied entry. The writes that wait for this entry are completed later, when
    /// <see cref="StatePublished"/> is called.
    /// </summary>
    public void EntryApplied(EntryId entry, in KvResult result)
    {
        if (_inLog.Count == 0)
        {
            return;
        }

        while (_inLog.Find(entry.Index) is WriteWaiter write)
        {
            _inLog.Remove(write);
            write.Stage = WriteStage.Applied;
            write.Outcome = OutcomeOf(write, entry, result);
            _applied.Add(write);
        }
    }

    /// <summary>
    /// Called when the first entry of <paramref name="term"/> is applied. Ends the pending writes of earlier terms,
    /// because their entries can no longer commit at any index.
    /// </summary>
    public void TermBegan(long term)
    {
        while (_inLog.First is WriteWaiter write && write.Term < term)
        {
            _inLog.Remove(write);
            write.Stage = WriteStage.Applied;
            write.Outcome = new ProposalOutcome(WriteCertainty.NotApplied, RefusalReason.NoLeader, default);
            _applied.Add(write);
        }
    }

    /// <summary>Completes the applied writes, which readers can now see.</summary>
    public void StatePublished()
    {
        foreach (WriteWaiter write in _applied)
        {
            bool mayRetry =
                write.IsLocal
                && write.Outcome.Certainty == WriteCertainty.NotApplied
                && write.DeadlineMs > context.NowMs;
            if (mayRetry)
            {
                retry(write);
            }
            else
            {
                finish(write, write.Outcome);
            }
        }

        _applied.Clear();
    }

    /// <summary>
    /// Handles a snapshot that replaced the log up to <paramref name="index"/>. Pending writes whose entries the
    /// snapshot replaced end with an unknown outcome.
    /// </summary>
    public void SnapshotInstalled(long index)
    {
        StatePublished();
        for (WriteWaiter? write = _inLog.First; write is not null; )
        {
            WriteWaiter? next = WaiterList<WriteWaiter>.After(write);
            if (write.Key <= index)
            {
                EndAsUnknown(write, RefusalReason.TimedOut);
            }

            write = next;
        }
    }

    /// <summary>Handles a write that timed out before its entry was applied.</summary>
    public void Expired(WriteWaiter write) => EndAsUnknown(write, RefusalReason.TimedOut);

    /// <summary>Ends all writes, because the node is stopping.</summary>
    public void Stop()
    {
        StatePublished();
        while (_inLog.First is WriteWaiter write)
        {
            EndAsUnknown(write, RefusalReason.ShuttingDown);
        }
    }

    private void EndAsUnknown(WriteWaiter write, RefusalReason reason)
    {
        _inLog.Remove(write);
        finish(write, new ProposalOutcome(WriteCertainty.Unknown, reason, default));
    }

    private ProposalOutcome OutcomeOf(WriteWaiter write, EntryId entry, in KvResult result)
    {
        if (write.Term != entry.Term)
        {
            // An entry of another term is committed at this index, so the write's entry can never commit (State Machine
            // Safety, thesis §3.6.3).
            return new ProposalOutcome(WriteCertainty.NotApplied, RefusalReason.NoLeader, default);
        }

        // A quarantined node reports the outcome as unknown: the write was applied, but this node may have computed a
        // wrong result.
        return context.Divergence is null
            ? new ProposalOutcome(WriteCertainty.Applied, RefusalReason.None, result.LimitTo(KvResult.MaxBytes))
            : new ProposalOutcome(WriteCertainty.Unknown, RefusalReason.TimedOut, default);
    }
}

/// <summary>
/// Completes a write that is no longer in any list, for its local caller or for the member that forwarded it.
/// </summary>
internal delegate void CompleteWriteCallback(WriteWaiter write, ProposalOutcome outcome);
