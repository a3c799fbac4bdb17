using RaftStore.Node.Loop;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Jobs;

/// <summary>On the leader: raises the <see cref="RulesVersion"/> to the highest one that all members support, learners included. Event loop only.</summary>
/// <remarks>All members must respond in the same round. An older response proves nothing, because the operator may have rolled that member back.</remarks>
internal sealed class RulesUpgrader(LoopContext context, PeerRpc rpc, JobProposer proposer) : LoopComponent
{
    /// <summary>The interval between polls of the members. It is short, because even a new cluster starts at rules version 1.</summary>
    private const int IntervalMs = 100;

    private readonly Dictionary<NodeId, RulesVersion> _supported = [];
    private int _pending;
    private long _nextRoundMs = long.MinValue;

    public override void Submit()
    {
        if (_pending > 0 || context.NowMs < _nextRoundMs || !proposer.IsFree)
        {
            return;
        }

        _nextRoundMs = context.NowMs + IntervalMs;
        if (context.Rules < context.Options.MaxRulesVersion)
        {
            StartRound();
        }
    }

    private void StartRound()
    {
        _supported.Clear();
        _pending = context.Core.Configuration.Members.Length;
        foreach (NodeId member in context.Core.Configuration.Members.Select(member => member.Id))
        {
            if (member == context.Self)
            {
                Handle(member, context.Options.MaxRulesVersion);
                continue;
            }

            ClusterStatusRequest request = new(context.Self, member, context.Core.Term, context.Ids.Next());
            long deadlineMs = context.NowMs + context.Options.Raft.MinElectionTimeoutMs;
            if (!rpc.TrySend<ClusterStatusResponse>(request, deadlineMs, response => Handle(member, response?.MaxRulesVersion)))
            {
                Handle(member, supported: null);
            }
        }
    }

    private void Handle(NodeId member, RulesVersion? supported)
    {
        _pending--;
        _supported[member] = supported ?? RulesVersion.V1;
        RulesVersion common = context.Core.Configuration.Members.Min(each => _supported.GetValueOrDefault(each.Id, RulesVersion.V1));
        if (common > context.Rules && common <= context.Options.MaxRulesVersion)
        {
            proposer.TryPropose(new UpgradeRulesCommand(common));
        }
    }
}
