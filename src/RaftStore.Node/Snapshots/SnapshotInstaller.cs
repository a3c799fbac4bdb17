using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Snapshots;

/// <summary>Receives snapshots from another node, and replaces this node's state once a snapshot is complete. Event loop only.</summary>
internal sealed class SnapshotInstaller(
    LoopContext context,
    Applier applier,
    LogRetention retention,
    SnapshotScheduler scheduler,
    SnapshotWorker worker) : LoopComponent
{
    /// <summary>The lowest index at which a received snapshot is useful. The snapshot must not be older than this node's applied state or newest
    /// snapshot.</summary>
    public long MinIndex => Math.Max(applier.StartedIndex, scheduler.LatestIndex);

    public override void Register(InputRouter inputs)
    {
        inputs.Add<ReceiveProgressEvent>(Handle);
        inputs.Add<LoadProgressEvent>(progress => context.Loading = context.Loading! with { LoadedBytes = progress.DoneBytes });
        inputs.Add<SnapshotLoadedEvent>(Handle);
        inputs.Add<RefusedSnapshot>(Handle);
    }

    /// <summary>Handles a snapshot chunk that the Raft core has accepted.</summary>
    public void Handle(InstallSnapshot chunk) => worker.Enqueue(new StoreChunkJob(chunk));

    /// <summary>Handles a complete snapshot, which is checked and durable.</summary>
    public void Handle(SnapshotReceivedEvent received)
    {
        scheduler.RecordLatest(received.Metadata);

        // If this node has become leader meanwhile, skip the snapshot: a leader's log already has all committed entries.
        if (!context.IsLeader && context.Core.InstallSnapshot(received.Metadata))
        {
            Load(received.Metadata);
        }
        else
        {
            worker.Enqueue(new SkipSnapshotLoadJob());
            retention.Purge(Math.Min(scheduler.LatestIndex, applier.Last.Index));
        }
    }

    /// <summary>Replaces this node's corrupt state with the leader's snapshot. The leader's snapshot is never older than the corrupt state. If this node has
    /// already committed all of the snapshot's entries, the log stays unchanged.</summary>
    public void Replace(SnapshotReceivedEvent received)
    {
        SnapshotMetadata snapshot = received.Metadata;
        scheduler.RecordLatest(snapshot, replaces: true);
        if (!context.Core.InstallSnapshot(snapshot))
        {
            context.Core.ReplaceState(snapshot);
            if (received.Sender == context.Core.Leader)
            {
                Acknowledge(received.Sender, snapshot.LastIncluded, snapshot.LengthBytes);
            }
        }

        Load(snapshot);
    }

    private void Handle(ReceiveProgressEvent progress)
    {
        if (progress.Term == context.Core.Term)
        {
            Acknowledge(progress.Sender, progress.LastIncluded, progress.NextOffsetBytes, progress.IsChecking);
        }
    }

    private void Handle(SnapshotLoadedEvent loaded)
    {
        context.Counters.SnapshotsInstalled++;
        applier.Install(loaded.Store, loaded.Metadata);
        context.Loading = null;
        context.StateChanged();
        retention.Purge(Math.Min(scheduler.LatestIndex, applier.Last.Index));
    }

    private void Handle(RefusedSnapshot refused)
    {
        context.Counters.SnapshotsRefused++;
        context.RefusedSnapshot = refused;
    }

    // Drop the old state first, because two states may not fit in memory. After a crash, the node recovers from the snapshot and the log after it.
    private void Load(SnapshotMetadata snapshot)
    {
        context.Loading = new SnapshotLoadStatus(snapshot.LastIncluded, LoadedBytes: 0, snapshot.LengthBytes);
        context.StateChanged();
        worker.Enqueue(new LoadSnapshotJob(snapshot, applier.DropState(snapshot.LastIncluded.Index)));
    }

    private void Acknowledge(NodeId sender, EntryId lastIncluded, long nextOffset, bool isChecking = false)
        => context.Outbox.Send(new InstallSnapshotResponse(context.Self, sender, context.Core.Term, lastIncluded, nextOffset) { IsChecking = isChecking });
}
