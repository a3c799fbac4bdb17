using RaftStore.Kv.Auth;
using RaftStore.Kv.Tables;
using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Jobs;

/// <summary>On the leader: compacts history before it fills so many disks that puts fail. The quota does the same for memory, but a disk may be smaller,
/// and other programs may fill it. Event loop only.</summary>
internal sealed class DiskCompactor(LoopContext context, PeerRpc rpc, JobProposer proposer, Applier applier) : LoopComponent
{
    /// <summary>How often the leader asks the other voters about their disks.</summary>
    private const int IntervalMs = 1000;

    /// <summary>History stays while it is below the state's size, or the log's reserve, divided by this. Compacting so little would only break
    /// watches.</summary>
    private const int MinHistoryDivisor = 16;

    private long _nextRoundMs = long.MinValue;

    // The result of the last round, and how long it counts.
    private (long Bytes, long UntilMs) _quota = (long.MaxValue, long.MinValue);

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

        if (context.NowMs >= _nextRoundMs)
        {
            PollVoters();
        }

        if (context.NowMs < _quota.UntilMs && applier.Store is { } store && store.SnapshotBytes > _quota.Bytes)
        {
            Compact(store.Current);
        }
    }

    /// <summary>Finds the largest state that fits on a majority. Voters that are down, or that no compaction would help, are not part of it.</summary>
    private void PollVoters()
    {
        _nextRoundMs = context.NowMs + IntervalMs;
        ImmutableArray<NodeId> voters = context.Core.Configuration.AllVoterIds;
        List<long> reports = [];
        foreach (NodeId voter in voters)
        {
            if (voter == context.Self)
            {
                Record(context.DiskQuotaBytes);
                continue;
            }

            ClusterStatusRequest request = new(context.Self, voter, context.Core.Term, context.Ids.Next());
            if (!rpc.TrySend<ClusterStatusResponse>(request, _nextRoundMs, response => Record(response?.DiskQuotaBytes ?? 0)))
            {
                Record(0);
            }
        }

        void Record(long quotaBytes)
        {
            reports.Add(quotaBytes);
            if (reports.Count == voters.Length)
            {
                long onMajority = reports.OrderDescending().ElementAt(voters.Length / 2);
                _quota = (onMajority > 0 ? onMajority : long.MaxValue, context.NowMs + (2 * IntervalMs));
            }
        }
    }

    private void Compact(KvView view)
    {
        long account = view.Table<AuthView>().IsEnabled ? AuthAccount.ClusterNumber : 0;
        ReadOnlyMemory<byte> command = GuardedCommand.Encode(account, CompactCommand.Encode(view.MiddleRevision));
        if (proposer.TryPropose(command, freesSpace: true))
        {
            context.DiskCompactedRevision = view.MiddleRevision;
        }
    }
}
