using RaftStore.Cluster.Settings;
using RaftStore.Contracts;
using RaftStore.Kv.Store;
using RaftStore.Services.Members;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Simulation.Deployment;

/// <summary>
/// A cluster whose nodes find each other by address, and its operator, who replaces a node whose directory was refused.
/// </summary>
internal sealed class DeployedCluster
{
    private readonly RandomStream _random;
    private readonly List<DeployedNode> _nodes = [];
    private readonly List<DeployedNode> _originals;

    public DeployedCluster(SimulatedWorld world)
    {
        World = world;
        _random = new RandomStream(world.Seed, "deployment");
        Rules = new DeploymentInvariants(this);
        UsesDiscovery = _random.OneIn(2);
        _originals =
        [
            .. Enumerable
                .Range(0, world.Profile.Machines)
                .Select(_ => new DeployedNode(this, world.AddMachine(), isCopy: false)),
        ];
        _nodes.AddRange(Originals);
        world.Deployment = this;
        world.Started += machine => Rules.Started(machine.Deployed!);
        world.AfterChecks += machine => Rules.AfterIteration(machine.Deployed!);
    }

    /// <summary>Raised when a member has received a frame (sender, receiver).</summary>
    public event Action<NodeId, NodeId>? Received;

    public SimulatedWorld World { get; }

    public DeploymentInvariants Rules { get; }

    /// <summary>True if the nodes start with <c>--discover</c>, false for <c>--cluster</c>.</summary>
    public bool UsesDiscovery { get; init; }

    /// <summary>The nodes' <c>--dead-member-timeout</c>.</summary>
    public long DeadMemberTimeoutMs { get; init; } = 60_000;

    /// <summary>The nodes that belong in the cluster.</summary>
    public IReadOnlyList<DeployedNode> Originals => _originals;

    /// <summary>The originals, the read replicas, and the copies that exist now.</summary>
    public IReadOnlyList<DeployedNode> Nodes => _nodes;

    /// <summary>Starts the nodes. All disks are empty, except that the first may hold a restored backup.</summary>
    public void Deploy()
    {
        World.Trace.Print(
            $"a new cluster of {Originals.Count} starts with {(UsesDiscovery ? "--discover" : "--cluster")}"
        );
        if (_random.OneIn(3))
        {
            DeployedNode first = Originals[0];
            new RestoredCluster(
                new ClusterId(World.Seed | 1),
                first.Name,
                first.Address,
                Index: 10,
                Revision: 10
            ).Write(first.Machine.Disk, SimulatedMachine.DataPath, new KvStore(), term: 1);
            World.Trace.Print($"a backup is restored into {first}");
            World.Coverage.Hit("empty nodes started beside a restored one");
        }

        foreach (DeployedNode node in Originals)
        {
            node.Group = Originals;
            node.StartAfter(_random.Between(1, 1_000_000));
        }
    }

    /// <summary>Adds a machine at a new address, with a copy of a node's disk.</summary>
    public DeployedNode AddCopyOf(DeployedNode original)
    {
        DeployedNode copy = new(this, World.AddMachine(original.Name), isCopy: true);
        copy.Machine.Disk.RestoreFrom(original.Machine.Disk);
        _nodes.Add(copy);
        World.Trace.Print($"{copy} is created");
        return copy;
    }

    /// <summary>Starts a node with an empty disk and the usual flags on a new machine.</summary>
    public DeployedNode Add(SimulatedMachine machine)
    {
        DeployedNode node = new(this, machine, isCopy: false) { Group = Originals };
        _originals.Add(node);
        _nodes.Add(node);
        World.Trace.Print($"{node} is created");
        node.StartAfter(_random.Between(1, 1_000_000));
        return node;
    }

    public void AddReadReplica()
    {
        DeployedNode node = new(this, World.AddMachine(), isCopy: false) { Group = Originals, IsReadReplica = true };
        _nodes.Add(node);
        node.Launch();
    }

    /// <param name="cutsPower">True if no peer sees the node's connections end.</param>
    public void Remove(DeployedNode node, bool cutsPower = false)
    {
        _originals.Remove(node);
        if (_nodes.Remove(node))
        {
            node.Stop("its machine is deleted", cutsPower);
            node.Machine.PowerOffForGood();
        }
    }

    public void OnReceived(NodeId sender, NodeId receiver) => Received?.Invoke(sender, receiver);

    /// <summary>Called when a node has learned that its directory is an older copy.</summary>
    /// <param name="hasDiskFailed">
    /// True if a fault of the disk may have kept the node from marking its directory.
    /// </param>
    public void OnRefused(DeployedNode node, Exception finding, bool hasDiskFailed)
    {
        Rules.Refused(node, finding, hasDiskFailed);
        if (!node.IsCopy)
        {
            ReplaceLater(node, node.Machine);
        }
    }

    public bool Reaches(DeployedNode from, DeployedNode to) => !World.Network.IsCut(from.Key, to.Key);

    /// <summary>
    /// True if a connection to the address times out. If only the process is down, the connection is refused at once.
    /// </summary>
    public bool IsSilent(DeployedNode from, string address) =>
        NodeAt(address) is not { } node || !Reaches(from, node) || node.Machine.IsPaused;

    /// <summary>The process that responds at an address now; null if there is none.</summary>
    public SimulatedProcess? ResponderAt(DeployedNode from, string address) =>
        !IsSilent(from, address) && NodeAt(address)!.Process is { Acceptor: not null } process ? process : null;

    public void Deliver(NodeId from, NodeId to, PeerChannel channel, byte[] frame)
    {
        World.Trace.Note(Crc32C.Compute(frame));
        _nodes.Find(node => node.Key == to)?.Transport?.Receive(from, channel, frame);
    }

    // One address has several spellings.
    private DeployedNode? NodeAt(string address) =>
        HostPort.TryParse(address, out HostPort parsed) && $"{parsed}" is var text
            ? _nodes.Find(node => node.Address == text)
            : null;

    /// <summary>
    /// Replaces a member after a while, through any node that responds. Tries until the cluster has agreed.
    /// </summary>
    private void ReplaceLater(DeployedNode node, SimulatedMachine refused) =>
        World.Events.After(_random.Between(1_000_000, 5_000_000), () =>
        {
            if (node.Machine != refused)
            {
                return;
            }

            ReplaceLater(node, refused);
            if (Originals[_random.Below(Originals.Count)] is { Transport: not null } asked)
            {
                asked.Process!.Start(async () =>
                {
                    MemberChangeOutcome outcome = await asked.AddMemberAsync(
                        new AddMemberRequest(node.Name, node.Address, node.ClientAddress),
                        refused.Id
                    );
                    World.Trace.Print(
                        $"an operator asks {asked} to replace {node}: {outcome.Problem?.Detail ?? "done"}"
                    );
                    if (outcome.Problem is null && node.Machine == refused)
                    {
                        World.Coverage.Hit("refused node replaced");
                        node.Wipe();
                    }
                });
            }
        });
}
