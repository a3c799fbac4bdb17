using RaftStore.Node.Runtime;

namespace RaftStore.Cluster.Transport;

/// <summary>
/// Runs a replica's event loop, its log and its connections: with threads and sockets, or with a simulation's events.
/// Disposing of it closes the connections.
/// </summary>
internal interface IReplicaDriver : IDisposable
{
    Replica Replica { get; }

    IMemberTransport Transport { get; }

    /// <summary>Starts the event loop, and connects to the peers.</summary>
    /// <param name="onRemoved">Called, possibly repeatedly, if a peer says that this node was removed.</param>
    void Start(Action<Removal> onRemoved);

    /// <summary>Refuses new requests, gives the pending ones some time, syncs the log, and stops.</summary>
    /// <exception cref="Storage.Files.StorageIoException">
    /// The disk hangs, so the last log entries have not been synced.
    /// </exception>
    void Stop(TimeSpan limit);

    /// <summary>Stops at once after a fatal error. Does not block, so any thread may call this method.</summary>
    void Halt();
}
