using RaftStore.Node.Bootstrap;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Membership;
using RaftStore.Simulation.Network;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Bootstrap;

/// <summary>Bootstraps a run's cluster by DNS discovery. Machines with empty disks find each other; some become initial members, and the others join. The rest
/// of the run begins once a majority of the initial members has finished bootstrapping. The remaining machines finish bootstrapping or joining in the
/// background.</summary>
internal sealed class SimulatedBootstrap
{
    /// <summary>The time limit for bootstrapping once all faults have ended, in microseconds. Bootstrapping normally takes a few discovery rounds of one second
    /// each. If the disks hold conflicting member lists, the operator also needs time to wipe the disks.</summary>
    private const long MaxHealedUs = 45_000_000;

    /// <summary>How often the operator checks for stuck machines, in microseconds. After the faults end, the operator waits at least <c>StuckUs</c> before
    /// intervening.</summary>
    private const long LookUs = 5_000_000;
    private const long StuckUs = 20_000_000;

    private const long MinRestartUs = 50_000;
    private const long MaxRestartUs = 3_000_000;

    private readonly SimulatedWorld _world;
    private readonly RandomStream _random;
    private readonly DiscoveryFaults _faults;
    private readonly SimulatedRpc _calls;
    private readonly BootstrapNemesis _nemesis;
    private readonly List<BootstrappingNode> _nodes = [];
    private readonly Dictionary<int, (int Incarnation, BootstrapResponder Responder)> _responders = [];
    private long _healedUs;

    public SimulatedBootstrap(SimulatedWorld world, MembershipWorkload membership, DiscoveryFaults faults)
    {
        _world = world;
        Membership = membership;
        _faults = faults;
        _random = new RandomStream(world.Seed, "founding");
        _calls = new SimulatedRpc(world, Respond);
        Names = new SimulatedDns(world, this, faults);
        Rules = new BootstrapInvariants(world);
        _nemesis = new BootstrapNemesis(world, this, faults, _calls.Network);
        for (int i = 0; i < world.Profile.Machines + faults.Spares; i++)
        {
            _nodes.Add(new BootstrappingNode(this, world, world.AddMachine()));
        }
    }

    public SimulatedDns Names { get; }

    public BootstrapInvariants Rules { get; }

    public IReadOnlyList<BootstrappingNode> Nodes => _nodes;

    /// <summary>The machines that DNS should list: those that are running or will run soon.</summary>
    public IEnumerable<SimulatedMachine> Present
        => _world.Machines.Where(machine => machine.MayRun || _nodes.Exists(node => node.Machine == machine && !node.IsOver));

    public MembershipWorkload Membership { get; }

    /// <summary>True once there is a cluster.</summary>
    public bool IsBootstrapped { get; private set; }

    /// <summary>True once all bootstrap faults have ended.</summary>
    public bool IsHealed { get; private set; }

    /// <summary>True once every machine is, or was, a member of the cluster.</summary>
    public bool IsFinished => _nodes.TrueForAll(node => node.IsOver);

    /// <summary>The URL where clients reach a machine.</summary>
    public static string ClientAddressOf(SimulatedMachine machine) => $"http://{machine.Address}";

    /// <summary>Runs until a cluster has bootstrapped.</summary>
    /// <param name="runUntil">Runs the world until a condition is true.</param>
    public void Run(Action<Func<bool>> runUntil)
    {
        foreach (BootstrappingNode node in _nodes)
        {
            _world.Events.After(_random.Between(0, 1 + (1000L * _faults.MaxStartLateMs)), node.Start);
        }

        _nemesis.Start();
        _world.Events.After(LookUs, Look);
        long healUs = 1000L * _faults.FaultyMs;
        runUntil(() => IsBootstrapped || _world.Events.NowUs >= healUs);
        if (!IsBootstrapped)
        {
            _world.Trace.Print("all bootstrap faults are healed");
            Heal();
            runUntil(() => IsBootstrapped || _world.Events.NowUs >= _healedUs + MaxHealedUs);
        }

        SimAssert.That(IsBootstrapped,
            $"no cluster has formed {MaxHealedUs / 1_000_000} seconds after everything was healed: {string.Join("; ", _nodes.Select(Describe))}");
        _world.Coverage.Hit("cluster bootstrapped by discovery");
        _world.Coverage.Hit("spare machine left out of the bootstrap", _nodes.Count(node => _world.InitialMembers.FindByName(node.Name) is null));
    }

    /// <summary>Ends all faults: every machine runs, and DNS returns all machines.</summary>
    public void Heal()
    {
        IsHealed = Names.IsRight = true;
        _healedUs = _world.Events.NowUs;
        _calls.Network.Heal();
        _calls.Network.Faults = NetworkFaults.None;
        foreach (BootstrappingNode node in _nodes)
        {
            if (!node.IsOver)
            {
                node.Machine.Disk.CutPowerAfter(-1);
            }

            node.Start();
        }
    }

    /// <summary>Sends a request to the machine at an address.</summary>
    public void Ask(BootstrappingNode caller, string address, byte[] request, long timeoutUs, Action<byte[]?> onResponse)
    {
        if (SimulatedDns.IsForeign(address))
        {
            _world.Events.After(_random.Between(1, timeoutUs), () => onResponse([5, 0, 1, 2, 3, 4, 5]));
            return;
        }

        _calls.Ask(caller, Names.Find(address), request, timeoutUs, onResponse);
    }

    /// <summary>Restarts a process after a while.</summary>
    public void RestartLater(BootstrappingNode node) => _world.Events.After(_random.Between(MinRestartUs, MaxRestartUs), node.Start);

    /// <summary>Called when a machine has chosen the initial members and starts to bootstrap.</summary>
    public void OnMembersChosen(BootstrappingNode node)
    {
        Rules.OnMembersChosen(node);
        _nemesis.Aim(node);
    }

    /// <summary>Called when a machine has made an identity durable.</summary>
    public void Written(BootstrappingNode node, NodeIdentity identity)
    {
        Rules.Found(node, identity);
        _nemesis.Aim(node);
    }

    /// <summary>Called when a machine with an empty disk has joined.</summary>
    public void Joined(SimulatedMachine machine)
        => _world.Coverage.Hit("machine joined by discovery", _nodes.Exists(node => node.Machine == machine) ? 1 : 0);

    /// <summary>Called when a machine has durably recorded that its cluster is bootstrapped. The machine starts as a member once a majority of the initial
    /// members has recorded the bootstrap. A real server may start as a member slightly earlier than a simulated machine.</summary>
    public void Formed(BootstrappingNode node, NodeIdentity identity)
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

    /// <summary>Called when a machine has stopped because its disk does not match a formed cluster. An operator restarts the machine with an empty
    /// disk.</summary>
    public void Refused(BootstrappingNode node)
    {
        _world.Coverage.Hit("initial member without its disk refused");
        if (node.OnDisk is not null)
        {
            node.Wipe("an operator saw that its data belongs to another cluster");
        }

        RestartLater(node);
    }

    private static string Describe(BootstrappingNode node)
        => $"{node.Name}: {node.Detail}, on its disk {node.OnDisk?.State.ToString() ?? "nothing"} {node.OnDisk?.Cluster}";

    private void Begin(NodeIdentity identity)
    {
        IsBootstrapped = true;
        _world.Trace.Print(
            $"cluster {identity.Cluster} is bootstrapped by {string.Join(", ", identity.InitialMembers.Voters.Select(member => member.Name))}, out of "
            + $"{_nodes.Count} machines");
        _world.Found(identity.InitialMembers, identity.Cluster);
        foreach (Member member in identity.InitialMembers.Voters)
        {
            BootstrappingNode initialMember = _nodes.Single(node => node.Name == member.Name);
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

    // An initial member confirmed the bootstrap, and lost its disk before the other members had finished. The machine must never return under the same member
    // id.
    private void Lose(BootstrappingNode initialMember, NodeId member)
    {
        _world.Coverage.Hit("initial member's disk lost before its cluster was formed");
        SimulatedMachine lost = initialMember.Machine;
        initialMember.Replace(_world.AddMachine(lost.Name, lost.Address));
        _world.LoseInitialMember(lost, member);
        Membership.NoteDiskLoss();
        RestartLater(initialMember);
    }

    private byte[]? Respond(BootstrappingNode caller, int callerIncarnation, SimulatedMachine asked, byte[] request)
    {
        if (asked.Replica is { } replica)
        {
            NodeIdentity identity = asked.Identity!;
            BootstrapResponder front = ResponderOf(asked, identity);
            PeerIdentity member = new(identity.Cluster, identity.Node, asked.Name, ClientAddressOf(asked), asked.Address);
            return asked.IsPaused
                ? null : front.Respond(request, member, replica.Status.AppliedConfiguration, asked.NowMs,
                status => front.Formation!.Receive(status, asked.NowMs) || true);
        }

        if (_nodes.Find(one => one.Machine == asked) is not { IsUp: true } node)
        {
            return null;
        }

        if (node.IsSearching && BootstrapResponder.IsProbe(request))
        {
            Rules.Asked(caller.Name, callerIncarnation, node);
        }

        return node.Respond(request);
    }

    // Returns a running member's responder. The responder handles probes, and also responds to initial members that missed the bootstrap.
    private BootstrapResponder ResponderOf(SimulatedMachine machine, NodeIdentity identity)
    {
        if (_responders.TryGetValue(machine.Number, out (int Incarnation, BootstrapResponder Responder) front) && front.Incarnation == machine.Incarnation)
        {
            return front.Responder;
        }

        PeerInfo self = new()
        {
            Name = machine.Name,
            Stage = NodeStage.Unknown,
            Incarnation = _random.NextBits(),
            PeerAddress = machine.Address,
            ClientAddress = ClientAddressOf(machine)
        };
        BootstrapState state = new(self, discovery: null, identity, configured: null);
        state.BecameMember(identity.Cluster, identity.Node);
        BootstrapResponder responder = new(new PeerIdentity(ClusterId.None, NodeId.None, machine.Name, ClientAddressOf(machine), machine.Address), state)
        {
            Formation = new BootstrapProtocol(machine.Name, state.InitialMembers!, identity, _random.NextBits),
        };
        _responders[machine.Number] = (machine.Incarnation, responder);
        return responder;
    }

    // Simulates an operator who follows the discovery documentation. If a bootstrap is stuck, the operator wipes every disk that took part.
    private void Look()
    {
        foreach (BootstrappingNode node in _nodes.Where(node => !node.IsOver && !node.Joins))
        {
            if (node.OnDisk is { } left && (IsBootstrapped ? left.Cluster != _world.Cluster : IsStuck(left)))
            {
                Rules.GivenUp(left.Cluster);
                _world.Coverage.Hit(IsBootstrapped ? "second bootstrap abandoned by an operator" : "stuck bootstrap abandoned by an operator");
                node.Wipe("an operator abandoned its bootstrap");
                RestartLater(node);
            }
        }

        if (!IsFinished)
        {
            _world.Events.After(LookUs, Look);
        }
    }

    private bool IsStuck(NodeIdentity left)
        => IsHealed && _world.Events.NowUs > _healedUs + StuckUs
            && !_nodes.Exists(other => other.OnDisk is { State: BootstrapPhase.Formed } formed && formed.Cluster == left.Cluster);
}
