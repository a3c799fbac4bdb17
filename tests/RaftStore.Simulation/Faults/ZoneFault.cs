using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>Injects zone faults: a zone loses power or its network for a while, or a machine restarts with its zone changed or unset.</summary>
internal sealed class ZoneFault(SimulatedWorld world)
{
    private const long MaxIntervalUs = 8_000_000;
    private const long MaxOutageUs = 3_000_000;

    private readonly RandomStream _random = new(world.Seed, "zones");

    public void Start()
    {
        if (world.Profile.Zones > 0)
        {
            world.Events.After(_random.Between(1, MaxIntervalUs), Strike);
        }
    }

    private IReadOnlyList<SimulatedMachine> DrawZone()
    {
        string zone = world.ZoneOf(_random.Below(byte.MaxValue));
        return [.. world.Present.Where(machine => machine.Zone == zone)];
    }

    private void Strike()
    {
        if (world.IsHealed)
        {
            return;
        }

        Action[] faults = [CutPower, CutNetwork, Move];
        faults[_random.Below(faults.Length)]();
        Start();
    }

    private void CutPower()
    {
        SimulatedMachine[] running = [.. DrawZone().Where(machine => machine.IsUp)];
        world.Coverage.Hit("zone lost power", running.Length > 1 ? 1 : 0);
        foreach (SimulatedMachine machine in running)
        {
            machine.PowerCut();
            RestartLater(machine);
        }
    }

    private void CutNetwork()
    {
        IReadOnlyList<SimulatedMachine> inside = DrawZone();
        var partition = Partition.Between([.. inside.Select(machine => machine.Id)], [.. world.Present.Except(inside).Select(machine => machine.Id)]);
        if (partition.Directions.Count > 0)
        {
            world.Trace.Print($"zone {inside[0].Zone} is cut off");
            world.Coverage.Hit("zone cut off");
            world.Network.Raise(partition);
            world.Events.After(_random.Between(1, MaxOutageUs), () => world.Network.Clear(partition));
        }
    }

    private void Move()
    {
        if (world.DrawRunning(_random) is { } machine)
        {
            string zone = _random.OneIn(3) ? "" : world.ZoneOf(_random.Below(byte.MaxValue));
            machine.Kill(zone.Length == 0 ? "it will run without a zone" : $"it moves to zone {zone}");
            machine.Zone = zone;
            RestartLater(machine);
        }
    }

    private void RestartLater(SimulatedMachine machine) => world.Events.After(_random.Between(1, MaxOutageUs), () =>
    {
        if (!machine.IsUp)
        {
            machine.Start();
        }
    });
}
