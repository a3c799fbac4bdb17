using RaftStore.Kv.Auth;
using RaftStore.Kv.Tables;
using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Jobs;

/// <summary>On the leader: compacts history before it fills so many disks that puts fail, or before the history of tenants fills a voter's own quota. The
/// cluster's quota does the same in the state machine, which cannot know these limits of single nodes. Event loop only.</summary>
internal sealed class SpaceCompactor(LoopContext context, PeerRpc rpc, JobProposer proposer, Applier applier) : LoopComponent
{
    /// <summary>How often the leader asks the other voters about their limits.</summary>
    private const int IntervalMs = 1000;

    /// <summary>History stays while it is below the state's size, or the log's reserve, divided by this. Compacting so little would only break
    /// watches.</summary>
    private const int MinHistoryDivisor = 16;

    private long _nextRoundMs = long.MinValue;

    // The result of the last round, and how long it counts.
    private long _diskQuotaBytes;
    private long _nodeQuotaBytes;
    private long _validUntilMs = long.MinValue;

    public override void Submit()
    {
        // An earlier compaction must take effect first.
        if (!proposer.IsFree || applier.Store is not { } store || store.CompactionBlocker == CompactionBlocker.Entries)
        {
            return;
        }

        KvView view = store.Current;
        bool hasTenants = view.Table<QuotasView>().All.Count > 0;
        bool freesDisk = view.HistoryBytes > context.Options.LogReserveBytes / MinHistoryDivisor;
        if (view.HistoryBytes <= view.UsedBytes / MinHistoryDivisor || !(hasTenants || freesDisk))
        {
            return;
        }

        if (context.NowMs >= _nextRoundMs)
        {
            PollVoters();
        }

        bool fillsDisks = freesDisk && store.SnapshotBytes > _diskQuotaBytes;
        bool fillsNodeQuota = hasTenants && view.UsedBytes > _nodeQuotaBytes && view.LiveBytes <= _nodeQuotaBytes;
        if (context.NowMs < _validUntilMs && (fillsDisks || fillsNodeQuota))
        {
            Compact(view);
        }
    }

    /// <summary>Finds the lowest quota of a voter, and the largest state that fits on the disks of a majority. Voters that are down, or that no compaction
    /// would help, are not part of that majority.</summary>
    private void PollVoters()
    {
        _nextRoundMs = context.NowMs + IntervalMs;
        ImmutableArray<NodeId> voters = context.Core.Configuration.AllVoterIds;
        List<long> disks = [];
        long lowestQuotaBytes = long.MaxValue;
        foreach (NodeId voter in voters)
        {
            if (voter == context.Self)
            {
                Record(context.DiskQuotaBytes, context.Options.NodeQuotaBytes);
                continue;
            }

            rpc.AskStatus(voter, _nextRoundMs, response => Record(response?.DiskQuotaBytes ?? 0, response?.NodeQuotaBytes ?? 0));
        }

        void Record(long diskQuotaBytes, long nodeQuotaBytes)
        {
            disks.Add(diskQuotaBytes);
            if (nodeQuotaBytes > 0)
            {
                lowestQuotaBytes = Math.Min(lowestQuotaBytes, nodeQuotaBytes);
            }

            if (disks.Count == voters.Length)
            {
                long onMajority = disks.OrderDescending().ElementAt(voters.Length / 2);
                _diskQuotaBytes = onMajority > 0 ? onMajority : long.MaxValue;
                _nodeQuotaBytes = lowestQuotaBytes;
                _validUntilMs = context.NowMs + (2 * IntervalMs);
            }
        }
    }

    private void Compact(KvView view)
    {
        long account = view.Table<AuthView>().IsEnabled ? AuthAccount.ClusterNumber : 0;
        ReadOnlyMemory<byte> command = GuardedCommand.Encode(new Credential(account), CompactCommand.Encode(view.MiddleRevision));
        if (proposer.TryPropose(command, freesSpace: true))
        {
            context.DiskCompactedRevision = view.MiddleRevision;
        }
    }
}
