using RaftStore.Cluster.Settings;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Node.Runtime;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Deployment;

/// <summary>A cluster whose nodes find each other by address, and whose operator clones machines, rolls disks back and swaps addresses. These faults need their
/// own run, because the other invariants assume that a member id has one disk, which never forgets.</summary>
internal sealed class DeploymentRun : SimulatedWorld
{
    private const long MaxSettlingUs = 60_000_000;
    private const long WriteTimeoutMs = 3_000;

    private readonly RandomStream _random;
    private readonly DeploymentNemesis _nemesis;
    private readonly List<DeployedNode> _nodes = [];
    private int _writes;

    public DeploymentRun(ulong seed, Action<string>? listener)
        : base(seed, DrawProfile(new RandomStream(seed, "profile of the deployment")), listener)
    {
        _random = new RandomStream(seed, "deployment");
        _nemesis = new DeploymentNemesis(this);
        Rules = new DeploymentInvariants(this);
        UsesDiscovery = _random.OneIn(2);
        Originals = [.. Enumerable.Range(0, Profile.Machines).Select(_ => new DeployedNode(this, AddMachine(), isCopy: false))];
        _nodes.AddRange(Originals);
    }

    public DeploymentInvariants Rules { get; }

    /// <summary>True if the nodes start with <c>--discover</c>, false for <c>--cluster</c>.</summary>
    public bool UsesDiscovery { get; }

    /// <summary>The nodes that belong in the cluster.</summary>
    public IReadOnlyList<DeployedNode> Originals { get; }

    /// <summary>The originals, and the copies that exist now.</summary>
    public IReadOnlyList<DeployedNode> Nodes => _nodes;

    /// <summary>Starts the cluster, makes mistakes for a while, and checks the cluster once it has settled.</summary>
    public void Run(long faultyMs)
    {
        Deploy();
        Settle("it was started");
        ScheduleWrite();
        _nemesis.Start();
        long endMs = Events.NowMs + faultyMs;
        RunUntil(() => Events.NowMs >= endMs);
        IsHealed = true;
        Trace.Print("the faults end");
        Network.Heal();
        _nodes.FindAll(node => node.IsCopy).ForEach(Remove);
        Settle("the faults ended");
        if (Rules.Exclusion is { } exclusion)
        {
            Trace.Print($"nothing more is promised: {exclusion}");
            return;
        }

        Rules.CheckWrites(Originals[0], Rules.AcknowledgedCount);
        Coverage.Hit("deployment settled after its operator's mistakes");
    }

    /// <summary>Adds a machine at a new address, with a copy of a node's disk.</summary>
    public DeployedNode AddCopyOf(DeployedNode original)
    {
        DeployedNode copy = new(this, AddMachine(original.Name), isCopy: true);
        copy.Machine.Disk.RestoreFrom(original.Machine.Disk);
        _nodes.Add(copy);
        Trace.Print($"{copy} is created");
        return copy;
    }

    public void Remove(DeployedNode copy)
    {
        if (_nodes.Remove(copy))
        {
            copy.Stop("its machine is deleted");
        }
    }

    /// <summary>Called when a node has learned that its directory is an older copy.</summary>
    public void OnRefused(DeployedNode node, Exception finding)
    {
        Rules.Refused(node, finding);
        if (!node.IsCopy)
        {
            _nemesis.ReplaceLater(node, node.Machine);
        }
    }

    public bool Reaches(DeployedNode from, DeployedNode to) => !Network.IsCut(from.Key, to.Key);

    /// <summary>True if a connection to the address times out. If only the process is down, the connection is refused at once.</summary>
    public bool IsSilent(DeployedNode from, string address) => NodeAt(address) is not { } node || !Reaches(from, node) || node.Machine.IsPaused;

    /// <summary>The process that responds at an address now; null if there is none.</summary>
    public NodeProcess? ResponderAt(DeployedNode from, string address) => IsSilent(from, address) ? null : NodeAt(address)!.Process;

    public override Replica CreateReplica(SimulatedMachine machine, NodeOptions options, NodeInitialState start) =>
        NodeOf(machine).Process!.CreateReplica(options, start);

    public override void StartJoining(SimulatedMachine machine) => NodeOf(machine).StartAfter(_random.Between(1, 1_000_000));

    public override bool TryBoot(SimulatedMachine machine, Action boot) => TryRun(machine, boot);

    public override bool TryRun(SimulatedMachine machine, Action work)
    {
        DeployedNode node = NodeOf(machine);
        try
        {
            work();
            return true;
        }
        catch (LostEntriesException lost)
        {
            node.Process!.Fail(lost);
        }
        catch (RaftInvariantException broken) when (node.IsCopy)
        {
            // Copies from different times contradict each other. Only the originals must not be harmed.
            node.Restart($"exit code 5: {broken.Message}");
        }

        return false;
    }

    public override bool TryRunLoop(SimulatedMachine machine) => TryRun(machine, () =>
    {
        machine.ApplyDelay.RunLoop();
        Rules.AfterIteration(NodeOf(machine));
    });

    public override void OnRecovered(NodeId id, RecoveredNode recovered) => Trace.Note(recovered.Found.HardState.Term);

    public override void OnStarted(SimulatedMachine machine) => Rules.Started(NodeOf(machine));

    public override void OnEnded(SimulatedMachine machine) => _nodes.Find(node => node.Machine == machine)?.EndProcess(isSilent: false);

    protected override void Deliver(NodeId from, NodeId to, PeerChannel channel, byte[] frame)
    {
        Trace.Note(Crc32C.Compute(frame));
        _nodes.Find(node => node.Key == to)?.Process?.Transport?.Receive(from, channel, frame);
    }

    private static FaultProfile DrawProfile(RandomStream random) => new()
    {
        Machines = random.OneIn(4) ? 5 : 3,
        Network = NetworkFaults.None with { MaxDelayUs = random.Between(300, 20_000), IsOrdered = true },
        LinkFaults = default,
        PartitionEveryMs = 0,
        CrashEveryMs = 0,
        PauseEveryMs = 0,
        DiskErrorEveryMs = 0,
        DiskStallPerMille = 0,
        MaxDriftPercent = 0,
        SnapshotLogBytes = random.Between(4 << 10, 64 << 10),
        CatchUpBytes = 1 << 20,
        MembershipEveryMs = 0,
        WipeEveryMs = 0,
        FalsifiesHashes = false,
        CorruptsState = false,
    };

    private DeployedNode NodeOf(SimulatedMachine machine) => _nodes.First(node => node.Machine == machine);

    // One address has several spellings.
    private DeployedNode? NodeAt(string address) =>
        HostPort.TryParse(address, out HostPort parsed) && $"{parsed}" is var text ? _nodes.Find(node => node.Address == text) : null;

    // All disks are empty, except that the first may hold a restored backup.
    private void Deploy()
    {
        Trace.Print($"a new cluster of {Originals.Count} starts with {(UsesDiscovery ? "--discover" : "--cluster")}, and its operator makes mistakes");
        if (_random.OneIn(3))
        {
            DeployedNode first = Originals[0];
            new RestoredCluster(new ClusterId(Seed | 1), first.Name, first.Address, Index: 10, Revision: 10)
                .Write(first.Machine.Disk, SimulatedMachine.DataPath, new KvStore(), term: 1);
            Trace.Print($"a backup is restored into {first}");
            Coverage.Hit("empty nodes started beside a restored one");
        }

        foreach (DeployedNode node in Originals)
        {
            node.Group = Originals;
            StartJoining(node.Machine);
        }
    }

    // Clients write through the copies too, but only the originals' acknowledgements count.
    private void ScheduleWrite() => Events.After(_random.Between(1, 200_000), () =>
    {
        if (IsHealed)
        {
            return;
        }

        ScheduleWrite();
        if (_nodes[_random.Below(_nodes.Count)].Process is { Replica: { } replica } process)
        {
            byte[] key = Encoding.ASCII.GetBytes(FormattableString.Invariant($"key-{++_writes}"));
            int earlierCount = Rules.AcknowledgedCount;
            process.Start(async () =>
            {
                WriteOutcome outcome = await replica.WriteAsync(PutCommand.Encode(key, key), process.Clock.NowMs + WriteTimeoutMs);
                if (outcome.Certainty == WriteCertainty.Applied && !process.Node.IsCopy)
                {
                    Rules.Acknowledged(process.Node, key, earlierCount);
                }
            });
        }
    });

    private void Settle(string since)
    {
        long endUs = Events.NowUs + MaxSettlingUs;
        RunUntil(() => Events.NowUs >= endUs || Rules.FindUnsettled().Length == 0);
        SimAssert.That(Rules.Exclusion is not null || Rules.FindUnsettled().Length == 0,
            $"the cluster has not settled a minute after {since}: {Rules.FindUnsettled()}");
    }

    private void RunUntil(Func<bool> isOver)
    {
        while (Rules.Exclusion is null && !isOver())
        {
            SimAssert.That(Events.Step(), "no event is left: the cluster is stuck");
        }
    }
}
