using RaftStore.Node.Recovery;
using RaftStore.Node.Runtime;
using RaftStore.Node.Tests.Codec;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.Node.Tests.Harness;

/// <summary>Replicas of any Raft groups in a few processes, all run on one thread. The replicas of a process share one transport. Their logs are short, so a
/// replica that starts late needs a snapshot.</summary>
internal sealed class GroupCluster(int processes)
{
    private const int LimitMs = 120_000;

    private readonly Configuration _initialMembers =
        new([.. Enumerable.Range(1, processes).Select(id => new Member(new NodeId((uint)id), $"n{id}", $"peer{id}:1", ""))]);

    private readonly Dictionary<(NodeId Process, GroupId Group), (Replica Replica, LogWriter Log)> _replicas = [];

    public long NowMs { get; private set; } = 1_000_000;

    /// <summary>The frames that have not arrived yet.</summary>
    public Queue<(NodeId From, NodeId To, PeerChannel Channel, byte[] Frame)> Wire { get; } = new();

    /// <summary>Why replicas refused frames.</summary>
    public List<string> Refusals { get; } = [];

    public IEnumerable<(GroupId Group, Replica Replica)> Replicas => _replicas.Select(one => (one.Key.Group, one.Value.Replica));

    public Replica this[uint process, GroupId group] => _replicas[(new NodeId(process), group)].Replica;

    public void Start(uint process, GroupId group)
    {
        NodeId id = new(process);
        MemoryFileSystem disk = new();
        using DataDirectory directory = DataDirectory.Open(disk, "data");
        directory.WriteIdentity(new NodeIdentity(TestCluster.ClusterId, id, $"n{id}", BootstrapPhase.Formed, _initialMembers));
        RecoveredNode recovered = NodeRecovery.Recover(disk, directory, directory.Identity!, new WalOptions { SegmentBytes = 1 << 20, MaxRetainedBytes = 0 },
            NowMs, () => NowMs * 1000);
        NodeOptions options = new()
        {
            Cluster = TestCluster.ClusterId,
            Group = group,
            Raft = new RaftOptions { Id = id, Seed = process + (10UL * group.Value), CatchUpBytes = 64 << 10 },
            LogReserveBytes = 64 << 10,
            SnapshotLogBytes = 1 << 20,
        };
        _replicas[(id, group)] = (new Replica(options, recovered.Start, new Transport(this, id)), recovered.Start.Log);
    }

    public void RunFor(long ms)
    {
        long endMs = NowMs + ms;
        RunUntil(() => NowMs >= endMs);
    }

    /// <summary>Runs all replicas until a condition holds, or two minutes have passed on their clock.</summary>
    public bool RunUntil(Func<bool> isSo)
    {
        for (long endMs = NowMs + LimitMs; NowMs < endMs && !isSo(); NowMs += 10)
        {
            foreach ((Replica replica, LogWriter log) in _replicas.Values)
            {
                Run(replica, log);
            }

            while (!isSo() && Wire.TryDequeue(out (NodeId From, NodeId To, PeerChannel Channel, byte[] Frame) one))
            {
                if (_replicas.TryGetValue((one.To, PeerFrames.GroupOf(one.Frame)), out (Replica Replica, LogWriter Log) to)
                    && to.Replica.Receive(one.From, one.Channel, one.Frame) is { } refusal)
                {
                    Refusals.Add($"{one.Channel}: {refusal}");
                }
            }
        }

        return isSo();
    }

    private void Run(Replica replica, LogWriter log)
    {
        replica.RunOnce(NowMs);
        if (log.RunOnce() is LogCompletion completion)
        {
            replica.LogCompleted(completion);
        }

        for (int i = 0; i < 20 && replica.SnapshotWorker.RunOnce(NowMs); i++)
        {
        }

        replica.LogFetchWorker.RunOnce();
    }

    /// <summary>The only transport of a process.</summary>
    private sealed class Transport(GroupCluster cluster, NodeId process) : IPeerTransport
    {
        public bool Send(NodeId to, PeerChannel channel, PeerFrame frame)
        {
            cluster.Wire.Enqueue((process, to, channel, FrameSamples.Bytes(frame)));
            return true;
        }

        public void Follow(Configuration configuration)
        {
        }
    }
}
