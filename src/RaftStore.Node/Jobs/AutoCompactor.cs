using RaftStore.Node.Loop;
using RaftStore.Node.StateMachine;

namespace RaftStore.Node.Jobs;

/// <summary>
/// Compacts expired history while the cluster is idle. Only log entries drop history and advance the cluster time, so
/// that all nodes agree. If there are no writes, the leader appends empty entries until all history has expired. Event
/// loop only.
/// </summary>
internal sealed class AutoCompactor(LoopContext context, JobProposer proposer, Applier applier) : LoopComponent
{
    /// <summary>
    /// The interval between the empty log entries that drive compaction. The more time has passed since the previous
    /// entry, the more history an entry may compact, but only up to 32 ms are counted. An interval longer than 32 ms
    /// would therefore slow down compaction.
    /// </summary>
    private const int DropIntervalMs = 32;

    /// <summary>
    /// The minimum interval between the empty log entries that advance the cluster time. Expired history may be
    /// compacted up to a second late.
    /// </summary>
    private const int TimeIntervalMs = 1000;

    private long _seenIndex = -1;
    private long _seenMs;

    public override long DueMs => applier.Last.Index != _seenIndex ? NextTick : NextEntryMs();

    public override void Submit()
    {
        if (applier.Last.Index != _seenIndex)
        {
            // Any applied entry compacts expired history, so postpone the next empty entry.
            _seenIndex = applier.Last.Index;
            _seenMs = context.NowMs;
        }
        else if (context.NowMs >= NextEntryMs())
        {
            proposer.TryProposeEmpty(freesSpace: applier.Store!.CompactionBlocker == CompactionBlocker.Entries);
        }
    }

    private long NextEntryMs()
    {
        if (!context.IsLeader || context.Core.UnappliedBytes > 0 || applier.Store is not { } store)
        {
            return Never;
        }

        return store.CompactionBlocker switch
        {
            CompactionBlocker.Nothing => Never,
            CompactionBlocker.Time => _seenMs + Math.Clamp(store.HistoryAgeLeftMs, TimeIntervalMs, Never - _seenMs),
            CompactionBlocker.Entries => _seenMs + DropIntervalMs,
            var wait => throw new NotSupportedException($"Unknown wait {wait}."),
        };
    }
}
