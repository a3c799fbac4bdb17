using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Snapshots;

/// <summary>
/// Receives snapshots from another node, and replaces this node's state once a snapshot is complete. Event loop only.
/// </summary>
internal sealed class SnapshotInstaller(
    LoopContext context,
    Applier applier,
    LogRetention retention,
    SnapshotScheduler scheduler,
    SnapshotWorker worker
) : LoopComponent
{
    public override void Register(InputRouter inputs)
    {
        inputs.Add<ReceiveProgressEvent>(Handle);
        inputs.Add<SnapshotReceivedEvent>(Handle);
        inputs.Add<LoadProgressEvent>(progress =>
            context.Loading = context.Loading! with { LoadedBytes = progress.DoneBytes }
        );
        inputs.Add<SnapshotLoadedEvent>(Handle);
        inputs.Add<RefusedSnapshot>(Handle);
    }

    /// <summary>Handles a snapshot chunk that the Raft core has accepted.</summary>
    public void Handle(InstallSnapshot chunk) =>
        worker.Enqueue(new StoreChunkJob(chunk, IsNewMember: applier.Store?.Current.AppliedIndex == 0));

    /// <summary>Handles a complete snapshot, which is checked and durable.</summary>
    private void Handle(SnapshotReceivedEvent received)
    {
        scheduler.RecordLatest(received.Metadata);

        // If this node has become leader meanwhile, skip the snapshot: a leader's log already has all committed
        // entries.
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

    private void Handle(ReceiveProgressEvent progress)
    {
        if (progress.Term == context.Core.Term)
        {
            InstallSnapshotResponse response = new(
                context.Self,
                progress.Sender,
                progress.Term,
                progress.LastIncluded,
                progress.NextOffsetBytes
            );
            context.Outbox.Send(response with { IsChecking = progress.IsChecking });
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

    // Drop the old state first, because two states may not fit in memory. After a crash, the node recovers from the
    // snapshot and the log after it.
    private void Load(SnapshotMetadata snapshot)
    {
        context.Loading = new SnapshotLoadStatus(snapshot.LastIncluded, LoadedBytes: 0, snapshot.LengthBytes);
        context.StateChanged();
        worker.Enqueue(new LoadSnapshotJob(snapshot, applier.DropState(snapshot.LastIncluded.Index)));
    }
}
