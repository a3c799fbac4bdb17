using RaftStore.Node.Loop;
using RaftStore.Node.Snapshots;

namespace RaftStore.Node.Runtime;

/// <summary>
/// Passes clock ticks, completed log reads and writes, and events about peers, memory and shutdown to the Raft core.
/// New entries also pass through this handler, which checks first that there is room for them. Most other messages
/// reach the core directly from <see cref="InputRouter"/>. Event loop only.
/// </summary>
internal sealed class CoreInputHandler(
    LoopContext context,
    LogState log,
    HeldMessages held,
    SnapshotScheduler snapshots
) : LoopComponent
{
    // A quarantined node takes no snapshots, so its log keeps growing. It reports a full log, and later drops new
    // entries, at these multiples of the length at which a snapshot becomes due.
    private const int LogFullFactor = 2;
    private const int DropEntriesFactor = 3;

    private readonly RaftNode _core = context.Core;

    /// <summary>
    /// True if this follower has too many unapplied entries, and can apply some of them now. A follower whose unapplied
    /// entries are all uncommitted must keep accepting entries, or it could stall forever.
    /// </summary>
    private bool HasTooMuchToApply =>
        _core.UnappliedBytes > context.Options.Raft.MaxUnappliedBytes && _core.CommitIndex > _core.AppliedIndex;

    public override long DueMs => _core.UnappliedBytes > 0 ? NextTick : _core.DueMs;

    public override void Register(InputRouter inputs)
    {
        inputs.Add<AppendEntries>(Handle);
        inputs.Add<LogCompletionInput>(Handle);
        inputs.Add<PeerConnectionChange>(Handle);
        inputs.Add<PeerDisconnectedInput>(input => _core.PeerDisconnected(input.Peer));
        inputs.Add<PeerDownInput>(input => _core.PeerDown(input.Peer));
        inputs.Add<LogFetchResponse>(_core.LogFetched);
        inputs.Add<InstallSnapshotResponse>(_core.Step);
        inputs.Add<ShutdownInput>(_ => _core.Drain());

        // This input only ends the loop's sleep.
        inputs.Add<WakeInput>(_ => { });
        inputs.Add<MemoryPressureInput>(report => context.IsLowOnMemory = report.IsLow);
    }

    public override void Tick()
    {
        log.RefreshSpace();

        // A quarantined node takes no snapshot. Once one is overdue, its log counts as full until the leader has sent
        // its own. Any snapshot that is newer than ours will do.
        bool needsSnapshot = IsSnapshotOverdue(LogFullFactor);
        context.NeededSnapshotIndex = needsSnapshot ? snapshots.LatestIndex + 1 : 0;
        _core.Capacity = new Capacity(log.HasSpace && !needsSnapshot, !context.IsLowOnMemory);
        _core.Tick(context.NowMs);
    }

    // A node whose state has diverged is quarantined.
    private bool IsSnapshotOverdue(int factor) => context.Divergence is not null && snapshots.IsLogLong(factor);

    private void Handle(AppendEntries append)
    {
        if (append.Batches.IsEmpty)
        {
            _core.Step(append);
            return;
        }

        int count = HasTooMuchToApply || IsSnapshotOverdue(DropEntriesFactor) ? 0 : log.CountThatFits(append.Batches);
        if (count == 0)
        {
            // Drop the new entries, because the log is full or too many entries are waiting to be applied. The
            // remaining disk space is reserved for recording this node's votes. The leader keeps probing.
            context.Counters.AppendsDropped++;
            return;
        }

        // It is safe to accept only the batches that fit, as if the AppendEntries had been shorter. The leader will
        // resend the other batches.
        _core.Step(count == append.Batches.Length ? append : append with { Batches = append.Batches[..count] });
    }

    private void Handle(LogCompletionInput finished)
    {
        if (finished.Completion.SyncMicroseconds > 0)
        {
            context.Options.Observer?.LogSynced(TimeSpan.FromMicroseconds(finished.Completion.SyncMicroseconds));
        }

        log.Finished(finished.Completion, _core);
        held.Persisted(finished.Completion.Token, _core.Term);
    }

    private void Handle(PeerConnectionChange change)
    {
        if (change.Channel == PeerChannel.Bulk)
        {
            // Messages sent while the connection was down are lost, so report the peer as unreachable even when the
            // connection reopens.
            _core.PeerUnreachable(change.Peer);
        }
    }
}
