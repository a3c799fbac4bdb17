using RaftStore.Cluster.Transport;
using RaftStore.Node.Handshakes;

namespace RaftStore.Simulation.Machines;

/// <summary>Sends frames to a member id. Every machine is connected to every other that runs and can reach it.</summary>
internal sealed class DirectTransport(
    SimulatedWorld world,
    SimulatedProcess process,
    PeerIdentity self,
    PeerDirectory peers
) : ISimulatedTransport
{
    /// <summary>The longest time between two new connections to a peer.</summary>
    private const int MaxRedialMs = 6_000;

    public PeerIdentity Self => self;

    public PeerDirectory Peers => peers;

    public DuplicateGuard Duplicates { get; } = new((_, _) => null, _ => { }, process.Node.Time, process.Log);

    public Configuration Members => process.Node.Status.AppliedConfiguration;

    public Func<bool> HasLeader => () => !process.Node.Status.Leader.IsNone;

    /// <summary>A peer that knows of this member's removal refuses a new connection.</summary>
    public async Task RunAsync(Action<Removal> onRemoved)
    {
        while (true)
        {
            await process.Node.DelayAsync(1 + process.Random.Below(MaxRedialMs));
            if (
                process.Machine.IsUp
                && world.DrawRunning(process.Random) is { IsPaused: false } peer
                && HasConnectionFrom(peer.Id)
                && !world.Network.IsCut(self.Id, peer.Id)
                && peer.Replica!.Status.AppliedConfiguration.WasRemoved(self.Id)
            )
            {
                onRemoved(new Removal($"says {peer.Name}", IsEviction: false));
            }
        }
    }

    public bool Send(NodeId to, PeerChannel channel, PeerFrame frame) =>
        world.Network.Send(self.Id, to, channel, frame);

    public void Follow(Configuration configuration) { }

    public string? NameOf(NodeId peer) => world.Machine(peer)?.Name;

    public bool HasConnectionFrom(NodeId peer) =>
        world.Machine(peer) is { IsUp: true } && !world.Network.IsCut(peer, self.Id);

    public void Admit(NodeId peer, PeerProcess process, string remote) =>
        throw new NotSupportedException("Members that reach each other by id shake no hands.");
}
