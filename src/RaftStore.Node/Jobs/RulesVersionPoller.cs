using RaftStore.Node.Loop;

namespace RaftStore.Node.Jobs;

/// <summary>
/// Asks the members which <see cref="RulesVersion"/> they support, before an operator finalizes an upgrade. Event loop
/// only.
/// </summary>
/// <remarks>Responses to earlier polls do not count, because a member may have been downgraded since.</remarks>
internal sealed class RulesVersionPoller(LoopContext context, PeerRpc rpc) : LoopComponent
{
    public override void Register(InputRouter inputs) => inputs.Add<RulesVersionsInput>(Handle);

    /// <summary>
    /// Responds once, with each member's newest supported version. Members have one election timeout to respond.
    /// </summary>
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

            long deadlineMs = context.NowMs + context.Options.Raft.MinElectionTimeoutMs;
            rpc.AskStatus(member, deadlineMs, response => Record(member, response?.MaxRulesVersion));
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
