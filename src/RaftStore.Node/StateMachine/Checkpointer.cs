using RaftStore.Node.Loop;
using RaftStore.Storage.Wal;

namespace RaftStore.Node.StateMachine;

/// <summary>Records the state hash next to the log at every tick, and when the node stops. The next start checks its replay against it. Event loop
/// only.</summary>
internal sealed class Checkpointer(LoopContext context, Applier applier, LogWriter log) : LoopComponent
{
    private Checkpoint? _last;

    public override void Tick()
    {
        // A state that is known to be wrong is no measure for a replay.
        Checkpoint current = context.Divergence is null && applier.Store is { } store ? new Checkpoint(applier.Last, store.Current.HashValue) : default;
        if (current != _last)
        {
            _last = current;
            log.Enqueue(current);
        }
    }

    public override void Stop() => Tick();
}
