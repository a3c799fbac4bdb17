using RaftStore.Node.Loop;
using RaftStore.Node.Reads;
using RaftStore.Node.Snapshots;

namespace RaftStore.Node.Runtime;

/// <summary>
/// Processes the core's <see cref="Ready"/>: sends messages, writes the log and completes reads. No step blocks. Event
/// loop only.
/// </summary>
internal sealed class ReadyHandler(
    LoopContext context,
    LogState log,
    HeldMessages held,
    LeaderClock clock,
    ReadPath reads,
    (SnapshotDispatcher Dispatcher, SnapshotInstaller Installer) snapshots,
    LogFetchWorker logFetch
)
{
    /// <summary>
    /// The leader defers the announcement of a commit only if it has at most this much to apply. With more, it
    /// announces at once, so that the followers apply at the same time as the leader.
    /// </summary>
    private const int MaxQuickApplyBytes = 64 << 10;

    /// <summary>Processes the core's output until there is none.</summary>
    /// <returns>True if there was any output.</returns>
    public bool Process()
    {
        bool worked = false;
        while (context.Core.TakeReady() is { IsEmpty: false } ready)
        {
            worked = true;
            Process(ready);
        }

        return worked;
    }

    private void Process(Ready ready)
    {
        // Send before writing to disk, so that the peers and this node's disk work at the same time.
        foreach (Message message in ready.Messages)
        {
            // A heartbeat without a round only announces a commit or a stall. It can wait until the end of the
            // iteration, because the response to a forwarded write may make the announcement of a commit redundant.
            if (message is Heartbeat { ReadRound: 0 } announcement && context.Core.UnappliedBytes <= MaxQuickApplyBytes)
            {
                context.Outbox.Defer(announcement);
            }
            else
            {
                context.Outbox.Send(clock.Stamp(message));
            }
        }

        foreach (HeldMessage message in ready.MessagesAfterPersist)
        {
            held.Add(message);
        }

        if (ready.Persist is PersistRequest request)
        {
            log.Write(request);
        }

        foreach (ConfirmedRead read in ready.ConfirmedReads)
        {
            reads.IndexConfirmed(read);
        }

        foreach (FailedRead read in ready.FailedReads)
        {
            reads.IndexFailed(read);
        }

        foreach (LogFetchRequest fetch in ready.LogFetchRequests)
        {
            logFetch.Enqueue(fetch, context.Core.Configuration.IsReadReplica(fetch.Follower));
        }

        foreach (NodeId peer in ready.SnapshotsWanted)
        {
            snapshots.Dispatcher.Wanted(peer);
        }

        foreach (InstallSnapshot chunk in ready.SnapshotChunks)
        {
            snapshots.Installer.Handle(chunk);
        }
    }
}
