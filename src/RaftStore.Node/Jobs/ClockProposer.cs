using RaftStore.Node.Loop;

namespace RaftStore.Node.Jobs;

/// <summary>
/// Tells the state machine the leader's time of day, before the first write of a term and whenever the clock steps.
/// Event loop only.
/// </summary>
/// <remarks>
/// The command goes straight to the Raft core, and this component runs after <see cref="InitialRulesProposer"/> and
/// before the write path. So the command follows the log's rules, and no write can overtake it.
/// </remarks>
internal sealed class ClockProposer(LoopContext context, LogState log) : LoopComponent
{
    /// <summary>A smaller step of the clock, or drift, is not worth a log entry.</summary>
    private const long MaxErrorMs = 100;

    private (long Term, long OffsetMs) _proposed;

    // The log's last entry, and the first and last time at which this node saw that no entry had followed. The term
    // matters too, because another leader's entries may replace as many of this node's own.
    private EntryId _lastEntry;
    private long _idleFromMs = long.MaxValue;
    private long _idleUntilMs;

    public override void Submit()
    {
        bool isNewLeader = context.IsLeader && _proposed.Term != context.Core.Term;
        if (!isNewLeader)
        {
            MeasureIdleTime();
        }

        if (!context.IsLeader || context.Options.TimeOfDayOffsetMs is not { } readOffsetMs)
        {
            return;
        }

        context.Core.ProposalTimeMs = context.NowMs;

        // If the thread stalls between reading the two clocks, the offset is too low. A second reading tells that from
        // a step.
        long offsetMs = readOffsetMs();
        if (!IsProposed(offsetMs))
        {
            offsetMs = Math.Max(offsetMs, readOffsetMs());
        }

        if (IsProposed(offsetMs))
        {
            return;
        }

        long? idleMs = isNewLeader ? _idleUntilMs - Math.Min(_idleFromMs, _idleUntilMs) : null;
        long timeMs = Math.Clamp(context.NowMs + offsetMs, 1, Attribution.MaxTimeMs);
        ReadOnlyMemory<byte> command = new SetClockCommand(timeMs, idleMs).Encode();
        if (
            log.HasSpaceFor(log.CostOf(EntryBatch.EntryHeaderBytes + command.Length), freesSpace: true)
            && context.Core.Propose([command]).Status == ProposeStatus.Appended
        )
        {
            _proposed = (context.Core.Term, offsetMs);
        }
    }

    private void MeasureIdleTime()
    {
        _idleUntilMs = context.NowMs;
        if (context.Core.LastEntry == _lastEntry)
        {
            _idleFromMs = Math.Min(_idleFromMs, context.NowMs);
            return;
        }

        // The time of this turn may have been read long before an entry arrived. So count from the next turn, which can
        // only shorten the idle time.
        _lastEntry = context.Core.LastEntry;
        _idleFromMs = long.MaxValue;
    }

    private bool IsProposed(long offsetMs) =>
        _proposed.Term == context.Core.Term && Math.Abs(offsetMs - _proposed.OffsetMs) <= MaxErrorMs;
}
