using RaftStore.Node.Loop;

namespace RaftStore.Node.Jobs;

/// <summary>Tells the state machine the leader's time of day, before the first write of a term and whenever the clock steps. Event loop only.</summary>
/// <remarks>The command goes straight to the Raft core, and this component runs after <see cref="InitialRulesProposer"/> and before the write
/// path. So the command follows the log's rules, and no write can overtake it.</remarks>
internal sealed class ClockProposer(LoopContext context, LogState log) : LoopComponent
{
    /// <summary>A smaller step of the clock, or drift, is not worth a log entry.</summary>
    private const long MaxErrorMs = 100;

    private (long Term, long OffsetMs) _proposed;

    // The log's last entry, and the first and last time at which this node saw that no entry had followed.
    private (long Index, long FromMs, long UntilMs) _idle = (-1, 0, 0);

    public override void Submit()
    {
        bool isNewLeader = context.IsLeader && _proposed.Term != context.Core.Term;
        if (!isNewLeader)
        {
            // The time of this turn may have been read long before an entry arrived. So count from the next turn, which can only shorten the idle time.
            long index = context.Core.LastEntry.Index;
            _idle = (index, index == _idle.Index ? Math.Min(_idle.FromMs, context.NowMs) : long.MaxValue, context.NowMs);
        }

        if (!context.IsLeader || context.Options.TimeOfDayOffsetMs is not { } readOffsetMs)
        {
            return;
        }

        context.Core.ProposalTimeMs = context.NowMs;

        // If the thread stalls between reading the two clocks, the offset is too low. A second reading tells that from a step.
        long offsetMs = readOffsetMs();
        offsetMs = IsProposed(offsetMs) ? offsetMs : Math.Max(offsetMs, readOffsetMs());
        if (IsProposed(offsetMs))
        {
            return;
        }

        long? idleMs = isNewLeader ? _idle.UntilMs - Math.Min(_idle.FromMs, _idle.UntilMs) : null;
        ReadOnlyMemory<byte> command = new SetClockCommand(Math.Clamp(context.NowMs + offsetMs, 1, Attribution.MaxTimeMs), idleMs).Encode();
        if (log.HasSpaceFor(LogState.CostOf(EntryBatch.EntryHeaderBytes + command.Length), freesSpace: true)
            && context.Core.Propose([command]).Status == ProposeStatus.Appended)
        {
            _proposed = (context.Core.Term, offsetMs);
        }
    }

    private bool IsProposed(long offsetMs) => _proposed.Term == context.Core.Term && Math.Abs(offsetMs - _proposed.OffsetMs) <= MaxErrorMs;
}
