using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Snapshots;

/// <summary>
/// Decides which followers get a snapshot from this leader; the snapshot thread does the sending. Event loop only.
/// </summary>
internal sealed class SnapshotDispatcher(
    LoopContext context,
    Applier applier,
    LogState log,
    LogRetention retention,
    SnapshotScheduler scheduler,
    SnapshotWorker worker
) : LoopComponent
{
    // The term in which all current transfers began.
    private long _term;

    public override long DueMs => retention.InTransfer.Count > 0 ? NextTick : Never;

    public override void Register(InputRouter inputs)
    {
        inputs.Add<InstallSnapshotResponse>(Handle);
        inputs.Add<PeerConnectionChange>(Handle);
        inputs.Add<ChunkReadyEvent>(Handle);
        inputs.Add<SendEndedEvent>(Handle);
    }

    public override void Tick()
    {
        CancelOtherTerms();
        if (retention.InTransfer.Count > 0)
        {
            worker.Wake();
        }
    }

    /// <summary>Sends a snapshot to a follower that needs entries that are no longer on disk.</summary>
    public void Wanted(NodeId peer)
    {
        long minIndex = Math.Max(log.BaseIndex, retention.DamagedBeforeIndex);
        if (scheduler.ShouldSkipLog)
        {
            minIndex = Math.Max(minIndex, scheduler.LatestIndex + 1);
        }

        Send(peer, minIndex);
    }

    /// <summary>
    /// Sends a snapshot to a quarantined member whose log is full, or to a read replica that is out of memory if the
    /// present state fits.
    /// </summary>
    public void Unblock(ClusterStatusResponse report)
    {
        if (retention.InTransfer.ContainsKey(report.From))
        {
            return;
        }

        if (report.NeededSnapshotIndex > 0 && report.NeededSnapshotIndex <= applier.Last.Index)
        {
            Send(report.From, report.NeededSnapshotIndex);
            return;
        }

        // The state must be below 7/8 of the replica's quota, and also of the replica's own state. Otherwise a replica
        // that lacks memory for another reason would get snapshots without end.
        long fittingBytes = Math.Min(report.MemoryQuotaBytes, report.UsedBytes) / 8 * 7;
        if (
            context.Core.Configuration.IsReadReplica(report.From)
            && applier.Store is { } store
            && store.Current.UsedBytes < fittingBytes
            && scheduler.CanProvideCurrent
        )
        {
            Send(report.From, applier.Last.Index);
        }
    }

    /// <summary>
    /// Handles a follower's response to a snapshot chunk. The Raft core receives the same response separately.
    /// </summary>
    private void Handle(InstallSnapshotResponse response)
    {
        if (retention.InTransfer.Count > 0 && response.Term == context.Core.Term)
        {
            worker.Enqueue(new ChunkAckJob(response, context.AreWritesWaiting));
        }
    }

    private void Handle(PeerConnectionChange change)
    {
        if (
            change is { Channel: PeerChannel.Snapshot, IsConnected: true }
            && retention.InTransfer.ContainsKey(change.Peer)
        )
        {
            worker.Enqueue(new ResendChunksJob(change.Peer));
        }
    }

    private void Handle(ChunkReadyEvent chunk)
    {
        if (context.IsLeader && context.Core.Term == chunk.Term)
        {
            context.Outbox.Send(chunk.Peer, PeerChannel.Snapshot, chunk.Frame);
            context.SnapshotTransfers[chunk.Peer] = chunk.Progress;
        }
    }

    private void Handle(SendEndedEvent ended)
    {
        context.SnapshotTransfers.Remove(ended.Peer);

        // An event of an earlier term must not remove a newer transfer. And if the core has left the transfers' term,
        // the transfer is removed, but the core no longer waits for it.
        if (
            ended.Term != _term
            || !retention.InTransfer.Remove(ended.Peer, out long index)
            || ended.Term != context.Core.Term
        )
        {
            return;
        }

        if (ended.IsInstalled)
        {
            context.Counters.SnapshotsSent++;
            retention.Installed(ended.Peer, index);
        }

        context.Core.SnapshotSendingEnded(ended.Peer);
    }

    private void Send(NodeId peer, long minIndex)
    {
        if (scheduler.Provide(minIndex) is not { } index)
        {
            // No snapshot is available now. The Raft core will request a snapshot again.
            context.Core.SnapshotSendingEnded(peer);
            return;
        }

        CancelOtherTerms();
        _term = context.Core.Term;
        retention.InTransfer[peer] = index;
        worker.Enqueue(new SendSnapshotJob(peer, _term, minIndex, context.Core.Configuration.IsReadReplica(peer)));
    }

    /// <summary>Ends transfers that began in another term, because the core no longer waits for them.</summary>
    private void CancelOtherTerms()
    {
        if (retention.InTransfer.Count > 0 && (!context.IsLeader || _term != context.Core.Term))
        {
            retention.InTransfer.Clear();
            context.SnapshotTransfers.Clear();
            worker.Enqueue(new CancelSendsJob());
        }
    }
}
