using RaftStore.Node.Loop;

namespace RaftStore.Node.Jobs;

/// <summary>Makes the first command of a new cluster name the rules of its leader's build, so that every later build replays the log alike. Event loop
/// only.</summary>
/// <remarks>The command goes straight to the Raft core, and this component runs before the write path, so no write can overtake it. A later leader that has
/// not applied the command yet proposes the oldest rules, which changes nothing if the first command has survived.</remarks>
internal sealed class InitialRulesProposer(LoopContext context) : LoopComponent
{
    private long _proposedTerm;

    public override void Submit()
    {
        if (context.Rules != RulesVersion.None || !context.IsLeader || _proposedTerm == context.Core.Term)
        {
            return;
        }

        // Entries before this term's no-op may hold an older build's rules. Raising those would finalize an upgrade that nobody asked for.
        RulesVersion rules = context.Core.LastEntry.Index == 1 ? RulesVersion.Latest : RulesVersion.Oldest;
        if (context.Core.Propose([new UpgradeRulesCommand(rules).Encode()]).Status == ProposeStatus.Appended)
        {
            _proposedTerm = context.Core.Term;
        }
    }
}
