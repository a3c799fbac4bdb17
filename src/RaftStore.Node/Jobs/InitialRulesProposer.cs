using RaftStore.Node.Loop;

namespace RaftStore.Node.Jobs;

/// <summary>Makes the first command of a new cluster name the rules of its leader's build, so that every later build replays the log alike. Event loop
/// only.</summary>
/// <remarks>The command goes straight to the Raft core, and this component runs before the write path, so no write can overtake it. A later leader repeats
/// the command if it has not applied it yet.</remarks>
internal sealed class InitialRulesProposer(LoopContext context) : LoopComponent
{
    private long _proposedTerm;

    public override void Submit()
    {
        if (context.Rules == RulesVersion.None && context.IsLeader && _proposedTerm != context.Core.Term
            && context.Core.Propose([new UpgradeRulesCommand(RulesVersion.Latest).Encode()]).Status == ProposeStatus.Appended)
        {
            _proposedTerm = context.Core.Term;
        }
    }
}
