using System.Diagnostics;
using RaftStore.Node;
using RaftStore.Node.Recovery;
using RaftStore.Node.Runtime;
using RaftStore.Node.Supervision;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Roles;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Benchmarks.Support;

/// <summary>
/// Three whole nodes in this process, with their own threads and a network that delivers frames at once.
/// </summary>
internal sealed class InProcessCluster : IDisposable
{
    private const int Size = 3;

    private readonly Node.Runtime.Replica[] _replicas = new Node.Runtime.Replica[Size];
    private readonly NodeRuntime[] _runtimes = new NodeRuntime[Size];
    private readonly List<IDisposable> _owned = [];
    private Exception? _fatal;

    /// <summary>Starts them, and returns once one of them leads.</summary>
    public InProcessCluster(Func<int, (IFileSystem Files, string Root)> disk)
    {
        var cluster = new ClusterId(42);
        var initialMembers = new Configuration(
            Enumerable
                .Range(1, Size)
                .Select(id => new Member(new NodeId((uint)id), $"n{id}", $"127.0.0.1:{id}", string.Empty))
        );
        for (int i = 0; i < Size; i++)
        {
            (IFileSystem files, string root) = disk(i);
            DataDirectory directory = DataDirectory.Open(files, root);
            var id = new NodeId((uint)(i + 1));
            var identity = new NodeIdentity(cluster, id, $"n{i + 1}", BootstrapPhase.Formed, initialMembers);
            directory.WriteIdentity(identity);
            RecoveredNode recovered = NodeRecovery.Recover(
                files,
                directory,
                identity,
                new WalOptions(),
                NodeClock.SystemMs,
                Microseconds
            );
            var options = new NodeOptions
            {
                Cluster = cluster,
                Raft = new RaftOptions { Id = id, Seed = (ulong)(i + 1) },
            };
            _replicas[i] = new Node.Runtime.Replica(options, recovered.Start, new Network(this, id));
            Supervisor supervisor = new(
                time: null,
                exception => _fatal ??= exception,
                (_, exception) => _fatal ??= exception
            );
            _runtimes[i] = new NodeRuntime(_replicas[i], recovered.Start.Log, supervisor);
            _owned.Add(recovered.Log);
            _owned.Add(directory);
        }

        foreach (NodeRuntime runtime in _runtimes)
        {
            runtime.Start();
        }

        ConnectAll();
        Leader = AwaitLeader();
    }

    /// <summary>The leader.</summary>
    public Node.Runtime.Replica Leader { get; }

    /// <summary>A follower.</summary>
    public Node.Runtime.Replica Follower => _replicas.First(replica => replica != Leader);

    public void Dispose()
    {
        foreach (NodeRuntime runtime in _runtimes)
        {
            runtime.Stop(5000);
            runtime.Dispose();
        }

        foreach (IDisposable owned in _owned)
        {
            owned.Dispose();
        }
    }

    private static long Microseconds() => Stopwatch.GetTimestamp() / (Stopwatch.Frequency / 1_000_000);

    private void ConnectAll()
    {
        foreach (Node.Runtime.Replica replica in _replicas)
        {
            foreach (Node.Runtime.Replica peer in _replicas.Where(other => other != replica))
            {
                foreach (PeerChannel channel in Enum.GetValues<PeerChannel>())
                {
                    replica.PeerConnected(peer.Status.Id, channel);
                }
            }
        }
    }

    private Node.Runtime.Replica AwaitLeader()
    {
        Node.Runtime.Replica? leader = null;
        bool found = SpinWait.SpinUntil(
            () =>
                (leader = _replicas.FirstOrDefault(replica => replica.Status.Leader == replica.Status.Id)) is not null
                || _fatal is not null,
            20_000
        );
        return found && leader is not null
            ? leader
            : throw new InvalidOperationException("No leader within 20 s.", _fatal);
    }

    /// <summary>The network as seen by one node.</summary>
    private sealed class Network(InProcessCluster cluster, NodeId from) : IPeerTransport
    {
        public bool Send(NodeId to, PeerChannel channel, PeerFrame frame) =>
            cluster._replicas[to.Value - 1].Receive(from, channel, Wire.Copy(frame)) is { } wrong
                ? throw new InvalidOperationException(wrong)
                : true;

        public void Follow(Configuration configuration) =>
            throw new InvalidOperationException("Nothing changes the members here.");
    }
}
