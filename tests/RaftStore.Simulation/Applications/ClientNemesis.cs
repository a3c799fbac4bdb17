using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Applications;

/// <summary>Cuts applications off, pauses them, and isolates nodes that the applications can still reach. The faults outlast short timeouts and TTLs.</summary>
internal sealed class ClientNemesis(SimulatedWorld world, IReadOnlyList<ClientMachine> clients)
{
    /// <summary>No fault of the run lasts longer.</summary>
    public const long MaxFaultMs = 5_000;

    private readonly RandomStream _random = new(world.Seed, "client nemesis");

    /// <summary>Injects faults at random times, until the world is healed.</summary>
    public void Start() => world.Events.After(1000 * _random.Between(100, 2_500), () =>
    {
        if (!world.IsHealed)
        {
            Strike(clients[_random.Below(clients.Count)], world.Machines[_random.Below(world.Machines.Count)], _random.Between(100, MaxFaultMs));
            Start();
        }
    });

    private void Strike(ClientMachine client, SimulatedMachine node, long durationMs)
    {
        switch (_random.Below(5))
        {
            case 0:
                world.Trace.Print($"{client.Name} is paused for {durationMs} ms");
                client.PausedUntilUs = Math.Max(client.PausedUntilUs, world.Events.NowUs + (1000 * durationMs));
                break;
            case 1:
                world.Trace.Print($"{node.Id} is cut off from the other nodes for {durationMs} ms");
                Partition partition = Partition.Between([node.Id], [.. world.Machines.Where(other => other != node).Select(other => other.Id)]);
                world.Network.Raise(partition);
                world.Events.After(1000 * durationMs, () => world.Network.Clear(partition));
                break;
            case 2 or 3:
                client.Cut([node], durationMs);
                break;
            default:
                client.Cut(world.Machines, durationMs);
                break;
        }
    }
}
