using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Jobs;

/// <summary>
/// On the leader: sets <c>memoryQuotaBytes</c> to the largest quota that fits in every voter's memory, and finds the
/// members that are too small for the store. Event loop only.
/// </summary>
/// <remarks>
/// The leader raises the quota only after all voters have responded, because a missing voter may have the least memory.
/// But a minority must not stop all puts, so two kinds of voter do not count: one that the store has already outgrown,
/// and one that is down while the store is nearly full.
/// </remarks>
internal sealed class QuotaUpdater(LoopContext context, MemberPoller poller, JobProposer proposer, Applier applier)
    : LoopComponent
{
    private static readonly KvSetting Setting = KvSetting.Find("memoryQuotaBytes")!;

    /// <inheritdoc cref="RaftNode.CanHoldStore"/>
    public bool? CanHoldStore(NodeId learner)
    {
        if (context.Options.MemoryQuotaBytes == 0)
        {
            return true;
        }

        // Do not rely on an old report, because the learner may have restarted with another budget.
        if (poller.RecentOf(learner) is not null && applier.Store is { } store)
        {
            return QuotaOf(learner) is not { } bytes
                || bytes >= NeededByMember(learner, store.Current, store.Current.Limits.MemoryQuotaBytes);
        }

        // A promotion is waiting for the answer, so ask the learner soon.
        poller.Hurry();
        return null;
    }

    public override void Register(InputRouter inputs) => poller.Reported += _ => Update();

    public override void Submit()
    {
        if (!context.IsLeader)
        {
            context.SmallMembers = [];
        }

        // Start polling once this node leads and has applied the entries of earlier terms. Each report calls Update.
        if (context.Options.MemoryQuotaBytes > 0 && proposer.IsFree)
        {
            poller.Start();
        }
    }

    // The quota that a voter needs. History does not count, because the store drops it to make room. A member that fits
    // the quota is never too small, even if the store is slightly above the quota.
    private static long NeededByVoter(KvView view, long memoryQuotaBytes) =>
        Math.Min(view.LiveBytes, Math.Min(view.Limits.QuotaBytes, memoryQuotaBytes));

    // The quota that a voter or a learner needs. A promotion can wait, but compacted history never comes back. So a
    // learner needs room for the whole store with its history, plus a third for growth. This need is capped at
    // 15/16 of the present quota, but is never less than a voter's.
    private long NeededByMember(NodeId member, KvView view, long memoryQuotaBytes)
    {
        long voterBytes = NeededByVoter(view, memoryQuotaBytes);
        if (context.Core.Configuration.IsVoter(member))
        {
            return voterBytes;
        }

        long withGrowthBytes = view.UsedBytes / 3 * 4;
        long nearQuotaBytes = Math.Min(view.Limits.QuotaBytes, memoryQuotaBytes) / 16 * 15;
        return Math.Max(voterBytes, Math.Min(withGrowthBytes, nearQuotaBytes));
    }

    // The voters, and the learners that may become voters.
    private IEnumerable<NodeId> Members() =>
        context.Core.Configuration.Members.Where(member => !member.IsReadReplica).Select(member => member.Id);

    // The member's quota; null if it has not responded lately, or has none.
    private long? QuotaOf(NodeId member) =>
        poller.LastOf(member)?.MemoryQuotaBytes is > 0 and long bytes
            ? Math.Clamp(bytes, Setting.Min, Setting.Max)
            : null;

    private void Update()
    {
        if (context.Options.MemoryQuotaBytes == 0 || applier.Store is not { Current: var view })
        {
            return;
        }

        long quota = ChooseQuota(view);
        if (quota != view.Limits.MemoryQuotaBytes)
        {
            proposer.TryPropose(new SettingsCommand([new KvSettingChange(Setting, quota)]));
        }

        NodeId[] small =
        [
            .. Members().Where(id => QuotaOf(id) is { } bytes && bytes < NeededByMember(id, view, quota)),
        ];
        if (!small.SequenceEqual(context.SmallMembers.Select(known => known.Id)))
        {
            context.SmallMembers =
            [
                .. small.Select(id => new SmallMember(id, QuotaOf(id)!.Value, NeededByMember(id, view, quota))),
            ];
        }
    }

    private long ChooseQuota(KvView view)
    {
        long current = view.Limits.MemoryQuotaBytes;
        NodeId[] voters = [.. Members().Where(context.Core.Configuration.IsVoter)];

        // The largest quota that fits on a majority of the voters. The result is never higher.
        long onMajority = voters.Select(QuotaOrCurrent).OrderDescending().ElementAt(voters.Length / 2);

        // A voter that is down still counts, until the store reaches 90% of its quota.
        bool countsDownVoters = view.LiveBytes < current / 10 * 9;

        // The current quota may be far below the store's size, because a majority was too small earlier. A voter that
        // fits only such a quota is still too small, so assume a quota of at least 7/8 of the live bytes.
        long neededBytes = NeededByVoter(view, Math.Max(current, view.LiveBytes / 8 * 7));
        return voters
            .Where(voter => countsDownVoters || !poller.IsDown(voter))
            .Select(QuotaOrCurrent)
            .Where(bytes => bytes >= neededBytes)
            .Append(onMajority)
            .Min();

        long QuotaOrCurrent(NodeId voter) => QuotaOf(voter) ?? current;
    }
}
