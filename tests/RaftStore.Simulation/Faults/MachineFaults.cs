using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>Crashes, pauses and isolates machines.</summary>
/// <param name="stream">Names the stream of random choices.</param>
internal sealed class MachineFaults(SimulatedWorld world, string stream)
{
    private const long MaxDownUs = 4_000_000;
    private const long MaxPauseUs = 5_000_000;
    private const long MaxIsolationUs = 5_000_000;

    private readonly RandomStream _random = new(world.Seed, stream);

    public void Crash()
    {
        if (_random.OneIn(10))
        {
            world.Trace.Print("all machines lose power at once");
            world.Coverage.Hit("all machines lost power at once");
            foreach (SimulatedMachine machine in world.Present)
            {
                Stop(machine, machine.PowerCut);
            }

            return;
        }

        SimulatedMachine victim = world.DrawPresent(_random);
        switch (_random.Below(3))
        {
            case 0:
                world.Coverage.Hit("process killed", victim.IsUp ? 1 : 0);
                Stop(victim, () => victim.Kill("killed"));
                break;
            case 1:
                Stop(victim, victim.PowerCut);
                break;
            default:
                // Schedule a power cut in the middle of one of the next disk operations.
                victim.Disk.CutPowerAfter(_random.Between(1, 30));
                victim.StartAfter(_random.Between(10_000, MaxDownUs));
                break;
        }
    }

    public void KillAll()
    {
        foreach (SimulatedMachine machine in world.Present.Where(machine => machine.IsUp))
        {
            machine.Kill("all processes are killed");
            machine.StartAfter(_random.Between(1_000_000, MaxDownUs));
        }
    }

    public void Pause()
    {
        SimulatedMachine machine = world.DrawPresent(_random);
        machine.PauseFor(_random.Between(10_000, MaxPauseUs));
    }

    /// <summary>Cuts a machine off from its peers. Its clients still reach it.</summary>
    public void Isolate()
    {
        SimulatedMachine machine = world.DrawPresent(_random);
        world.Trace.Print($"{machine.Id} is cut off from the other nodes");
        world.CutOff([machine], _random.Between(100_000, MaxIsolationUs));
    }

    private void Stop(SimulatedMachine machine, Action stop)
    {
        if (machine.IsUp)
        {
            stop();
        }

        machine.StartAfter(_random.Between(10_000, MaxDownUs));
    }
}
