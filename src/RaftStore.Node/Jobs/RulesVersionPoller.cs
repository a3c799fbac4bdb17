using RaftStore.Node.Loop;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Jobs;

/// <summary>Asks the members which <see cref="RulesVersion"/> they support, before an operator finalizes an upgrade. Event loop only.</summary>
/// <remarks>Responses to earlier polls do not count, because a member may have been downgraded since.</remarks>
internal sealed class RulesVersionPoller(LoopContext context, PeerRpc rpc) : LoopComponent
{
    public override void Register(InputRouter inputs) => inputs.Add<RulesVersionsInput>(Handle);

    /// <summary>Responds once, with each member's newest supported version. Members have one election timeout to respond.</summary>
    private void Handle(RulesVersionsInput input)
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
                supported[member] = version;
            }

            if (--pending == 0)
            {
                context.Respond(input.Completion, supported);
            }
        }
    }
}
