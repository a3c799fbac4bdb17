using RaftStore.Kv.Auth;
using RaftStore.Kv.Tables;
using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Jobs;

/// <summary>
/// On the leader: compacts history before it fills so many disks that puts fail. The cluster's quota does the same in
/// the state machine, which cannot know the disks of single nodes. Event loop only.
/// </summary>
internal sealed class SpaceCompactor(LoopContext context, MemberPoller poller, JobProposer proposer, Applier applier)
    : LoopComponent
{
    /// <summary>
    /// History is not compacted while it is below 1/16 of the state's size or of the log's reserve. Compacting so
    /// little would only break watches.
    /// </summary>
    private const int MinHistoryDivisor = 16;

    // The largest state that fits on the disks of a majority, and the term in which it was reported.
    private long _diskQuotaBytes;
    private long _term;

    public override void Register(InputRouter inputs) => poller.Reported += _ => UpdateLimit();

    public override void Submit()
    {
        // An earlier compaction must take effect first.
        if (!proposer.IsFree || applier.Store is not { } store || store.CompactionBlocker == CompactionBlocker.Entries)
        {
            return;
        }

        KvView view = store.Current;
        bool freesDisk = view.HistoryBytes > context.Options.LogReserveBytes / MinHistoryDivisor;
        bool isWorthwhile = view.HistoryBytes > view.UsedBytes / MinHistoryDivisor;
        if (!freesDisk || !isWorthwhile)
        {
            return;
        }

        poller.Start();
        bool fillsDisks = store.SnapshotBytes > _diskQuotaBytes;
        if (fillsDisks && _term == context.Core.Term)
        {
            Compact(view);
        }
    }

    /// <summary>Derives the limit from the voters' last reports.</summary>
    private void UpdateLimit()
    {
        ImmutableArray<NodeId> voters = context.Core.Configuration.AllVoterIds;
        long onMajority = voters.Select(DiskQuotaOf).OrderDescending().ElementAt(voters.Length / 2);
        _diskQuotaBytes = onMajority > 0 ? onMajority : KvLimits.None;
        _term = context.Core.Term;
    }

    /// <summary>
    /// The largest state that fits on a voter's disk. Its last report applies. A voter without one may well have space,
    /// and compacted history never comes back. So it counts as unlimited, unless it is down and puts are refused
    /// without it.
    /// </summary>
    private long DiskQuotaOf(NodeId voter)
    {
        if (poller.LastOf(voter) is { } report)
        {
            return report.DiskQuotaBytes;
        }

        return poller.IsDown(voter) && !context.Core.HasCapacityOnMajority ? 0 : KvLimits.None;
    }

    private void Compact(KvView view)
    {
        long account = view.Table<AuthView>().IsEnabled ? AuthAccount.ClusterNumber : 0;
        ReadOnlyMemory<byte> command = GuardedCommand.Encode(
            new Credential(account),
            CompactCommand.Encode(view.MiddleRevision)
        );
        if (proposer.TryPropose(command, freesSpace: true))
        {
            context.DiskCompactedRevision = view.MiddleRevision;
        }
    }
}
