using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Jobs;

/// <summary>On the leader: sets <c>memoryQuotaBytes</c> to the largest quota that fits in every voter's memory, and finds the members that are too small for
/// the store. Event loop only.</summary>
/// <remarks>The leader raises the quota only after all voters have responded, because a missing voter may have the least memory. But a minority must not stop
/// all puts, so two kinds of voter do not count: one that the store has already outgrown, and one that is down while the store is nearly full.</remarks>
internal sealed class QuotaUpdater(LoopContext context, PeerRpc rpc, JobProposer proposer, Applier applier) : LoopComponent
{
    private const int IntervalMs = 1000;

    /// <summary>A member counts as down after this many rounds without a response, which is longer than a restart takes.</summary>
    private const int SilentRounds = 30;

    private static readonly KvSetting Setting = KvSetting.Find("memoryQuotaBytes")!;

    private readonly Dictionary<NodeId, (long QuotaBytes, long Round)> _reports = [];
    private long _term;
    private long _round;
    private long _roundMs;
    private long _nextRoundMs = long.MinValue;

    /// <inheritdoc cref="RaftNode.CanHoldStore"/>
    public bool? CanHoldStore(NodeId learner)
    {
        if (context.Options.MemoryQuotaBytes == 0)
        {
            return true;
        }

        // Do not rely on an old report, because the learner may have restarted with another budget.
        if (_term == context.Core.Term && _reports.TryGetValue(learner, out var report) && report.Round >= _round - 1 && applier.Store is { } store)
        {
            return report.QuotaBytes == 0 || report.QuotaBytes >= NeededBy(learner, store.Current, store.Current.Limits.MemoryQuotaBytes);
        }

        // A promotion is waiting, so start the next round early.
        _nextRoundMs = Math.Min(_nextRoundMs, _roundMs + context.Options.Raft.HeartbeatIntervalMs);
        return null;
    }

    public override void Submit()
    {
        if (!context.IsLeader)
        {
            context.SmallMembers = [];
        }

        if (context.NowMs < _nextRoundMs || context.Options.MemoryQuotaBytes == 0 || !proposer.IsFree)
        {
            return;
        }

        (_roundMs, _nextRoundMs) = (context.NowMs, context.NowMs + IntervalMs);
        if (_term != context.Core.Term)
        {
            (_term, _round) = (context.Core.Term, 0);
            _reports.Clear();
        }

        _round++;
        foreach (NodeId silent in _reports.Keys.Where(id => _reports[id].Round < _round - SilentRounds).ToArray())
        {
            _reports.Remove(silent);
        }

        Handle(context.Self, context.Options.MemoryQuotaBytes);
        foreach (NodeId member in Members().Where(id => id != context.Self))
        {
            rpc.AskStatus(member, _nextRoundMs, response => Handle(member, response?.MemoryQuotaBytes));
        }
    }

    // History does not count, because it gives way. A member that fits the quota is never too small, even if the store is slightly above the quota.
    private static long NeededBytes(KvView view, long memoryQuotaBytes) => Math.Min(view.LiveBytes, Math.Min(view.Limits.QuotaBytes, memoryQuotaBytes));

    // A promotion can wait, but compacted history is gone. So a learner needs room for the history and for growth too, unless it has about the present quota.
    private long NeededBy(NodeId member, KvView view, long memoryQuotaBytes) => Math.Max(NeededBytes(view, memoryQuotaBytes),
        context.Core.Configuration.IsVoter(member) ? 0 : Math.Min(view.UsedBytes / 3 * 4, Math.Min(view.Limits.QuotaBytes, memoryQuotaBytes) / 16 * 15));

    // The voters, and the learners that may become voters.
    private IEnumerable<NodeId> Members() => context.Core.Configuration.Members.Where(member => !member.IsReadReplica).Select(member => member.Id);

    // The member's quota; null if it has not responded lately, or has none.
    private long? QuotaOf(NodeId member) => _reports.GetValueOrDefault(member).QuotaBytes is > 0 and long bytes ? bytes : null;

    private void Handle(NodeId member, long? quotaBytes)
    {
        if (quotaBytes is not { } bytes || !context.IsLeader || applier.Store is not { Current: var view })
        {
            return;
        }

        _reports[member] = (bytes <= 0 ? 0 : Math.Clamp(bytes, Setting.Min, Setting.Max), _round);
        long quota = ChooseQuota(view);
        if (quota != view.Limits.MemoryQuotaBytes)
        {
            proposer.TryPropose(new SettingsCommand([new KvSettingChange(Setting, quota)]));
        }

        NodeId[] small = [.. Members().Where(id => QuotaOf(id) < NeededBy(id, view, quota))];
        if (!small.SequenceEqual(context.SmallMembers.Select(known => known.Id)))
        {
            context.SmallMembers = [.. small.Select(id => new SmallMember(id, _reports[id].QuotaBytes, NeededBy(id, view, quota)))];
        }
    }

    private long ChooseQuota(KvView view)
    {
        long current = view.Limits.MemoryQuotaBytes;
        NodeId[] voters = [.. Members().Where(context.Core.Configuration.IsVoter)];
        long onMajority = voters.Select(QuotaOrCurrent).OrderDescending().ElementAt(voters.Length / 2);
        bool waitsForSilent = _round <= SilentRounds || view.LiveBytes < current / 10 * 9;

        // A quota far below the store's size is left from a time when a majority was too small. It excuses no voter.
        long neededBytes = NeededBytes(view, Math.Max(current, view.LiveBytes / 8 * 7));
        return voters.Where(voter => waitsForSilent || _reports.ContainsKey(voter)).Select(QuotaOrCurrent)
            .Where(bytes => bytes >= neededBytes).Append(onMajority).Min();

        long QuotaOrCurrent(NodeId voter) => QuotaOf(voter) ?? current;
    }
}
