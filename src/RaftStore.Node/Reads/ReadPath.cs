using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;
using RaftStore.Node.Waiters;

namespace RaftStore.Node.Reads;

/// <summary>
/// Serves linearizable reads with ReadIndex (thesis §6.4). One ReadIndex is pending at a time. Reads that arrive
/// meanwhile share the next ReadIndex, because a read must not use a ReadIndex requested before its arrival. Any later
/// one confirms it, even one that was given up as overdue. Event loop only.
/// </summary>
internal sealed class ReadPath(LoopContext context, LeaderlessTimer leaderless, Applier applier) : LoopComponent
{
    /// <summary>
    /// The maximum number of confirmed read groups that may wait for their index to be applied. When the limit is
    /// reached, new reads join the last group of reads, which then waits for the higher of the two read indexes.
    /// </summary>
    public const int MaxConfirmedGroups = 64;

    private readonly List<ConfirmedReadBatch> _confirmed = [];
    private readonly RevisionWaiters _revisions = new(context);
    private readonly RetryDelay _retryDelay = new();

    // A read moves from _waiting (no ReadIndex requested yet) to _pending (requested), and then to _confirmed.
    private WaiterList<ReadWaiter> _waiting = new();
    private WaiterList<ReadWaiter> _pending = new();
    private ReadId? _pendingId;

    // The id of the last ReadIndex request. Ids count up from a random start, so they give the order of the requests.
    private long _lastId = (long)context.Ids.Next();

    // The leader and the term of the last ReadIndex request.
    private (NodeId Leader, long Term) _asked;

    /// <summary>
    /// True while a ReadIndex is pending. Reads that arrive while one ReadIndex is pending wait for the next.
    /// </summary>
    public bool IsReadIndexPending => _pendingId is not null;

    /// <summary>Groups of reads that wait until their index is applied.</summary>
    public int ConfirmedGroups => _confirmed.Count;

    /// <summary>Unfinished reads.</summary>
    public int Count
    {
        get
        {
            int count = _waiting.Count + _pending.Count + _revisions.Count;
            foreach (ConfirmedReadBatch confirmed in _confirmed)
            {
                count += confirmed.Reads.Count;
            }

            return count;
        }
    }

    public override long DueMs =>
        IsReadIndexPending || _waiting.Count > 0 || context.Inputs.IsClosed ? NextTick : Never;

    public override void Register(InputRouter inputs)
    {
        inputs.Add<ReadWaiter>(Handle);
        inputs.Add<PeerConnectionChange>(Handle);
    }

    /// <summary>A request that was sent before its connection was open is lost, so ask again at once.</summary>
    private void Handle(PeerConnectionChange change)
    {
        if (
            change is { Channel: PeerChannel.Control, IsConnected: true }
            && change.Peer == _asked.Leader
            && _pendingId is { } id
        )
        {
            IndexFailed(new FailedRead(id));
            _retryDelay.End();
        }
    }

    private void Handle(ReadWaiter read)
    {
        // A read that names a revision needs no ReadIndex. It only waits until that revision is applied.
        if (read.Revision > 0)
        {
            _revisions.Handle(read, applier.Store?.Current.Revision ?? 0);
            return;
        }

        read.Trace?.Enter(RequestTrace.ReadIndex);
        if (read.DeadlineMs <= context.NowMs)
        {
            Finish(read, RefusalReason.TimedOut);
            return;
        }

        if (context.Loading is not null)
        {
            Finish(read, RefusalReason.Loading);
            return;
        }

        if (context.LostFiles is not null)
        {
            Finish(read, RefusalReason.FilesLost);
            return;
        }

        if (leaderless.HasExpired && !read.WaitsForLeader)
        {
            Finish(read, RefusalReason.NoLeader);
            return;
        }

        read.FirstReadId = _lastId + 1;
        context.Deadlines.Add(read);
        _waiting.Add(read);
    }

    public override void Tick()
    {
        foreach (ReadWaiter read in leaderless.ToRefuse(_waiting))
        {
            _waiting.Remove(read);
            Finish(read, RefusalReason.NoLeader);
        }

        // Refuse reads that wait for a revision: the revision may never arrive, and they would block the shutdown.
        if (context.Inputs.IsClosed)
        {
            _revisions.Refuse(RefusalReason.ShuttingDown);
        }
    }

    /// <summary>Requests the next ReadIndex if reads are waiting and no ReadIndex is pending.</summary>
    public override void Submit()
    {
        if (context.Loading is not null)
        {
            Refuse(RefusalReason.Loading);
            return;
        }

        RaftNode core = context.Core;
        if (
            _pendingId is not null
            || _waiting.Count == 0
            || core.Leader.IsNone
            || _retryDelay.IsOn(core, context.NowMs)
        )
        {
            return;
        }

        ReadId id = new(++_lastId);

        // No read is pending, so the swap makes the waiting reads pending, and leaves none waiting.
        SwapLists();
        _pendingId = id;
        _asked = (core.Leader, core.Term);
        context.Counters.ReadRounds++;
        core.ReadIndex(id);
    }

    /// <summary>
    /// Handles a confirmed ReadIndex. The reads that arrived before its request complete once its index is applied.
    /// </summary>
    public void IndexConfirmed(ConfirmedRead read)
    {
        // Between a failure and the next request, the oldest reads are waiting again.
        WaiterList<ReadWaiter> oldest = IsReadIndexPending ? _pending : _waiting;
        WaiterList<ReadWaiter> group = new();
        while (oldest.First?.FirstReadId <= read.Id.Value)
        {
            group.Add(oldest.RemoveFirst()!);
        }

        if (_pending.Count == 0)
        {
            _pendingId = null;
        }

        if (read.Index <= applier.Last.Index)
        {
            FinishAll(group, RefusalReason.None);
            return;
        }

        if (_confirmed.Count < MaxConfirmedGroups)
        {
            _confirmed.Add(new ConfirmedReadBatch(read.Index, group));
            return;
        }

        ConfirmedReadBatch last = _confirmed[^1];
        _confirmed[^1] = last with { Index = Math.Max(last.Index, read.Index) };
        MoveAll(group, last.Reads);
    }

    /// <summary>
    /// Handles a failed ReadIndex. The reads that waited for the failed ReadIndex join the next ReadIndex, which gets a
    /// new id.
    /// </summary>
    public void IndexFailed(FailedRead read)
    {
        if (_pendingId != read.Id)
        {
            return;
        }

        _pendingId = null;
        _retryDelay.Begin(_asked.Leader, _asked.Term, context.NowMs);

        // Requeue the reads of the failed ReadIndex ahead of the reads that arrived later.
        MoveAll(_waiting, _pending);
        SwapLists();
    }

    public override void Applied()
    {
        long appliedIndex = applier.Last.Index;
        for (int i = _confirmed.Count - 1; i >= 0; i--)
        {
            if (_confirmed[i].Index <= appliedIndex)
            {
                FinishAll(_confirmed[i].Reads, RefusalReason.None);
                _confirmed.RemoveAt(i);
            }
        }

        _revisions.Applied(applier.Store!.Current.Revision);
    }

    /// <summary>Handles a read that timed out; the timer wheel has already removed the read.</summary>
    public void Expired(ReadWaiter read)
    {
        if (read.Revision > 0)
        {
            _revisions.Expired(read);
            return;
        }

        RefusalReason reason = context.Core.Leader.IsNone ? RefusalReason.NoLeader : RefusalReason.TimedOut;
        ((WaiterList<ReadWaiter>)read.List!).Remove(read);
        Finish(read, reason);
    }

    public override void Stop() => Refuse(RefusalReason.ShuttingDown);

    private void Refuse(RefusalReason reason)
    {
        _revisions.Refuse(reason);
        FinishAll(_waiting, reason);
        FinishAll(_pending, reason);
        foreach (ConfirmedReadBatch confirmed in _confirmed)
        {
            FinishAll(confirmed.Reads, reason);
        }

        _confirmed.Clear();
    }

    private void SwapLists()
    {
        WaiterList<ReadWaiter> pending = _pending;
        _pending = _waiting;
        _waiting = pending;
    }

    private static void MoveAll(WaiterList<ReadWaiter> from, WaiterList<ReadWaiter> to)
    {
        while (from.RemoveFirst() is ReadWaiter read)
        {
            to.Add(read);
        }
    }

    private void FinishAll(WaiterList<ReadWaiter> reads, RefusalReason reason)
    {
        while (reads.RemoveFirst() is ReadWaiter read)
        {
            Finish(read, reason);
        }
    }

    private void Finish(ReadWaiter read, RefusalReason reason)
    {
        // Refuse even a confirmed read while the state is corrupt or a snapshot is being loaded.
        if (reason == RefusalReason.None)
        {
            reason = context.StateRefusal;
        }

        context.Counters.ConfirmedReads += reason == RefusalReason.None ? 1 : 0;
        read.Trace?.End(reason);
        context.Deadlines.Remove(read);
        context.ReleaseWaiter();
        context.Completions.Add(read, reason);
    }

    private readonly record struct ConfirmedReadBatch(long Index, WaiterList<ReadWaiter> Reads);
}
