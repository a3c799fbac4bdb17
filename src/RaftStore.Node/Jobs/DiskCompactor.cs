using RaftStore.Kv.Auth;
using RaftStore.Kv.Tables;
using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Jobs;

/// <summary>On the leader: compacts history before it fills a voter's disk. The quota does the same for memory, but the disk may be smaller, and other
/// programs may fill it. Event loop only.</summary>
internal sealed class DiskCompactor(LoopContext context, PeerRpc rpc, JobProposer proposer, Applier applier) : LoopComponent
{
    /// <summary>How often the leader asks the other voters about their disks.</summary>
    private const int IntervalMs = 1000;

    /// <summary>History stays while it is below the state's size, or the log's reserve, divided by this. Compacting so little would only break
    /// watches.</summary>
    private const int MinHistoryDivisor = 16;

    private long _nextRoundMs = long.MinValue;

    /// <summary>True if this node may compact now, and that would free enough. An earlier compaction must take effect first.</summary>
    private bool CanFreeSpace => proposer.IsFree && applier.Store is { } store
        && store.Current.HistoryBytes > Math.Max(store.Current.UsedBytes, context.Options.LogReserveBytes) / MinHistoryDivisor
        && store.CompactionBlocker != CompactionBlocker.Entries;

    public override void Submit()
    {
        if (!CanFreeSpace)
        {
            return;
        }

        CompactIfAbove(context.DiskQuotaBytes);
        if (context.NowMs >= _nextRoundMs)
        {
            PollVoters();
        }
    }

    private void PollVoters()
    {
        _nextRoundMs = context.NowMs + IntervalMs;
        foreach (NodeId voter in context.Core.Configuration.AllVoterIds.Where(id => id != context.Self))
        {
            ClusterStatusRequest request = new(context.Self, voter, context.Core.Term, context.Ids.Next());
            rpc.TrySend<ClusterStatusResponse>(request, _nextRoundMs, response => CompactIfAbove(response?.DiskQuotaBytes ?? 0));
        }
    }

    private void CompactIfAbove(long quotaBytes)
    {
        if (quotaBytes <= 0 || applier.Store is not { } store || store.SnapshotBytes <= quotaBytes || !CanFreeSpace)
        {
            return;
        }

        KvView view = store.Current;
        ReadOnlyMemory<byte> command = CompactCommand.Encode(view.MiddleRevision);
        command = view.Table<AuthView>().IsEnabled ? AuthorizedCommand.Encode(AuthAccount.ClusterNumber, command.Span) : command;
        if (proposer.TryPropose(command, freesSpace: true))
        {
            context.DiskCompactedRevision = view.MiddleRevision;
        }
    }
}
