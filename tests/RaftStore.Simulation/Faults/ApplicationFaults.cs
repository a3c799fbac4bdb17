using RaftStore.Simulation.Applications;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>Pauses applications, and cuts them off. The faults outlast short timeouts and TTLs.</summary>
internal sealed class ApplicationFaults(SimulatedWorld world)
{
    /// <summary>No fault of an application or of its connections lasts longer.</summary>
    public const long MaxFaultMs = 5_000;

    private readonly RandomStream _random = new(world.Seed, "faults of applications");

    public void Strike()
    {
        ClientMachine client = world.Applications[_random.Below(world.Applications.Count)];
        long durationMs = _random.Between(100, MaxFaultMs);
        switch (_random.Below(4))
        {
            case 0:
                world.Trace.Print($"{client.Name} is paused for {durationMs} ms");
                client.PausedUntilUs = Math.Max(client.PausedUntilUs, world.Events.NowUs + (1000 * durationMs));
                break;
            case 1:
                client.Cut(world.Machines, durationMs);
                break;
            default:
                client.Cut([world.DrawPresent(_random)], durationMs);
                break;
        }
    }
}
