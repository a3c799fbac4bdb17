using RaftStore.Node.Loop;
using RaftStore.Node.Messages;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Jobs;

/// <summary>On the leader: sets <c>memoryQuotaBytes</c> to the largest quota that fits in every voter's memory. Event loop only.</summary>
/// <remarks>The leader raises the quota only after all voters have responded, because a missing voter may have the least memory.</remarks>
internal sealed class QuotaUpdater(LoopContext context, PeerRpc rpc, JobProposer proposer, Applier applier) : LoopComponent
{
    private const int IntervalMs = 1000;

    private static readonly KvSetting Setting = KvSetting.Find("memoryQuotaBytes")!;

    private readonly Dictionary<NodeId, long> _quotas = [];
    private long _term;
    private long _nextRoundMs = long.MinValue;

    public override void Submit()
    {
        if (context.NowMs < _nextRoundMs || context.Options.MemoryQuotaBytes == 0 || !proposer.IsFree)
        {
            return;
        }

        _nextRoundMs = context.NowMs + IntervalMs;
        if (_term != context.Core.Term)
        {
            _term = context.Core.Term;
            _quotas.Clear();
        }

        Handle(context.Self, context.Options.MemoryQuotaBytes);
        foreach (NodeId member in Voters().Where(id => id != context.Self))
        {
            ClusterStatusRequest request = new(context.Self, member, _term, context.Ids.Next());
            rpc.TrySend<ClusterStatusResponse>(request, _nextRoundMs, response => Handle(member, response?.MemoryQuotaBytes ?? 0));
        }
    }

    private IEnumerable<NodeId> Voters() => context.Core.Configuration.Members.Select(member => member.Id).Where(context.Core.Configuration.IsVoter);

    private void Handle(NodeId member, long quotaBytes)
    {
        if (quotaBytes <= 0 || applier.Store is not { } store)
        {
            return;
        }

        _quotas[member] = Math.Clamp(quotaBytes, Setting.Min, Setting.Max);
        long current = store.Current.Limits.MemoryQuotaBytes;
        long smallest = Voters().Min(voter => _quotas.GetValueOrDefault(voter, current));
        if (smallest != current)
        {
            proposer.TryPropose(new SettingsCommand([new KvSettingChange(Setting, smallest)]));
        }
    }
}
