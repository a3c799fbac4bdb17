using RaftStore.Kv.Auth;
using RaftStore.Kv.Tables;
using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Jobs;

/// <summary>On the leader: compacts history before it fills so many disks that puts fail, or before the history of tenants fills a voter's own quota. The
/// cluster's quota does the same in the state machine, which cannot know these limits of single nodes. Event loop only.</summary>
internal sealed class SpaceCompactor(LoopContext context, MemberPoller poller, JobProposer proposer, Applier applier) : LoopComponent
{
    /// <summary>Tenants are slowed as if every disk had room for a state of at least this size. A disk with less is full, which is not their doing.</summary>
    private const long MinDiskBytes = 8 << 20;

    /// <summary>History stays while it is below the state's size, or the log's reserve, divided by this. Compacting so little would only break
    /// watches.</summary>
    private const int MinHistoryDivisor = 16;

    private static readonly KvSetting Setting = KvSetting.Find("spaceQuotaBytes")!;

    // The largest state that fits on the disks of a majority, the lowest quota of a voter, and the term in which they were reported.
    private long _diskQuotaBytes;
    private long _nodeQuotaBytes;
    private long _term;

    public override void Register(InputRouter inputs) => poller.Reported += _ => UpdateLimits();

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
        bool isWorthwhile = view.HistoryBytes > view.UsedBytes / MinHistoryDivisor;
        if (hasTenants || (freesDisk && isWorthwhile))
        {
            poller.Start();
        }

        bool fillsDisks = freesDisk && store.SnapshotBytes > _diskQuotaBytes;
        bool fillsNodeQuota = hasTenants && view.UsedBytes > _nodeQuotaBytes && view.LiveBytes <= _nodeQuotaBytes;
        if (isWorthwhile && _term == context.Core.Term && (fillsDisks || fillsNodeQuota))
        {
            Compact(view);
        }
    }

    /// <summary>Derives the limits from the voters' last reports.</summary>
    private void UpdateLimits()
    {
        ImmutableArray<NodeId> voters = context.Core.Configuration.AllVoterIds;
        long onMajority = voters.Select(DiskQuotaOf).OrderDescending().ElementAt(voters.Length / 2);
        _diskQuotaBytes = onMajority > 0 ? onMajority : KvLimits.None;
        _nodeQuotaBytes = voters.Min(voter => poller.LastOf(voter)?.NodeQuotaBytes is > 0 and long bytes ? bytes : KvLimits.None);
        _term = context.Core.Term;
        if (applier.Store?.Current is { } view && view.Table<QuotasView>().All.Count > 0)
        {
            PublishLimit(view.Limits, mayRaise: voters.All(voter => poller.LastOf(voter) is not null || poller.IsDown(voter)));
        }
    }

    /// <summary>A silent voter may well have space, and compacted history never comes back. So that voter is given up only once it is down, and puts are
    /// refused without it.</summary>
    private long DiskQuotaOf(NodeId voter)
    {
        if (poller.LastOf(voter) is { } report)
        {
            return report.DiskQuotaBytes;
        }

        return poller.IsDown(voter) && !context.Core.HasCapacityOnMajority ? 0 : KvLimits.None;
    }

    /// <summary>Tells the state machine the limit, so that it slows a tenant before this class has to compact everybody's history.</summary>
    private void PublishLimit(KvLimits limits, bool mayRaise)
    {
        // Free disk space changes all the time, and a small change is not worth a log entry. But the setting must never be too high, so it gets a margin.
        long diskBytes = Math.Max(_diskQuotaBytes, MinDiskBytes);
        long bytes = Math.Clamp(Math.Min(_nodeQuotaBytes, diskBytes / 8 * 7), Setting.Min, Setting.Max);
        long wanted = Math.Min(bytes, limits.EffectiveQuotaBytes);
        long current = Math.Min(limits.SpaceQuotaBytes, limits.EffectiveQuotaBytes);
        bool isTooHigh = wanted < current && Math.Min(_nodeQuotaBytes, diskBytes) < current;
        bool isTooLow = wanted - current > current / 4;
        if (isTooHigh || (isTooLow && mayRaise))
        {
            proposer.TryPropose(new SettingsCommand([new KvSettingChange(Setting, bytes)]));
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
