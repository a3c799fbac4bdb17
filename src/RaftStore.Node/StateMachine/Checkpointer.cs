using RaftStore.Node.Loop;

namespace RaftStore.Node.StateMachine;

/// <summary>
/// Records the state hash next to the log at every tick, and when the node stops. After a restart, the node replays the
/// log and compares the resulting state with the recorded hash. Event loop only.
/// </summary>
internal sealed class Checkpointer(LoopContext context, Applier applier, LogWriter log) : LoopComponent
{
    private Checkpoint? _last;
    private EntryId _seen;

    public override long DueMs => applier.Last == _seen ? Never : NextTick;

    public override void Tick()
    {
        _seen = applier.Last;

        // Record no checkpoint for a corrupt state: a correct replay would not match it.
        Checkpoint current =
            context.Divergence is null && applier.Store is { } store
                ? new Checkpoint(applier.Last, store.Current.HashValue)
                : default;
        if (current != _last)
        {
            _last = current;
            log.Enqueue(current);
        }
    }

    public override void Stop() => Tick();
}
