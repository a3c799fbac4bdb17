using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// The clocks and timers of one process. Its timers stand still while the process is paused, and never fire after it
/// has ended.
/// </summary>
internal sealed class MachineClock(SimulatedMachine machine) : VirtualTimeProvider
{
    private readonly int _incarnation = machine.Incarnation;

    public override long GetTimestamp() => machine.NowUs;

    public override DateTimeOffset GetUtcNow() => machine.TimeOfDay;

    public override void After(long delayUs, Action action)
    {
        if (machine.Incarnation != _incarnation)
        {
            return;
        }

        machine.Schedule(machine.ToWorldUs(delayUs), () =>
        {
            action();
            if (machine.Replica?.WaitForInput(timeoutMs: 0) == true)
            {
                machine.ScheduleLoopSoon();
            }
        });
    }
}
