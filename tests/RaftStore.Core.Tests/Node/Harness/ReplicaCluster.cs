using System.Text;
using RaftStore.Kv.Commands;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage.Wal;

namespace RaftStore.Node.Tests.Harness;

/// <summary>
/// Several nodes in one process, with disks in memory and a network that delivers frames at once and in order, unless
/// they are cut off or dropped. One thread runs all nodes, and time passes only when a test says so.
/// </summary>
internal sealed class ReplicaCluster
{
    public const int WriteTimeoutMs = 5000;

    public static readonly ClusterId ClusterId = new(0xC1);

    private readonly Queue<(NodeId From, NodeId To, PeerChannel Channel, byte[] Frame)> _wire = new();
    private readonly HashSet<(NodeId From, NodeId To)> _cuts = [];

    /// <param name="usPerStep">
    /// How long every node takes for each version that its state machine writes or drops, in microseconds.
    /// </param>
    /// <param name="keptBytes">Maximum bytes that a leader's log keeps for followers.</param>
    public ReplicaCluster(
        int count,
        Func<NodeOptions, NodeOptions>? adjust = null,
        int segmentBytes = 1 << 20,
        int usPerStep = 0,
        long keptBytes = 0
    )
    {
        Adjust = adjust ?? (options => options);
        Wal = new WalOptions { SegmentBytes = segmentBytes, MaxRetainedBytes = keptBytes };
        InitialMembers = new Configuration(
            Enumerable
                .Range(1, count)
                .Select(i => new Member(new NodeId((uint)i), $"n{i}", $"peer{i}:1", $"http://client{i}"))
        );
        Nodes = [.. InitialMembers.VoterIds.Select(id => new TestNode(this, id) { UsPerStep = usPerStep })];
        foreach (TestNode node in Nodes)
        {
            node.Start();
        }
    }

    public Func<NodeOptions, NodeOptions> Adjust { get; }

    public WalOptions Wal { get; }

    public Configuration InitialMembers { get; }

    public List<TestNode> Nodes { get; }

    public long NowMs { get; private set; } = 1_000_000;

    /// <summary>Called with every frame. Returns false to lose it.</summary>
    public Func<NodeId, NodeId, PeerChannel, byte[], bool>? Filter { get; set; }

    /// <summary>The acknowledged leader in the highest term.</summary>
    public TestNode Leader => LeaderOrNull ?? throw new InvalidOperationException("Nobody leads.");

    public TestNode? LeaderOrNull =>
        Nodes
            .Where(node => node.IsUp && node.Status.Leader == node.Id && node.Status.Role == RaftRole.Leader)
            .MaxBy(node => node.Status.Term);

    public IReadOnlyList<TestNode> Followers => [.. Nodes.Where(node => node != Leader)];

    public TestNode this[uint id] => Nodes.Single(node => node.Id.Value == id);

    public NodeOptions OptionsFor(NodeId id, uint start) =>
        Adjust(
            new NodeOptions
            {
                Cluster = ClusterId,
                Raft = new RaftOptions { Id = id, Seed = (id.Value * 1000) + start },
                LogReserveBytes = 64 << 10,
            }
        );

    public static byte[] Put(string key, string value) =>
        PutCommand.Encode(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value));

    /// <summary>Starts a write with the usual timeout.</summary>
    public ValueTask<ProposalOutcome> Write(TestNode node, string key, string value, int timeoutMs = WriteTimeoutMs) =>
        node.Replica.WriteAsync(Put(key, value), NowMs + timeoutMs);

    /// <summary>Writes a key, and runs the cluster until the write is applied.</summary>
    public void Commit(TestNode node, string key, string value, int timeoutMs = WriteTimeoutMs) =>
        Assert.Equal(WriteCertainty.Applied, Await(Write(node, key, value, timeoutMs)).Certainty);

    /// <summary>Begins a linearizable read.</summary>
    public ValueTask<RefusalReason> Read(TestNode node) => node.Replica.ConfirmReadAsync(NowMs + WriteTimeoutMs);

    public void RunUntilCaughtUp(TestNode node) =>
        RunUntil(() => node.Status.AppliedIndex == Leader.Status.AppliedIndex, $"node {node.Id} has caught up");

    public void RunUntilReplaced(TestNode leader) =>
        RunUntil(() => LeaderOrNull is { } next && next != leader, "another leader");

    public void AssertHasLeadersState(TestNode node) =>
        Assert.Equal(Leader.Replica.View!.Hash, node.Replica.View!.Hash);

    public bool Send(NodeId from, NodeId to, PeerChannel channel, PeerFrame frame)
    {
        TestNode? receiver = Nodes.Find(node => node.Id == to);
        if (receiver is not { IsUp: true } || _cuts.Contains((from, to)))
        {
            return false;
        }

        byte[] bytes = Codec.FrameSamples.Bytes(frame);
        if (Filter?.Invoke(from, to, channel, bytes) ?? true)
        {
            _wire.Enqueue((from, to, channel, bytes));
        }

        return true;
    }

    /// <summary>Cuts a node off in both directions, which breaks its connections.</summary>
    public void Isolate(TestNode node)
    {
        foreach (TestNode other in Nodes)
        {
            _cuts.Add((node.Id, other.Id));
            _cuts.Add((other.Id, node.Id));
        }

        ConnectionsLost(node.Id);
        foreach (TestNode other in Nodes.Where(other => other != node))
        {
            Tell(node, other.Id, isConnected: false);
        }
    }

    public void Heal()
    {
        _cuts.Clear();
        foreach (TestNode node in Nodes)
        {
            foreach (TestNode other in Nodes.Where(other => other != node))
            {
                Tell(node, other.Id, isConnected: true);
            }
        }
    }

    /// <summary>Tells everybody that the connections to that node are gone, with everything on them.</summary>
    public void ConnectionsLost(NodeId id)
    {
        List<(NodeId From, NodeId To, PeerChannel Channel, byte[] Frame)> kept =
        [
            .. _wire.Where(item => item.From != id && item.To != id),
        ];
        _wire.Clear();
        kept.ForEach(_wire.Enqueue);
        foreach (TestNode other in Nodes.Where(other => other.Id != id))
        {
            Tell(other, id, isConnected: false);
        }
    }

    /// <summary>Delivers an earlier frame again.</summary>
    public void Replay(NodeId from, NodeId to, PeerChannel channel, byte[] frame) =>
        _wire.Enqueue((from, to, channel, [.. frame]));

    /// <summary>Does everything that is possible without time passing.</summary>
    public void Settle()
    {
        for (int round = 0; round < 20_000; round++)
        {
            bool worked = false;
            foreach (TestNode node in Nodes)
            {
                worked |= node.Step();
            }

            worked |= DeliverAll();
            if (!worked)
            {
                return;
            }
        }

        Assert.Fail("The nodes keep working forever without any time passing.");
    }

    /// <summary>Delivers all frames in flight.</summary>
    public bool DeliverAll()
    {
        bool arrived = false;
        for (int count = _wire.Count; count > 0; count--)
        {
            arrived |= DeliverOne();
        }

        return arrived;
    }

    /// <summary>Delivers the oldest frame in flight.</summary>
    public bool DeliverOne()
    {
        if (!_wire.TryDequeue(out (NodeId From, NodeId To, PeerChannel Channel, byte[] Frame) item))
        {
            return false;
        }

        TestNode receiver = Nodes.Single(node => node.Id == item.To);
        bool arrives = receiver.IsUp && !_cuts.Contains((item.From, item.To));
        if (arrives)
        {
            Assert.Null(receiver.Replica.Receive(item.From, item.Channel, item.Frame));
        }

        return arrives;
    }

    /// <summary>Lets time pass without anything else happening.</summary>
    public void Elapse(int milliseconds) => NowMs += milliseconds;

    /// <summary>Lets time pass in ticks, and settles after each.</summary>
    public void Run(int milliseconds)
    {
        for (long end = NowMs + milliseconds; NowMs < end; )
        {
            NowMs += 10;
            Settle();
        }
    }

    /// <summary>Lets time pass until a condition holds.</summary>
    public void RunUntil(Func<bool> condition, string what, int limitMs = 60_000)
    {
        Settle();
        for (long end = NowMs + limitMs; !condition(); NowMs += 10, Settle())
        {
            Assert.True(NowMs < end, $"after {limitMs} ms there is still not: {what}");
        }
    }

    /// <summary>Runs in the smallest steps until a condition holds, to catch the first moment.</summary>
    public void CreepUntil(Func<bool> condition)
    {
        for (int step = 0; step < 100_000; step++)
        {
            TestNode node = Nodes[step % Nodes.Count];
            bool worked = node.Step() | DeliverOne();
            if (condition())
            {
                return;
            }

            NowMs += worked ? 0 : 1;
        }

        Assert.Fail("The condition never held.");
    }

    public TestNode RunUntilLeader()
    {
        RunUntil(
            () =>
                Nodes.Exists(node =>
                    node.IsUp && !node.IsPaused && node.Status.Role == RaftRole.Leader && node.Status.Leader == node.Id
                ),
            "a leader"
        );
        Run(200);
        return Leader;
    }

    /// <summary>Lets time pass until a call ends.</summary>
    public T Await<T>(ValueTask<T> call)
    {
        RunUntil(() => call.IsCompleted, "a response");
        return Result(call);
    }

    /// <summary>The result of a call that has ended.</summary>
    public static T Result<T>(ValueTask<T> call)
    {
        Assert.True(call.IsCompleted, "the call has not ended");
        return call.GetAwaiter().GetResult();
    }

    private static void Tell(TestNode node, NodeId peer, bool isConnected)
    {
        if (!node.IsUp)
        {
            return;
        }

        foreach (PeerChannel channel in Enum.GetValues<PeerChannel>())
        {
            if (isConnected)
            {
                node.Replica.PeerConnected(peer, channel);
            }
            else
            {
                node.Replica.PeerLost(peer, channel);
            }
        }
    }
}
