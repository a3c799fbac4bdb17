using RaftStore.Node.Recovery;
using RaftStore.Node.Runtime;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Node.Tests.Harness;

/// <summary>
/// Nodes with their own threads, as in production, but with disks in memory and direct calls as a network.
/// </summary>
internal sealed class ThreadedCluster : IDisposable
{
    private readonly Configuration _initialMembers;
    private readonly Machine[] _machines;

    public ThreadedCluster(int count)
    {
        _initialMembers = new Configuration(
            Enumerable.Range(1, count).Select(i => new Member(new NodeId((uint)i), $"n{i}", $"peer{i}:1", ""))
        );
        _machines = [.. _initialMembers.VoterIds.Select(id => new Machine(this, id))];
    }

    public IReadOnlyList<Machine> Machines => _machines;

    /// <summary>Waits until there is a leader.</summary>
    public async Task<Machine> LeaderAsync()
    {
        while (true)
        {
            if (
                Array.Find(_machines, machine =>
                    machine.Runtime is not null
                    && machine.Replica.Status is { Role: RaftRole.Leader } status
                    && status.Leader == machine.Id
                )
                is Machine leader
            )
            {
                return leader;
            }

            // A confirmed read proves that there is a leader. The leader's own status says so at the end of that
            // iteration.
            await _machines[0].Replica.ConfirmReadAsync(NodeClock.SystemMs + 1000);
        }
    }

    public void Dispose()
    {
        foreach (Machine machine in _machines)
        {
            machine.Stop(0);
        }
    }

    /// <summary>One machine of a <see cref="ThreadedCluster"/>.</summary>
    public sealed class Machine(ThreadedCluster cluster, NodeId id) : IPeerTransport
    {
        private volatile Replica? _receiver;
        private DataDirectory? _directory;
        private WriteAheadLog? _log;

        public NodeId Id { get; } = id;

        public MemoryFileSystem Disk { get; } = new();

        public Replica Replica { get; private set; } = null!;

        public NodeRuntime? Runtime { get; private set; }

        public List<Exception> Failures { get; } = [];

        /// <summary>Set once the node has failed.</summary>
        public ManualResetEventSlim HasFailed { get; } = new();

        public void Start(IProcessTuning? tuning = null)
        {
            DataDirectory directory = _directory = DataDirectory.Open(Disk, "data");
            NodeIdentity identity = directory.Identity
                ?? new NodeIdentity(
                    ReplicaCluster.ClusterId,
                    Id,
                    $"n{Id}",
                    BootstrapPhase.Formed,
                    cluster._initialMembers
                );
            directory.WriteIdentity(identity);
            RecoveredNode recovered = NodeRecovery.Recover(
                Disk,
                directory,
                identity,
                new WalOptions { SegmentBytes = 4 << 20 },
                NodeClock.SystemMs,
                () => NodeClock.SystemMs * 1000
            );
            _log = recovered.Log;
            NodeOptions options = new()
            {
                Cluster = ReplicaCluster.ClusterId,
                Raft = new RaftOptions
                {
                    Id = Id,
                    Seed = Id.Value,
                    MinElectionTimeoutMs = 600,
                    MaxElectionTimeoutMs = 1200,
                    HeartbeatIntervalMs = 60,
                },
                LogReserveBytes = 64 << 10,
            };
            Replica = new Replica(options, recovered.Start, this);
            _receiver = Replica;
            Runtime = new NodeRuntime(
                Replica,
                recovered.Start.Log,
                Supervisors.Reporting(failure =>
                {
                    lock (Failures)
                    {
                        Failures.Add(failure);
                    }

                    HasFailed.Set();
                }),
                tuning: tuning
            );
            Runtime.Start();
        }

        public void Stop(int timeoutMs)
        {
            Runtime?.Stop(timeoutMs);
            _receiver = null;
            Runtime?.Dispose();
            Runtime = null;
            _log?.Dispose();
            _log = null;
            _directory?.Dispose();
            _directory = null;
        }

        public bool Send(NodeId to, PeerChannel channel, PeerFrame frame)
        {
            if (Array.Find(cluster._machines, machine => machine.Id == to)?._receiver is not Replica receiver)
            {
                return false;
            }

            Assert.Null(receiver.Receive(Id, channel, Codec.FrameSamples.Bytes(frame)));
            return true;
        }

        public void Follow(Configuration configuration) => Assert.Fail("nothing changes the members here");
    }
}
