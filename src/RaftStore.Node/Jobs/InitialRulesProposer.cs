using RaftStore.Node.Loop;

namespace RaftStore.Node.Jobs;

/// <summary>
/// Makes the first command of a new cluster name the rules of its leader's build, so that every later build replays the
/// log alike. Event loop only.
/// </summary>
/// <remarks>
/// The command goes straight to the Raft core, and this component runs before the write path, so no write can overtake
/// it.
/// </remarks>
internal sealed class InitialRulesProposer(LoopContext context) : LoopComponent
{
    public override void Submit()
    {
        // A command in the log already names the rules, perhaps those of an older build. Raising them would finalize an
        // upgrade that nobody asked for.
        if (context.Rules == RulesVersion.None && context.IsLeader && !context.Core.HasUnappliedCommand)
        {
            context.Core.Propose([new UpgradeRulesCommand(context.Options.MaxRulesVersion).Encode()]);
        }
    }
}
