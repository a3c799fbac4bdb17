using RaftStore.Kv.Store;
using RaftStore.Node.Runtime;
using RaftStore.Node.StateMachine;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// Simulates the time spent applying entries. Virtual time stands still during an event, so the event loop gets its own
/// clock, which advances while entries are applied. The loop's next iteration waits until virtual time has caught up
/// with the loop's clock.
/// </summary>
internal sealed class ApplyDelay(SimulatedWorld world, SimulatedMachine machine)
{
    private readonly int _usPerStep = world.Profile.ApplyUsPerStep;
    private bool _isRunning;
    private KvStore? _store;
    private long _stepsBefore;
    private long _busyUntilUs;

    /// <summary>The clock of the process, in microseconds.</summary>
    public long NowUs => world.Events.NowUs + SpentUs;

    /// <summary>How long the event loop will still be busy, in microseconds.</summary>
    public long LeftUs => Math.Max(0, _busyUntilUs - world.Events.NowUs);

    // The replica may drop or replace its store during an iteration of the event loop. A new store's Steps counter
    // starts at 0.
    private long SpentUs =>
        _isRunning && machine.Replica!.Store is { } store
            ? (store.Steps - (store == _store ? _stepsBefore : 0)) * _usPerStep
            : 0;

    /// <summary>Runs one iteration of the event loop.</summary>
    public void RunLoop()
    {
        Replica replica = machine.Replica!;
        _store = replica.Store;
        _stepsBefore = _store?.Steps ?? 0;
        _isRunning = true;
        replica.RunOnce(machine.NowMs);
        long spentUs = SpentUs;
        _isRunning = false;
        _busyUntilUs = world.Events.NowUs + spentUs;

        // The event loop may start one more entry just before its time slice ends. An iteration may therefore last one
        // time slice, plus the time to apply one entry and to drop old key versions.
        long mostUs = Applier.SliceUs + ((2 + Applier.VersionsAtOnce) * _usPerStep);
        SimAssert.That(
            spentUs <= mostUs,
            $"{machine.Id} applies for {spentUs} µs without looking at its inputs, but the limit is {mostUs} µs"
        );
        if (replica.HasWork)
        {
            bool isApplying = replica.Core.AppliedIndex < replica.Core.CommitIndex;
            world.Coverage.Hit("event loop checked its inputs while applying", isApplying ? 1 : 0);
            machine.ScheduleLoop(0);
        }
    }
}
