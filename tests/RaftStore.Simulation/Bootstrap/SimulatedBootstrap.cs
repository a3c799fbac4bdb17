using RaftStore.Node.Bootstrap;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Membership;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Bootstrap;

/// <summary>
/// Bootstraps a run's cluster by DNS discovery. Machines with empty disks find each other; some become initial members,
/// and the others join. The rest of the run begins once a majority of the initial members has finished bootstrapping.
/// The remaining machines finish bootstrapping or joining in the background.
/// </summary>
internal sealed class SimulatedBootstrap
{
    /// <summary>
    /// The time limit for bootstrapping once all faults have ended, in microseconds. Bootstrapping normally takes a few
    /// discovery rounds of one second each. If the disks hold conflicting member lists, the operator also needs time to
    /// wipe the disks.
    /// </summary>
    private const long MaxHealedUs = 45_000_000;

    /// <summary>
    /// How often the operator checks for stuck machines, in microseconds. After the faults end, the operator waits at
    /// least <c>StuckUs</c> before intervening.
    /// </summary>
    private const long LookUs = 5_000_000;
    private const long StuckUs = 20_000_000;

    private readonly SimulatedWorld _world;
    private readonly MembershipWorkload _membership;
    private readonly RandomStream _random;
    private readonly DiscoveryFaults _faults;
    private readonly SimulatedRpc _calls;
    private readonly BootstrapFaults _injector;
    private readonly List<DirectNode> _nodes = [];
    private long _healedUs;

    public SimulatedBootstrap(SimulatedWorld world, MembershipWorkload membership, DiscoveryFaults faults)
    {
        _world = world;
        _membership = membership;
        _faults = faults;
        _random = new RandomStream(world.Seed, "founding");
        _calls = new SimulatedRpc(world);
        Names = new SimulatedDns(world, this, faults);
        Rules = new BootstrapInvariants(world);
        _injector = new BootstrapFaults(world, this, faults, _calls.Network);
        for (int i = 0; i < world.Profile.Machines + faults.Spares; i++)
        {
            _nodes.Add(new DirectNode(world, world.AddMachine(), this));
        }
    }

    public SimulatedDns Names { get; }

    public BootstrapInvariants Rules { get; }

    public IReadOnlyList<DirectNode> Nodes => _nodes;

    /// <summary>The machines that DNS should list: those that are running or will run soon.</summary>
    public IEnumerable<SimulatedMachine> Present =>
        _world.Machines.Where(machine =>
            machine.MayRun || _nodes.Exists(node => node.Machine == machine && !node.IsOver)
        );

    /// <summary>True once there is a cluster.</summary>
    public bool IsBootstrapped { get; private set; }

    /// <summary>True once all bootstrap faults have ended.</summary>
    public bool IsHealed { get; private set; }

    /// <summary>True once every machine is, or was, a member of the cluster.</summary>
    public bool IsFinished => _nodes.TrueForAll(node => node.IsOver);

    /// <summary>Runs until a cluster has bootstrapped.</summary>
    public void Run()
    {
        foreach (DirectNode node in _nodes)
        {
            _world.Events.After(_random.Between(0, 1 + (1000L * _faults.MaxStartLateMs)), node.Start);
        }

        _injector.Start();
        _world.Events.After(LookUs, Look);
        long healUs = 1000L * _faults.FaultyMs;
        _world.RunUntil(() => IsBootstrapped || _world.Events.NowUs >= healUs);
        if (!IsBootstrapped)
        {
            _world.Trace.Print("all bootstrap faults are healed");
            Heal();
            _world.RunUntil(() => IsBootstrapped || _world.Events.NowUs >= _healedUs + MaxHealedUs);
        }

        SimAssert.That(
            IsBootstrapped,
            $"no cluster has formed {MaxHealedUs / 1_000_000} seconds after everything was healed: {string.Join("; ", _nodes.Select(Describe))}"
        );
        _world.Coverage.Hit("cluster bootstrapped by discovery");
        _world.Coverage.Hit(
            "spare machine left out of the bootstrap",
            _nodes.Count(node => _world.InitialMembers.FindByName(node.Name) is null)
        );
    }

    /// <summary>Ends all faults: every machine runs, and DNS returns all machines.</summary>
    public void Heal()
    {
        IsHealed = Names.IsRight = true;
        _healedUs = _world.Events.NowUs;
        _calls.Network.Heal();
        _calls.Network.Faults = NetworkFaults.None;
        foreach (DirectNode node in _nodes)
        {
            if (!node.IsOver)
            {
                node.Machine.Disk.CutPowerAfter(-1);
            }

            node.Start();
        }
    }

    /// <summary>Sends a request to the peer port at an address.</summary>
    /// <param name="serve">
    /// Handles the request on the machine that it reaches; returns null if that machine does not respond.
    /// </param>
    /// <returns>Null if there is no response in time.</returns>
    public Task<byte[]?> AskAsync(
        SimulatedMachine caller,
        string address,
        byte[] request,
        int timeoutMs,
        Func<DirectNode, byte[], byte[]?> serve
    )
    {
        TaskCompletionSource<byte[]?> response = new();
        if (SimulatedDns.IsForeign(address))
        {
            _world.Events.After(_random.Between(1, 1000L * timeoutMs), () => response.SetResult([1, 2, 3, 4, 5]));
        }
        else
        {
            SimulatedMachine? asked = Names.Find(address);
            _calls.Ask(
                caller,
                asked,
                request,
                1000L * timeoutMs,
                arrived => serve((DirectNode)asked!.Installation, arrived),
                response.SetResult
            );
        }

        return response.Task;
    }

    /// <summary>Called when a machine has chosen the initial members and starts to bootstrap.</summary>
    public void OnMembersChosen(DirectNode node)
    {
        Rules.OnMembersChosen(node);
        _injector.Aim(node);
    }

    /// <summary>Called when a machine has made an identity durable.</summary>
    public void Written(DirectNode node, NodeIdentity identity)
    {
        Rules.Found(node, identity);
        _injector.Aim(node);
    }

    /// <summary>
    /// Called when a machine has durably recorded that its cluster is bootstrapped. The machine's event loop runs once
    /// a majority of the initial members has recorded the bootstrap, because the invariants know only one cluster.
    /// </summary>
    public void Formed(DirectNode node, NodeIdentity identity)
    {
        if (IsBootstrapped)
        {
            if (identity.Cluster == _world.Cluster)
            {
                node.Admit(identity);
            }

            return;
        }

        if (Rules.HasMajority(identity.Cluster))
        {
            Begin(identity);
        }
    }

    /// <summary>
    /// Called when a machine has stopped because its disk does not match a formed cluster. An operator restarts the
    /// machine with an empty disk.
    /// </summary>
    public void Refused(DirectNode node)
    {
        _world.Coverage.Hit("initial member without its disk refused");
        if (node.OnDisk is not null)
        {
            node.Wipe("an operator saw that its data belongs to another cluster");
        }

        node.RestartLater();
    }

    private static string Describe(DirectNode node) =>
        $"{node.Name}: {node.Detail}, on its disk {node.OnDisk?.State.ToString() ?? "nothing"} {node.OnDisk?.Cluster}";

    private void Begin(NodeIdentity identity)
    {
        IsBootstrapped = true;
        _world.Trace.Print(
            $"cluster {identity.Cluster} is bootstrapped by {string.Join(", ", identity.InitialMembers.Voters.Select(member => member.Name))}, out of "
                + $"{_nodes.Count} machines"
        );
        _world.Found(identity.InitialMembers, identity.Cluster);
        foreach (Member member in identity.InitialMembers.Voters)
        {
            DirectNode initialMember = _nodes.Single(node => node.Name == member.Name);
            NodeIdentity? onDisk = initialMember.OnDisk;
            if (onDisk?.Cluster != identity.Cluster)
            {
                Lose(initialMember, member.Id);
            }
            else if (onDisk.State == BootstrapPhase.Formed && initialMember.IsUp)
            {
                initialMember.Admit(onDisk);
            }
        }
    }

    // An initial member confirmed the bootstrap, and lost its disk before the other members had finished. The machine
    // must never return under the same member id.
    private void Lose(DirectNode initialMember, NodeId member)
    {
        _world.Coverage.Hit("initial member's disk lost before its cluster was formed");
        SimulatedMachine lost = initialMember.Machine;
        initialMember.Replace(_world.AddMachine(lost.Name, lost.Address));
        _world.LoseInitialMember(lost, member);
        _membership.NoteDiskLoss();
        initialMember.RestartLater();
    }

    // Simulates an operator who follows the discovery documentation. If a bootstrap is stuck, the operator wipes every
    // disk that took part.
    private void Look()
    {
        foreach (DirectNode node in _nodes.Where(node => !node.IsOver && !node.Joins))
        {
            if (node.OnDisk is { } left && (IsBootstrapped ? left.Cluster != _world.Cluster : IsStuck(left)))
            {
                Rules.GivenUp(left.Cluster);
                _world.Coverage.Hit(
                    IsBootstrapped
                        ? "second bootstrap abandoned by an operator"
                        : "stuck bootstrap abandoned by an operator"
                );
                node.Wipe("an operator abandoned its bootstrap");
                node.RestartLater();
            }
        }

        if (!IsFinished)
        {
            _world.Events.After(LookUs, Look);
        }
    }

    private bool IsStuck(NodeIdentity left) =>
        IsHealed
        && _world.Events.NowUs > _healedUs + StuckUs
        && !_nodes.Exists(other =>
            other.OnDisk is { State: BootstrapPhase.Formed } formed && formed.Cluster == left.Cluster
        );
}
