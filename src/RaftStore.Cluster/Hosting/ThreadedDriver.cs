using RaftStore.Cluster.Transport;
using RaftStore.Node;
using RaftStore.Node.Runtime;
using RaftStore.Storage.Files;

namespace RaftStore.Cluster.Hosting;

/// <summary>Runs a replica on its own threads, with sockets to its peers.</summary>
internal sealed class ThreadedDriver : IReplicaDriver
{
    /// <summary>ETIMEDOUT.</summary>
    private const int TimedOutErrno = 110;

    private readonly SystemEnvironment _machine;
    private readonly PeerTransport _transport;
    private readonly NodeRuntime _runtime;
    private readonly MemoryMonitor _memory;
    private readonly string _directory;

    /// <param name="addressesOf">Returns the addresses to try for a member, before every connection attempt.</param>
    public ThreadedDriver(
        SystemEnvironment machine,
        LocalNode node,
        NodeOptions options,
        NodeInitialState start,
        PeerIdentity self,
        Func<Member, IReadOnlyList<string>> addressesOf
    )
    {
        PeerNetwork peers = machine.Bootstrap.Peers;
        _machine = machine;
        _directory = node.DataDirectory.Path;
        _transport = new PeerTransport(
            self,
            () => Replica!.Status.AppliedConfiguration,
            addressesOf,
            peers.Limits,
            peers.Sockets,
            node.Supervisor,
            peers.Log
        )
        {
            HasLeader = () => !Replica!.Status.Leader.IsNone,
        };
        Replica = new Replica(options, start, machine.Faults?.WrapTransport(_transport) ?? _transport);
        _runtime = new NodeRuntime(Replica, start.Log, node.Supervisor, node.Clock, machine.Clients, machine.Tuning);
        machine.Faults?.Attach(_runtime);
        _memory = new MemoryMonitor(Replica, node.Budget, machine.Tuning, node.Supervisor, machine.Log);
    }

    /// <inheritdoc/>
    public Replica Replica { get; }

    /// <inheritdoc/>
    public IMemberTransport Transport => _transport;

    /// <inheritdoc/>
    public void Start(Action<Removal> onRemoved)
    {
        _runtime.Start();

        // Connect to the peers only now that the event loop runs.
        PeerCallbacks callbacks = new(
            _machine.Faults?.WrapReceiver(Receive) ?? Receive,
            Replica.PeerConnected,
            Replica.PeerLost,
            onRemoved
        )
        {
            Disconnected = Replica.PeerDisconnected,
            Down = Replica.PeerDown,
            // The startup job is critical, so this report stops the node.
            RefusedAsDuplicate = refusal => _machine.Supervisor.Report(Job.Startup, refusal),
        };
        _transport.Start(callbacks, Replica.Status.Configuration);
        _machine.Acceptor!.Open(_transport);
    }

    /// <inheritdoc/>
    public void Stop(TimeSpan limit)
    {
        if (!_runtime.Stop((int)limit.TotalMilliseconds))
        {
            throw new StorageIoException(
                "fdatasync",
                _directory,
                offsetBytes: -1,
                TimedOutErrno,
                "the disk hangs, and the node was told to stop"
            );
        }
    }

    /// <inheritdoc/>
    public void Halt()
    {
        _runtime.Halt();
        _transport.Close();
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _memory.Dispose();
        _machine.Faults?.Dispose();
        _transport.Dispose();
        _runtime.Dispose();
    }

    private string? Receive(NodeId from, PeerChannel channel, ReadOnlyMemory<byte> frame)
    {
        _memory.MakeRoomFor(frame.Length);
        return Replica.Receive(from, channel, frame);
    }
}
