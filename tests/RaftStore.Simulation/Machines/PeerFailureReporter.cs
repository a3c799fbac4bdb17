using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// Simulates the transport's failure detection: tells a machine that a peer has closed its connections and refuses new
/// ones.
/// </summary>
internal sealed class PeerFailureReporter(SimulatedWorld world)
{
    private readonly RandomStream _random = new(world.Seed, "failure evidence");

    /// <summary>
    /// Called when a process has ended on a machine that keeps running. The kernel closes the process's connections, so
    /// every reachable peer notices.
    /// </summary>
    public void ProcessEnded(SimulatedMachine ended)
    {
        foreach (SimulatedMachine peer in world.Machines)
        {
            if (
                peer.IsUp
                && peer.Id != ended.Id
                && !world.Network.IsCut(ended.LinkId, peer.LinkId)
                && !world.Network.IsCut(peer.LinkId, ended.LinkId)
            )
            {
                Report(peer, ended.Id);
            }
        }
    }

    /// <summary>Falsely tells a random follower that its leader is down, as a broken link between them would.</summary>
    public void Mislead()
    {
        if (
            world.DrawRunning(_random) is { } follower
            && world.Machine(follower.Replica!.Core.Leader) is { IsUp: true } leader
            && leader != follower
        )
        {
            world.Coverage.Hit("live leader reported down");
            world.Trace.Print($"{follower.Id} cannot connect to {leader.Id} for a moment");
            world.Network.Reconnect(leader.Id, follower.Id);
            Report(follower, leader.Id);
        }
    }

    // Unlike the real transport, the simulator may report a disconnection before the peer's last frames have arrived.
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
