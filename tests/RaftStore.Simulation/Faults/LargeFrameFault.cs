using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Faults;

/// <summary>
/// Makes the leader's links drop only large frames, as a wrong MTU does. Its heartbeats still arrive, but its entries
/// do not.
/// </summary>
internal sealed class LargeFrameFault(SimulatedWorld world)
{
    private const int MaxFrameBytes = 1450;

    private readonly RandomStream _random = new(world.Seed, "large frames");

    public void Strike()
    {
        if (world.Leader is { } leader)
        {
            Limit(leader);
        }
    }

    /// <summary>Limits a machine's links until the network is repaired.</summary>
    public void Limit(SimulatedMachine machine)
    {
        world.Network.Reopened = Reopened;
        bool isBothWays = _random.OneIn(2);
        foreach (SimulatedMachine other in world.Present.Where(other => other != machine))
        {
            world.Network.LimitFrames(machine.LinkId, other.LinkId, MaxFrameBytes);
            world.Network.LimitFrames(other.LinkId, machine.LinkId, isBothWays ? MaxFrameBytes : 0);
        }

        world.Trace.Print(
            $"the links {(isBothWays ? "of" : "from")} {machine.Id} drop frames above {MaxFrameBytes} bytes"
        );
    }

    private void Reopened(NodeId from, NodeId to, PeerChannel channel)
    {
        if (world.Machine(from) is { Replica: { } replica } sender)
        {
            world.Coverage.Hit("connection stalled behind a large frame");
            replica.PeerLost(to, channel);
            replica.PeerConnected(to, channel);
            sender.ScheduleLoop(0);
        }
    }
}
