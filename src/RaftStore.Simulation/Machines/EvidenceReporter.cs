using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Machines;

/// <summary>Plays the transport's part in a failover: it tells machines that a peer's connections have ended, and that the peer refuses new ones.</summary>
internal sealed class EvidenceReporter(SimulatedWorld world)
{
    private readonly RandomStream _random = new(world.Seed, "failure evidence");

    /// <summary>Called when a process has ended on a machine that keeps running. Its kernel tells every peer that it can reach.</summary>
    public void ProcessEnded(NodeId id)
    {
        foreach (SimulatedMachine peer in world.Machines)
        {
            if (peer.IsUp && !world.Network.IsCut(id, peer.Id) && !world.Network.IsCut(peer.Id, id))
            {
                Report(peer, id);
            }
        }
    }

    /// <summary>Tells a random follower that its leader is down although it is not, as a broken link between the two does.</summary>
    public void Mislead()
    {
        if (world.DrawRunning(_random) is { } follower && world.Machine(follower.Replica!.Core.Leader) is { IsUp: true } leader && leader != follower)
        {
            world.Coverage.Hit("live leader reported down");
            world.Trace.Print($"{follower.Id} cannot connect to {leader.Id} for a moment");
            world.Network.Reconnect(leader.Id, follower.Id);
            Report(follower, leader.Id);
        }
    }

    // Unlike the real transport, this report may overtake the peer's last frames.
    private void Report(SimulatedMachine to, NodeId down)
    {
        long maxDelayUs = world.Network.Faults.MaxDelayUs;
        to.Schedule(_random.Between(maxDelayUs / 2, maxDelayUs), () =>
        {
            to.Replica!.PeerDisconnected(down);
            to.Schedule(_random.Between(1, 2 * maxDelayUs), () =>
            {
                to.Replica!.PeerDown(down);
                to.ScheduleLoopSoon();
            });
        });
    }
}
