using RaftStore.Node.Loop;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Jobs;

/// <summary>Asks the members which <see cref="RulesVersion"/> they support. In a new cluster, the leader also raises the rules version to
/// <see cref="NodeOptions.BootstrapRulesVersion"/>. Later upgrades of the rules version are left to an operator, because they prevent a downgrade to an older
/// build. Event loop only.</summary>
/// <remarks>The rules version is raised only if all members, including learners, respond to the same poll. Responses to earlier polls do not count, because a
/// member may have been downgraded since. A read replica that does not respond is ignored.</remarks>
internal sealed class RulesVersionUpgrader(LoopContext context, PeerRpc rpc, JobProposer proposer) : LoopComponent
{
    /// <summary>The interval between polls of the members. The interval is short, so that a new cluster is quickly upgraded from rules version 1.</summary>
    private const int IntervalMs = 100;

    private readonly RulesVersion _target = (RulesVersion)Math.Min((int)context.Options.BootstrapRulesVersion, (int)context.Options.MaxRulesVersion);
    private bool _isPolling;
    private long _nextRoundMs = long.MinValue;

    public override void Register(InputRouter inputs) => inputs.Add<RulesVersionsInput>(Handle);

    public override void Submit()
    {
        if (_isPolling || context.NowMs < _nextRoundMs || !proposer.IsFree)
        {
            return;
        }

        _nextRoundMs = context.NowMs + IntervalMs;
        if (context.Rules < _target)
        {
            _isPolling = true;
            Poll(Raise);
        }
    }

    private void Handle(RulesVersionsInput input) => Poll(supported => context.Respond(input.Completion, supported));

    /// <summary>Calls <paramref name="done"/> once, with each member's newest supported version. Members have one election timeout to respond.</summary>
    private void Poll(Action<IReadOnlyDictionary<NodeId, RulesVersion>> done)
    {
        Dictionary<NodeId, RulesVersion> supported = [];
        int pending = context.Core.Configuration.Members.Length;
        foreach (NodeId member in context.Core.Configuration.Members.Select(member => member.Id))
        {
            if (member == context.Self)
            {
                Record(member, context.Options.MaxRulesVersion);
                continue;
            }

            ClusterStatusRequest request = new(context.Self, member, context.Core.Term, context.Ids.Next());
            long deadlineMs = context.NowMs + context.Options.Raft.MinElectionTimeoutMs;
            if (!rpc.TrySend<ClusterStatusResponse>(request, deadlineMs, response => Record(member, response?.MaxRulesVersion)))
            {
                Record(member, newest: null);
            }
        }

        void Record(NodeId member, RulesVersion? newest)
        {
            if (newest is { } version)
            {
                // A build that predates rules versions reports 0.
                supported[member] = version < RulesVersion.V1 ? RulesVersion.V1 : version;
            }

            if (--pending == 0)
            {
                done(supported);
            }
        }
    }

    private void Raise(IReadOnlyDictionary<NodeId, RulesVersion> supported)
    {
        _isPolling = false;
        RulesVersion common = context.Core.Configuration.Members
            .Select(each => supported.GetValueOrDefault(each.Id, each.IsReadReplica ? _target : RulesVersion.V1)).Append(_target).Min();
        if (common > context.Rules)
        {
            proposer.TryPropose(new UpgradeRulesCommand(common));
        }
    }
}
