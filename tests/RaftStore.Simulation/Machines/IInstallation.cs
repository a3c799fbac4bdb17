using RaftStore.Cluster.Bootstrap;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Handshakes;

namespace RaftStore.Simulation.Machines;

/// <summary>
/// What surrounds the program on a machine: its flags, its way to the other nodes, and an operator who acts when it
/// exits.
/// </summary>
internal interface IInstallation
{
    /// <summary>Adds the addresses, and the flags by which the node finds its cluster.</summary>
    ServerSettings Configure(ServerSettings settings);

    IBootstrapNetwork CreateNetwork(SimulatedProcess process);

    ISimulatedTransport CreateTransport(SimulatedProcess process, PeerIdentity self, PeerDirectory peers);

    void OnOpened(DataDirectory directory) { }

    /// <param name="name">The name of the log event.</param>
    void OnLogged(string? name, string line) { }

    /// <summary>Called when the host starts its replica. The event loop runs once the machine has an id.</summary>
    void OnRunning(NodeIdentity identity);

    /// <summary>Called when the host has stopped in order. It must end the process.</summary>
    void OnStopped(bool wantsToRestart);

    /// <summary>Ends the process after a fatal error.</summary>
    /// <returns>False if no fault of the run explains the error.</returns>
    bool OnFailed(Exception failure);
}

/// <summary>A running node's connections to its peers.</summary>
internal interface ISimulatedTransport : IPeerTransport, IMemberTransport
{
    /// <summary>Dials the peers for as long as the process runs.</summary>
    Task RunAsync(Action<Removal> onRemoved);

    /// <summary>Closes all connections.</summary>
    /// <param name="isSilent">True if no peer sees them end.</param>
    void Close(bool isSilent) { }
}
