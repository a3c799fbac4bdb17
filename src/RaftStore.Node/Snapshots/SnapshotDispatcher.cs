using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Raft;
using RaftStore.Raft.Protocol;

namespace RaftStore.Node.Snapshots;

/// <summary>Decides which followers this leader sends a snapshot to; the snapshot thread does the sending. Pump thread.</summary>
internal sealed class SnapshotDispatcher(LoopContext context, LogState log, LogRetention retention, SnapshotScheduler scheduler, SnapshotWorker worker) : LoopComponent
{
    // The term in which all current transfers began.
    private long _term;

    public override void Listen(InputRouter inputs)
    {
        inputs.Add<StateRequest>(Take);
        inputs.Add<InstallSnapshotResponse>(Take);
        inputs.Add<PeerChange>(Take);
        inputs.Add<ChunkReady>(Take);
        inputs.Add<SendEnded>(Take);
    }

    public override void Tick()
    {
        CancelOtherTerms();
        if (retention.OnTheWay.Count > 0)
        {
            worker.Poke();
        }
    }

    /// <summary>Sends a follower a snapshot, because the log on disk no longer has the entries that it needs.</summary>
    public void Wanted(NodeId peer) => Send(peer, Math.Max(log.BaseIndex, retention.DamagedBeforeIndex));

    /// <summary>Handles a member's request for this leader's state. The member repeats it if nothing arrives. A transfer that is under way starts
    /// again, from where the member says.</summary>
    private void Take(StateRequest request)
    {
        bool isForThisLeader = context.IsLeader && request.Term == context.Core.Term && context.Core.Configuration.IsMember(request.From);
        if (isForThisLeader && scheduler.CanProvide(request.LeastIndex))
        {
            Send(request.From, request.LeastIndex);
        }
    }

    /// <summary>Handles a follower's answer, which the core has seen too.</summary>
    private void Take(InstallSnapshotResponse response)
    {
        if (retention.OnTheWay.Count > 0 && response.Term == context.Core.Term)
        {
            worker.Enqueue(new ChunkAcknowledged(response));
        }
    }

    private void Take(PeerChange change)
    {
        if (change is { Channel: PeerChannel.Snapshot, IsConnected: true } && retention.OnTheWay.ContainsKey(change.Peer))
        {
            worker.Enqueue(new ResendJob(change.Peer));
        }
    }

    private void Take(ChunkReady chunk)
    {
        if (context.IsLeader && context.Core.Term == chunk.Term)
        {
            context.Outbox.Send(chunk.Peer, PeerChannel.Snapshot, chunk.Frame);
            context.SnapshotTransfers[chunk.Peer] = chunk.Progress;
        }
    }

    private void Take(SendEnded ended)
    {
        context.SnapshotTransfers.Remove(ended.Peer);
        if (ended.Term != _term || !retention.OnTheWay.Remove(ended.Peer, out long index) || ended.Term != context.Core.Term)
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

    private void Send(NodeId peer, long leastIndex)
    {
        if (scheduler.Provide(leastIndex) is not { } index)
        {
            // The core will ask for it again.
            context.Core.SnapshotSendingEnded(peer);
            return;
        }

        CancelOtherTerms();
        _term = context.Core.Term;
        retention.OnTheWay[peer] = index;
        worker.Enqueue(new SendJob(peer, _term, leastIndex));
    }

    /// <summary>Ends transfers that began in another term, because the core no longer waits for them.</summary>
    private void CancelOtherTerms()
    {
        if (retention.OnTheWay.Count > 0 && (!context.IsLeader || _term != context.Core.Term))
        {
            retention.OnTheWay.Clear();
            context.SnapshotTransfers.Clear();
            worker.Enqueue(new CancelSends());
        }
    }
}
