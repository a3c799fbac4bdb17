using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>Sets the machines' time of day wrong.</summary>
internal sealed class ClockFaults(SimulatedWorld world)
{
    private const long MaxSkewMs = 30 * 60_000;
    private const long MaxRightMs = 30_000;

    private readonly RandomStream _random = new(world.Seed, "times of day");
    private readonly long _startMs = world.Events.NowMs;
    private long? _rightMs;

    /// <summary>
    /// One clock at a time is wrong for a few seconds, by so much that it cannot be taken for an election.
    /// </summary>
    public void StepBriefly()
    {
        if (world.Machines.All(other => other.TimeOfDayOffsetMs == 0) && world.DrawRunning(_random) is { } machine)
        {
            Set(machine, _random.Between(600_000, 3_600_000) * (_random.OneIn(2) ? 1 : -1));
            world.Events.After(_random.Between(100_000, 4_000_000), () => Set(machine, 0));
        }
    }

    /// <summary>Any clock may be wrong, by any amount, and stays so.</summary>
    public void Skew()
    {
        // Times can only be checked closely until a clock is wrong, so most runs begin with right clocks.
        _rightMs ??= _random.OneIn(3) ? 0 : _random.Between(0, MaxRightMs);
        if (world.Events.NowMs >= _startMs + _rightMs && world.DrawRunning(_random) is { } machine)
        {
            Set(machine, _random.OneIn(3) ? 0 : _random.Between(-MaxSkewMs, MaxSkewMs));
        }
    }

    private void Set(SimulatedMachine machine, long errorMs)
    {
        machine.TimeOfDayOffsetMs = errorMs;
        world.ClockErrorsMs.Add(errorMs);
        world.Coverage.Hit("time of day stepped");
        world.Trace.Print($"the time of day of {machine.Id} is now {errorMs} ms ahead");
    }
}
