using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Injects zone faults: a zone loses power or its network for a while, or a machine restarts with its zone changed or
/// unset.
/// </summary>
internal sealed class ZoneFault(SimulatedWorld world)
{
    private const long MaxOutageUs = 3_000_000;

    private readonly RandomStream _random = new(world.Seed, "zones");

    public void Strike()
    {
        Action[] faults = [CutPower, CutNetwork, Move];
        faults[_random.Below(faults.Length)]();
    }

    private IReadOnlyList<SimulatedMachine> DrawZone()
    {
        string zone = world.ZoneOf(_random.Below(byte.MaxValue));
        return [.. world.Present.Where(machine => machine.Zone == zone)];
    }

    private void CutPower()
    {
        SimulatedMachine[] running = [.. DrawZone().Where(machine => machine.IsUp)];
        world.Coverage.Hit("zone lost power", running.Length > 1 ? 1 : 0);
        foreach (SimulatedMachine machine in running)
        {
            machine.PowerCut();
            machine.StartAfter(_random.Between(1, MaxOutageUs));
        }
    }

    private void CutNetwork()
    {
        IReadOnlyList<SimulatedMachine> inside = DrawZone();
        if (inside.Count > 0 && inside.Count < world.Present.Count)
        {
            world.Trace.Print($"zone {inside[0].Zone} is cut off");
            world.Coverage.Hit("zone cut off");
            world.CutOff(inside, _random.Between(1, MaxOutageUs));
        }
    }

    private void Move()
    {
        if (world.DrawRunning(_random) is { } machine)
        {
            string zone = _random.OneIn(3) ? "" : world.ZoneOf(_random.Below(byte.MaxValue));
            machine.Kill(zone.Length == 0 ? "it will run without a zone" : $"it moves to zone {zone}");
            machine.Zone = zone;
            machine.StartAfter(_random.Between(1, MaxOutageUs));
        }
    }
}
